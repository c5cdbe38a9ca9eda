package intercept

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
	"hotupgrade.io/launcher/internal/sockets/sockdiag"
	"hotupgrade.io/launcher/internal/sockets/sockopt"
)

// execTimeout is how long a bind waits for a forked child to execute its program. Until then the child holds the
// socket, too.
const execTimeout = 250 * time.Millisecond

var errUnmanaged = errors.New("not a type of socket that is handed over")

// bind replaces the app's socket with a slot. After any error the kernel executes the call, so the app gets the result
// that it would get without a launcher.
func (c call) bind() (answered bool) {
	a, err := c.bindAddress()
	switch {
	case !c.isValid():
		return false
	case errors.Is(err, os.ErrPermission):
		c.bindUninspected(err)
		return false
	case err != nil:
		return false
	case a.Port == 0 && !a.IsUnix():
		c.sockets.BindsPortZero(a)
		return false
	}
	inode, err := c.inode()
	if err != nil || !c.isValid() || !c.sockets.Manages(a, c.descriptor()) {
		return false
	}
	if isSlot, sameCall := c.sockets.IsBound(inode, a, c.descriptor()); isSlot {
		return c.succeedIf(sameCall) // a signal interrupted the call at its end, and the kernel repeats it
	}
	duplicate, registrations := c.process.holders.Inspect(c.descriptor(), inode, execTimeout, c.sockets.PossibleHolders)
	if !c.isValid() {
		return false
	}
	if duplicate != nil {
		c.sockets.CannotHandOver(fmt.Sprintf(
			"cannot hand %v over: descriptor %d of process %d leads to the same socket, and would stay behind",
			a, duplicate.FD, duplicate.PID))
		return false
	}
	answered, err = c.slotReplacement(a, inode, registrations).run()
	if err != nil {
		c.sockets.CannotHandOver(err.Error())
	}
	return answered
}

func (c call) slotReplacement(a sockaddr.Address, inode uint64, registrations []procfs.Registration) replacement {
	p, options := c.process, c.process.Options.Of(inode)
	a.V6Only = a.IP == netip.IPv6Unspecified() && sockopt.IsSetOr(options,
		sockopt.Option{Level: unix.IPPROTO_IPV6, Name: unix.IPV6_V6ONLY}, sockopt.V6OnlyDefault())
	a.Device = sockopt.Device(options)
	if a.Kind == sockaddr.UDP && c.sockets.HasUnconnectedUDP(a) {
		c.traceUntilConnect()
	}
	multipath := a.Kind == sockaddr.TCP && c.isMultipath()
	return replacement{
		call: c, registrations: registrations, startsServing: a.Kind.Datagrams(),
		open: func() (int, error) {
			slot, err := c.sockets.Bind(a, options, c.descriptor())
			if err == nil {
				sockopt.Join(slot, p.Options.GroupsOf(inode))
			}
			return slot, err
		},
		onReplaced: func() {
			p.Options.Forget(inode) // not earlier, because the app may bind the socket again after an error
			if a.Kind == sockaddr.UDP {
				p.hasUDP = true
				c.sockets.PlacedUDP(c.descriptor())
			}
			if multipath {
				logging.Event("plain TCP instead of Multipath TCP", "address", a.String(), "generation", p.Generation)
			}
		},
	}
}

// bindAddress reads the address of a bind. A path is made absolute.
func (c call) bindAddress() (a sockaddr.Address, err error) {
	name, err := procfs.ProtocolName(c.thread, c.fd)
	if err != nil {
		return a, err
	}
	p, found := sockaddr.Protocols[name]
	length := uint32(c.args[2])
	if !found || length > unix.SizeofSockaddrAny {
		return a, errUnmanaged
	}
	raw, err := procfs.ReadMemory(c.thread, c.args[1], int(length))
	if err != nil {
		return a, err
	}
	if a, err = sockaddr.Parse(raw); err != nil || a.Family() != p.Family {
		return a, errUnmanaged
	}
	a.Kind = p.Kind
	if a.Kind == sockaddr.UnixDatagram && (a.Abstract() || !c.isUnixDatagram()) || c.inOtherNamespace(a) {
		return a, errUnmanaged
	}
	if a.IsPath() {
		if a.Path, err = procfs.ResolvePath(c.thread, unix.AT_FDCWD, a.Path); err != nil {
			return a, errUnmanaged
		}
	}
	return a, nil
}

// inOtherNamespace reports whether the address means something else to the caller than to the launcher.
func (c call) inOtherNamespace(a sockaddr.Address) bool {
	if a.IsPath() {
		return procfs.InOtherNamespace(c.thread, "mnt")
	}
	return procfs.InOtherNamespace(c.thread, "net")
}

func (c call) isMultipath() bool {
	name, _ := procfs.ProtocolName(c.thread, c.fd)
	return strings.HasPrefix(name, "MPTCP")
}

// isUnixDatagram tells SOCK_DGRAM from SOCK_SEQPACKET, which has the same protocol name.
func (c call) isUnixDatagram() bool {
	inode, err := c.inode()
	return err == nil && sockdiag.IsUnixDatagram(inode)
}

// Without CAP_SYS_PTRACE, the launcher cannot inspect a process that has changed its user or made itself undumpable. It
// then sees only the numbers in a call's arguments.

// bindUninspected handles a bind of such a process. Most binds are not for listeners: getaddrinfo binds a netlink
// socket, and a resolver binds its port. So the launcher waits for a listen, unless this is probably the first
// listener. In that case the app may fail with EADDRINUSE before it calls listen, and the reason must be recorded now.
func (c call) bindUninspected(why error) {
	if uint32(c.args[2]) != unix.SizeofSockaddrNetlink && !c.sockets.HasSlots() {
		c.reportUninspected(why)
	}
}

func (c call) reportUninspected(why error) {
	c.sockets.CannotHandOver(
		"the app may not be looked into (it made itself undumpable, or gave its user up, before bind): " + why.Error())
}
