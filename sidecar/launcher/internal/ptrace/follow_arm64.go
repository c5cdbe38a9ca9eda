package ptrace

import "golang.org/x/sys/unix"

const nativeArch = unix.AUDIT_ARCH_AARCH64

var epollWaits = []uint64{unix.SYS_EPOLL_PWAIT}

func sixthArgument(r *unix.PtraceRegs) *uint64 { return &r.Regs[5] }

func setResult(r *unix.PtraceRegs, result int64) { r.Regs[0] = uint64(result) }

// repeatInterrupted can do nothing for a call whose start was not seen: its result has replaced its first argument.
func (*followedThread) repeatInterrupted() {}
