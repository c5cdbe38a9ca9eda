package listeners

import (
	"errors"
	"fmt"
	"slices"

	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/kernel/shortage"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
	"hotupgrade.io/launcher/internal/sockets/sockopt"
)

// maxUDPGroups limits the number of UDP addresses that are handed over. On further addresses, the app keeps its own
// sockets.
const maxUDPGroups = 64

// errLeftToKernel means that the app gets no slot. The kernel then carries out its call.
var errLeftToKernel = errors.New("not a socket of ours")

// A Borrower handles the trapped calls of one Owner. It implements intercept.Sockets, which documents the methods. Each
// method takes the lock itself.
type Borrower struct {
	set   *Set
	owner *Owner
}

// Borrower returns the Borrower of an owner.
func (set *Set) Borrower(owner *Owner) Borrower { return Borrower{set, owner} }

// Manages implements intercept.Sockets.
func (b Borrower) Manages(a sockaddr.Address, at procfs.Descriptor) bool {
	if b.set.Exclude.Cover(a) || a.Kind == sockaddr.UDP && !isUDPServer(a, ephemeralRange()) {
		return false
	}
	return a.IsUnix() || procfs.MayBind(at.PID, a.Port) // the launcher may have rights that the process lacks
}

// BindsPortZero implements intercept.Sockets.
func (b Borrower) BindsPortZero(a sockaddr.Address) { b.owner.ephemeral.add(a) }

// PossibleHolders implements intercept.Sockets.
func (b Borrower) PossibleHolders() []int {
	all := procfs.Processes()
	b.set.Lock.Lock()
	defer b.set.Lock.Unlock()
	return b.set.Owners.PossibleHoldersLocked(b.owner, all)
}

// Bind implements intercept.Sockets.
func (b Borrower) Bind(a sockaddr.Address, options sockopt.Values, at procfs.Descriptor) (fd int, err error) {
	err = shortage.Retry(func() (err error) {
		b.set.Change(func() { fd, err = b.set.bindLocked(b.owner, a, options, at) })
		return err
	})
	if why := unsupportedError(""); errors.As(err, &why) {
		b.CannotHandOver(string(why))
	}
	b.rollBackOnShortage(err)
	return fd, err
}

func (set *Set) bindLocked(
	owner *Owner, a sockaddr.Address, options sockopt.Values, at procfs.Descriptor,
) (int, error) {
	if !owner.Alive() || set.Owners.StoppingLocked() {
		return -1, errLeftToKernel
	}
	if names := sockopt.IrreversibleNames(options); names != "" {
		return -1, unsupported("cannot hand %v over: the app sets %s on its socket, "+
			"which nobody can read back and set on another", a, names)
	}
	if err := set.checkSharingLocked(owner, a, options, at); err != nil {
		return -1, err
	}
	if err := set.checkOverlapLocked(owner, a); err != nil {
		return -1, err
	}
	g := set.groups[a]
	if g == nil {
		if a.Kind == sockaddr.UDP && set.countUDPGroupsLocked() >= maxUDPGroups {
			return -1, errLeftToKernel
		}
		g = set.newGroup(a)
	}
	if !g.isServed() {
		g.openedAt = set.Clock.Now()
	}
	lend, mayBeForOneClient := g.lend, false
	if a.Kind == sockaddr.UDP {
		lend, mayBeForOneClient = g.lendAfterConnect, g.hasUnconnected(owner)
	}
	s, err := lend(owner, options, at)
	if err != nil {
		logging.Event("left to the kernel", "address", a.String(), "error", err.Error())
		if errors.As(err, new(unsupportedError)) && !errors.Is(err, sockaddr.ErrInUse) {
			// The app will listen on a socket of its own.
			g.overflows = true
			err = errors.Join(err, g.steer())
		}
		return -1, err
	}
	set.groups[a] = g
	set.index.add(s, g, set.groups)
	if a.Kind.Datagrams() { // such a socket receives without a listen
		if err := set.serveDatagramsLocked(g, s, mayBeForOneClient); err != nil {
			return -1, err
		}
	}
	return s.fd, nil
}

func (set *Set) serveDatagramsLocked(g *group, s *slot, mayBeForOneClient bool) error {
	set.closed.markReplacedLocked(g, s, set.Clock.Now())
	if mayBeForOneClient {
		s.boundAt = set.Clock.Now()
		set.queues.checkNow()
	}
	if err := g.listen(s, 0); err != nil {
		logging.Event("left to the kernel", "address", g.address.String(), "error", err.Error())
		s.free(set.Clock.Now())
		return err
	}
	set.addSinkLocked(g)
	g.keepPlaceholder()
	set.Events.Listens(s.owner)
	return nil
}

func (set *Set) countUDPGroupsLocked() (n int) {
	for a := range set.groups {
		if a.Kind == sockaddr.UDP {
			n++
		}
	}
	return n
}

