package launcher

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/procfs"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockaddr"
)

// An orphan is a connection that the kernel queued on a slot that nobody accepts from: its process is
// gone, or closed its descriptor, which says nothing to the launcher, whose copy listens on. The
// client was promised a server by the handshake: the launcher passes it on to one that lives.

const (
	orphanWatch  = 10 * time.Second // after a process ended; a handshake's retries fit in
	orphanFast   = time.Second      // polled often at first
	closedAfter  = time.Second      // a queue that waited so long may be one that nobody accepts from
	orphansALook = 256              // mu is held meanwhile
	usualSlots   = 8                // a look at more of them allocates memory
)

// watchQueues looks for orphans for as long as the launcher runs.
func (l *Launcher) watchQueues() {
	for pause := time.NewTimer(closedAfter); ; pause.Reset(l.queuesPause()) {
		select {
		case <-l.wake:
		case <-pause.C:
		}
		l.lookAtQueues(time.Now())
	}
}

// queuesPause is how long nobody need look: long, unless somebody waits on a slot whose process ended a moment
// ago. Who comes to a free slot later is told of.
func (l *Launcher) queuesPause() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch left := time.Until(l.orphansUntil); {
	case l.undecided:
		return clientSocketPoll
	case !l.orphansWait:
	case left > orphanWatch-orphanFast && splices.haveRoom():
		return 5 * time.Millisecond
	case left > 0:
		return 100 * time.Millisecond
	}
	return closedAfter
}

// watchOrphans has the queues looked at often for a while. mu is held.
func (l *Launcher) watchOrphans() {
	l.orphansUntil = time.Now().Add(orphanWatch)
	l.wakeQueues()
}

// wakeQueues has the queues looked at now.
func (l *Launcher) wakeQueues() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// lookAtQueues handles what is queued now. If nothing is, it allocates no memory: the pages of the allocator and of the
// garbage collector would stay in memory.
func (l *Launcher) lookAtQueues(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopping {
		return
	}
	l.orphansWait, l.undecided = false, false
	for a, grp := range l.groups {
		if a.Kind == sockaddr.UDP {
			l.decide(grp, now)
		}
		if l.outlived(grp, now) {
			grp.end()
		}
		var few [usualSlots]*slot
		for _, s := range append(few[:0], grp.slots...) {
			crowded, abandoned := grp.crowded(s), s.owner == nil && s.member && grp.transport.steering() != protocol.SteeringShared
			l.orphansWait = l.orphansWait || crowded && abandoned
			switch {
			case !crowded:
				s.waits = time.Time{}
				if s.owner == nil && grp.transport.spent(s) || s.called() {
					grp.noteUnseen(s)
					grp.drop(s)
				} else if abandoned && !s.isClosed() {
					l.arrivals.awaitClient(s.fd)
				}
			case s.owner != nil:
				if s.waits.IsZero() {
					s.waits = now
				}
			case abandoned && s.isClosed() && s.probed != nil && !a.Kind.Datagrams():
				turnAway(s)
			case grp.serves():
				grp.transport.adopt(s)
			case abandoned && (l.deserted() || s.isClosed()):
				turnAway(s)
			}
		}
		if grp.dropEmptied(now) {
			l.steerOrLog()
		}
		if grp.forgotten() {
			delete(l.groups, a)
		}
	}
}

// outlived says whether nobody will come back to an address: its processes are gone, and the one that serves
// does not listen there, though it had its time to do so after a crash. It was a port that the kernel had
// picked, or one that only a version had which was taken back: it was opened while the other served. mu is held.
func (l *Launcher) outlived(g *group, now time.Time) bool {
	if len(g.slots) == 0 || slices.ContainsFunc(g.slots, (*slot).taken) || l.serving == nil || !l.serving.up() {
		return false
	}
	bindsLate := l.serving.spec.handoff.Ready
	if !slices.ContainsFunc(g.slots, func(s *slot) bool { return !s.picked }) {
		bindsLate = orphanWatch
	}
	return g.opened.After(l.serving.listenAt) || now.Sub(l.serving.listenAt) > bindsLate
}

// waited says whether connections wait for long on a socket. Under full load something is always queued.
func (s *slot) waited(now time.Time) bool {
	return !s.waits.IsZero() && now.Sub(s.waits) >= closedAfter
}

// dropEmptied ends the slots whose listeners the app closed, once nothing is on its way to them. The kernel moves
// another member into the place of each then, so they stay while one is there that is to get no user.
func (g *group) dropEmptied(now time.Time) (dropped bool) {
	if slices.ContainsFunc(g.slots, func(s *slot) bool { return s.serves() && s.owner.weight == 0 }) {
		return false
	}
	for _, s := range slices.Backward(g.slots) { // so drop moves none that follows
		if s.isClosed() && now.Sub(s.closedAt) > handshakeGrace && !g.crowded(s) && !s.catchesProbes(g.slots) {
			g.notice()
			g.standIn(s)
			g.drop(s)
			dropped = true
		}
	}
	return dropped
}

// mayHold is a socketOwner's.
func (l *Launcher) mayHold(g *generation) (pids []int) {
	table := procfs.Processes()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.possibleHolders(table, g)
}

// possibleHolders are the processes that may have a socket of the generation's: its own, and what they left behind. mu is
// held.
func (l *Launcher) possibleHolders(table []procfs.Stat, g *generation) (pids []int) {
	unclaimed := l.unclaimed(table, g)
	for _, p := range table {
		if unclaimed[p.PID] && p.State != 'Z' {
			pids = append(pids, p.PID)
		}
	}
	return pids
}

// called says whether the app connected with it: a client that chose its source port. Its end is heard
// only when nobody else holds it.
func (s *slot) called() bool {
	if s.owner == nil || s.listening || s.member {
		return false
	}
	info, ok := tcpInfoOf(s.fd)
	return ok && info.state != unix.BPF_TCP_CLOSE
}

// serves says whether a process with weight listens here.
func (g *group) serves() bool {
	return slices.ContainsFunc(g.slots, func(s *slot) bool { return s.owner != nil && s.listening && s.owner.weight > 0 })
}

// refuse stops listening where no process does: a client hears at once that nobody serves, as it
// would without us. What is queued is reset.
func (g *group) refuse() {
	if slices.ContainsFunc(g.slots, (*slot).serves) {
		return
	}
	for _, s := range slices.Clone(g.slots) {
		if !g.transport.refuse(s) && s.owner == nil { // else a process bound it, and is about to listen
			g.drop(s)
		}
	}
	g.notice()
}

// end has nobody led to the address any more, nor wait there.
func (g *group) end() {
	for len(g.slots) > 0 {
		g.drop(g.slots[0])
	}
}

// drop ends a slot that no process holds. One that is being forked has copies of all sockets until it executes its
// program: if they left the kernel's group only then, it would not have the order that the launcher goes by.
func (g *group) drop(s *slot) {
	_ = g.transport.leaveGroup(s)
	g.transport.close(s)
	g.slots = slices.DeleteFunc(g.slots, func(other *slot) bool { return other == s })
	if at := slices.Index(g.order, s); at >= 0 {
		g.leavesOrder(at)
	}
}
