package workcopy

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func stage(t *testing.T, store, revision string) string {
	t.Helper()
	staged := filepath.Join(store, revision, "app")
	must(t, os.MkdirAll(staged+"/tmp", 0o755), os.WriteFile(staged+"/run", []byte("#!"+staged+"/python\n"), 0o755),
		os.Symlink(staged+"/run", staged+"/own"), os.Symlink("/app/data", staged+"/volume"))
	return staged
}

func TestCopyRewritesPathsAndKeepsWrittenFiles(t *testing.T) {
	store, old := t.TempDir(), t.TempDir()
	staged := stage(t, store, "1")
	folder, err := Of(staged, old)
	must(t, err, os.WriteFile(folder+"/tmp/upload", nil, 0o644))
	script, _ := os.ReadFile(folder + "/run")
	own, _ := os.Readlink(folder + "/own")
	volume, _ := os.Readlink(folder + "/volume")
	if string(script) != "#!"+folder+"/python\n" || own != folder+"/run" || volume != "/app/data" {
		t.Errorf("%s has %q, %s and %s", folder, script, own, volume)
	}
	again, err := Of(staged, old)
	_, missing := os.Stat(again + "/tmp/upload")
	must(t, err, missing)
}

func TestCopyIsRemovedWithItsRevision(t *testing.T) {
	store, old := t.TempDir(), t.TempDir()
	first, err := Of(stage(t, store, "1"), old)
	must(t, err)
	second, err := Of(stage(t, store, "2"), old)
	must(t, err, os.RemoveAll(store+"/1"))
	_, err = Of(stage(t, store, "3"), old)
	_, kept := os.Stat(second)
	must(t, err, kept)
	if _, err := os.Stat(first); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s: %v", first, err)
	}
}

func TestOnlyWritableEntriesStayWritable(t *testing.T) {
	for _, c := range []struct {
		root         bool
		staged, want fs.FileMode
	}{{false, 0o755, 0o555}, {false, 0o757, 0o755}, {false, 0o646, 0o644}, {true, 0o444, 0o644}, {true, 0o757, 0o757}} {
		if got := (copier{root: c.root}).modeOf(c.staged); got != c.want {
			t.Errorf("%+v: %o", c, got)
		}
	}
}

func TestFailedCopyReturnsErrNoCopy(t *testing.T) {
	if _, err := Of(stage(t, t.TempDir(), "1"), t.TempDir()+"/gone"); !errors.Is(err, ErrNoCopy) {
		t.Error(err)
	}
}
