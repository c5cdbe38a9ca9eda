package artifact

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

type goldenFolder struct {
	Digest  string
	Entries []struct {
		Path, Mode, Target string
		Content            *string
	}
}

// golden creates the folder that the golden file describes. The agent's test reads the same file:
// tests/contract/test_folder_digest.py.
func golden(t *testing.T) (folder string, digest string) {
	t.Helper()
	raw, err := os.ReadFile("../../../../../tests/contract/golden/folder.json")
	var golden goldenFolder
	if err == nil {
		err = json.Unmarshal(raw, &golden)
	}
	folder = t.TempDir()
	for _, entry := range golden.Entries {
		name := filepath.Join(folder, entry.Path)
		mode, _ := strconv.ParseUint(entry.Mode, 8, 32)
		switch {
		case entry.Target != "":
			err = errors.Join(err, os.Symlink(entry.Target, name))
			continue
		case entry.Content != nil:
			err = errors.Join(err, os.WriteFile(name, []byte(*entry.Content), 0o600))
		default:
			err = errors.Join(err, os.Mkdir(name, 0o700))
		}
		err = errors.Join(err, os.Chmod(name, os.FileMode(mode)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return folder, golden.Digest
}

func TestFolderDigestMatchesGolden(t *testing.T) {
	folder, want := golden(t)
	if got, err := FolderDigest(folder); err != nil || got != want {
		t.Errorf("digest is %s, %v; want %s", got, err, want)
	}
	if err := VerifyFolder(folder, strings.ToUpper(want)); err != nil {
		t.Error(err)
	}
}

func TestChangedFolderFailsVerification(t *testing.T) {
	for name, change := range map[string]func(folder string) error{
		"content":    func(f string) error { return os.WriteFile(f+"/app/server.js", []byte("listen(1)"), 0) },
		"mode":       func(f string) error { return os.Chmod(f+"/App", 0o711) },
		"set-ID bit": func(f string) error { return os.Chmod(f+"/App", 0o755|os.ModeSetuid) },
		"name":       func(f string) error { return os.Rename(f+"/App", f+"/Apps") },
		"more":       func(f string) error { return os.Mkdir(f+"/app/more", 0o755) },
		"link": func(f string) error {
			return errors.Join(os.Remove(f+"/venv"), os.Symlink("/usr/bin/python4", f+"/venv"))
		},
	} {
		folder, want := golden(t)
		if err := change(folder); err != nil {
			t.Fatal(err)
		}
		if err := VerifyFolder(folder, want); !errors.Is(err, ErrVerification) {
			t.Errorf("%s: got %v, want ErrVerification", name, err)
		}
	}
	folder, want := golden(t)
	if err := unix.Mkfifo(folder+"/app/fifo", 0o600); err != nil {
		t.Fatal(err)
	}
	if err := VerifyFolder(folder, want); err == nil || !strings.Contains(err.Error(), "neither a file") {
		t.Errorf("a FIFO: %v", err)
	}
}
