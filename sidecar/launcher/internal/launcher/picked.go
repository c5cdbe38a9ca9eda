package launcher

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"

	"hotupgrade.io/launcher/internal/sockaddr"
)

// A server may have the kernel pick a port, as for calls among its own processes: it binds port 0, closes
// that, and binds what it was. The next process has another one. What is bound is a port of the ephemeral range,
// as gRPC's 50051 is, so what tells it is that port 0 was bound before. It is handed over like any other, but
// nobody has to listen on it who has one that was picked for himself.

// portRange is the first and the last one.
type portRange [2]uint16

func (r portRange) has(port uint16) bool { return r[0] <= port && port <= r[1] }

// ephemeralPorts are those that the kernel gives out; ip(7), ip_local_port_range.
func ephemeralPorts() portRange {
	ports := portRange{32768, 60999}
	raw, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err == nil {
		_, _ = fmt.Fscan(strings.NewReader(string(raw)), &ports[0], &ports[1])
	}
	return ports
}

// offers counts the ports that the kernel picked for a process generation, and that it has not bound by number yet.
// Libraries bind [::1]:0 to see whether the host has IPv6 (Go's net, gRPC, urllib3), and mean no port by it. So such an
// offer is good for [::1] alone.
type offers struct{ anywhere, onIPv6Loopback atomic.Int32 }

// mappedLoopback is what Go's net tries after [::1]. Java binds it for 127.0.0.1, and means it.
var mappedLoopback = netip.AddrFrom16([16]byte{10: 0xff, 11: 0xff, 12: 127, 15: 1})

// offered takes note that the kernel picks a port for the generation.
func (g *generation) offered(a sockaddr.Address) {
	switch {
	case a.Kind != sockaddr.TCP:
	case a.IP == netip.IPv6Loopback():
		g.offers.onIPv6Loopback.Add(1)
	case a.IP == mappedLoopback && takeOne(&g.offers.onIPv6Loopback):
	default:
		g.offers.anywhere.Add(1)
	}
}

// claims says whether a port that the generation binds is one that was picked for it.
func (g *generation) claims(a sockaddr.Address) bool {
	if a.Kind != sockaddr.TCP || g.offers.anywhere.Load()+g.offers.onIPv6Loopback.Load() == 0 || !ephemeralPorts().has(a.Port) {
		return false
	}
	return a.IP == netip.IPv6Loopback() && takeOne(&g.offers.onIPv6Loopback) || takeOne(&g.offers.anywhere)
}

// takeOne counts down, and says whether there was one. Only who answers the generation's trapped calls counts.
func takeOne(count *atomic.Int32) bool { return count.Load() > 0 && count.Add(-1) >= 0 }

// openedLate says whether the serving process opened the address when it had been up for long, or after the new one had
// started: for a debugger, or for one client's transfer. The new one would not be waited for until it does. mu is held.
func (l *Launcher) openedLate(grp *group, g *generation) bool {
	restarted := l.serving.startAt.After(g.startAt)
	return grp.opened.Sub(l.serving.startAt) > l.serving.spec.handoff.Ready || grp.opened.After(g.startAt) && !restarted
}

// inspectorPorts are those that Node.js opens on loopback at SIGUSR1, for a debugger; its workers take the next ones.
var inspectorPorts = portRange{9229, 9299}

func isInspector(a sockaddr.Address) bool {
	return a.Kind == sockaddr.TCP && a.IP.IsLoopback() && inspectorPorts.has(a.Port)
}

// lacking is where a process generation does not listen yet, though the serving one does; nil: nowhere. The
// first one covers all with its first socket. mu is held.
func (l *Launcher) lacking(g *generation) *group {
	var picked []*group
	instead := 0
	for _, grp := range l.groups {
		served, has := grp.listenerOf(l.serving), grp.listenerOf(g)
		switch {
		case l.serving == g || served == nil:
			if has != nil && has.picked {
				instead++
			}
		case has != nil || grp.moved() || grp.removed() || served.own || served.callsOnly(grp) || isInspector(grp.address) || l.openedLate(grp, g) || l.hasCounterpart(g, grp):
		case served.picked:
			picked = append(picked, grp)
		default:
			return grp
		}
	}
	if len(picked) > instead {
		return picked[0]
	}
	return nil
}
