package launcher

import (
	"cmp"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/app/program"
	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/core/mode"
	"hotupgrade.io/launcher/internal/core/process"
	"hotupgrade.io/launcher/internal/core/processone"
	"hotupgrade.io/launcher/internal/kernel/cgroup"
	"hotupgrade.io/launcher/internal/kernel/reaper"
	"hotupgrade.io/launcher/internal/kernel/shortage"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
)

// shortageRestartDelay is the pause between restarts that fail by a shortage. They do not count as crashes, and never
// end.
const shortageRestartDelay = time.Second

// reap collects all exited children. Those that are no main process need no handling.
func (l *Launcher) reap() {
	reaper.Reap(func(pid int, status unix.WaitStatus) {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, g := range l.generations.All {
			if g.PID == pid && g.Alive() && !g.Reaped {
				g.Status, g.Reaped = status, true
				go l.handleMainExit(g)
			}
		}
	})
}

// ExitedElsewhere implements mode.Core. The main loop handles it, between two calls of reap.
func (l *Launcher) ExitedElsewhere(g *process.Generation) { l.exitedElsewhere <- g }

func (l *Launcher) handleExitElsewhere(g *process.Generation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	g.Lineage.Handle.Close()
	if g.Alive() && !g.Reaped {
		g.Reaped, g.Exit = true, "its status went to the process that started it, what it said is in the app's log"
		go l.handleMainExit(g)
	}
}

// handleMainExit ends a process generation whose main process has exited, unless other processes of it go on.
func (l *Launcher) handleMainExit(g *process.Generation) {
	<-g.ExecDone
	g.Notify.Socket.Drain() // its last messages may store descriptors
	l.mu.Lock()
	defer l.mu.Unlock()
	g.Reaped = false
	table, weight := l.generations, g.Weight
	l.withdrawWeightLocked(g) // first, because the checks below may take milliseconds
	mayBeDaemon := !g.Terminating && !table.ShuttingDown && reaper.Succeeded(g.Status) && g.Exit == "" &&
		l.mayGoToBackground(g)
	// In a gap, clients wait until every process has ended, also a helper such as Erlang's epmd. So such a helper gets
	// the stop signal at once, although it may have got one already. That harms it less than the end of a plain
	// container would.
	isUrgent := l.gap != nil && l.config.InPod() && g.Drain.Handoff.ShortenGap
	if table.AdoptNextMainLocked(g) || mayBeDaemon && l.mode.AdoptDaemonLocked(g) ||
		table.AwaitLeftoversLocked(g, isUrgent, func() { l.endLocked(g) }) {
		table.SetWeightLocked(g, weight)
		l.sockets.UpdateLocked()
		return
	}
	l.endLocked(g)
}

// mayGoToBackground is true in a pod only during the app's start. Later, a helper that the app has left must not keep
// the container running.
func (l *Launcher) mayGoToBackground(g *process.Generation) bool {
	return !l.config.InPod() || g.ListenedAt.IsZero() || l.clock.Since(g.ListenedAt) < l.config.Handoff.Ready
}

// withdrawWeightLocked steers all new connections to the other process generations, if one of them has weight.
func (l *Launcher) withdrawWeightLocked(g *process.Generation) {
	if g.Weight > 0 && l.generations.OtherHasWeightLocked(g) {
		l.generations.SetWeightLocked(g, 0)
		l.sockets.SteerOrLogLocked()
	}
}

// endLocked marks a process generation as exited, releases what it has, and acts on the exit.
func (l *Launcher) endLocked(g *process.Generation) {
	g.Reaped = false
	exit := cmp.Or(g.Exit, reaper.Describe(g.Status))
	if g.StartError != nil {
		exit = g.StartError.Error()
	}
	l.generations.EndLocked(g, exit)
	if !g.ListenedAt.IsZero() {
		processone.RuleOutTrial(l.config)
	}
	l.generations.KillLeftoversLocked(g)
	l.parkBeforeExitLocked(g)
	l.sockets.ReleaseLocked(&g.Owner)
	g.Notify.Close()
	if !g.Drain.BeganAt.IsZero() {
		g.Drain.DurationMS = logging.Milliseconds(l.clock.Since(g.Drain.BeganAt))
	}
	logging.Event("ended", "generation", g.Number, "pid", g.PID, "exit", g.Exit)
	if !l.generations.ShuttingDown {
		l.reactToExitLocked(g)
	}
	// An old process may rotate the log files as it exits, which leaves the new one with a renamed file.
	if l.upgrades.find(func(u *upgrade) bool {
		return u.State == protocol.UpgradePromoted && u.Old == g
	}) != nil || g.Drain.Retired {
		l.generations.Serving.ReopenLogs(l.config.ReopenSignal)
	}
	l.generations.RestorePIDFilesLocked()
	l.closeUnusedStoresLocked()
	l.sockets.UpdateLocked()
	l.advanceGapLocked(0)
	l.exitIfDoneLocked()
}

