package ptrace

import (
	"runtime"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// A thread can have only one tracer. So Seize borrows a thread that is already traced, and Release returns it to the
// tracer instead of detaching it. In between, the thread makes no call that the tracer misses.

type lendState int

const (
	notLent        lendState = iota
	stoppingToLend           // the thread is being brought to the kind of stop that follows PTRACE_SEIZE
	lent
)

var activeDoCalls atomic.Int32

// IsBusy reports whether a call of Do is in progress. TraceGroup.Trace takes effect only after that call.
func IsBusy() bool { return activeDoCalls.Load() > 0 }

// Do calls trace on an OS thread that can trace any thread of the app. Traced threads wait at their stops meanwhile, so
// trace must not wait for a thread that it has not seized. Nothing else may reap processes in that time.
func Do(trace func()) { do(trace, false) }

// DoWithStops is like Do, for a function that stops threads wherever they are. It always runs on the tracer thread,
// which can stay attached to threads that must finish a write.
func DoWithStops(trace func()) { do(trace, true) }

func do(trace func(), needsTracerThread bool) {
	activeDoCalls.Add(1)
	defer activeDoCalls.Add(-1)
	tr := &sharedTracer
	tr.mu.Lock()
	if !tr.running && !needsTracerThread {
		tr.externalTracing.RLock()
		tr.mu.Unlock()
		defer tr.externalTracing.RUnlock()
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		trace()
		return
	}
	done := make(chan struct{})
	tr.submitLocked(func() {
		defer close(done)
		setSignalFlag(unix.SIGCHLD, saNoChildStop, false) // see waitFor
		tr.isLending = true
		trace()
		tr.isLending = false
		setSignalFlag(unix.SIGCHLD, saNoChildStop, true)
		for _, t := range tr.threads { // those that have not stopped in time
			t.lendState = notLent
		}
	})
	tr.mu.Unlock()
	<-done
}

// lend interrupts a thread for Seize. It returns false if the tracer is not attached to that thread.
func (tr *tracer) lend(tid int) bool {
	if !tr.isLending {
		return false
	}
	if unix.PtraceInterrupt(tid) != nil {
		delete(tr.threads, tid)
		return false
	}
	t := tr.threads[tid]
	if t == nil {
		t = tr.adopt(tid, nil)
	}
	t.lendState = stoppingToLend
	return true
}

// consumeTracingStop handles a stop that a lent thread has only because it was already traced, and makes the thread
// stop again. It returns false for any other stop, which belongs to the borrower.
func (tr *tracer) consumeTracingStop(tid int, status unix.WaitStatus) bool {
	if !tr.isLending {
		return false
	}
	t := tr.threads[tid]
	if t == nil || t.lendState != stoppingToLend {
		return false
	}
	if t.hasHitBreakpoint(status) || t.mayHaveTrapPending(status) { // it stops again at its next call
		tr.observe(t, status)
		_ = unix.PtraceSyscall(tid, 0)
		return true
	}
	if isEventStop(status) || status>>16 == 0 && status.StopSignal() != syscallStop {
		t.lendState = lent
		_ = unix.PtraceSetOptions(tid, unix.PTRACE_O_TRACESYSGOOD)
		return false
	}
	tr.observe(t, status)
	t.interruptAtEntry()
	_ = unix.PtraceSyscall(tid, 0)
	return true
}

// handleOtherStops handles the stops of the threads that are not lent. It does not block.
func (tr *tracer) handleOtherStops() {
	if !tr.isLending {
		return
	}
	for tid, t := range tr.threads {
		if t.lendState != notLent {
			continue
		}
		if status, err := (&Thread{tid: tid}).waitWith(unix.WNOHANG); err == nil {
			tr.handleStop(tid, status)
		}
	}
}

// takeBack returns a stopped thread to the tracer, and resumes it with a signal. It returns false if the thread is
// neither traced nor has a write to finish; the caller must then detach it.
func (tr *tracer) takeBack(tid int, signal unix.Signal) bool {
	if !tr.isLending {
		return false
	}
	t := tr.threads[tid]
	if t == nil {
		if _, _, isShort := shortWriteOf(tid); !isShort {
			forgetCall(tid)
			return false
		}
		t = &tracee{tid: tid}
		tr.threads[tid] = t
	}
	t.lendState, t.inCall = notLent, false
	_ = unix.PtraceSetOptions(tid, traceOptions)
	tr.observeSyscallStop(t) // on arm64 it may be at the start of its own call
	t.interruptAtEntry()     // so that it looks for signals first, as after a detach
	tr.resume(t, unix.PTRACE_SYSCALL, signal)
	return true
}
