package listeners

import (
	"fmt"
	"slices"

	"hotupgrade.io/launcher/internal/procfs"
	"hotupgrade.io/launcher/internal/sockaddr"
	"hotupgrade.io/launcher/internal/sockdiag"
	"hotupgrade.io/launcher/internal/steer"
)

// A sidecar that relays clients, such as PgBouncer, connects from the same address as the pod's own callers. Its clients must
// wait like all others. A relay listens on an address that other hosts reach, so this file looks for such listeners.

// meshPorts are those of proxies whose connections differ from loopback connections. Istio's come from 127.0.0.6 or ::6
// (InboundPassthroughBindIpv4 in its source), and in ambient mode from the client's address. Linkerd's come from the pod's.
var meshPorts = []uint16{15001, 15006, 15008, 15020, 15021, 15090, 4143, 4190, 4191}

// FindCallersLocked returns the callers that cannot be relayed clients, and for steer.Nobody the reason. agent has the ports of
// the agent.
func (set *Set) FindCallersLocked(agent []uint16) (callers steer.Callers, why string) {
	others, err := set.otherListenersLocked(agent)
	var connected []sockdiag.Socket
	if err == nil && len(others) > 0 {
		connected, err = sockdiag.Connected()
	}
	if err != nil {
		return steer.Nobody, err.Error()
	}
	var app []sockaddr.Address
	for a, g := range set.groups {
		if g.parkingSlot() != nil && g.canPark() {
			app = append(app, a)
		}
	}
	return callersBeside(others, connected, app)
}

// otherListenersLocked returns the listeners that other hosts can reach, without those of the app and the agent.
func (set *Set) otherListenersLocked(agent []uint16) ([]sockdiag.Socket, error) {
	slots := map[uint64]bool{}
	for _, g := range set.groups {
		for _, s := range g.slots {
			slots[s.inode] = true
		}
	}
	others, err := sockdiag.Listeners()
	others = slices.DeleteFunc(others, func(s sockdiag.Socket) bool {
		a := sockaddr.Address{Kind: sockaddr.TCP, IP: s.Local.Addr(), Port: s.Local.Port()}
		return slots[s.Inode] || a.IP.Unmap().IsLoopback() || slices.Contains(agent, a.Port)
	})
	if err != nil || !slices.ContainsFunc(others, isNotOfMesh) {
		return others, err
	}
	held, _ := procfs.SocketsOf(procfs.Family(procfs.Processes(), procfs.Self))
	still := sockdiag.Listening() // the app may have closed one meanwhile
	return slices.DeleteFunc(others, func(s sockdiag.Socket) bool { return held[s.Inode] || !still[s.Inode].IsValid() }), nil
}

func isNotOfMesh(listener sockdiag.Socket) bool {
	return !slices.Contains(meshPorts, listener.Local.Port())
}

// callersBeside decides by the listeners of other containers, the established connections, and the addresses of the app.
func callersBeside(others, connected []sockdiag.Socket, app []sockaddr.Address) (callers steer.Callers, why string) {
	if len(others) == 0 {
		return steer.Local, ""
	}
	if at := slices.IndexFunc(others, isNotOfMesh); at >= 0 {
		return steer.Nobody, fmt.Sprintf("another program listens on %v, and may relay clients", others[at].Local)
	}
	// A Sidecar resource of Istio can name 127.0.0.1 or a Unix socket as the endpoint. The proxy then connects as any caller does.
	if !slices.ContainsFunc(app, func(a sockaddr.Address) bool { return !a.IsUnix() && !a.IP.Unmap().IsLoopback() }) {
		return steer.Nobody, "the app listens only inside of the pod, so the proxy of a mesh may relay clients from there"
	}
	for _, c := range connected {
		isOfProxy := slices.ContainsFunc(others, func(listener sockdiag.Socket) bool { return listener.User == c.User })
		callsApp := slices.ContainsFunc(app, func(a sockaddr.Address) bool { return a.Port == c.Remote.Port() })
		if isOfProxy && callsApp && steer.Loopback.Include(c.Local.Addr(), c.Remote.Addr()) {
			return steer.Nobody, fmt.Sprintf("the proxy of a mesh connects to %v, and may relay clients there", c.Remote)
		}
	}
	return steer.Loopback, ""
}
