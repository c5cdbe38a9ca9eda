package appfiles

import (
	"os"
	"path"
	"slices"
	"testing"
	"time"
)

func TestListingIsKeptOnlyWhileItsFolderIsUnchanged(t *testing.T) {
	folder, kept := t.TempDir(), listings{}
	kept.of(folder, time.Now())
	if len(kept) > 0 {
		t.Fatal("the listing of a new folder was kept")
	}
	kept.of(folder, time.Now().Add(2*settled))
	if len(kept) != 1 {
		t.Fatal("the listing of a settled folder was not kept")
	}
	lastListings.Store(&kept)
	defer lastListings.Store(nil)
	time.Sleep(20 * time.Millisecond) // longer than a tick of the file times
	if err := os.WriteFile(path.Join(folder, "app.pid"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if found := (listings{}).of(folder, time.Now()).pidFiles; !slices.Equal(found, []string{"app.pid"}) {
		t.Errorf("pid files are %q, want app.pid", found)
	}
}
