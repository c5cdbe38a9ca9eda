package client

import (
	"net/netip"
	"strings"
	"time"

	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/netfd"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
)

// ReadinessProbe is a container's readiness probe, as it is sent from inside of the pod.
type ReadinessProbe struct {
	Port    uint16
	Path    string   // empty: only connect
	Headers []string // NAME: VALUE
	Timeout time.Duration
}

// Passes sends the probe to the address that the app listens on. A port of another container is called on loopback.
func (p ReadinessProbe) Passes(s *protocol.LauncherStatus) bool {
	addresses := []netip.Addr{}
	for _, g := range s.Generations {
		for _, socket := range g.Sockets {
			if a, err := netip.ParseAddrPort(socket.Address); err == nil && a.Port() == p.Port && !a.Addr().IsUnspecified() {
				addresses = append(addresses, a.Addr().Unmap())
			}
		}
	}
	for _, address := range append(addresses, netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()) {
		if connection, err := netfd.Connect(sockaddr.Address{IP: address, Port: p.Port}, nil, p.Timeout); err == nil {
			return p.answers(connection, netip.AddrPortFrom(address, p.Port))
		}
	}
	return false
}

func (p ReadinessProbe) answers(connection Connection, at netip.AddrPort) bool {
	if p.Path == "" {
		_ = connection.Close()
		return true
	}
	u, agent, others := ProbeURL{host: at.String(), path: p.Path}, userAgent, ""
	for _, header := range p.Headers {
		switch name, value, _ := strings.Cut(header, ": "); strings.ToLower(name) {
		case "host":
			u.host = value
		case "user-agent":
			agent = header + "\r\n"
		default:
			others += header + "\r\n"
		}
	}
	return u.get(connection, p.Timeout, agent+others) == nil
}
