// Package host is the first process of `run` on Windows, and the one that the service manager knows.
//
//	host (listeners, command pipe) ──> launcher (state machine, accepts) ──> process generations of the app
//
// A Windows process cannot execute another program. So the host never changes, and does little: it keeps the listeners
// open, passes commands on, and starts a launcher again when it has crashed or is to be replaced. Meanwhile connections
// wait in the backlog. All processes end with the host.
package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"hotupgrade.io/launcher/internal/control/cmdpipe"
	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/windows/child"
	"hotupgrade.io/launcher/internal/windows/handover"
	"hotupgrade.io/launcher/internal/windows/launcher"
)

const (
	launchersFolder = "launcher" // in the store: a store of launchers

	earlyExit      = 10 * time.Second // a launcher that crashes sooner has failed
	maxFailures    = 5                // in a row, before the host exits
	maxNewFailures = 2                // in a row, before the host's own file runs in place of a launcher from `reexec`
	stopMargin     = 15 * time.Second // for the launchers, beyond the drain time
)

type host struct {
	config    config.Config
	args      []string
	self      string
	job       child.Job
	store     store.Store
	launchers store.Store
	listeners []handover.Listener

	current atomic.Pointer[running]
	changes sync.Mutex // held by the commands "start" and "reexec", which exclude each other
	exits   chan *running
	replace chan replacement
	all     map[*running]bool // only Run's goroutine uses it
}

// Run runs the app until ctx is done, and then stops it gracefully. args are the arguments of `run` that c was parsed
// from. started is called when the ports are open and commands are taken. The exit code is 0 after a stop, or else the
// app's.
//
// Run may be called only once in a process. All output goes to os.Stdout and os.Stderr.
func Run(ctx context.Context, c config.Config, args []string, started func()) (code int, err error) {
	defer logging.Flush()
	h := &host{config: c, args: args, exits: make(chan *running), replace: make(chan replacement), all: map[*running]bool{}}
	pipe, err := h.open()
	if err == nil {
		err = h.restart(0)
	}
	if err != nil {
		return 1, err
	}
	go cmdpipe.Server{ReadOnly: h.unlessOutside, Handle: h.handle}.Serve(pipe)
	started()
	defer h.stop()
	for failures := 0; ; {
		select {
		case <-ctx.Done():
			return 0, nil
		case r := <-h.replace:
			r.done <- h.replaceWith(ctx, r.command)
		case l := <-h.exits:
			delete(h.all, l)
			if l != h.current.Load() {
				h.prune()
				continue
			}
			if code := l.process.Code; code>>16 == launcher.ExitAppEnded>>16 {
				return int(code & 0xffff), nil
			}
			failures++
			if time.Since(l.startedAt) > earlyExit {
				failures = 1
			}
			logging.Event("the launcher has crashed", "exit", child.ExitText(l.process.Code), "failures", failures)
			if failures == maxFailures {
				return 1, fmt.Errorf("cannot run: the launcher has crashed %d times in a row", failures)
			}
			if err := h.restart(failures); err != nil {
				return 1, err
			}
		}
	}
}

func (h *host) open() (pipe *cmdpipe.Listener, err error) {
	child.AllowInterrupts()
	if h.self, err = os.Executable(); err != nil {
		return nil, err
	}
	if h.config.WorkDir != "" {
		if err := os.Chdir(h.config.WorkDir); err != nil {
			return nil, fmt.Errorf("cannot take --workdir: %w", err)
		}
	}
	if pipe, err = cmdpipe.Listen(h.config.Socket); err != nil {
		return nil, err
	}
	if h.store, err = store.Open(h.config.Store); err != nil {
		return nil, err
	}
	if err := h.store.Pin(); err != nil {
		return nil, err
	}
	if h.launchers, err = store.Open(filepath.Join(h.store.Root, launchersFolder)); err != nil {
		return nil, err
	}
	for _, listen := range h.config.Listens {
		if err := handover.CheckFree(listen.Address); err != nil {
			return nil, err
		}
		listener, err := handover.Listen(listen.Address)
		if err != nil {
			return nil, err
		}
		h.listeners = append(h.listeners, listener)
	}
	h.job, err = child.Enter()
	return pipe, err
}

// restart starts the launcher that `reexec` has committed, or the host's own file.
func (h *host) restart(failures int) error {
	record, err := h.launchers.Intact(func(string) (string, error) { return h.self, nil })
	if record != nil && failures > maxNewFailures {
		record, err = nil, errors.New("it crashes again and again")
	}
	var l *running
	if record != nil {
		l, err = h.start(record.Program)
	}
	if err != nil {
		logging.Event("the host's own launcher runs in place of the committed one", "error", err.Error())
	}
	if l == nil {
		if l, err = h.start(protocol.Program{File: h.self}); err != nil {
			return err
		}
	}
	h.current.Store(l)
	return nil
}

func (h *host) prune() {
	var inUse []string
	for l := range h.all {
		inUse = append(inUse, l.digest)
	}
	h.launchers.Prune(inUse, time.Now())
}

// stop kills launchers that take much longer than their app may.
func (h *host) stop() {
	for l := range h.all {
		_ = l.input.Close()
	}
	for end := time.After(h.config.Handoff.Drain + stopMargin); len(h.all) > 0; {
		select {
		case l := <-h.exits:
			delete(h.all, l)
		case r := <-h.replace:
			r.done <- errors.New("the host stops")
		case <-end:
			logging.Event("killed a launcher after the drain time")
			return
		}
	}
}

func (h *host) unlessOutside(pid uint32) error {
	if pid == 0 || h.job.Has(pid) {
		return errors.New("a process that the launcher runs may not command it")
	}
	return nil
}
