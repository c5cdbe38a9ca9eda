package process

import (
	"fmt"
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/kernel/ptrace"
	"hotupgrade.io/launcher/internal/protocol"
)

// This file decides which process generations are traced with ptrace. The launcher sees connect and unlink only in a
// traced process. It must see them while they could reach the sockets or files of another process generation, or a
// parking slot. Between upgrades nothing is traced, and these calls go directly to the kernel.
//
// Attaching or detaching stops each thread once, and clients should not wait for that. So at a switch, the launcher
// detaches from the new process before that gets traffic, and attaches to the old one a moment after it has lost its
// traffic. Only if the app is known to call its own servers are both traced without a break.

const (
	// A child shares the launcher's memory until its exec, and cannot be traced while a thread of the launcher acts as
	// another user.
	attachTries, attachPause = 50, 10 * time.Millisecond
	// lastRequestsTime is how long a process that has lost its weight may answer its last requests undisturbed.
	lastRequestsTime = 100 * time.Millisecond
)

// tracing records how a process generation is traced.
type tracing struct {
	phase     tracePhase
	attached  <-chan error // gets the result of the last attach; nil once somebody waits for it
	notBefore time.Time    // see isPostponedLocked
}

// A tracePhase has the facts that decide how a process generation is traced. The tracer detaches by itself from a
// process that makes many calls. Whenever the phase changes, the launcher attaches to such a process again.
type tracePhase struct {
	level     ptrace.TraceLevel // 0: it is not traced
	weight    int
	signalled bool
}

// UpdateTracingLocked attaches to the process generations that must be traced, and detaches from the others. It is a
// reaction to each change, and does not block.
func (t *Table) UpdateTracingLocked() {
	isShared := t.Sockets.IsParkedLocked() || t.countAliveLocked() > 1
	t.Sockets.GuardPathsLocked(isShared, isShared && slices.ContainsFunc(t.All, func(g *Generation) bool {
		return g.Alive() && g.Terminating
	}))
	anyDetached := false
	for _, g := range t.All {
		if t.traceLevelLocked(g) != 0 {
			continue
		}
		if g.tracing.phase.level != 0 {
			anyDetached = true
			t.Detach(g)
		}
		g.tracing = tracing{}
	}
	for _, g := range t.All {
		t.attachLocked(g, anyDetached) // a daemon of g may have been traced as a part of the one that was detached
	}
}

// TraceBeforeExec returns when the first process of a process generation is traced, if it must be, and so may execute
// the app. After an error, its connections may reach another process generation.
func (t *Table) TraceBeforeExec(g *Generation) (err error) {
	for try := range attachTries {
		t.Lock.Lock()
		t.attachLocked(g, try > 0)
		attached := g.tracing.attached
		g.tracing.attached = nil
		t.Lock.Unlock()
		if attached == nil {
			return nil
		}
		err = <-attached
		if err == nil {
			return nil
		}
		clock.Sleep(t.Clock, nil, attachPause)
	}
	return err
}

// CheckIsolatedLocked returns an error if a new process generation is connected to a server of the old one. The
// launcher has then missed that connect, and the old version may have answered the probes of the new one. It also
// returns an error if the new one has loaded a library whose calls the launcher cannot see.
func (t *Table) CheckIsolatedLocked(new, old *Generation) error {
	if old == nil || !old.Alive() || !new.Calls.MarksConnect() {
		return nil
	}
	all := t.List()
	if address := t.ServerLocked(old, all).AddressCalledBy(new.PIDsIn(all),
		t.Sockets.InodesLocked(&new.Owner)); address != "" {
		return fmt.Errorf("the new process cannot be tried apart from the old one: it is connected to %s, "+
			"where the old one answers", address)
	}
	if library := new.Calls.UntracedLibrary(new.PIDsIn(all)); library != "" {
		return fmt.Errorf("the new process cannot be tried apart from the old one: it has loaded %s, "+
			"which connects without the C library", library)
	}
	return nil
}

// DetachAllLocked detaches from every process, until the next call of UpdateTracingLocked. See ptrace.DetachAll for the
// result.
func (t *Table) DetachAllLocked() (needsTracer bool) {
	for _, g := range t.All {
		g.tracing = tracing{}
	}
	return ptrace.DetachAll(time.Second)
}

func (t *Table) attachLocked(g *Generation, again bool) {
	phase := tracePhase{t.traceLevelLocked(g), g.comingWeight(), !g.Drain.SignalledAt.IsZero()}
	if phase.level == 0 || phase == g.tracing.phase && !again || t.isPostponedLocked(g, phase) {
		return
	}
	var pids []int
	switch isBesideOld := g.staysWithoutTraffic() && !t.Sockets.IsParkedLocked(); {
	case !g.HasExecuted():
		pids = []int{g.PID}
	case isBesideOld && g.tracing.phase.level != 0 && g.tracing.phase.level != ptrace.UntilBusy:
		// All of its processes are still traced.
	case isBesideOld: // a daemon is left out, because it may belong to the old version and serve clients
		pids = g.PIDsIn(t.List())
	default:
		pids = t.PossibleHoldersLocked(&g.Owner, t.List())
	}
	if g.tracing.phase.level == 0 && g.isRestarting(t.Clock.Now()) {
		t.updateTracingAt(g.StartedAt.Add(g.restartTime()))
	}
	g.tracing = tracing{phase: phase, attached: t.Attach(g, pids, phase.level)}
}

