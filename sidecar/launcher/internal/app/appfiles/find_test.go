package appfiles

import (
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"
)

func TestSearchFindsPIDFilesInWorkingDirectoryAndArguments(t *testing.T) {
	folder, elsewhere := t.TempDir(), filepath.Join(t.TempDir(), "a/b/c/app.pid")
	pid := startShell(t, folder, "--pid-file="+elsewhere)
	text := strconv.Itoa(pid)
	want := []string{elsewhere}
	for name, content := range map[string]string{
		"server.pid":          text + "\n",
		"run/postmaster.pid":  text + "\n/var/lib/data\n5432\n",
		"tmp/pids/server.pid": text,
		"app.lock":            "     " + text + "\n",
	} {
		writeFile(t, filepath.Join(folder, name), content)
		want = append(want, filepath.Join(folder, name))
	}
	writeFile(t, elsewhere, text)
	writeFile(t, filepath.Join(folder, "other.pid"), "1")
	writeFile(t, filepath.Join(folder, "notes"), text)
	writeFile(t, filepath.Join(folder, "pid.txt"), "none")
	got := []string{}
	for _, f := range search([]int{pid}, time.Now().Add(time.Minute)) {
		got = append(got, f.Path)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
