package launcher

import (
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/procfs"
	"hotupgrade.io/launcher/internal/protocol"
)

// The launcher has a copy of each listener, so no event reports that the app closed its own. But then new clients
// should be refused, the app's epoll sets should stop reporting the socket (epoll(7), question 6), and the next
// version need not listen there. So the launcher checks whether the app still holds its sockets, and closes those
// that it does not.

const (
	heldLook = 250 * time.Millisecond
	// Where nothing has changed for a while: at rest the launcher costs next to nothing.
	calmLook, calmAfter = 2 * time.Second, time.Minute
	// No process holds a descriptor that is in a message until that is read; unix(7), SCM_RIGHTS.
	missedFor = 100 * time.Millisecond
	manyHeld  = 256 // with more sockets, the checks are less frequent
)

// watchHeld checks the sockets for as long as the launcher runs: more often while a listener is being replaced, and
// seldom while nothing changes.
func (l *Launcher) watchHeld() {
	changed, before := time.Now(), 0
	for pause := time.NewTimer(heldLook); ; {
		select {
		case <-l.replacing:
		case <-pause.C:
		}
		now := time.Now()
		next, held := l.lookAtHeld(now)
		if next < heldLook || held != before {
			changed, before = now, held
		} else if now.Sub(changed) > calmAfter {
			next = max(next, calmLook)
		}
		pause.Reset(next)
	}
}

// lookAtHeld checks each socket that an app has. It returns the pause until the next check while things change, and the
// number of sockets. One readlink(2) for each is enough while it is at the descriptor where the app got it. Else it reads
// all descriptors of the app's processes. There may be many, so mu is not held: each bind, flip and exit needs it.
func (l *Launcher) lookAtHeld(now time.Time) (pause time.Duration, sockets int) {
	var few [usualSlots]heldSlot
	held, pause := l.heldSlots(few[:0], now)
	var elsewhere map[*generation][]heldSlot
	for _, s := range held {
		if s.missed || !s.place.Has(s.inode) {
			if elsewhere == nil {
				elsewhere = map[*generation][]heldSlot{}
			}
			elsewhere[s.owner] = append(elsewhere[s.owner], s)
		}
	}
	for g, slots := range elsewhere {
		holders, all := l.host.holdersOf(l.mayHold(g))
		if main := slots[0].main; all && main > 0 && !procfs.HasDescriptors(main) {
			continue // the process is exiting, and closed no listener: clients wait for its restart
		}
		if l.foundHolders(slots, holders, all, now) {
			pause = min(pause, missedFor)
		}
	}
	return pause, len(held)
}

// heldSlot is a slot as it was when the look began.
type heldSlot struct {
	*slot
	owner  *generation
	main   int // the owner's first process; 0: none
	place  procfs.Descriptor
	missed bool
}

// heldSlots appends those to look at to held. Sockets that the launcher gave to the app by itself listen on, as a service
// manager's do, unless clients wait there.
func (l *Launcher) heldSlots(held []heldSlot, now time.Time) (_ []heldSlot, pause time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	given, stays := protocol.Mode(l.config.mode) == protocol.ModeActivation, false
	if pause = heldLook; now.Before(l.replacedUntil) {
		pause = replacementLook
	}
	for _, grp := range l.groups {
		for _, s := range grp.slots {
			if s.owner == nil || s.fd < 0 || s.unseen || given && !s.waited(now) {
				continue
			}
			held = append(held, heldSlot{s, s.owner, s.owner.pid, s.place, !s.missedAt.IsZero()})
			if s.replaced && !now.Before(l.replacedUntil) {
				s.replaced, stays = false, true
			}
		}
	}
	if stays {
		l.steerOrLog()
	}
	return held, pause * time.Duration(1+len(held)/manyHeld)
}

// foundHolders records which processes hold these slots, and closes each slot that is without a holder for the second
// time. It says whether to check again soon.
func (l *Launcher) foundHolders(slots []heldSlot, holders map[uint64]procfs.Descriptor, all bool, now time.Time) (missed bool) {
	if !carrying.TryLock() {
		return true // a socket may be on its way to the app
	}
	defer carrying.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	changed := false
	for _, s := range slots {
		grp, there := l.find(s.owner, s.inode)
		if there != s.slot || s.slot.place != s.place {
			continue // the socket was replaced in the meantime
		}
		if s.place.Has(s.inode) {
			changed = changed || !s.missedAt.IsZero()
			s.missedAt = time.Time{}
			continue
		}
		holder, found := holders[s.inode]
		switch {
		case found:
			changed = changed || !s.missedAt.IsZero()
			s.slot.place, s.missedAt = holder, time.Time{}
		case !all: // it may be among what cannot be seen
			s.unseen = true
		case grp.keepsForProbes(s.slot):
		case s.missedAt.IsZero():
			s.missedAt, missed, changed = now, true, true
		case now.Sub(s.missedAt) < missedFor:
			missed = true
		default:
			l.closedByApp(grp, s.slot)
			changed = true
		}
	}
	if changed {
		l.steerOrLog()
	}
	return missed
}

// closedByApp frees a slot that is not lent again: an epoll set of the app may still report its socket, by the number of
// a descriptor that was reused since. mu is held.
func (l *Launcher) closedByApp(grp *group, s *slot) {
	log("closed", "address", grp.address.String(), "generation", s.owner.number)
	s.free()
	s.closedAt = time.Now()
	if !slices.ContainsFunc(grp.slots, (*slot).serves) {
		grp.drop(s)
		grp.refuse()
	}
	l.watchOrphans()
	for _, u := range l.upgrades.underWay() {
		if l.listensAnywhere(u.new) {
			l.listens(u.new) // it lacked this address alone, perhaps
		}
	}
}

// isClosed says whether the app closed the listener, while it lived.
func (s *slot) isClosed() bool { return !s.closedAt.IsZero() }

// free takes it from its owner. Nobody else can have it if that marked it.
func (s *slot) free() {
	if s.marked {
		s.closedAt = time.Now()
	}
	if s.probed = nil; s.owner != nil && s.owner.dark() {
		s.probed = s.owner
	}
	s.owner, s.listening, s.unseen, s.replaced, s.missedAt = nil, false, false, false, time.Time{}
}

// listensAnywhere says whether a process generation listens on any address. mu is held.
func (l *Launcher) listensAnywhere(g *generation) bool {
	for _, grp := range l.groups {
		if grp.listenerOf(g) != nil {
			return true
		}
	}
	return false
}
