package ptrace

import "golang.org/x/sys/unix"

const nativeArch = unix.AUDIT_ARCH_X86_64

var epollWaits = []uint64{unix.SYS_EPOLL_WAIT, unix.SYS_EPOLL_PWAIT}

func sixthArgument(r *unix.PtraceRegs) *uint64 { return &r.R9 }

func setResult(r *unix.PtraceRegs, result int64) { r.Rax = uint64(result) }

// repeatInterrupted has the kernel repeat a call whose start was not seen, if the stop has made it fail; see mayRepeat.
func (t *followedThread) repeatInterrupted() {
	const nativeCode = 0x33 // the code segment of a 64-bit program
	var r unix.PtraceRegs
	if unix.PtraceGetRegs(t.tid, &r) == nil && r.Cs == nativeCode && int64(r.Rax) == -int64(unix.EINTR) &&
		mayRepeat(r.Orig_rax, [6]uint64{r.Rdi, r.Rsi, r.Rdx, r.R10, r.R8, r.R9}) {
		setResult(&r, restartWithoutHandler)
		_ = unix.PtraceSetRegs(t.tid, &r)
	}
}
