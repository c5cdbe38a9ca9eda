package netfd

import (
	"errors"

	"golang.org/x/sys/unix"
)

// BoundName returns the name that a Unix socket is bound to, or "" if it is unbound.
func BoundName(fd int) string {
	name, err := unix.Getsockname(fd)
	if of, ok := name.(*unix.SockaddrUnix); ok && err == nil {
		return of.Name
	}
	return ""
}

// Readable returns 1 if anything is queued on a socket, and 0 otherwise. For Unix and UDP sockets, the kernel reports
// the queue length only in a table of all sockets.
func Readable(fd int) int {
	poll := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	for {
		n, err := unix.Poll(poll, 0)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if n > 0 && poll[0].Revents&unix.POLLIN != 0 {
			return 1
		}
		return 0
	}
}
