package store

import (
	"os"
	"path/filepath"
	"testing"
)

func TestStoresOfReleasesKeepTheirCommittedVersion(t *testing.T) {
	folders, err := filepath.Glob("../../../../../tests/contract/released/*/host-store")
	if len(folders) == 0 {
		t.Fatalf("no stores: %v", err)
	}
	for _, folder := range folders {
		s := Store{t.TempDir()}
		if err := os.CopyFS(s.Root, os.DirFS(folder)); err != nil {
			t.Fatal(err)
		}
		s.PruneAlone(nil)
		record, err := s.Current()
		if record == nil || record.Base.SHA256 == "" || s.Find(record.Program.SHA256) != record.Program.File {
			t.Errorf("%s: got %+v, %v", folder, record, err)
		}
	}
}
