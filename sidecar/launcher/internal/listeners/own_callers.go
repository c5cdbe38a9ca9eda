package listeners

import (
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/forward"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/netfd"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockopt"
	"hotupgrade.io/launcher/internal/steer"
)

// In Kubernetes, a sidecar and `kubectl exec` reach a process that is not ready, and it may become ready only through them. So
// the pod's own callers do not wait with the clients. They go to the new process as soon as it listens. relays.go finds out who
// they are.
//
// A connection cannot be taken out of the middle of a queue. So they arrive on a second parking slot. The first one there opens
// the direct way for the later ones: the launcher must know whether a process that fails has had a caller. Beside a mesh the direct
// way stays closed, because a steering program cannot see the user of a connection. Those who wait on the slot are handed over at
// the release, or forwarded if that takes longer than callerGrace.
//
// A Unix socket has no such slot: its callers are either all admitted, or not at all.

// callerGrace lets most programs pass their probe before waiting callers are forwarded. A forwarded connection passes through the
// launcher until it is closed. The release also keeps the process IDs of callers of a Unix socket, and works for every user.
const callerGrace = time.Second

// AdmitLocked says which of the pod's own callers reach a new process during the wait. On the open TCP ports, new connections
// from outside of the pod do so, too.
func (set *Set) AdmitLocked(own steer.Callers, open ...uint16) {
	set.admitted, set.open = own, open
	for _, g := range set.groups {
		p := g.parkingSlot()
		if p == nil || !g.canPark() {
			continue
		}
		// An image with another user needs the remaining spares for its listeners.
		if own != steer.Nobody && !g.address.IsUnix() && !p.isAdded() && g.callersSlot() == nil && g.hasSpares(minSpares/2) {
			if err := g.addParking(p, parkingCallers); err != nil {
				logging.Event("the pod's own callers wait with the clients until the new process listens", "error", err.Error())
			}
		}
		callers := own
		if g.address.IsUnix() && own != steer.Local { // the proxy of a mesh may relay clients to the path
			callers = steer.Nobody
		}
		if !g.address.IsUnix() && slices.Contains(open, g.address.Port) {
			callers |= steer.Remote
		}
		if p.admits != callers {
			p.admits = callers
			logSteeringError(g.steer())
		}
	}
}

// callersSlot returns nil if the group has none.
func (g *group) callersSlot() *slot {
	if at := slices.IndexFunc(g.slots, (*slot).isForCallers); at >= 0 {
		return g.slots[at]
	}
	return nil
}

func (s *slot) isForCallers() bool { return s.parking == parkingCallers }

// isNew reports whether the owner has neither had weight nor been told to stop.
func (o *Owner) isNew() bool {
	return o.Weight == 0 && (o.State == protocol.ProcessStarting || o.State == protocol.ProcessListening)
}

// MayHaveCallers reports whether a connection other than a probe or a hook could reach the owner before the release.
func (o *Owner) MayHaveCallers() bool { return o.called }

// newListener returns the index of the member on which a new process listens, or -1.
func newListener(order []*slot) int {
	for _, t := range targetsOf(order) {
		if t.owner.isNew() {
			return slices.MaxFunc(t.indexes, func(a, b int) int { return order[a].sequence - order[b].sequence })
		}
	}
	return -1
}

// admit returns the routes of those who do not wait with the clients. It records in a new process that a route leads to it.
func admit(order []*slot) (routes []steer.Route) {
	admits := order[waitingIndex(order)].admits
	if admits == steer.Nobody {
		return nil
	}
	own, direct, waiting := admits&steer.Local, steer.Nobody, slices.IndexFunc(order, (*slot).isForCallers)
	if to := newListener(order); to >= 0 {
		if direct = admits & steer.Remote; own == steer.Local && (waiting < 0 || direct != steer.Nobody || order[to].owner.called) {
			direct = admits
		}
		if direct != steer.Nobody {
			routes, order[to].owner.called = append(routes, steer.Route{Callers: direct, Index: to}), true
		}
	}
	if rest := own &^ direct; rest != steer.Nobody && waiting >= 0 {
		routes = append(routes, steer.Route{Callers: rest, Index: waiting})
	}
	return routes
}

// passCallersLocked lets the own callers that wait on a parking slot reach the new process, if that listens.
func (w *queueWatcher) passCallersLocked(g *group, s *slot, now time.Time) {
	if !s.isForCallers() && !g.address.IsUnix() {
		return
	}
	if !g.hasQueued(s) {
		if s.isForCallers() {
			w.arrivals.AwaitReadable(s.fd)
		}
		return
	}
	own, at := g.order[waitingIndex(g.order)].admits&steer.Local, newListener(g.order)
	if own == steer.Nobody || at < 0 || g.order[at].isClosing() {
		return
	}
	to := g.order[at]
	if own == steer.Local && !to.owner.called {
		to.owner.called = true
		w.set.SteerOrLogLocked()
	}
	switch {
	case now.Sub(to.listenedAt) < callerGrace:
	case g.address.IsUnix():
		g.transport.forward(s)
	case own == steer.Local || !w.set.proxyCallsLocked(g.address.Port): // otherwise the release hands its connections over
		w.set.forwardCallersLocked(g, s, own, to.owner)
		w.arrivals.AwaitReadable(s.fd)
	}
}

// forwardCallersLocked checks each connection. While the kernel reorders a group, it may put a client on the slot, and the proxy
// of a mesh may connect at any time.
func (set *Set) forwardCallersLocked(g *group, s *slot, own steer.Callers, to *Owner) {
	accepted := forward.Accept(s.fd, g.address)
	isOwn := set.callerTestLocked(own)
	var callers []*forward.Pair
	for _, p := range accepted {
		if isOwn(p.Ends()) {
			p.Mark(netfd.Mark{TOS: steer.ProbeTOS, TTL: steer.ProbeTTL(to.Number)})
			callers, to.called = append(callers, p), true
		} else {
			set.heldBack = append(set.heldBack, p)
		}
	}
	go forward.Start(callers)
}

func (set *Set) forwardHeldBackLocked() {
	if len(set.heldBack) > 0 {
		go forward.Start(set.heldBack)
		set.heldBack = nil
	}
}

// CallersReplacementsLocked is like ReplacementsLocked for the slots on which own callers wait.
func (set *Set) CallersReplacementsLocked(owner *Owner) (sockets map[uint64]int, busy bool) {
	sockets = map[uint64]int{}
	for _, g := range set.groups {
		if p, s := g.callersSlot(), g.listenerToReplace(owner); p != nil && s != nil && g.hasQueued(p) {
			sockopt.MakeLike(p.fd, s.fd)
			sockets[s.inode], busy = p.fd, busy || g.hasQueued(s)
		}
	}
	return sockets, busy
}

// CallersReplacedLocked records that the owner has the sockets of CallersReplacementsLocked.
func (set *Set) CallersReplacedLocked(owner *Owner, sockets map[uint64]int) {
	for _, g := range set.groups {
		if s := g.listenerToReplace(owner); s != nil {
			if _, replaced := sockets[s.inode]; replaced {
				set.replaceLocked(g, s, g.callersSlot())
			}
		}
	}
	owner.called = true
	set.SteerOrLogLocked()
}

// endCallersSlot leaves a free slot. What is queued there is forwarded to the process that serves, as from any free slot.
func (g *group) endCallersSlot() {
	if s := g.callersSlot(); s != nil {
		s.parking = notParking
	}
}
