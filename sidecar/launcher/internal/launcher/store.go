package launcher

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"hotupgrade.io/launcher/internal/artifact"
	"hotupgrade.io/launcher/internal/protocol"
)

// committed is what the store's `current` names, where it holds for this container; else the
// command itself, and why.
func (l *Launcher) committed() (spec runSpec, superseded string) {
	own := l.ownSpec()
	if l.config.store == "" {
		return own, ""
	}
	record, err := artifact.ReadCurrent(l.config.store)
	if err != nil || record == nil {
		go l.learnBase("")
	}
	switch {
	case err != nil:
		return own, err.Error()
	case record == nil:
		return own, ""
	}
	l.learnBase(record.Program.Replaces)
	if why := artifact.Supersedes(l.baseNow(), *record); why != "" {
		return own, why
	}
	program := record.Program
	program.Settings = nil // the kubelet has given this container newer values
	program.File = filepath.Join(l.config.store, program.File)
	own.program, own.revision, own.version = &program, record.Revision, record.Version
	return own, ""
}

// learnBase hashes the image's own file that a revision stands for: a word of the command, or the
// program itself. An unreadable one leaves the digest empty. A folder changes while its program runs, so it has none: there
// the program counts, which may be an interpreter.
func (l *Launcher) learnBase(replaces string) {
	l.mu.Lock()
	known := l.base.SHA256 != "" && l.baseWord == replaces
	l.mu.Unlock()
	if known {
		return
	}
	b := protocol.Base{Image: l.config.image, SHA256: ownDigest(l.config.argv, replaces)}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.base, l.baseWord = b, replaces
	l.touch()
}

func (l *Launcher) baseNow() protocol.Base {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.base
}

func ownDigest(argv []string, replaces string) string {
	word := argv[0]
	if slices.Contains(argv, replaces) && !artifact.IsFolder(replaces) {
		word = replaces
	}
	if found, err := exec.LookPath(word); err == nil {
		word = found
	}
	file, err := os.Open(word)
	if err != nil {
		return ""
	}
	defer file.Close()
	sum, err := artifact.Digest(file)
	if err != nil {
		return ""
	}
	return sum
}
