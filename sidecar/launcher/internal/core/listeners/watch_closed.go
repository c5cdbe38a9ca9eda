package listeners

import (
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
)

const (
	closedInterval = 250 * time.Millisecond
	// idleInterval applies after idleAfter without a change, so that an idle launcher uses almost no processor time.
	idleInterval, idleAfter = 2 * time.Second, time.Minute
	// reloadInterval applies for reloadDuration after the app opened a listener that may replace another.
	reloadInterval, reloadDuration = 20 * time.Millisecond, 5 * time.Second
	// missingTimeout is how long a socket may have no holder. No process holds a socket while it is being passed in a
	// message; see SCM_RIGHTS in unix(7).
	missingTimeout = 100 * time.Millisecond
	// openedTogether is the time within which a server opens one listener for each of its threads.
	openedTogether = 100 * time.Millisecond
	manySlots      = 256 // each multiple of this adds one interval to the pause
	usualSlots     = 8   // a check of more slots allocates memory
)

// A closedWatcher finds the listeners that the app has closed. The launcher still has its copy, so no event reports
// that.
//
// The watcher then closes the slot, too. New clients must be refused, the app's epoll sets must stop reporting the
// socket (question 6 in epoll(7)), and the next version need not listen there.
type closedWatcher struct {
	set         *Set
	wake        chan struct{}
	reloadUntil time.Time
}

// A heldSlot is a slot as it was at the start of a check.
type heldSlot struct {
	*slot
	owner   *Owner
	mainPID int
	place   procfs.Descriptor
	missing bool
}

func (w *closedWatcher) run() {
	changedAt, before := w.set.Clock.Now(), 0
	for timer := time.NewTimer(closedInterval); ; {
		select {
		case <-w.wake:
		case <-timer.C:
		}
		now := w.set.Clock.Now()
		w.set.growFlowTables()
		pause, slots := w.check(now)
		if pause < closedInterval || slots != before {
			changedAt, before = now, slots
		} else if now.Sub(changedAt) > idleAfter {
			pause = max(pause, idleInterval)
		}
		timer.Reset(pause)
	}
}

// check returns the pause until the next check, and the number of slots.
//
// One readlink(2) is enough for a socket that is still at its descriptor. For the others it reads all descriptors of
// the owner's processes. That may take long, so it does not hold the lock meanwhile.
func (w *closedWatcher) check(now time.Time) (pause time.Duration, slots int) {
	var buffer [usualSlots]heldSlot
	heldSlots, pause := w.appendHeldSlots(buffer[:0], now)
	var moved map[*Owner][]heldSlot
	for _, s := range heldSlots {
		if s.missing || !s.place.Has(s.inode) {
			if moved == nil {
				moved = map[*Owner][]heldSlot{}
			}
			moved[s.owner] = append(moved[s.owner], s)
		}
	}
	for owner, own := range moved {
		holders, complete := w.set.FindHolders(w.set.Borrower(owner).PossibleHolders())
		if pid := own[0].mainPID; complete && pid > 0 && !procfs.HasDescriptors(pid) {
			continue // the process is exiting, and its clients wait for the restart
		}
		if w.update(own, holders, complete, now) {
			pause = min(pause, missingTimeout)
		}
	}
	return pause, len(heldSlots)
}

// appendHeldSlots appends the slots to check. An inherited socket is checked only when clients wait on it.
func (w *closedWatcher) appendHeldSlots(heldSlots []heldSlot, now time.Time) (_ []heldSlot, pause time.Duration) {
	w.set.Lock.Lock()
	defer w.set.Lock.Unlock()
	reloading, changed := now.Before(w.reloadUntil), false
	for _, g := range w.set.groups {
		for _, s := range g.slots {
			if s.owner == nil || s.owner.Remote || s.fd < 0 || s.hidden || w.set.Inherited && !s.isStalled(now) {
				continue
			}
			if s.owner.State == protocol.ProcessDraining && g.hasOtherUser() {
				continue // it gets no clients, and a new slot would need a spare
			}
			heldSlots = append(heldSlots, heldSlot{s, s.owner, s.owner.PID, s.place, !s.missingSince.IsZero()})
			if s.replaced && !reloading { // the app has kept it
				s.replaced, changed = false, true
			}
		}
	}
	if changed {
		w.set.UpdateLocked()
	}
	pause = closedInterval
	if reloading {
		pause = reloadInterval
	}
	return heldSlots, pause * time.Duration(1+len(heldSlots)/manySlots)
}

