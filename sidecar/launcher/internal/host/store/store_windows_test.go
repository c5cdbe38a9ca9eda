package store

import (
	"os"
	"testing"

	"hotupgrade.io/launcher/internal/image/artifact"
)

func TestVerifiedFileCannotChangeWhileItIsOpen(t *testing.T) {
	program := stage(t, newStore(t), "v1")
	file, err := artifact.OpenVerified(program.File, program.SHA256)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for what, err := range map[string]error{
		"write": os.WriteFile(program.File, nil, 0o600), "rename": os.Rename(program.File, program.File+".old"), "remove": os.Remove(program.File),
	} {
		if err == nil {
			t.Errorf("%s succeeded", what)
		}
	}
}
