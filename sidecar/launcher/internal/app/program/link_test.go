package program

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"hotupgrade.io/launcher/internal/app/succession"
)

func TestLinkRunsHashedFileAfterItsNameIsReused(t *testing.T) {
	folder := t.TempDir()
	link := NewLink(filepath.Join(folder, "launcher.sock"), []string{"/usr/bin/server"}, 0)
	if err := link.MakeDirectory(); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(folder, "store")
	write := func(text string) *os.File {
		partial := name + ".partial"
		if err := os.WriteFile(partial, []byte("#!/bin/sh\necho "+text+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(partial, name); err != nil {
			t.Fatal(err)
		}
		file, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		return file
	}
	run := func() string {
		text, err := exec.Command(link.path).Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(text))
	}
	for _, text := range []string{"one", "two"} {
		hashed := write(text)
		target, err := verifiedTarget(hashed)
		if err != nil {
			t.Fatal(err)
		}
		defer target.Close()
		_ = hashed.Close()
		if err := link.PointTo(target); err != nil {
			t.Fatal(err)
		}
		_ = write("swapped").Close()
		if got := run(); got != text || !target.IsScript {
			t.Errorf("got output %q and IsScript %v, want %q and true", got, target.IsScript, text)
		}
	}
	if filepath.Base(link.path) != "server" {
		t.Errorf("got the link %s, want the name server", link.path)
	}
}

func TestImageTargetSearchesPATH(t *testing.T) {
	p, err := imageTarget("true", true)
	if err != nil || !filepath.IsAbs(p.Path) || p.ID == (succession.FileID{}) {
		t.Errorf("got %+v, %v; want an absolute path and a file ID", p, err)
	}
	if _, err := imageTarget("no-such-program-here", true); err == nil {
		t.Error("got no error for a missing program")
	}
}
