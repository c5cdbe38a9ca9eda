package mode

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/app/program"
	"hotupgrade.io/launcher/internal/app/succession"
	"hotupgrade.io/launcher/internal/core/process"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
)

// This file carries out the steps that package succession plans for a switch, a promotion and a rollback.

const (
	// signalTimeout is how long a program gets to react to a signal. Pending signals are delivered in the order of
	// their numbers, so SIGHUP (1) could overtake the SIGWINCH (28) that it is meant to undo.
	signalTimeout = time.Second
	reviveTries   = 10
)

func situationOf(u Upgrade) succession.Situation {
	return succession.Situation{State: u.State, OldAlive: u.Old.Alive(), NewAlive: u.New.Alive() && u.New.PID > 0}
}

func (*signalMode) CheckWeight(weight int) *protocol.LauncherError {
	if weight != 100 {
		return protocol.Refusal(protocol.CodeUnsupported, "cannot set the weight to %d: in mode signal the program "+
			"itself hands its connections over, all at once; 100 flips", weight)
	}
	return nil
}

func (m *signalMode) FlippedLocked(u Upgrade) {
	m.runStepsLocked(m.Profile.Flipped(situationOf(u)), u.Old, u.New)
}

func (m *signalMode) EndOldLocked(u Upgrade) {
	m.runStepsLocked(m.Profile.Promoted(situationOf(u)), u.Old, u.New)
}

// RestoreOldLocked leaves the new process generation serving if the old one has exited. The new generation must then
// hand over to the old version again.
func (m *signalMode) RestoreOldLocked(u Upgrade, weight int) {
	if m.handOver != nil && m.handOver.to == u.New {
		m.setHandOverLocked(nil)
	}
	m.endIfNeverStartedLocked(u.New)
	if u.Old.Alive() {
		m.Generations.SetWeightLocked(u.Old, weight)
		m.Generations.SetServingLocked(u.Old)
	}
}

func (m *signalMode) EndNewLocked(u Upgrade) {
	if u.State != protocol.UpgradeRolledBack { // after a reexec, the previous launcher has done this
		m.runStepsLocked(m.Profile.RolledBack(situationOf(u)), u.Old, u.New)
	}
}

func (m *signalMode) runStepsLocked(steps []succession.Step, old, new *process.Generation) {
	for i, step := range steps {
		h := new.Spec.Handoff
		h.Stop = protocol.SignalName(step.Signal)
		switch step.Kind {
		case succession.PlaceOld:
			m.pointLinkToLocked(old)
		case succession.RetireOld:
			old.Lineage.RetiredAt = m.Clock.Now()
			old.Signal(step.Signal)
		case succession.ReviveOld:
			m.inBackgroundLocked(func() { m.revive(old, new, step.Signal, steps[i+1:]) })
			return
		case succession.DrainOld:
			m.Core.DrainLocked(old, h)
		case succession.AwaitOld: // its successor has stopped it, so only the timeout of the drain is left
			if m.Core.DrainLocked(old, h) {
				old.Drain.EmptyAt, old.Drain.SignalledAt = old.Drain.BeganAt, old.Drain.BeganAt
			}
		case succession.DrainNew:
			m.Core.DrainLocked(new, h)
		case succession.HandBack:
			m.handBackLocked(old, new)
		case succession.RestartOld:
			m.restartInBackgroundLocked(new, old.Spec, 0)
		}
	}
}

// inBackgroundLocked runs a step that takes time. A reexec waits for it.
func (m *signalMode) inBackgroundLocked(step func()) {
	m.background++
	go func() {
		step()
		m.Lock.Lock()
		defer m.Lock.Unlock()
		m.background--
	}()
}

// pointLinkToLocked only logs an error. The program keeps running, and a restart would verify its file again.
func (m *signalMode) pointLinkToLocked(g *process.Generation) {
	if !m.usesLink() {
		return
	}
	if err := m.link.PointTo(g.Executable.Target); err != nil {
		logging.Event("cannot put the old program back", "error", err.Error())
	}
}

// handBackLocked makes the new main process start the old file as its successor.
func (m *signalMode) handBackLocked(old, new *process.Generation) {
	resolve := old.Spec.Resolve
	if m.usesLink() {
		resolve = old.Executable.Clone
	}
	e, err := resolve()
	if err == nil {
		defer e.Close()
		_, err = m.handOverLocked(&handOver{from: new, isRollback: true}, old.Spec, e)
	}
	if err != nil {
		logging.Event("cannot hand back", "error", err.Error())
		m.restartInBackgroundLocked(new, old.Spec, 0)
		return
	}
	m.Generations.SetServingLocked(new)
	m.Generations.MarkServingLocked(new)
}

// restartInBackgroundLocked stops a process generation, and then starts a version without a hand-over. No process
// serves in between.
func (m *signalMode) restartInBackgroundLocked(running *process.Generation, spec program.Spec, delay time.Duration) {
	h := running.Spec.Handoff
	h.Stop, h.StopDelay = protocol.SignalName(m.Profile.Stop), 0
	m.Core.DrainLocked(running, h)
	hasProcess := running.PID > 0
	m.inBackgroundLocked(func() {
		clock.Sleep(m.Clock, nil, delay)
		if hasProcess {
			<-running.Exited
		}
		err := m.Core.StartServing(spec)
		m.Lock.Lock()
		defer m.Lock.Unlock()
		if err != nil && !m.Generations.ShuttingDown {
			delay := m.Generations.Backoff.Next(0)
			logging.Event("cannot start the old program", "error", err.Error(), "after", delay)
			m.restartInBackgroundLocked(running, spec, delay)
		}
	})
}

// revive makes a retired main process serve again. Only then does it run the remaining steps, which stop the new one.
func (m *signalMode) revive(old, new *process.Generation, s unix.Signal, rest []succession.Step) {
	m.Lock.Lock()
	retiredAt, main := old.Lineage.RetiredAt, old.PID
	m.Lock.Unlock()
	send := func() {
		m.Lock.Lock()
		defer m.Lock.Unlock()
		old.Signal(s)
	}
	hasNoWorker := func() bool { return !succession.HasChild(procfs.Processes(), main) }
	m.Clock.Poll(old.Exited, successorInterval, signalTimeout-m.Clock.Since(retiredAt), hasNoWorker)
	for range reviveTries {
		before := succession.TakeSnapshot("").PIDs()
		send()
		if !m.Profile.Workers || m.awaitNewWorker(old, main, before) {
			break
		}
	}
	m.Lock.Lock()
	m.runStepsLocked(rest, old, new)
	m.Lock.Unlock()
	if !m.Profile.Workers {
		return
	}
	clock.Sleep(m.Clock, new.Exited, new.Spec.Handoff.Drain)
	if hasNoWorker() {
		send()
	}
}

// awaitNewWorker reports whether the main process has started a child that was not there before.
func (m *signalMode) awaitNewWorker(g *process.Generation, main int, before map[int]bool) (found bool) {
	m.Clock.Poll(g.Exited, successorInterval, signalTimeout, func() bool {
		found = slices.ContainsFunc(procfs.Processes(), func(p procfs.Stat) bool {
			return p.Parent == main && p.State != 'Z' && !before[p.PID]
		})
		return found
	})
	return found
}
