package launcher

import (
	"slices"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/app/intercept"
	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/core/listeners"
	"hotupgrade.io/launcher/internal/core/processone"
	"hotupgrade.io/launcher/internal/kernel/reaper"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
)

// handleSignal forwards a signal that was meant for the app. A stop signal goes to every process generation, and any
// other one to the serving one.
func (l *Launcher) handleSignal(s unix.Signal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if (l.pair.IsKeptLocked() || l.gap != nil && l.gap.endsContainer) && l.isStopSignalLocked(s) {
		l.stopKeptLocked(s)
		return
	}
	g, ignored := l.generations.Serving, false
	// In a pod, a stop signal that the app would ignore as process 1 changes nothing.
	if g != nil && g.Alive() && g.PID > 0 && !l.signalled && l.isStopSignalLocked(s) {
		l.generations.RecordStopLocked(g, s)
		pid, sent := g.SignalTarget(), false
		l.mu.Unlock()
		ignored, sent = processone.TryStop(l.config, pid, s) // only this goroutine reaps
		l.mu.Lock()
		if sent && !ignored {
			g.Drain.SignalledAt = l.clock.Now()
		}
	}
	switch {
	case l.isStopSignalLocked(s) && !ignored:
		l.stopLocked(s)
	case g == nil:
	case ignored || g.WouldDieOf(s):
		logging.Event("not passed on", "signal", protocol.SignalName(s), "why",
			"the app does not handle it, and would not end of it as process 1")
	default:
		if s == unix.SIGQUIT { // some apps stop at it, which shows only when they exit
			l.generations.RecordStopLocked(g, s)
			g.QuitAt = l.clock.Now()
		}
		g.Signal(s)
	}
}

// isStopSignalLocked includes the app's own stop signal, because that may be the container's STOPSIGNAL: SIGUSR1 for
// HAProxy, or SIGWINCH for Apache. The app must not be restarted after it.
func (l *Launcher) isStopSignalLocked(s unix.Signal) bool {
	h := l.config.Handoff
	if g := l.generations.Serving; g != nil {
		h = g.Spec.Handoff
	}
	return slices.Contains([]unix.Signal{unix.SIGTERM, unix.SIGINT, h.StopSignal(), l.mode.StopSignal(h)}, s) ||
		l.signalled && s == unix.SIGQUIT ||
		l.pair.IsStopSignalLocked(s)
}

// stopLocked shuts down at a stop signal. A process generation that already got one gets another only if the launcher
// does, too, as with a second Ctrl-C.
func (l *Launcher) stopLocked(s unix.Signal) {
	repeated := l.signalled
	l.signalled = true
	l.beginShutdownLocked()
	for _, g := range l.generations.All {
		if repeated {
			g.Signal(s)
		} else {
			l.generations.StopLocked(g, s)
		}
	}
	logging.Event("stopping", "signal", protocol.SignalName(s))
	l.ChangedLocked()
	if l.pair.IsIdleLocked() {
		l.exit(0)
	} else if l.generations.Serving == nil { // the app has not started yet, and would have died of the signal
		l.exit(128 + int(s))
	}
	l.exitIfDoneLocked()
}

// stopOthersLocked shuts down because the serving process generation has exited for good, or must. The others get their
// drain time.
func (l *Launcher) stopOthersLocked() {
	l.beginShutdownLocked()
	for _, g := range l.generations.All {
		if h := g.Spec.Handoff; g.Alive() {
			l.generations.StopLocked(g, l.mode.StopSignal(h))
			l.killAfterDrainLocked(g, h.Drain, "the one that served ended")
		}
	}
}

func (l *Launcher) beginShutdownLocked() {
	l.generations.ShuttingDown = true
	l.mode.ShutDownLocked()
	l.clock.After(0, l.closeSockets)
}

// closeSockets first waits for the trapped calls in progress, because one may be about to put a slot into the app.
func (l *Launcher) closeSockets() {
	defer intercept.Pause()()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pair.KeepsSocketsLocked() {
		return
	}
	var withoutTraffic []*listeners.Owner
	for _, u := range l.upgrades {
		if u.New != nil && (!u.State.Final() && u.New.Weight == 0 ||
			u.State == protocol.UpgradeRolledBack && !u.MayHaveClients) {
			withoutTraffic = append(withoutTraffic, &u.New.Owner)
		}
	}
	l.sockets.CloseLocked(withoutTraffic)
	l.ChangedLocked()
}

// exitIfDoneLocked ends the launcher if no process generation runs, and none will be started. With --on-exit
// restart-once, a delayed restart is left to the launcher's parent.
func (l *Launcher) exitIfDoneLocked() {
	table := l.generations
	if table.AnyAliveLocked() {
		return
	}
	table.ShuttingDown = table.ShuttingDown ||
		l.config.OnExit.When(true) == config.RestartOnce && table.AwaitsRestartLocked()
	if table.ShuttingDown && table.Serving != nil {
		l.exit(reaper.ExitCode(table.Serving.Status))
	}
}

// exit ends the main loop. Only the first call counts.
func (l *Launcher) exit(code int) {
	select {
	case l.exitCode <- code:
	default:
	}
}