// IsBound implements intercept.Sockets.
func (b Borrower) IsBound(inode uint64, a sockaddr.Address, at procfs.Descriptor) (isSlot, sameCall bool) {
	b.set.Lock.Lock()
	defer b.set.Lock.Unlock()
	if b.set.index.groups[inode] == nil { // the usual case
		return false, false
	}
	g, s := b.set.findLocked(b.owner, inode)
	if s == nil {
		return false, false
	}
	a.V6Only, a.Device = g.address.V6Only, g.address.Device // these depend on options, which the slot has
	return true, a == g.address && s.place == at && (!s.listening || a.Kind.Datagrams())
}

// Listen implements intercept.Sockets.
func (b Borrower) Listen(inode uint64, backlog int) (isSlot bool, err error) {
	err = shortage.Retry(func() (err error) {
		b.set.Change(func() { isSlot, err = b.listenOnceLocked(inode, backlog) })
		return err
	})
	b.rollBackOnShortage(err)
	return isSlot, err
}

func (b Borrower) listenOnceLocked(inode uint64, backlog int) (isSlot bool, err error) {
	set := b.set
	g, s := set.findLocked(b.owner, inode)
	if s == nil || set.Owners.StoppingLocked() {
		return false, nil
	}
	if slices.ContainsFunc(g.slots, (*slot).isClosed) {
		if g.dropClosed(b.set.Clock.Now()) {
			set.UpdateLocked()
		}
		set.queues.checkOftenLocked()
	}
	set.closed.markReplacedLocked(g, s, b.set.Clock.Now())
	if err := set.listenLocked(g, s, backlog); err != nil {
		logging.Event("cannot listen", "generation", b.owner.Number, "error", err.Error())
		return true, err
	}
	set.Events.Listens(b.owner)
	return true, nil
}

// rollBackOnShortage rolls the upgrade back if the launcher ran out of a resource. Otherwise the new process would exit
// after its failed call, and the rollback would blame the new version.
func (b Borrower) rollBackOnShortage(err error) {
	if !shortage.Is(err) {
		return
	}
	b.set.Lock.Lock()
	defer b.set.Lock.Unlock()
	why := fmt.Sprintf("the launcher could not open a socket for the new process: %s; it was tried for %v",
		shortage.Cause(err), shortage.Timeout)
	b.set.Events.RollBack(b.owner, protocol.RollbackResourceShortage, why)
}

// Lookup implements intercept.Sockets.
func (b Borrower) Lookup(inode uint64) (isSlot, listening bool) {
	b.set.Lock.Lock()
	defer b.set.Lock.Unlock()
	_, s := b.set.findLocked(b.owner, inode)
	return s != nil, s != nil && s.listening
}

// HasSlots implements intercept.Sockets.
func (b Borrower) HasSlots() bool {
	b.set.Lock.Lock()
	defer b.set.Lock.Unlock()
	return len(b.set.InodesLocked(b.owner)) > 0
}

// SlotAt implements intercept.Sockets.
func (b Borrower) SlotAt(fd int) (notListening uint64, found bool) {
	b.set.Lock.Lock()
	defer b.set.Lock.Unlock()
	var inodes []uint64
	b.set.slotsLocked(b.owner, func(_ *group, s *slot) {
		found = found || s.place.FD == fd
		if s.place.FD == fd && !s.listening {
			inodes = append(inodes, s.inode)
		}
	})
	if len(inodes) != 1 {
		return 0, found
	}
	return inodes[0], found
}

// SetOption implements intercept.Sockets.
func (b Borrower) SetOption(inode uint64, setting sockopt.Setting) (handled bool) {
	b.set.Lock.Lock()
	defer b.set.Lock.Unlock()
	g := b.set.index.groups[inode]
	if g == nil { // the usual case
		return false
	}
	s := g.find(b.owner, inode)
	if s == nil {
		return false
	}
	handled, obstacle := g.recordOption(s, setting)
	if obstacle != "" {
		b.set.Events.CannotHandOver(b.owner, fmt.Sprintf("cannot hand %v over: %s", g.address, obstacle))
	}
	return handled
}

// recordOption handles an option that the app sets after bind, and so on the slot itself. Some options decide who may
// bind the address, or which sockets form a group. If obstacle is set, other processes can no longer share the address.
func (g *group) recordOption(s *slot, setting sockopt.Setting) (handled bool, obstacle string) {
	device, bindsToDevice := setting.Device()
	switch {
	case setting.Option == sockopt.ReusePort: // nginx sets it to add listeners to an address that it has
		s.sharing.reusePort = setting.IsOn()
		return true, ""
	case setting.Option == sockopt.ReuseAddress:
		s.sharing.reuseAddress = g.address.Kind == sockaddr.UDP && setting.IsOn()
	case setting.Option == sockopt.LockFilter:
		return false, "the app sets SO_LOCK_FILTER on its socket, so nobody can choose a process for a client any more"
	case bindsToDevice && s.member && device != g.address.Device:
		return false, fmt.Sprintf(
			"the app binds its socket to the interface %q while clients reach it; it must do so before bind", device)
	case bindsToDevice, setting.IsIrreversible():
		s.tainted = true
	}
	return false, ""
}

// CannotHandOver implements intercept.Sockets.
func (b Borrower) CannotHandOver(why string) {
	b.set.Lock.Lock()
	defer b.set.Lock.Unlock()
	b.set.Events.CannotHandOver(b.owner, why)
}