// isPostponedLocked reports whether a process generation that has just lost its weight is traced only later.
func (t *Table) isPostponedLocked(g *Generation, phase tracePhase) bool {
	if g.tracing.phase.level != 0 || phase != (tracePhase{level: ptrace.UntilBusy}) || t.callsItselfLocked() {
		return false
	}
	if g.tracing.notBefore.IsZero() {
		g.tracing.notBefore = t.Clock.Now().Add(lastRequestsTime)
		t.updateTracingAt(g.tracing.notBefore)
	}
	return t.Clock.Now().Before(g.tracing.notBefore)
}

func (t *Table) updateTracingAt(at time.Time) {
	t.Clock.After(t.Clock.Until(at), func() {
		t.Lock.Lock()
		defer t.Lock.Unlock()
		t.UpdateTracingLocked()
	})
}

// callsItselfLocked reports whether any version of the app has shown that it may call its own servers.
func (t *Table) callsItselfLocked() bool {
	return slices.ContainsFunc(t.All, func(g *Generation) bool { return g.Calls.CallsItself() })
}

// traceLevelLocked returns 0 if the process generation need not be traced.
func (t *Table) traceLevelLocked(g *Generation) ptrace.TraceLevel {
	if len(g.Calls.Marked) == 0 || !g.Alive() || g.Remote || g.PID == 0 {
		return 0
	}
	hasRemote := func(state protocol.ProcessState) bool {
		return slices.ContainsFunc(t.All, func(other *Generation) bool { return other.Remote && other.State == state })
	}
	isAlone := t.countAliveLocked() == 1
	switch {
	case t.ShuttingDown && !slices.ContainsFunc(t.All, func(other *Generation) bool {
		return other.Remote && other.Alive()
	}):
		return 0
	case g.MayReadLimits(t.Clock.Now()):
		return ptrace.EverySyscallStrict
	case g.Calls.Redirect != nil && g.State == protocol.ProcessStarting &&
		(g.staysWithoutTraffic() || g.isRestarting(t.Clock.Now())):
		// A script may execute the program.
		return ptrace.BreakpointsOnly
	case isAlone && t.Sockets.IsEmptyLocked():
		return 0
	case t.Sockets.IsParkedLocked(): // a call to its own server would wait until the gap ends
		return ptrace.BreakpointsOnly
	case g.staysWithoutTraffic() && g.State == protocol.ProcessStarting:
		return ptrace.BreakpointsOnly
	case g.staysWithoutTraffic(): // it is probed, and no client waits for it
		return ptrace.EverySyscall
	case g.isRestarting(t.Clock.Now()) && len(t.All) > 1 && t.Sockets.MayMissOwnLocked(&g.Owner):
		// It must not find itself running.
		return ptrace.BreakpointsOnly
	case g.Terminating || !g.Drain.SignalledAt.IsZero():
		return ptrace.UntilBusy
	case !g.Calls.MarksConnect():
		return 0
	case g.comingWeight() < 100 || hasRemote(protocol.ProcessListening):
		// The other launcher steers, and does not wait for this one.
		return ptrace.UntilBusy
	case t.Sockets.HasPendingParkingLocked() || !isAlone && t.Sockets.MayMissOwnLocked(&g.Owner):
		return ptrace.UntilBusy
	}
	return 0
}

func (t *Table) countAliveLocked() (n int) {
	for _, g := range t.All {
		if g.Alive() {
			n++
		}
	}
	return n
}

// comingWeight returns the weight that decides how it is traced. The tracer must be ready before a new weight takes
// effect.
func (g *Generation) comingWeight() int {
	if g.plannedWeight != nil {
		return *g.plannedWeight
	}
	return g.Weight
}

// staysWithoutTraffic reports whether it awaits traffic, and no command is about to give it any.
func (g *Generation) staysWithoutTraffic() bool { return g.AwaitsTraffic() && g.comingWeight() == 0 }

// MayReadLimits reports whether the launcher still shows the process generation the limits of the pod's spec, in place
// of those of its enlarged container. That needs a stop at every system call. So it lasts only from the exec until the
// process generation gets traffic, or is traced in another way.
func (g *Generation) MayReadLimits(now time.Time) bool {
	isFirst := g.tracing.phase.level == ptrace.EverySyscallStrict || !g.HasExecuted()
	return g.Calls.Substitute != nil && isFirst && (g.staysWithoutTraffic() || g.isRestarting(now))
}

// isRestarting reports whether it has been started with weight a short while ago, and does not listen yet.
func (g *Generation) isRestarting(now time.Time) bool {
	return g.State == protocol.ProcessStarting && g.Weight > 0 && now.Sub(g.StartedAt) < g.restartTime()
}

func (g *Generation) restartTime() time.Duration { return max(g.ReadyTimeout, time.Minute) }

// HasExecuted reports whether its exec has succeeded or failed. It does not block.
func (g *Generation) HasExecuted() bool { return clock.IsClosed(g.ExecDone) }
