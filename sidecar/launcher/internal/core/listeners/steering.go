package listeners

import (
	"errors"
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
	"hotupgrade.io/launcher/internal/sockets/steer"
)

// The kernel may refuse a steering program for a moment, for lack of memory. The previous program then stays in force,
// and may send clients to a version that was rolled back. So the Set retries until it succeeds.
const (
	minSteerRetryPause = 5 * time.Millisecond
	maxSteerRetryPause = time.Second
)

type steerRetry struct {
	failed    bool // outdated weights are in force
	scheduled bool
	pause     time.Duration // before the last retry
}

// SteerLocked puts the owners' weights in force on all addresses. After an error it retries in the background. A
// follower steers in its next turn, and only logs an error; see WeightsInForce.
func (set *Set) SteerLocked() (err error) {
	if set.needsTurnLocked() {
		set.changeLocked(set.SteerOrLogLocked)
		return nil
	}
	set.changeLocked(func() { err = set.steerGroupsLocked() })
	return err
}

func (set *Set) steerGroupsLocked() (err error) {
	for _, g := range set.groups {
		g.syncOrder()
		g.parkBlockedClients(set.Clock.Now())
		err = errors.Join(err, g.steer())
	}
	r := &set.retry
	if err == nil {
		if r.failed {
			logging.Event("steering works again")
		}
		r.failed, r.pause = false, 0
		return nil
	}
	r.failed = true
	if !r.scheduled && !set.Owners.StoppingLocked() {
		r.scheduled, r.pause = true, min(max(minSteerRetryPause, 2*r.pause), maxSteerRetryPause)
		set.Clock.After(r.pause, set.retrySteering)
	}
	return err
}

func (set *Set) retrySteering() {
	set.Lock.Lock()
	defer set.Lock.Unlock()
	set.retry.scheduled = false
	if set.retry.failed && set.SteerLocked() == nil {
		set.Events.Changed()
	}
}

// SteerOrLogLocked is SteerLocked for a caller that cannot handle the error.
func (set *Set) SteerOrLogLocked() { logSteeringError(set.SteerLocked()) }

// UpdateLocked steers, and reports a change.
func (set *Set) UpdateLocked() {
	set.SteerOrLogLocked()
	set.Events.Changed()
}

// WeightsInForce reports whether the kernel steers by the current weights. Until then no process may be stopped.
func (set *Set) WeightsInForce() bool {
	set.Lock.Lock()
	defer set.Lock.Unlock()
	return !set.retry.failed && !set.AwaitsTurnLocked() || set.Owners.StoppingLocked()
}

func logSteeringError(err error) {
	if err != nil {
		logging.Event("cannot steer", "error", err.Error())
	}
}

func (g *group) steer() error {
	g.markBlocked()
	if len(g.order) == 0 || g.unsteered || g.steeredByPeer && !g.address.IsPath() {
		return nil
	}
	if g.overflows && g.address.Kind == sockaddr.TCP {
		if all := targetsOf(g.order); len(all) == 1 && len(all[0].indexes) == len(g.order) {
			return steer.Detach(g.order[0].fd) // the kernel then includes the app's own sockets
		}
	}
	return g.transport.steer(g.order)
}

// A target is an owner, and the indexes of the members on which it gets clients.
type target struct {
	owner   *Owner
	indexes []int
}

func targetsOf(order []*slot) (all []target) {
	at, last, usable := map[*Owner]int{}, lastBound(order), usableIn(order)
	for i, s := range order {
		if !usable(s) || !s.getsUnicast(last[s.owner]) {
			continue
		}
		if _, found := at[s.owner]; !found {
			at[s.owner] = len(all)
			all = append(all, target{owner: s.owner})
		}
		t := &all[at[s.owner]]
		t.indexes = append(t.indexes, i)
	}
	return all
}

// usableIn returns a predicate for the slots that may get clients. A closing slot may get clients only if its owner has
// no other slot.
func usableIn(order []*slot) func(*slot) bool {
	hasOther := map[*Owner]bool{}
	for _, s := range order {
		hasOther[s.owner] = hasOther[s.owner] || s.isServed() && !s.isClosing()
	}
	return func(s *slot) bool { return s.isServed() && !(s.isClosing() && hasOther[s.owner]) }
}

// rulesFor returns the input of a steering program: the members for clients, and those for each owner's probes.
func rulesFor(order []*slot) (shares []steer.Share, probes []steer.Probe) {
	for _, t := range targetsOf(order) {
		probes = append(probes, steer.Probe{Generation: t.owner.Number, Indexes: t.indexes})
		if t.owner.Weight > 0 && !order[t.indexes[0]].blocked {
			shares = append(shares, steer.Share{Indexes: t.indexes, Weight: t.owner.Weight})
		}
	}
	if t, found := fallbackOwner(order); found && len(shares) == 0 {
		shares = []steer.Share{{Indexes: t.indexes}}
	}
	if len(shares) == 0 || hasPendingParking(order) {
		shares = []steer.Share{{Indexes: []int{waitingIndex(order)}}}
	}
	return shares, probes
}

// waitingIndex returns the member on which clients wait. That is the parking slot or, during a restart, a slot that the
// app will get or has already bound.
func waitingIndex(order []*slot) int {
	if at := slices.IndexFunc(order, (*slot).isForClients); at >= 0 {
		return at
	}
	if at := slices.IndexFunc(order, func(s *slot) bool { return s.hasBlockedClients }); at >= 0 {
		return at
	}
	return max(0, slices.IndexFunc(order, func(s *slot) bool {
		return s.owner == nil || !s.owner.Alive() || s.owner.Weight > 0 && !s.listening
	}))
}

// A program may test whether its port is free: it listens, closes the socket, and listens again after its start (Node's
// portfinder and detect-port do). Probes begin at the first listen. The old version must not answer them, or a broken
// new version would count as healthy.

// keepsForProbes reports whether an owner that gets only probes keeps a listener that it has closed. It does so until
// it binds again or gets weight.
func (g *group) keepsForProbes(s *slot) bool {
	isAnother := func(other *slot) bool { return other != s && other.owner == s.owner && other.listening }
	return s.listening && s.owner.listensForProbes() && g.hasWeight() && !slices.ContainsFunc(g.slots, isAnother)
}

// catchesProbes reports whether a closed slot still gets and resets the probes of its last owner, which has bound the
// address again but does not listen yet.
func (s *slot) catchesProbes(all []*slot) bool {
	listensAgain := func(other *slot) bool { return other.owner == s.probed && other.listening }
	return s.isClosed() && s.probed != nil && s.probed.listensForProbes() && !slices.ContainsFunc(all, listensAgain)
}

func caughtProbes(order []*slot) (probes []steer.Probe) {
	for i, s := range order {
		if s.catchesProbes(order) {
			probes = append(probes, steer.Probe{Generation: s.probed.Number, Indexes: []int{i}})
		}
	}
	return probes
}
