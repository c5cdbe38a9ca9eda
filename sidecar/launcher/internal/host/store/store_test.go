package store

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/protocol"
)

func digestOf(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }

// newStore does not use t.TempDir, which fails the test if it cannot remove the folder, as under Wine 8.
func newStore(t *testing.T) Store {
	folder, err := os.MkdirTemp("", "store")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	s, err := Open(filepath.Join(folder, "a store"))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func stage(t *testing.T, s Store, content string) protocol.Program {
	path, err := s.Stage(strings.NewReader(content), strings.ToUpper(digestOf(content)), "app.exe")
	if got, _ := os.ReadFile(path); err != nil || string(got) != content {
		t.Fatalf("staged %q, want %q: %v", got, content, err)
	}
	return protocol.Program{File: path, SHA256: digestOf(content)}
}

func TestFailedCopyLeavesNothing(t *testing.T) {
	s := newStore(t)
	for want, content := range map[error]io.Reader{artifact.ErrVerification: strings.NewReader("other"), io.ErrUnexpectedEOF: iotest.ErrReader(io.ErrUnexpectedEOF)} {
		if _, err := s.Stage(content, digestOf("v1"), "app.exe"); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	if _, err := s.Stage(strings.NewReader(""), "../..", "app.exe"); err == nil {
		t.Error("a path was taken for a digest")
	}
	if left, _ := os.ReadDir(s.Root); len(left) > 0 {
		t.Errorf("the store has %v", left)
	}
}

func TestIntactFileIsKeptAndDamagedOneReplaced(t *testing.T) {
	s := newStore(t)
	program := stage(t, s, "v1")
	if _, err := s.Stage(iotest.ErrReader(io.ErrClosedPipe), program.SHA256, "app.exe"); err != nil {
		t.Error(err)
	}
	if err := os.WriteFile(program.File, []byte("damaged"), 0); err != nil {
		t.Fatal(err)
	}
	stage(t, s, "v1")
}

func TestPruneKeepsTheCommittedVersionAndThoseInUse(t *testing.T) {
	s := newStore(t)
	committed, used, unused := stage(t, s, "v1"), stage(t, s, "v2"), stage(t, s, "v3")
	partial := filepath.Join(s.Root, temporaryPrefix+"1")
	if err := errors.Join(s.Commit(&protocol.RevisionRecord{Revision: "r", Program: committed}), os.WriteFile(partial, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	check := func(kept map[string]bool) {
		t.Helper()
		for path, want := range kept {
			if _, err := os.Stat(path); (err == nil) != want {
				t.Errorf("%s: %v, want it kept: %v", path, err, want)
			}
		}
	}
	s.Prune([]string{used.SHA256}, time.Now())
	check(map[string]bool{committed.File: true, used.File: true, unused.File: false, partial: true})
	if record, err := s.Current(); err != nil || record.Program.File != committed.File {
		t.Errorf("got %v, %v; want %s", record, err, committed.File)
	}
	if err := errors.Join(s.Commit(nil), s.Commit(nil)); err != nil {
		t.Error(err)
	}
	s.Prune(nil, time.Now().Add(2*abandonedAfter))
	check(map[string]bool{committed.File: false, partial: false})
}