// reactToExitLocked rolls back a new process generation, or handles the crash of the serving one.
func (l *Launcher) reactToExitLocked(g *process.Generation) {
	var last mode.Upgrade
	if n := len(l.upgrades); n > 0 {
		last = l.upgrades[n-1].Upgrade
	}
	switch u, isServing := l.upgrades.to(g), g == l.generations.Serving; {
	case l.gap != nil && u == nil: // nothing is restarted
		l.gap.stoppedOld = l.gap.stoppedOld || isServing
	case isServing && g.Drain.Retired:
		// It drained before the rollback made it the serving one again, so this is no crash.
		l.RestartLocked(g, 0)
	case isServing && g.ExitedOfQuit(l.clock.Now()) && l.gap == nil:
		l.stopOthersLocked()
	case l.mode.HandleExitLocked(g, last):
	case u != nil && u.stopFirst == nil && shortage.Is(g.StartError): // startNew tries again
	case u != nil:
		reason, message := protocol.RollbackExited, "the new process ended before it was promoted: "+g.Exit
		if g.StartError != nil {
			reason = reasonForStartError(g.StartError)
		} else if g.Status.Signal() == unix.SIGKILL && cgroup.Own().OOMKills() > u.oomKills {
			// The kernel was faster than guardMemory.
			reason = protocol.RollbackOutOfMemory
			message += fmt.Sprintf(", by the kernel: the container's %d MiB were used up", cgroup.Own().Limit()>>20)
		}
		l.RollBackLocked(g, reason, message)
	case isServing:
		l.handleCrashLocked(g)
	}
}

// handleCrashLocked applies the option --on-exit to the serving process generation.
func (l *Launcher) handleCrashLocked(g *process.Generation) {
	// A process that still drains may delay the container's end for its whole drain time. A twin has the app only in an
	// upgrade.
	onExit := l.config.OnExit.When(len(l.upgrades.active()) > 0 || l.generations.AnyAliveLocked() ||
		l.config.Role == protocol.RoleTwin)
	switch u := l.upgrades.from(g).heaviest(); {
	case g.Number == 1 && g.StartError != nil && !shortage.Is(g.StartError): // the command does not exist, for example
		logging.Event("cannot run the app", "error", g.StartError.Error())
		logging.Termination(g.StartError.Error())
		l.generations.ShuttingDown = true
	case l.firstStart.RecordExit(g, !l.sockets.IsEmptyLocked()):
		l.clock.After(0, func() { l.execAsProcessOne(g) })
	case onExit == config.RestartOnce && g.Succeeded() && !l.generations.AnyAliveLocked():
		l.generations.ShuttingDown = true
	case onExit != config.RestartNever:
		l.restartAfterCrashLocked(g)
	case u == nil: // a new version without weight is not proven, and does not get clients by a crash
		l.stopOthersLocked()
	default:
		if refused := l.takeAllWeightLocked(u); refused != nil {
			logging.Event("cannot leave all to the new process", "error", refused.Message)
			l.stopOthersLocked()
		}
	}
}

func (l *Launcher) restartAfterCrashLocked(g *process.Generation) {
	if shortage.Is(g.StartError) {
		logging.Event("cannot restart", "error", g.StartError.Error(), "after", shortageRestartDelay)
		l.RestartLocked(g, shortageRestartDelay)
		return
	}
	delay := l.generations.Backoff.Next(l.clock.Since(g.StartedAt))
	l.restarts++
	logging.Event("restarts", "generation", g.Number, "after", delay)
	if delay > 0 {
		l.sockets.RefuseLocked() // a probe that only connects must not succeed meanwhile
	}
	l.RestartLocked(g, delay)
}

// RestartLocked implements mode.Core.
func (l *Launcher) RestartLocked(g *process.Generation, delay time.Duration) {
	l.generations.RestartAt = l.clock.Now().Add(delay)
	l.clock.After(delay, func() { l.restart(g) })
}

// restart starts the version of an exited process generation again, unless another one serves by now.
func (l *Launcher) restart(old *process.Generation) {
	if old.Remote { // its own launcher does
		return
	}
	executable, err := l.mode.Resolve(old.Spec)
	//lint:ignore SA5001 Close is safe after an error, which is handled below.
	defer executable.Close()
	start := func() { l.startAgainLocked(old, executable, err) }
	if l.sockets.Inherited { // the process gets its slots at its start, and not at a bind
		l.sockets.Change(start)
	} else {
		l.locked(start)()
	}
}

// startAgainLocked is the part of restart that needs the lock. The argument err says why there is no executable.
func (l *Launcher) startAgainLocked(old *process.Generation, executable program.Executable, err error) {
	if l.generations.ShuttingDown || l.generations.Serving != old || l.gap != nil {
		return
	}
	var g *process.Generation
	if err == nil {
		g, err = l.LaunchLocked(old.Spec, executable, 100-l.upgrades.from(old).weight())
	}
	if err != nil {
		delay := shortageRestartDelay
		if !shortage.Is(err) {
			delay = l.generations.Backoff.Next(0)
		}
		logging.Event("cannot restart", "error", err.Error(), "after", delay)
		l.RestartLocked(old, delay)
		l.exitIfDoneLocked()
		return
	}
	l.upgrades.replaceOld(old, g)
	l.generations.SetServingLocked(g)
	l.closeUnusedStoresLocked()
}

// execAsProcessOne replaces the launcher with the app. If that fails, the launcher exits with the app's status.
func (l *Launcher) execAsProcessOne(g *process.Generation) {
	executable, err := l.mode.Resolve(g.Spec)
	//lint:ignore SA5001 Close is safe after an error, which is handled below.
	defer executable.Close()
	if l.isStopping() || l.isInGap() {
		return
	}
	if err == nil {
		err = processone.Exec(l.config, g, executable.Image, l.commands)
	}
	logging.Event("cannot run the app as process 1", "error", err.Error())
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.generations.ShuttingDown {
		l.stopOthersLocked()
		l.exitIfDoneLocked()
	}
}
