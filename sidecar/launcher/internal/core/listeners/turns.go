package listeners

import "errors"

// A follower changes slots only in a turn that the leader has granted; see shared.go. The leader's container may be
// frozen, so the follower never waits for a turn with the lock held: no crash, signal or command would be handled
// meanwhile. It queues each change, and makes the changes in their order when the turn comes, or when the link ends.
//
//   - ReleaseLocked, RefuseLocked and SteerLocked return at once. So the handling of a crash does not wait.
//   - A caller that needs the result, such as a trapped bind, uses Change, which waits without the lock.

var errNoTurn = errors.New("cannot open a socket while the launcher of the other container may change the sockets")

// turns is the follower's queue of changes. The leader steers by the report in a request before it grants the turn, and
// a change may rely on that. So a change that is queued after a request waits for the next turn.
type turns struct {
	current []func() // the changes of the turn that has been requested; nil if none has
	next    []func()
	inTurn  bool
}

// Change calls change with the lock held, at a time when this Set may change slots, and returns afterwards. The caller
// must not hold the lock. In a follower, another goroutine calls change.
func (set *Set) Change(change func()) {
	set.Lock.Lock()
	if set.needsTurnLocked() {
		done := make(chan struct{})
		set.changeLocked(func() { change(); close(done) })
		set.Lock.Unlock()
		set.AwaitTurn(done)
		set.Lock.Lock() // the caller goes on only when the change has been sent, and its reactions have run
	} else {
		set.changeLocked(change)
	}
	set.Lock.Unlock()
}

// changeLocked makes a change of slots or of their owners, or queues it if it needs a turn.
func (set *Set) changeLocked(change func()) {
	s := &set.shared
	switch peer := s.peer; {
	case set.needsTurnLocked():
		s.turns.next = append(s.turns.next, change)
		set.requestTurnLocked()
	case peer != nil && !s.isFollower:
		change()
		peer.PublishLocked()
	default:
		change()
	}
}

func (set *Set) needsTurnLocked() bool { return set.shared.isFollower && !set.shared.turns.inTurn }

// requestTurnLocked has at most one request open, because a leader that waits for the end of a turn ignores requests.
func (set *Set) requestTurnLocked() {
	if t := &set.shared.turns; t.current == nil && t.next != nil {
		t.current, t.next = t.next, nil
		set.shared.peer.RequestTurnLocked()
	}
}

// UseTurnLocked makes the changes for which the leader has granted a turn, and then calls end, which must send them.
func (set *Set) UseTurnLocked(end func()) {
	t := &set.shared.turns
	t.inTurn = true
	for _, change := range t.current {
		change()
	}
	t.current, t.inTurn = nil, false
	end()
	set.requestTurnLocked()
}

// AwaitsTurnLocked reports whether changes are queued.
func (set *Set) AwaitsTurnLocked() bool { return set.shared.turns.current != nil }

// forgetPeerLocked disconnects the Set from its peer and applies the queued changes, which no longer need a turn.
func (set *Set) forgetPeerLocked() {
	t := set.shared.turns
	set.shared = sharedState{}
	for _, change := range append(t.current, t.next...) {
		change()
	}
}
