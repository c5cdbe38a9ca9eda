package ptrace

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/procfs"
)

// This file stops all threads of a process, wherever they are.

// allStoppedTimeout is how long the stopped threads wait for the others. A thread in an uninterruptible sleep stops only after it.
const allStoppedTimeout = 100 * time.Millisecond

// ErrNotNow is returned if a later try to stop the process may succeed.
var ErrNotNow = errors.New("cannot stop the app now: a thread does not stop, or none is in a system call")

// A Caller executes system calls in another process, and accesses their arguments.
type Caller interface {
	Call(nr uintptr, args ...uintptr) (uintptr, error)
	Read(at uintptr, into []byte) error
	Write(at uintptr, data []byte) error
}

// A Process is a process whose threads are all stopped. It is a Caller. The rules for a Thread apply.
type Process struct {
	pid      int
	stopped  map[int]unix.WaitStatus
	stopping []int
	caller   *Thread // its saved registers are those after a call instruction
	original unix.PtraceRegs
}

// StopProcess stops all threads. As after SIGSTOP and SIGCONT, most interrupted calls are restarted, and some fail with EINTR; see
// signal(7). After an error the process runs.
func StopProcess(pid int) (*Process, error) {
	p := &Process{pid: pid, stopped: map[int]unix.WaitStatus{}}
	err := p.stopAll()
	if err == nil {
		err = p.chooseCaller()
	}
	if err != nil {
		p.Resume()
		return nil, err
	}
	return p, nil
}

// stopAll repeats until it finds no new thread, because a running thread may start another.
func (p *Process) stopAll() error {
	seen := map[int]bool{}
	for until := time.Now().Add(allStoppedTimeout); ; {
		for _, tid := range procfs.Threads(p.pid) {
			if seen[tid] {
				continue
			}
			seen[tid] = true
			if _, err := Seize(tid); err == nil {
				p.stopping = append(p.stopping, tid)
			} else if !procfs.ThreadEnded(tid) {
				return err
			}
		}
		if len(p.stopping) == 0 {
			return nil
		}
		for p.collect(); len(p.stopping) > 0; p.collect() {
			if time.Now().After(until) {
				return ErrNotNow
			}
			pause(20 * time.Microsecond)
		}
	}
}

// collect records the threads that have stopped. It must not block: the exit of a main thread is reported only after the other
// threads were reaped.
func (p *Process) collect() {
	p.stopping = slices.DeleteFunc(p.stopping, func(tid int) bool {
		status, err := (&Thread{tid: tid}).waitWith(unix.WNOHANG)
		if err == nil {
			p.stopped[tid] = status
		}
		return !errors.Is(err, errRunning) || tid == p.pid && procfs.ThreadEnded(tid)
	})
}

// pause sleeps without the timer slack that the launcher's threads may have inherited.
func pause(d time.Duration) {
	slack, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(d), 0, 0, 0)
	length := unix.NsecToTimespec(int64(d))
	_ = unix.Nanosleep(&length, nil)
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0)
}

// chooseCaller finds a thread that is at a call instruction, and is neither receiving a signal nor stopped by one. It takes the
// main thread only if there is no other, because waiting for that would never end if the process were killed.
func (p *Process) chooseCaller() error {
	for _, tid := range slices.Sorted(maps.Keys(p.stopped)) {
		status, t := p.stopped[tid], &Thread{tid: tid}
		if tid == p.pid && len(p.stopped) > 1 || !isEvent(status) || status.StopSignal() != unix.SIGTRAP || unix.PtraceGetRegs(tid, &p.original) != nil {
			continue
		}
		for _, at := range callPlaces(p.original) {
			code := make([]byte, len(callInstruction))
			if _, err := unix.PtracePeekText(tid, uintptr(at), code); err != nil || !bytes.Equal(code, callInstruction) {
				continue
			}
			if err := t.prepare(); err != nil {
				return err
			}
			t.saved, p.caller = afterCall(p.original, at), t
			return nil
		}
	}
	return ErrNotNow
}

func isEvent(status unix.WaitStatus) bool { return status>>16 == unix.PTRACE_EVENT_STOP }

// Call implements Caller.
func (p *Process) Call(nr uintptr, args ...uintptr) (uintptr, error) {
	return p.caller.call(nr, args...)
}

// Read implements Caller.
func (p *Process) Read(at uintptr, into []byte) error {
	_, err := unix.PtracePeekData(p.caller.tid, at, into)
	return err
}

// Write implements Caller. ptrace needs a call for each word, so it is used only where the faster way is not permitted.
func (p *Process) Write(at uintptr, data []byte) error {
	if procfs.WriteMemory(uint32(p.caller.tid), uint64(at), data) == nil {
		return nil
	}
	if _, err := unix.PtracePokeData(p.caller.tid, at, data); err != nil {
		return fmt.Errorf("cannot write to the app's memory: %w", err)
	}
	return nil
}

// Resume lets all threads continue, each with the signal that it was about to receive. A thread can be detached only while it is
// stopped, so Resume waits for those that are late. The others run meanwhile.
func (p *Process) Resume() {
	if t := p.caller; t != nil {
		t.saved = p.original
		t.Release()
		delete(p.stopped, t.tid)
	}
	for {
		for tid, status := range p.stopped {
			signal := status.StopSignal()
			if isEvent(status) {
				signal = 0
			}
			_, _, _ = unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_DETACH, uintptr(tid), 0, uintptr(signal), 0, 0)
		}
		if clear(p.stopped); len(p.stopping) == 0 {
			return
		}
		pause(time.Millisecond)
		p.collect()
	}
}
