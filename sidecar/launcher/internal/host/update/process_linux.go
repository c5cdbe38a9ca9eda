package update

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/kernel/environ"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/protocol"
)

// A launcherProcess is what /proc shows of a running launcher. With the same options it would start again.
type launcherProcess struct {
	proc    string // its folder in /proc
	command []string
	store   string // absolute
}

// inspectLauncher reads the store from the launcher's own options, so that no other one can be written by mistake.
func inspectLauncher(pid int) (launcherProcess, error) {
	p := launcherProcess{proc: fmt.Sprintf("/proc/%d", pid)}
	args := procfs.Arguments(pid)
	if len(args) < 2 || args[1] != "run" {
		return p, errors.New("cannot find the launcher's store: its process is hidden; run this as root, and in the same container")
	}
	variables, variablesErr := os.ReadFile(p.proc + "/environ")
	c, err := config.Parse(args[2:], func(name string) string { return environ.Get(strings.Split(string(variables), "\x00"), name) })
	switch {
	case c.InPod():
		return p, errors.New("cannot use the launcher's store: it runs in a pod, whose agent writes the store; a HotUpgrade updates it")
	case err != nil:
		return p, fmt.Errorf("cannot find the launcher's store: %w; launcher and update must be of the same release", err)
	case c.Store == "" && variablesErr != nil:
		return p, fmt.Errorf("cannot find the launcher's store: it has no --store, and %w", variablesErr)
	case c.Store == "":
		return p, errors.New("the launcher has no store, so a restart would run the old version; `run --store DIRECTORY` is right")
	}
	p.command, p.store = c.Argv, c.Store
	if filepath.IsAbs(c.Store) {
		return p, nil
	}
	folder, err := os.Readlink(p.proc + "/cwd")
	if err != nil {
		return p, fmt.Errorf("cannot find the launcher's store %s: %w", c.Store, err)
	}
	p.store = filepath.Join(folder, c.Store)
	return p, nil
}

// baseAtRestart returns the base that the launcher would find at its next start. The one in its status was hashed once, and a
// package may have replaced the file since. A commit for that old base would be ignored.
func (p launcherProcess) baseAtRestart(known protocol.Base, replaces string) protocol.Base {
	word := p.command[0]
	if slices.Contains(p.command, replaces) {
		word = replaces
	}
	path := p.proc + "/root" + word
	if !filepath.IsAbs(word) {
		path = p.proc + "/cwd/" + word
	}
	if !strings.Contains(word, "/") { // PATH decides
		return known
	}
	file, err := os.Open(path)
	if err != nil {
		return known
	}
	defer file.Close()
	if digest, err := artifact.Digest(file); err == nil && known.SHA256 != "" {
		known.SHA256 = digest
	}
	return known
}
