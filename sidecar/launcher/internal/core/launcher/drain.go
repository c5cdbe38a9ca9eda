package launcher

import (
	"cmp"
	"fmt"
	"time"

	"hotupgrade.io/launcher/internal/core/listeners"
	"hotupgrade.io/launcher/internal/core/process"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/kernel/sched"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/connections"
)

// A drain has three steps. process.Drain records when each was reached, so that a new launcher can continue.
//
//  1. Wait until the handshakes have ended, and the accept queues are empty.
//  2. Wait for the stop delay, and until the connections have ended, for at most the lame duck time. Then send the
//     stop signal.
//  3. Wait until the process exits, for at most the drain time. Then kill it.

const (
	// requestGrace is the least time of step 2. A request on a connection that was just accepted may not have been read
	// yet, and many servers, such as Go's net/http, close such a connection at their stop signal.
	requestGrace  = time.Second
	queueInterval = 2 * time.Millisecond
	// handshakeTime outlasts the kernel's first retransmission of its SYN-ACK, after 1 s.
	handshakeTime = 2 * time.Second
	// urgentHandshakeTime is for a rejected version, and for a stop that other clients wait for. It covers one round
	// trip.
	urgentHandshakeTime = 300 * time.Millisecond
	// rejectedQueueTime limits each wait for the queues of a version that was rolled back, which may hang. With
	// requestGrace, it gets its stop signal within 2 s.
	rejectedQueueTime  = 400 * time.Millisecond
	connectionInterval = 20 * time.Millisecond
	// quicCloseTime is how long after its stop signal a process still gets QUIC, to finish requests and close its
	// connections.
	quicCloseTime = 3 * time.Second
	// rejectedStopTime is the time for that signal while kept connections are moved, with a margin to the 2 s; but see
	// awaitMoves.
	rejectedStopTime = 1800 * time.Millisecond
)

// rejectedResponseTime returns how long a version that was rolled back may send the responses that move its
// connections: the time that the other waits leave. untilEmpty is how long the first step took.
func rejectedResponseTime(untilEmpty time.Duration, hasUDP bool) time.Duration {
	left := rejectedStopTime - untilEmpty - requestGrace
	if hasUDP {
		left -= rejectedQueueTime
	}
	return max(left, 0)
}

// DrainLocked implements mode.Core.
func (l *Launcher) DrainLocked(g *process.Generation, h protocol.Handoff) bool {
	if l.upgrades.rejected(g) {
		h.LameDuck = 0
	}
	if !l.generations.BeginDrainLocked(g, h, l.clock.Now()) {
		return false
	}
	l.moveConnectionsLocked(h, g)
	if !g.Drain.Deferred {
		l.startDrainStepsLocked(g)
	}
	return true
}

// startDeferredDrainsLocked begins the drains that were held.
func (l *Launcher) startDeferredDrainsLocked() {
	for _, g := range l.generations.All {
		if g.Drain.Deferred && g.Alive() {
			g.Drain.Deferred, g.Drain.BeganAt = false, l.clock.Now()
			l.startDrainStepsLocked(g)
			l.ChangedLocked()
		}
	}
}

func (l *Launcher) startDrainStepsLocked(g *process.Generation) {
	if !l.signalled || !l.pair.KeepsSocketsLocked() {
		// Otherwise it has its stop signal, and the pod's grace period applies.
		l.clock.After(0, func() { l.drain(g) })
	}
}

