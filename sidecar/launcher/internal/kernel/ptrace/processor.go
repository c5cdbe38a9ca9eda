package ptrace

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// ShareProcessor keeps the launcher's thread and the one that executes its calls on one processor, until end is called. That
// must be before Resume. The two take turns, and waking another processor for each turn takes longer than the call itself.
func (p *Process) ShareProcessor() (end func()) {
	var cpu uint32
	if _, _, errno := unix.RawSyscall(unix.SYS_GETCPU, uintptr(unsafe.Pointer(&cpu)), 0, 0); errno != 0 {
		return func() {}
	}
	endTheirs, ok := confine(p.caller.tid, int(cpu))
	if !ok {
		return endTheirs
	}
	endOurs, _ := confine(0, int(cpu))
	return func() {
		endTheirs()
		endOurs()
	}
}

// confine lets a thread run only on a processor, if that is one of its own; see sched_setaffinity(2).
func confine(tid, cpu int) (end func(), ok bool) {
	var before, one unix.CPUSet
	one.Set(cpu)
	if unix.SchedGetaffinity(tid, &before) != nil || !before.IsSet(cpu) || before == one || unix.SchedSetaffinity(tid, &one) != nil {
		return func() {}, before == one
	}
	return func() {
		// Since Linux 6.2, a thread that has named its processors gets no others when its cpuset grows. So it names all first.
		var all, now unix.CPUSet
		all.Fill()
		if unix.SchedSetaffinity(tid, &all) != nil || unix.SchedGetaffinity(tid, &now) != nil || now != before {
			_ = unix.SchedSetaffinity(tid, &before)
		}
	}, true
}