// update records the holders, and closes each slot that has had none for missingTimeout. It reports whether to check
// again soon.
func (w *closedWatcher) update(
	slots []heldSlot, holders map[uint64]procfs.Descriptor, complete bool, now time.Time,
) (again bool) {
	resume, ok := w.set.TryPauseCalls()
	if !ok {
		return true // a socket may be on its way to the app
	}
	defer resume()
	w.set.Change(func() { again = w.updateLocked(slots, holders, complete, now) })
	return again
}

func (w *closedWatcher) updateLocked(
	slots []heldSlot, holders map[uint64]procfs.Descriptor, complete bool, now time.Time,
) (again bool) {
	changed := false
	for _, s := range slots {
		g, current := w.set.findLocked(s.owner, s.inode)
		if current != s.slot || current.place != s.place {
			continue // it was lent again meanwhile
		}
		holder, found := s.place, s.place.Has(s.inode)
		if !found {
			holder, found = holders[s.inode]
		}
		switch {
		case found:
			changed = changed || !s.missingSince.IsZero()
			current.place, s.missingSince = holder, time.Time{}
		case !complete:
			s.hidden = true
		case g.keepsForProbes(current):
		case s.missingSince.IsZero():
			s.missingSince, again, changed = now, true, true
		case now.Sub(s.missingSince) < missingTimeout:
			again = true
		default:
			w.closeLocked(g, current)
			changed = true
		}
	}
	if changed {
		w.set.UpdateLocked()
	}
	return again
}

// closeLocked frees a slot so that it is never lent again. The app's epoll set may still report the socket, under a
// descriptor number that was reused.
func (w *closedWatcher) closeLocked(g *group, s *slot) {
	logging.Event("closed", "address", g.address.String(), "generation", s.owner.Number)
	// An old process may close its listener while the one that serves starts again after a crash. Clients wait for that
	// start.
	serving := w.set.Owners.ServingLocked()
	restarts := serving != nil && serving != s.owner && !serving.isUp() && !w.set.Owners.AwaitsRestartLocked()
	s.free(w.set.Clock.Now())
	s.closedAt = w.set.Clock.Now()
	if !g.isServed() {
		g.drop(s)
		if !restarts {
			g.refuse()
		}
	}
	w.set.queues.checkOftenLocked()
	for _, other := range w.set.groups { // a starting owner may have lacked only this address
		for _, s := range other.slots {
			if s.owner != nil && s.listening && s.owner.State == protocol.ProcessStarting {
				w.set.Events.Listens(s.owner)
			}
		}
	}
}

// markReplacedLocked handles a new listener. A server that reloads opens the new listener beside the old one, and
// closes the old one soon. Connections that are queued on the old listener by then would never be accepted, so new
// connections go only to the new listener for a while.
func (w *closedWatcher) markReplacedLocked(g *group, s *slot, now time.Time) {
	s.listenedAt = now
	older := slices.DeleteFunc(slices.Clone(g.slots), func(other *slot) bool {
		return other == s || other.owner != s.owner || !other.listening
	})
	if len(older) == 0 || g.address.Kind == sockaddr.UDP {
		return
	}
	isRecent := func(other *slot) bool { return now.Sub(other.listenedAt) < openedTogether }
	if g.address.IsUnix() || !slices.ContainsFunc(older, isRecent) {
		pid := procfs.ProcessOf(s.place.PID)
		for _, other := range older {
			other.replaced = g.address.IsUnix() || procfs.ProcessOf(other.place.PID) == pid
		}
	}
	w.checkOftenLocked(now)
}

// markMissingLocked marks the owner's slots that are no longer at their descriptors, and reports whether there are any.
// It skips undecided ones, which may be on their way to the app.
func (w *closedWatcher) markMissingLocked(g *group, owner *Owner, now time.Time) (found bool) {
	for _, s := range g.slots {
		if s.owner == owner && !s.isUndecided() && s.missingSince.IsZero() && !s.place.Has(s.inode) &&
			procfs.HasDescriptors(int(s.place.PID)) {
			s.missingSince, found = now, true
		}
	}
	if found {
		w.checkOftenLocked(now)
	}
	return found
}

func (w *closedWatcher) checkOftenLocked(now time.Time) {
	w.reloadUntil = now.Add(reloadDuration)
	notify(w.wake)
}

// notify wakes the watcher that receives from the channel. It does not block.
func notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