// drain runs the steps that are left. It returns as soon as the process generation has exited.
func (l *Launcher) drain(g *process.Generation) {
	if l.mode.Steers() {
		l.generations.RecordPIDFiles() // the process is about to remove them
	}
	if g.Remote { // its own launcher drains it
		return
	}
	for !l.sockets.WeightsInForce() { // it may still get new connections
		if l.clock.Poll(g.Exited, queueInterval, time.Second, l.sockets.WeightsInForce) {
			return
		}
	}
	l.mu.Lock()
	d, clients := g.Drain, l.sockets.TrackerLocked(&g.Owner)
	queues, udpQueues := l.sockets.QueuesLocked(&g.Owner)
	hasQUIC := l.sockets.HasQUICLocked(&g.Owner)
	if hasQUIC { // its flows end after its stop signal
		udpQueues = nil
	}
	queueTime, responseTime, handshakeLimit := d.Handoff.Drain, d.Handoff.Drain, handshakeTime
	rejected := l.upgrades.rejected(g)
	if rejected {
		queueTime, handshakeLimit = min(queueTime, rejectedQueueTime), urgentHandshakeTime
	}
	l.mu.Unlock()

	if d.EmptyAt.IsZero() {
		if l.awaitHandshakes(g, clients.Endpoints, d.BeganAt, handshakeLimit) ||
			l.clock.Poll(g.Exited, queueInterval, queueTime, queues.Empty) {
			return
		}
		d.EmptyAt = l.clock.Now()
		l.locked(func() { g.Drain.EmptyAt = d.EmptyAt })()
	}

	if d.SignalledAt.IsZero() {
		if rejected {
			responseTime = min(responseTime, rejectedResponseTime(d.EmptyAt.Sub(d.BeganAt), len(udpQueues) > 0))
		} else if d.Handoff.StopDelay > 0 &&
			clock.Sleep(l.clock, g.Exited, d.Handoff.StopDelay-l.clock.Since(d.BeganAt)) {
			return
		}
		if l.awaitClients(g, d, queueTime, responseTime, &clients, udpQueues) {
			return
		}
	}
	if hasQUIC {
		l.changeAndSteer(func() { g.Closing = true })
	}
	if d.SignalledAt.IsZero() {
		l.locked(func() { l.generations.StopLocked(g, g.StopSignal(d.Handoff)) })()
		l.generations.AwaitTracer() // the drain time begins when the signal is sent
		l.locked(func() { d = g.Drain })()
	}

	if hasQUIC {
		if clock.Sleep(l.clock, g.Exited, min(quicCloseTime, d.Handoff.Drain)-l.clock.Since(d.SignalledAt)) {
			return
		}
		l.endFlows(g)
	}
	for left := max(d.Handoff.Drain-l.clock.Since(d.SignalledAt), l.extension(g)); left > 0; left = l.extension(g) {
		if clock.Sleep(l.clock, g.Exited, left) {
			return
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.generations.KillLocked(g,
		fmt.Sprintf("it ran on for %v after %s", d.Handoff.Drain, cmp.Or(d.Handoff.Stop, "its successor was promoted")))
}

// killAfterDrainLocked follows Table.StopLocked. The drain time begins only when the stop signal has been sent, which
// may wait for the tracer for seconds. The argument since names that moment for the log.
func (l *Launcher) killAfterDrainLocked(g *process.Generation, drain time.Duration, since string) {
	l.generations.AfterTracerLocked(g, func() {
		l.clock.After(drain, func() {
			l.locked(func() { l.generations.KillLocked(g, fmt.Sprintf("it ran on for %v after %s", drain, since)) })()
		})
	})
}

// awaitHandshakes waits until the clients that began to connect before g lost its weight have reached its queues, for
// at most the limit since then. It reports whether g has exited.
func (l *Launcher) awaitHandshakes(
	g *process.Generation, at connections.Endpoints, since time.Time, limit time.Duration,
) (exited bool) {
	begun := connections.HandshakesAt(at)
	return clock.Sleep(l.clock, g.Exited, listeners.HandshakeGrace-l.clock.Since(since)) ||
		begun.Any() && l.clock.Poll(g.Exited, listeners.HandshakeGrace, limit-l.clock.Since(since), begun.AreComplete)
}

// awaitClients waits until the connections and UDP flows of a process generation have ended, or its lame duck time has.
// It then gives the remaining flows to other process generations, and counts the connections that are left. It reports
// whether g has exited.
func (l *Launcher) awaitClients(
	g *process.Generation, d process.Drain, queueTime, responseTime time.Duration, clients *connections.Tracker,
	udpQueues listeners.Queues,
) (exited bool) {
	l.mu.Lock()
	flows := l.sockets.WatchFlowsLocked(&g.Owner, l.config.FlowIdle)
	l.mu.Unlock()
	var pids, idle []int // its processes; idle is nil until they have no clients
	if l.clock.Poll(g.Exited, connectionInterval, max(d.Handoff.LameDuck, requestGrace)-l.clock.Since(d.EmptyAt),
		func() bool {
			all := procfs.Processes()
			l.mu.Lock()
			pids = g.PIDsIn(all)
			l.mu.Unlock()
			done := (len(udpQueues) == 0 || flows.Ended()) && !clients.HasClients(pids, l.clock.Now())
			if done {
				idle = pids
			}
			return done
		}) {
		return true
	}
	if idle == nil { // it still has clients, and may have accepted some of them after the drain began
		g.Mover.Extend(g.Number, l.targetOf(g))
	}
	if l.awaitMoves(g, d, responseTime) {
		return true
	}
	if len(udpQueues) > 0 {
		l.endFlows(g)
		l.clock.Poll(g.Exited, queueInterval, max(queueTime, listeners.HandshakeGrace), udpQueues.Empty)
	}
	if idle == nil {
		cut := clients.Count(pids)
		l.locked(func() { g.Drain.CutConnections = cut })()
	}
	sched.LowerPriority(idle)
	return false
}

// endFlows gives the UDP flows of a process generation to the others.
func (l *Launcher) endFlows(g *process.Generation) {
	l.changeAndSteer(func() { g.FlowsEnded = true })
}

// changeAndSteer changes a process generation with the lock held, and returns when the launcher has steered by that. In
// a move the other launcher steers, by the report in the request for a turn. So the change must precede that request.
func (l *Launcher) changeAndSteer(change func()) {
	l.locked(change)()
	l.sockets.Change(l.sockets.UpdateLocked)
}

// extension returns how much longer a process generation must not be killed: it has sent EXTEND_TIMEOUT_USEC, or is
// writing its core file.
func (l *Launcher) extension(g *process.Generation) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !g.Alive():
		return 0
	case g.DumpsCore && procfs.DumpsCore(g.PID):
		return time.Second
	}
	return l.clock.Until(g.Notify.ExtendedUntil)
}
