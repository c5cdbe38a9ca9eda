package update

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/protocol"
)

// linuxHost writes the store, which the launcher only reads. The launcher starts the new process from its own path of the
// store, and verifies the digest. That proves that it can read there what a restart needs.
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
