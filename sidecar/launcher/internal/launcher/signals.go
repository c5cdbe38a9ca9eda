package launcher

import (
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/netfd"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sigsource"
)

// What the signals mean that the launcher gets: as PID 1 it gets those that are meant for the app.

// hear asks for every signal: none is ignored, for an app would inherit that, while a handler ends with its
// exec. SIGCHLD comes apart: none is lost while others come in a storm. Go's SIGURG is not asked for: it comes a hundred
// times a second while a file is hashed, and would take the places of those that count.
func hear() (signals, children chan os.Signal) {
	signals, children = make(chan os.Signal, 64), make(chan os.Signal, 1)
	nowhere := make(chan os.Signal, 1)
	for s := unix.Signal(1); s <= lastSignal; s++ {
		switch {
		case s == unix.SIGURG:
		case s == unix.SIGCHLD:
			signal.Notify(children, s)
		case slices.Contains(ambiguous, s):
			signal.Notify(nowhere, s) // Go ends a program at some of them that has not asked
		default:
			signal.Notify(signals, s)
		}
	}
	if err := hearOthers(signals); err != nil {
		log("some signals are not passed on", "signals", ambiguous, "error", err.Error())
	}
	return signals, children
}

// ambiguous are those that the kernel or Go's runtime sends for what the launcher itself does (a log file at its limit),
// and others to tell the app something; and SIGPROF and the first real-time signal, which the runtime keeps.
var ambiguous = []unix.Signal{unix.SIGCHLD, unix.SIGPIPE, unix.SIGTTIN, unix.SIGTTOU, unix.SIGURG, unix.SIGXCPU, unix.SIGXFSZ, unix.SIGPROF, 34}

// hearOthers hears those that others sent.
func hearOthers(signals chan<- os.Signal) error {
	fd, err := sigsource.Open(ambiguous...)
	if err != nil {
		return err
	}
	file, _, err := netfd.Pollable(fd, "signals")
	if err != nil {
		return err
	}
	go func() {
		var number [1]byte
		for {
			if _, err := file.Read(number[:]); err != nil {
				log("cannot hear signals", "error", err.Error())
				return
			}
			signals <- unix.Signal(number[0])
		}
	}()
	return nil
}

const lastSignal = 64 // SIGRTMAX; signal(7)

// signalled handles one signal: one that asks to end is passed on to every process generation, any
// other to the one that serves.
func (l *Launcher) signalled(s syscall.Signal) {
	if l.stops(s) {
		l.stop(s)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.serving == nil {
		return
	}
	if l.serving.endsOf(s) {
		log("not passed on", "signal", protocol.SignalName(s), "why", "the app does not handle it, and would not end of it as process 1")
		return
	}
	if s == unix.SIGQUIT {
		l.noteRequest(l.serving, s)
		l.serving.quitAt = time.Now()
	}
	l.serving.tell(s)
}

// stops says whether the signal asks the app to end: SIGTERM and SIGINT do, and the one that the app ends by.
// A container's STOPSIGNAL may be another one than SIGTERM (SIGUSR1 of HAProxy, SIGWINCH of Apache), and an
// app that ends at it is not to be started again. SIGQUIT asks a JVM for its threads, and others to end: that
// is seen by what they do. Who was told to end already means that.
func (l *Launcher) stops(s unix.Signal) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.config.handoff.StopSignal()
	if l.serving != nil {
		own = l.serving.spec.handoff.StopSignal()
	}
	return slices.Contains([]unix.Signal{unix.SIGTERM, unix.SIGINT, own}, s) ||
		l.handover != nil && s == l.handover.profile.Stop || l.told && s == unix.SIGQUIT
}

// quit says whether a process generation that ended did so because of a SIGQUIT: it died of that, or ended by
// itself within the time that it has to drain. What ends a JVM later is a crash.
func (g *generation) quit() bool {
	if g.quitAt.IsZero() {
		return false
	}
	return g.status.Signal() == unix.SIGQUIT || !g.status.Signaled() && time.Since(g.quitAt) <= max(g.spec.handoff.Drain, time.Second)
}

// stop passes the signal on and exits when the last process generation has. Who was told to stop already
// is not told again, but where the launcher itself hears it once more: whoever sends that (Ctrl-C twice)
// means it.
func (l *Launcher) stop(s unix.Signal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	again := l.told
	l.told, l.stopping = true, true
	l.abandon()
	for _, g := range l.gens {
		if again {
			g.tell(s)
		} else {
			l.askToStop(g, s)
		}
	}
	log("stopping", "signal", protocol.SignalName(s))
	l.touch()
	if l.serving == nil { // it was still to start: the app, which would have died of the signal, never ran
		l.quit(128 + int(s))
	}
	l.exitIfDone()
	go l.letGo()
}
