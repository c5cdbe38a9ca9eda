package main

import (
	"context"
	"runtime"
	"syscall"
	"unsafe"
)

const (
	schedOther = 0 // sched(7)
	schedIdle  = 5
)

// keepAwake has no processor halt before asked ends: one of a virtual machine that halts is given to others, and
// comes back late. Whatever else wants to run goes first: each thread runs at SCHED_IDLE, and yields all the time,
// as a kernel that preempts lazily takes a processor from who runs only in a system call or at the next tick.
func keepAwake(asked context.Context) {
	var allowed, one [16]uint64 // of 1,024 processors
	if _, _, errno := syscall.RawSyscall(syscall.SYS_SCHED_GETAFFINITY, 0, unsafe.Sizeof(allowed), uintptr(unsafe.Pointer(&allowed))); errno != 0 {
		return
	}
	// Each spinning thread gets a processor of the runtime. This call waits for all threads, so it comes first.
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + runtime.NumCPU())
	for cpu := range len(allowed) * 64 {
		if allowed[cpu/64]&(1<<(cpu%64)) == 0 {
			continue
		}
		one = [16]uint64{}
		one[cpu/64] = 1 << (cpu % 64)
		go spin(asked, one)
	}
}

// spin ends its thread when it returns: no other goroutine is to run at that policy.
func spin(asked context.Context, on [16]uint64) {
	runtime.LockOSThread()
	thread := syscall.Gettid()
	if !setPolicy(thread, schedIdle) {
		return
	}
	// On a busy machine, the thread's next turn at SCHED_IDLE can be minutes away.
	defer context.AfterFunc(asked, func() { setPolicy(thread, schedOther) })()
	defer setPolicy(thread, schedOther) // the main thread does not end
	if _, _, errno := syscall.RawSyscall(syscall.SYS_SCHED_SETAFFINITY, 0, unsafe.Sizeof(on), uintptr(unsafe.Pointer(&on))); errno != 0 {
		return
	}
	for asked.Err() == nil {
		_, _, _ = syscall.Syscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) // a RawSyscall would hold up the garbage collector
	}
}

func setPolicy(thread int, policy uintptr) bool {
	var priority int32
	_, _, errno := syscall.RawSyscall(syscall.SYS_SCHED_SETSCHEDULER, uintptr(thread), policy, uintptr(unsafe.Pointer(&priority)))
	return errno == 0
}
