package process

import (
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/kernel/ptrace"
	"hotupgrade.io/launcher/internal/logging"
)

// Three actions must wait until the tracer has attached to a process or has detached from it: a new weight, the parking
// of clients, and the stop signal. That can take seconds if the app gets no processor. So nothing waits for the tracer
// with the lock held, and crashes, commands and trapped calls are handled meanwhile.

const (
	// attachTimeout is long, because a busy node delays the tracer.
	attachTimeout = 5 * time.Second
	// detachTimeout is short, because a process that is still traced is only slower.
	detachTimeout = 250 * time.Millisecond
)

// AfterTracerLocked calls action, with the lock held, when a process generation is traced as its present state
// requires. That is usually at once. Otherwise it is later, also after a timeout or the exit of the process, so action
// must check the state again. The actions for a running process generation keep their order.
func (t *Table) AfterTracerLocked(g *Generation, action func()) {
	if g.Alive() && len(g.afterTracer) > 0 {
		g.afterTracer = append(g.afterTracer, func() { t.AfterTracerLocked(g, action) })
		return
	}
	attached, detached := t.retraceLocked(g)
	if attached == nil && detached == nil {
		action()
		return
	}
	timeout, timedOut := attachTimeout, make(chan struct{})
	if detached != nil {
		timeout = detachTimeout
	}
	stopTimer := t.Clock.After(timeout, func() { close(timedOut) })
	g.afterTracer = []func(){action}
	go func() {
		defer stopTimer()
		select {
		case err := <-attached:
			logAttachError(g, err)
		case <-detached:
		case <-timedOut:
		case <-g.Exited:
		}
		t.Lock.Lock()
		defer t.Lock.Unlock()
		actions := g.afterTracer
		g.afterTracer = nil
		for _, action := range actions {
			action()
		}
	}()
}

// retraceLocked asks the tracer for what the state of a process generation requires. It returns the channel that
// reports the end of that work, or none if there is nothing to wait for.
func (t *Table) retraceLocked(g *Generation) (attached <-chan error, detached <-chan struct{}) {
	if !g.Alive() {
		return nil, nil
	}
	if was := g.tracing.phase.level; (was == ptrace.EverySyscall || was == ptrace.EverySyscallStrict) &&
		t.traceLevelLocked(g) == 0 && !t.callsItselfLocked() {
		g.tracing = tracing{}
		return nil, t.Detach(g)
	}
	t.attachLocked(g, false)
	if !g.HasExecuted() { // TraceBeforeExec waits
		return nil, nil
	}
	attached, g.tracing.attached = g.tracing.attached, nil
	select {
	case err := <-attached:
		logAttachError(g, err)
		return nil, nil
	default:
		return attached, nil
	}
}

func logAttachError(g *Generation, err error) {
	if err != nil {
		logging.Event("cannot follow a process", "generation", g.Number, "error", err.Error())
	}
}

// AwaitTracer returns when the actions that wait for the tracer at this moment have run. Call it without the lock.
func (t *Table) AwaitTracer() {
	t.Lock.Lock()
	defer t.Lock.Unlock()
	for _, g := range slices.Clone(t.All) {
		if len(g.afterTracer) > 0 {
			t.awaitTracerLocked(g)
		}
	}
}

// TraceForWeightLocked returns when a process generation is traced as it must be with a weight that it does not have
// yet. It releases the lock while it waits, so the caller must check the state again. The tracing stays so until undo
// is called with the lock held. Calls for one process generation must not overlap.
func (t *Table) TraceForWeightLocked(g *Generation, weight int) (undo func()) {
	g.plannedWeight = &weight
	t.awaitTracerLocked(g)
	return func() {
		g.plannedWeight = nil
		t.Changed()
	}
}

// awaitTracerLocked releases the lock if it has to wait.
func (t *Table) awaitTracerLocked(g *Generation) {
	done := make(chan struct{})
	t.AfterTracerLocked(g, func() { close(done) })
	if !clock.IsClosed(done) {
		t.Lock.Unlock()
		<-done
		t.Lock.Lock()
	}
}
