package listeners

import (
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/forward"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/netfd"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/steer"
)

// In Kubernetes, a sidecar and `kubectl exec` reach a process that is not ready, and it may become ready only through them. So
// the pod's own callers do not wait with the clients. They go to the new process as soon as it listens. relays.go finds out who
// they are.
//
// A connection cannot be taken out of the middle of a queue. So until the new process listens, they wait on a second parking
// slot, and are forwarded from there. A Unix socket needs none: its callers are either all admitted, or not at all.

// unixCallerGrace lets most programs pass their probe before callers of a Unix socket are forwarded. The release keeps their
// process IDs, and works for every user.
const unixCallerGrace = time.Second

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

// callersTarget returns who is admitted to a group, and the index of the member that gets them.
func callersTarget(order []*slot) (callers steer.Callers, index int) {
	if callers = order[waitingIndex(order)].admits; callers == steer.Nobody {
		return steer.Nobody, 0
	}
	for _, t := range targetsOf(order) {
		if t.owner.isNew() {
			return callers, slices.MaxFunc(t.indexes, func(a, b int) int { return order[a].sequence - order[b].sequence })
		}
	}
	if index = slices.IndexFunc(order, (*slot).isForCallers); index < 0 {
		return steer.Nobody, 0
	}
	return callers &^ steer.Remote, index // forwarding would hide their addresses
}

// forwardCallers passes the callers that wait on a parking slot to the new process, if that listens.
func (g *group) forwardCallers(s *slot, now time.Time) {
	if !g.hasQueued(s) {
		return
	}
	callers, index := callersTarget(g.order)
	switch to := g.order[index]; {
	case callers == steer.Nobody || !to.isServed() || to.isClosing():
	case s.isForCallers():
		// While the kernel reorders a group, it may put a client here. That one must not reach an unproven process.
		go forward.Start(forward.Only(forward.Accept(s.fd, g.address), func(client int) bool {
			return (callers &^ steer.Remote).Include(netfd.Ends(client))
		}))
	case g.address.IsUnix() && now.Sub(to.listenedAt) >= unixCallerGrace:
		g.transport.forward(s)
	}
}

// endCallersSlot leaves a free slot. What is queued there is forwarded to the process that serves, as from any free slot.
func (g *group) endCallersSlot() {
	if s := g.callersSlot(); s != nil {
		s.parking = notParking
	}
}
