package listeners

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/netfd"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
	"hotupgrade.io/launcher/internal/sockets/sockopt"
)

// unixAbstract is a Unix socket with an abstract name. Only one socket can have that name, so all owners share it. Each
// accepts from its listen until it stops, whatever its weight.
type unixAbstract struct {
	address sockaddr.Address
	fd      int // -1: none
	copies  int
}

func (u *unixAbstract) open(_ int, options sockopt.Values, _ procfs.Descriptor) (int, error) {
	if u.fd < 0 {
		fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		if err != nil {
			return -1, fmt.Errorf("cannot open a socket for %v: %w", u.address, err)
		}
		sockopt.Replay(fd, options)
		if err := unix.Bind(fd, u.address.Sockaddr()); err != nil {
			return -1, errors.Join(fmt.Errorf("cannot bind %v: %w", u.address, err), unix.Close(fd))
		}
		u.fd = fd
	}
	fd, err := unix.FcntlInt(uintptr(u.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err == nil {
		u.copies++
	}
	return fd, err
}

func (*unixAbstract) reuse(*slot, *Owner) bool          { return true }
func (*unixAbstract) isObsolete(*slot) bool             { return false }
func (*unixAbstract) listen(s *slot, backlog int) error { return unix.Listen(s.fd, backlog) }
func (*unixAbstract) isListening(fd int) bool           { return IsListening(fd) }
func (*unixAbstract) queued(fd int) int                 { return netfd.Readable(fd) }
func (*unixAbstract) steer([]*slot) error               { return nil }
func (*unixAbstract) forward(*slot)                     {} // the other owners accept from the same queue
func (*unixAbstract) refuse(*slot) bool                 { return false }
func (*unixAbstract) leaveGroup(*slot) error            { return nil }
func (*unixAbstract) steering() protocol.Steering       { return protocol.SteeringShared }

// close releases the name with the last copy.
func (u *unixAbstract) close(s *slot) {
	_ = unix.Close(s.fd)
	u.copies--
	if u.copies <= 0 && u.fd >= 0 {
		_ = unix.Close(u.fd)
		u.fd = -1
	}
}
