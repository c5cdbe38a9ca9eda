package listeners

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/netfd"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
	"hotupgrade.io/launcher/internal/sockets/sockopt"
	"hotupgrade.io/launcher/internal/sockets/steer"
)

const (
	// inheritedBacklog is for sockets that the app inherits. The kernel limits it to net.core.somaxconn.
	inheritedBacklog = 4096
	dialTimeout      = time.Second // to find out whether a Unix socket's file is stale
)

// An unsupportedError says why a socket can never be handed over. The app then keeps its own.
type unsupportedError string

func (e unsupportedError) Error() string { return string(e) }

func unsupported(format string, args ...any) error {
	return unsupportedError(fmt.Sprintf(format, args...))
}

// lend gives the owner a free slot or a new one, with the app's options set on it.
func (g *group) lend(owner *Owner, options sockopt.Values, at procfs.Descriptor) (*slot, error) {
	for _, s := range g.freeSlots(owner) {
		if g.transport.reuse(s, owner) {
			sockopt.Replay(s.fd, options)
			return s, g.assign(s, owner, options, at)
		}
	}
	if err := g.checkRoom(owner); err != nil {
		return nil, err
	}
	s, err := g.add(options, at)
	if err != nil {
		return nil, err
	}
	return s, g.assign(s, owner, options, at)
}

// freeSlots returns the slots that the owner may get. For an owner with weight, slots with queued clients come first.
// An owner without weight has not proven itself yet, so it gets neither such a slot nor the slot on which new clients
// wait.
func (g *group) freeSlots(owner *Owner) []*slot {
	var withClients, empty []*slot
	var waiting *slot
	if owner.Weight == 0 && len(g.order) > 0 && !g.address.IsUnix() && !g.hasWeight() {
		waiting = g.order[waitingIndex(g.order)]
	}
	for _, s := range g.slots {
		switch {
		case s.owner != nil, s.isClosed(), s.isParking(), s == waiting:
		case s.hasBlockedClients:
			withClients = slices.Insert(withClients, 0, s)
		case !g.hasQueued(s):
			empty = append(empty, s)
		case owner.Weight > 0:
			withClients = append(withClients, s)
		}
	}
	return append(withClients, empty...)
}

// checkRoom returns an error if the group has no room for another slot, or would have no room left for the slots of the
// owner's successor.
func (g *group) checkRoom(owner *Owner) error {
	own := 0
	for _, s := range g.slots {
		if s.owner == owner {
			own++
		}
	}
	switch {
	case own >= steer.MaxSlots/2:
		return unsupported("cannot hand %v over: the app has more than %d sockets there, "+
			"and there is room for %d of two processes; fewer workers are right", g.address, own, steer.MaxSlots)
	case len(g.slots) >= steer.MaxSlots:
		return fmt.Errorf("cannot serve %v: all %d slots are taken by processes that still drain", g.address,
			steer.MaxSlots)
	}
	return g.checkFileLimit()
}

func (g *group) checkFileLimit() error {
	room, limit, err := netfd.HasRoom(1, 1)
	if errors.Is(err, unix.EMFILE) || err == nil && !room {
		return unsupported("cannot hand %v over: the launcher may open %d files, which its sockets would use up; "+
			"a higher hard limit (ulimit -Hn, LimitNOFILE) is right", g.address, limit)
	}
	return err
}

// add creates a free slot with a new socket.
func (g *group) add(options sockopt.Values, at procfs.Descriptor) (*slot, error) {
	return g.addSocket(func(number int) (int, error) { return g.openSocket(number, options, at) })
}

func (g *group) addSocket(open func(number int) (fd int, err error)) (*slot, error) {
	s := &slot{number: g.lowestFreeNumber()}
	var err error
	if s.fd, err = open(s.number); err != nil {
		return nil, err
	}
	if s.inode, err = procfs.OwnInode(s.fd); err != nil {
		return nil, errors.Join(err, unix.Close(s.fd))
	}
	g.slots = append(g.slots, s)
	return s, nil
}

func (g *group) lowestFreeNumber() int {
	used := make([]bool, len(g.slots)+1)
	for _, s := range g.slots {
		if s.number < len(used) {
			used[s.number] = true
		}
	}
	return slices.Index(used, false)
}

