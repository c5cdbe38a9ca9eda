package client

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/netfd"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
)

func dial(socket string, timeout time.Duration) (*os.File, error) {
	return netfd.DialUnix(socket, timeout)
}

// LauncherPID returns the process ID of the launcher. It is 0 if that runs in another PID namespace.
func (c *Client) LauncherPID() (int, error) {
	peer, err := netfd.PeerCredentials(c.connection)
	if err != nil {
		return 0, err
	}
	return int(peer.Pid), nil
}

// isDisconnect reports whether the connection ended before the answer arrived.
func isDisconnect(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, unix.EPIPE) || errors.Is(err, unix.ECONNRESET)
}

func isSameSocket(a, b string) bool { return sockaddr.RealPath(a) == sockaddr.RealPath(b) }

// connect uses the address that clients use. A mark on the connection selects the process.
func (u ProbeURL) connect(g protocol.ProcessGeneration, socket protocol.SocketStatus) (Connection, error) {
	if u.unix != "" {
		connection, err := netfd.DialUnix(socket.ProbePath, probeTimeout)
		if err != nil {
			return nil, err
		}
		return connection, nil
	}
	if u.localhost && strings.HasPrefix(socket.Address, "[::1]") {
		u.to = netip.AddrPortFrom(netip.IPv6Loopback(), u.to.Port())
	}
	var mark *netfd.Mark
	if g.Probe != nil { // signal mode has no probe mark, and cannot select a process
		mark = &netfd.Mark{TOS: g.Probe.TOS, TTL: g.Probe.TTL}
	}
	connection, err := netfd.Connect(sockaddr.Address{IP: u.to.Addr(), Port: u.to.Port()}, mark, probeTimeout)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %v: %w", u.to, err)
	}
	return connection, nil
}
