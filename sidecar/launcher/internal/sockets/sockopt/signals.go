package sockopt

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file handles signal-driven I/O. A socket with O_ASYNC sends a signal to its owner when input arrives; see
// fcntl(2).

// owner is struct f_owner_ex.
type owner struct{ kind, id int32 }

// copySignals copies the owner, the signal and O_ASYNC from the socket model to fd, if model has O_ASYNC.
func copySignals(fd, model int) {
	flags, err := unix.FcntlInt(uintptr(model), unix.F_GETFL, 0)
	if err != nil || flags&unix.O_ASYNC == 0 {
		return
	}
	var target owner
	signal, err := unix.FcntlInt(uintptr(model), unix.F_GETSIG, 0)
	if err == nil && ownerCall(model, unix.F_GETOWN_EX, &target) == 0 && ownerCall(fd, unix.F_SETOWN_EX, &target) == 0 {
		_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETSIG, signal)
		setAsync(fd, unix.O_ASYNC)
	}
}

// setAsync sets or clears O_ASYNC. async is O_ASYNC or 0.
func setAsync(fd, async int) {
	if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0); err == nil && flags&unix.O_ASYNC != async {
		_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags&^unix.O_ASYNC|async)
	}
}

func ownerCall(fd, command int, target *owner) unix.Errno {
	_, _, errno := unix.Syscall(unix.SYS_FCNTL, uintptr(fd), uintptr(command), uintptr(unsafe.Pointer(target)))
	return errno
}