// assign gives the slot to the owner. The slot gets O_NONBLOCK if the descriptor that it replaces has that flag. All
// slots of an abstract name share one open file description, so their flag is not changed while another process accepts
// from it.
func (g *group) assign(s *slot, owner *Owner, options sockopt.Values, at procfs.Descriptor) error {
	inUse := g.sharesOneQueue() && slices.ContainsFunc(g.slots, (*slot).isOwned)
	s.owner, s.place, s.listening, s.sharing = owner, at, false, g.sharingOf(at, options)
	s.ephemeral, s.private = owner.ephemeral.claim(g.address), containsPIDOf(owner, g.address)
	s.queuedSince, s.boundAt = time.Time{}, time.Time{}
	for _, other := range g.slots {
		s.sequence = max(s.sequence, other.sequence+1)
	}
	if inUse {
		return nil
	}
	nonblock, _ := procfs.DescriptorFlags(at.PID, at.FD)
	return unix.SetNonblock(s.fd, nonblock)
}

// listenLocked makes the owner listen on a slot.
//
// The only member of a group gets every client. So if the serving process is starting or has crashed, a free slot joins
// before the slot of an owner without weight. Clients wait there.
func (set *Set) listenLocked(g *group, s *slot, backlog int) error {
	if err := set.parkAddedLocked(g, s); err != nil {
		return err
	}
	serving := set.Owners.ServingLocked()
	isAbsent := serving != nil && !set.IsParkedLocked() &&
		(!serving.Alive() || serving.State == protocol.ProcessStarting)
	if isAbsent && s.owner.Weight == 0 && s.owner != serving && len(g.order) == 0 &&
		g.transport.steering() == protocol.SteeringWeight {
		placeholder, err := g.lend(serving, nil, procfs.Descriptor{})
		if err == nil {
			err = g.listen(placeholder, backlog)
			placeholder.free(set.Clock.Now())
		}
		if err != nil {
			return err
		}
	}
	if err := g.listen(s, backlog); err != nil {
		return err
	}
	if g.address.Kind != sockaddr.UDP {
		set.hangups.AwaitHangup(s.fd)
	}
	if g.callersSlot() != nil { // the pod's own callers may be waiting for this listener
		set.queues.checkNow()
	}
	return nil
}

// An Inherited is a listening socket for a process that is about to start.
type Inherited struct{ slot *slot }

// FD returns the launcher's descriptor.
func (i Inherited) FD() uintptr { return uintptr(i.slot.fd) }

// SetPlace records where the process has its copy.
func (i Inherited) SetPlace(at procfs.Descriptor) { i.slot.place = at }

// OpenLocked gives the owner a listening socket to inherit. If unsteered is set, a new group uses no steering program.
// A follower must call it from Change.
func (set *Set) OpenLocked(owner *Owner, a sockaddr.Address, unsteered bool) (opened Inherited, err error) {
	if set.needsTurnLocked() {
		return Inherited{}, errNoTurn
	}
	set.changeLocked(func() { opened, err = set.openLocked(owner, a, unsteered) })
	return opened, err
}

func (set *Set) openLocked(owner *Owner, a sockaddr.Address, unsteered bool) (Inherited, error) {
	g := set.groups[a]
	if g != nil && g.hasOtherUser() && !procfs.MayBind(uint32(procfs.Self), a.Port) { // a free slot needs no bind
		return Inherited{}, fmt.Errorf("cannot bind %v: %w", a, unix.EACCES)
	}
	if g == nil {
		if err := removeStale(a); err != nil {
			return Inherited{}, err
		}
		g = set.newGroup(a)
		g.unsteered = unsteered
	}
	s, err := g.lend(owner, nil, procfs.Descriptor{})
	if err != nil {
		return Inherited{}, err
	}
	set.groups[a] = g
	return Inherited{s}, set.listenLocked(g, s, inheritedBacklog)
}

// removeStale removes a socket file on which no process listens, such as one that a killed launcher left.
func removeStale(a sockaddr.Address) error {
	if !a.IsPath() {
		return nil
	}
	info, err := os.Lstat(a.Path)
	if err != nil || info.Mode().Type() != os.ModeSocket {
		return nil // bind reports what is wrong
	}
	server, err := netfd.DialUnix(a.Path, dialTimeout)
	if err == nil {
		return errors.Join(fmt.Errorf("cannot listen on %v: another process does", a), server.Close())
	}
	if !errors.Is(err, unix.ECONNREFUSED) {
		return fmt.Errorf("cannot listen on %v: %w", a, err)
	}
	return os.Remove(a.Path)
}
