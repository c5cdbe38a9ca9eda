package listeners

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
	"hotupgrade.io/launcher/internal/sockets/sockopt"
	"hotupgrade.io/launcher/internal/sockets/steer"
)

// A DTLS or QUIC server may have a UDP socket for each client, bound to the server's port and connected to that client.
// No other client may be steered to it, so the launcher gives up its own copy. At the bind it is not known whether a
// second socket is for one client or for another worker. Such a slot is undecided until the app connects it, or a
// timeout expires.

const (
	connectTimeout          = 50 * time.Millisecond // from the bind to the connect
	perClientConnectTimeout = time.Second           // if the app has connected other sockets before
	undecidedInterval       = 10 * time.Millisecond
)

// isUndecided reports whether the socket may be for one client. No client is steered to it meanwhile.
func (s *slot) isUndecided() bool { return s.owner != nil && !s.boundAt.IsZero() }

// HasUnconnectedUDP implements intercept.Sockets.
func (b Borrower) HasUnconnectedUDP(a sockaddr.Address) bool {
	b.set.Lock.Lock()
	defer b.set.Lock.Unlock()
	g := b.set.groups[a]
	return g != nil && g.hasUnconnected(b.owner)
}

// PlacedUDP implements intercept.Sockets. It restarts the timeout, because the app could not connect the socket before.
func (b Borrower) PlacedUDP(at procfs.Descriptor) {
	b.set.Lock.Lock()
	defer b.set.Lock.Unlock()
	if _, s := b.udpSlotLocked(at); s != nil && s.isUndecided() {
		s.boundAt = b.set.Clock.Now()
	}
}

// ConnectsUDP implements intercept.Sockets. On a busy node the connect may come after any timeout, so the slot becomes
// undecided again before the kernel connects it.
func (b Borrower) ConnectsUDP(at procfs.Descriptor) {
	b.set.Lock.Lock()
	_, s := b.udpSlotLocked(at)
	isStopping := b.set.Owners.StoppingLocked()
	b.set.Lock.Unlock()
	if s != nil && !isStopping {
		b.set.Change(func() { b.markUndecidedLocked(at) })
	}
}

func (b Borrower) markUndecidedLocked(at procfs.Descriptor) {
	g, s := b.udpSlotLocked(at)
	if s == nil || b.set.Owners.StoppingLocked() { // either may have changed without the lock
		return
	}
	g.syncOrder()
	g.addPlaceholderBefore(s)
	isAlternative := func(other *slot) bool {
		return other != s && other.owner == s.owner && other.isServed() && !other.isClosing() && !hasPeer(other.fd)
	}
	if !slices.ContainsFunc(g.order, isAlternative) {
		return // the app binds its next socket afterwards; see lendAfterConnect
	}
	wasServed := s.isServed()
	s.boundAt, g.perClient = b.set.Clock.Now(), true
	if wasServed {
		b.set.UpdateLocked()
	}
	b.set.queues.checkNow()
}

// udpSlotLocked returns the owner's UDP slot at a descriptor, or nil. It runs for every connect of a UDP server, so it
// asks the kernel only if such a slot was put at a descriptor with this number.
func (b Borrower) udpSlotLocked(at procfs.Descriptor) (*group, *slot) {
	for a, g := range b.set.groups {
		if a.Kind != sockaddr.UDP || !slices.ContainsFunc(g.slots, func(s *slot) bool {
			return s.owner == b.owner && s.place.FD == at.FD
		}) {
			continue
		}
		inode, err := procfs.SocketInode(at.PID, at.FD)
		if s := g.find(b.owner, inode); err == nil && s != nil {
			return g, s
		}
	}
	return nil, nil
}

// classifyUDPLocked closes the launcher's copies of the per-client sockets in a UDP group, and lets the other sockets
// get clients once their timeout has expired. It reports whether any socket is still undecided.
func (set *Set) classifyUDPLocked(g *group, now time.Time) (undecided bool) {
	changed, timeout := false, connectTimeout
	if g.perClient {
		timeout = perClientConnectTimeout
	}
	for _, s := range slices.Clone(g.slots) {
		switch {
		case s.owner == nil:
		case hasPeer(s.fd) && g.hasUnconnected(s.owner):
			if g.transport.leaveGroup(s) == nil {
				g.drop(s)
				changed, g.perClient = true, true
			}
		case s.isUndecided() && (now.Sub(s.boundAt) >= timeout || set.closed.markMissingLocked(g, s.owner, now)):
			s.boundAt, changed = time.Time{}, true
		}
	}
	if changed {
		set.UpdateLocked()
	}
	return slices.ContainsFunc(g.slots, (*slot).isUndecided)
}

// hasUnconnected reports whether the owner has a UDP socket in the group that serves all clients.
func (g *group) hasUnconnected(owner *Owner) bool {
	return slices.ContainsFunc(g.slots, func(s *slot) bool { return s.owner == owner && s.member && !hasPeer(s.fd) })
}

// lendAfterConnect is lend for UDP. The owner may have connected its only socket to a client, and now binds one for the
// next. The connected one must leave first, or the kernel would form a new group of the two.
func (g *group) lendAfterConnect(owner *Owner, options sockopt.Values, at procfs.Descriptor) (*slot, error) {
	connected := slices.DeleteFunc(slices.Clone(g.slots), func(s *slot) bool {
		return s.owner != owner || !hasPeer(s.fd) || g.transport.leaveGroup(s) != nil
	})
	s, err := g.lend(owner, options, at)
	for _, old := range connected {
		g.perClient = true
		g.syncOrder()
		g.drop(old)
	}
	return s, err
}

// addPlaceholderBefore prepares a UDP group for the departure of a member.
//
// The kernel will move the last member into the gap, and the program in force will return an index out of range. Until
// the next program is attached, the kernel would spread datagrams over all members, including those that no process
// reads. So a free slot joins at the end, and is the one that moves.
func (g *group) addPlaceholderBefore(leaving *slot) {
	last := len(g.order) - 1
	if g.address.Kind == sockaddr.UDP && leaving.member && g.order[last] != leaving && g.order[last].isServed() {
		g.addPlaceholder()
	}
}

// keepPlaceholder keeps a free slot at the end while two owners listen, if they connect their only socket to a client.
// That socket leaves the group without notice, and its clients would go to the last member.
func (g *group) keepPlaceholder() {
	isSecondOwner := func(s *slot) bool { return s.owner != nil && s.owner != g.order[0].owner }
	if g.perClient && g.order[len(g.order)-1].owner != nil && slices.ContainsFunc(g.order, isSecondOwner) {
		g.addPlaceholder()
	}
}

func (g *group) addPlaceholder() {
	// A connected socket may have left the kernel's group, and would form a new one with the placeholder.
	hasConnected := func() bool { return slices.ContainsFunc(g.slots, func(s *slot) bool { return hasPeer(s.fd) }) }
	if len(g.slots) >= steer.MaxSlots || g.checkFileLimit() != nil || hasConnected() {
		return
	}
	var options sockopt.Values
	if g.address.Device != "" {
		options = sockopt.Values{{Level: unix.SOL_SOCKET, Name: unix.SO_BINDTODEVICE}: []byte(g.address.Device)}
	}
	s, err := g.add(options, procfs.Descriptor{})
	switch {
	case err != nil:
		logging.Event("no socket stands in", "address", g.address.String(), "error", err.Error())
	case hasConnected():
		g.drop(s)
	default:
		s.member = true
		g.order = append(g.order, s)
	}
}
