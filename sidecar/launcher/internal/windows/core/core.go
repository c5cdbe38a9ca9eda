// Package core is the launcher's state machine on Windows: process generations, upgrades and drains.
//
// It has the states and commands of Linux, with one upgrade at a time. It acts only through a System, so its tests run
// everywhere. These rules hold:
//
//   - A process gets connections only while it is the serving one, or the new one of an open upgrade with a weight.
//   - The old process is stopped only after the new version is committed.
//   - A version is removed only if it is not committed, and no process runs it or is being started with it.
//
// One mutex guards all state. Functions that end in Locked expect it. Copying, hashing and starting happen without it.
package core

import (
	"runtime"
	"slices"
	"sync"
	"time"

	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/protocol"
)

const maxExited = 3 // process generations in the status

// A Version is what a process generation runs. Without Program.File, that is the launcher's command as it is.
type Version = protocol.RevisionRecord

// A System does the work of the state machine.
type System interface {
	// Check refuses settings that the system cannot follow.
	Check(protocol.Handoff) error
	// Stage copies the version's file to the store, and returns the version with the copy.
	Stage(Version) (Version, error)
	// Start verifies the version's file and runs it.
	Start(Version) (Process, error)
	// Steer gives weight percent of new connections to current, and the rest to old. Either may be nil.
	Steer(old, current Process, weight int)
	// Commit makes the version the one that the next launcher starts.
	Commit(Version) error
	// Prune removes all versions but the committed one and those with these digests.
	Prune(inUse []string)
}

// A Process is the running program of a process generation.
type Process interface {
	// Listening is closed when it takes connections on all ports.
	Listening() <-chan struct{}
	// Wait returns when it has exited.
	Wait() (code uint32, text string)
	// Status returns its PID, sockets and figures.
	Status() protocol.ProcessGeneration
	// Stop asks it to finish its requests and exit.
	Stop(signal string) error
	Kill()
}

// Options are the settings of a Launcher.
type Options struct {
	Handoff protocol.Handoff
	OnExit  config.OnExit
	Status  protocol.LauncherStatus // the fields that never change
	Advice  string                  // added to the message for a process that does not listen
}

// A Launcher runs one app.
type Launcher struct {
	options  Options
	system   System
	starting sync.Mutex    // one command "start" at a time
	ended    chan uint32   // gets the app's exit code if --on-exit says not to restart it
	hurry    chan struct{} // closed to end all lame duck times

	mu          sync.Mutex
	changed     chan struct{} // closed and replaced at each change
	sequence    int64
	version     Version     // the committed one
	serving     *generation // runs version; nil during a restart
	generations []*generation
	lastNumber  int
	upgrade     *upgrade // the last one
	preparing   []string // digests of versions that are being staged or started
	backoff     clock.Backoff
	restarts    int
	stopping    bool
}

// Start runs the committed version.
func Start(options Options, system System, committed Version) (*Launcher, error) {
	l := &Launcher{options: options, system: system, version: committed, ended: make(chan uint32, 1), hurry: make(chan struct{}), changed: make(chan struct{})}
	process, err := system.Start(committed)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.serving = l.addLocked(process, committed, options.Handoff)
	l.pruneLocked()
	return l, nil
}

// Ended gets the app's exit code if it has exited and is not restarted.
func (l *Launcher) Ended() <-chan uint32 { return l.ended }

// EndLameDuck ends the lame duck time of all processes, now and later. Call it once.
func (l *Launcher) EndLameDuck() { close(l.hurry) }

// Stop rolls an open upgrade back, drains all processes, and returns when they have exited. Call it when no more
// connections are accepted.
func (l *Launcher) Stop() {
	l.mu.Lock()
	l.stopping = true
	if u := l.openUpgradeLocked(); u != nil {
		l.rollBackLocked(u, protocol.RollbackRequested, "the launcher stops")
	}
	if l.serving != nil {
		l.drainLocked(l.serving, l.options.Handoff)
	}
	l.notifyLocked()
	l.mu.Unlock()
	l.await(2*protocol.MaxTime, func() bool { return !slices.ContainsFunc(l.generations, (*generation).isAlive) })
}

// Handle carries out a valid command.
func (l *Launcher) Handle(c protocol.Command) protocol.LauncherAnswer {
	var refused *protocol.LauncherError
	switch c.Command {
	case "status":
	case "wait":
		l.await(c.WaitTimeout(), func() bool { return l.sequence > c.After })
	case "start":
		refused = l.start(c)
	case "weight", "promote", "rollback":
		refused = l.changeUpgrade(c)
	default:
		refused = protocol.Refusal(protocol.CodeUnsupported, "cannot %s on Windows: status, wait, start, weight, promote, rollback and reexec are the commands", c.Command)
	}
	if refused != nil {
		return protocol.LauncherAnswer{Error: refused}
	}
	return protocol.LauncherAnswer{Status: l.status()}
}

func (l *Launcher) status() *protocol.LauncherStatus {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.options.Status
	s.Sequence, s.Architecture, s.Stopping, s.Restarts = l.sequence, runtime.GOARCH, l.stopping, l.restarts
	s.Revision, s.Version = l.version.Revision, l.version.Version
	if l.upgrade != nil {
		u := l.upgrade.UpgradeStatus
		s.Upgrade = &u
	}
	for _, g := range l.generations {
		s.Generations = append(s.Generations, g.status(l.weightLocked(g)))
	}
	return &s
}

func (l *Launcher) notifyLocked() {
	l.sequence++
	close(l.changed)
	l.changed = make(chan struct{})
}

// await calls done with mu held after each change, until it returns true or the timeout expires.
func (l *Launcher) await(timeout time.Duration, done func() bool) {
	for end := time.After(timeout); ; {
		l.mu.Lock()
		ok, changed := done(), l.changed
		l.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-changed:
		case <-end:
			return
		}
	}
}

// prepare keeps the version's file in the store until done is called.
func (l *Launcher) prepare(v Version) (done func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.preparing = append(l.preparing, v.Program.SHA256)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		at := slices.Index(l.preparing, v.Program.SHA256)
		l.preparing = slices.Delete(l.preparing, at, at+1)
		l.pruneLocked()
	}
}

// pruneLocked does nothing during a stop, because the next launcher may be using the store.
func (l *Launcher) pruneLocked() {
	if l.stopping {
		return
	}
	inUse := slices.Clone(l.preparing)
	for _, g := range l.generations {
		if g.isAlive() {
			inUse = append(inUse, g.version.Program.SHA256)
		}
	}
	l.system.Prune(inUse)
}
