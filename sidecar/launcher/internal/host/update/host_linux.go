package update

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/kernel/environ"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/protocol"
)

// linuxHost writes the store, which the launcher only reads. The launcher starts the new process from its own path of
// the store, and verifies the digest. That proves that it can read there what a restart needs.
type linuxHost struct {
	launcher launcherProcess
	store    store.Store
	lock     *os.File
}

func openHost(_ string, pid int) (host, error) {
	launcher, err := inspectLauncher(pid)
	if err != nil {
		return nil, storeFailure(err)
	}
	unix.Umask(0o022) // the launcher may run as another user
	h := &linuxHost{launcher: launcher}
	if h.store, err = store.Open(launcher.store); err != nil {
		return nil, storeFailure(err)
	}
	if h.lock, err = os.Open(h.store.Root); err != nil { // a folder can be locked on a full disk, too
		return nil, storeFailure(err)
	}
	if err = unix.Flock(int(h.lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err == nil {
		return h, nil
	}
	h.close()
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, errOtherRun
	}
	return nil, fail(reasonStore, "cannot lock %s: %v", h.store.Root, err)
}

func (h *linuxHost) close() { _ = h.lock.Close() }

func (h *linuxHost) stage(content io.Reader, v version, name string) (string, error) {
	return h.store.Stage(content, v.digest, name)
}

func (h *linuxHost) commit(s *protocol.LauncherStatus, v version, file string) error {
	return h.store.Commit(&protocol.RevisionRecord{
		Revision: v.revision(), Base: h.launcher.baseAtRestart(s.Base, v.replaces),
		Program: protocol.Program{File: file, SHA256: v.digest, Replaces: v.replaces},
	})
}

func (h *linuxHost) uncommit(s *protocol.LauncherStatus) error {
	record, err := h.store.Current()
	if record == nil {
		return err
	}
	for _, g := range s.Generations {
		if file := h.store.Find(g.SHA256); g.Revision == s.Revision && file != "" {
			return h.commit(s, version{g.SHA256, record.Program.Replaces}, file)
		}
	}
	return h.store.Commit(nil)
}

func (h *linuxHost) committed() string {
	if record, _ := h.store.Current(); record != nil {
		return record.Revision
	}
	return ""
}

func (h *linuxHost) isInstalled(s *protocol.LauncherStatus, v version) bool {
	g, base := serving(s), h.launcher.baseAtRestart(s.Base, v.replaces)
	record, err := h.store.Current()
	if record == nil { // the command's own file counts if it has not changed since the launcher hashed it
		return err == nil && g.Number != 0 && g.SHA256 == "" && s.Base.SHA256 == v.digest && base == s.Base
	}
	if g.SHA256 != v.digest || (version{record.Program.SHA256, record.Program.Replaces}) != v || artifact.Supersedes(base, *record) != "" {
		return false
	}
	file, err := artifact.OpenVerified(record.Program.File, v.digest)
	return err == nil && file.Close() == nil
}

func (h *linuxHost) prune(keep []string) { h.store.PruneAlone(keep) }

func isDiskFull(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }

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

// baseAtRestart returns the base that the launcher would find at its next start. The one in its status was hashed once,
// and a package may have replaced the file since. A commit for that old base would be ignored.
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
