package pairing

import (
	"reflect"
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/core/process"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
)

// A move lasts as long as the link between the two launchers.
type move struct {
	link    Link
	isGiver bool
	handoff protocol.Handoff // of the upgrade
	parity  int              // of the numbers of this launcher's process generations

	sent, peer    report
	old           *process.Generation // the giver's last serving process generation
	peerMemory    int64
	measured      chan struct{} // is closed when the next measurements arrive; nil if nobody waits
	hasRemoteExit bool          // a remote process generation has exited, and that is not handled yet
	closing       bool          // the sockets are closed, because both launchers stop

	weight          int                 // giver: the last ordered weight that it has applied
	restarted       *process.Generation // giver: the generation whose restart it has requested
	sentMemory      int64               // giver: the last memory use that it has reported
	awaitsTurnSince time.Time           // giver: when it last requested a turn, or logged that none comes
}

// beginMoveLocked begins a move. One launcher numbers its new process generations with even numbers and the other with
// odd numbers, because both may start a process at the same time.
func (p *Pair) beginMoveLocked(m *move, lastNumber int) {
	p.move, p.movePart, p.Generations.LastNumber = m, protocol.PartTaking, lastNumber
	m.parity = (lastNumber + 1) % 2
	if m.isGiver {
		p.movePart, m.parity = protocol.PartGiving, lastNumber%2
	}
	p.Sockets.ShareLocked(p, m.isGiver)
	p.skipPeersNumberLocked()
	logging.Event("linked", "part", p.movePart)
}

func (p *Pair) skipPeersNumberLocked() {
	if table := p.Generations; (table.LastNumber+1)%2 != p.move.parity {
		table.LastNumber++
	}
}

// endMoveLocked closes the link. The remote process generations count as exited.
func (p *Pair) endMoveLocked() {
	m := p.move
	if m == nil {
		return
	}
	p.move = nil
	p.dispensable.Store(false)
	m.link.Close()
	if m.measured != nil {
		close(m.measured)
	}
	for _, g := range p.Generations.All {
		if g.Remote && g.Alive() {
			p.Generations.EndLocked(g, "the link to its container has ended")
		}
	}
	logging.Event("unlinked", "part", p.movePart)
}

// sendLocked adds this launcher's report to a message, and its changes of the sockets unless it is the giver without a
// turn. It drops an update that says nothing new.
func (p *Pair) sendLocked(out Message) {
	m := p.move
	p.skipPeersNumberLocked()
	p.dispensable.Store(p.isDispensableLocked())
	now := p.reportLocked()
	if !m.isGiver || out.Kind == kindOffer || out.Kind == kindDone {
		out.Sockets = p.Sockets.ChangesLocked()
	}
	if out.Kind == kindUpdate && len(out.Sockets.Groups) == 0 && reflect.DeepEqual(now, m.sent) {
		return
	}
	m.sent, out.Report, out.Files = now, &now, slices.Concat(out.Sockets.Files, out.Files)
	m.link.Send(out)
}

// PublishLocked implements listeners.Peer.
func (p *Pair) PublishLocked() {
	if p.move != nil {
		p.sendLocked(Message{Kind: kindUpdate})
	}
}

// RequestTurnLocked implements listeners.Peer.
func (p *Pair) RequestTurnLocked() {
	p.move.awaitsTurnSince = p.Clock.Now()
	p.sendLocked(Message{Kind: kindTurn})
}

// grantTurnLocked lets the giver change the sockets, and records its messages up to the end of that turn or of the
// link. It keeps the lock, so that nothing in this launcher changes a slot or steers meanwhile. That cannot deadlock,
// because the giver never waits for the taker with its own lock held.
func (p *Pair) grantTurnLocked() {
	p.Sockets.SteerOrLogLocked() // the giver relies on its report being in force
	p.sendLocked(Message{Kind: kindGrant})
	for {
		in, ok := p.move.link.Next(true)
		if !ok {
			return
		}
		p.recordLocked(in)
		if in.Kind == kindDone {
			return
		}
	}
}

// recordLocked takes over the content of a message. It may be called in the middle of a turn, so it leaves all actions
// to reactLocked. It reports whether the status may have changed.
func (p *Pair) recordLocked(in Message) (changed bool) {
	if in.Report != nil {
		p.recordReportLocked(*in.Report)
	}
	in.Sockets.Files = in.Files
	p.Sockets.MergeLocked(in.Sockets, p.ownerLocked)
	p.recordMeasurementsLocked(in)
	return in.Report != nil
}

// receiveLocked handles the messages that have arrived.
func (p *Pair) receiveLocked() {
	m := p.move
	if m == nil {
		return
	}
	for in, ok := m.link.Next(false); ok; in, ok = m.link.Next(false) {
		if !p.recordLocked(in) {
			continue
		}
		if m.isGiver {
			if in.Kind == kindGrant {
				p.Sockets.UseTurnLocked(func() { p.sendLocked(Message{Kind: kindDone}) })
			}
			p.Core.Changed()
			continue
		}
		if in.Kind == kindTurn {
			p.grantTurnLocked()
		}
		p.Sockets.UpdateLocked()
	}
	if m.link.IsOver() {
		p.continueAloneLocked()
	} else if p.Sockets.AwaitsTurnLocked() && p.Clock.Since(m.awaitsTurnSince) > stallTimeout {
		m.awaitsTurnSince = p.Clock.Now() // the link does not see this wait, because no call of it blocks
		p.handleStall()
	}
}

// handleStall is the link's timeout. It cannot take the lock, whose holder may wait or hang.
//
// Neither launcher may continue alone, because the other one may wake up in the middle of a change. So a taker without
// weight terminates its container, which a giver of any release handles like a kill. Any other launcher keeps waiting,
// and its processes continue to serve.
func (p *Pair) handleStall() {
	if !p.dispensable.Load() {
		logging.Event("the link to the other launcher is stalled", "for", stallTimeout, "action",
			"waits, because clients may need this container")
		return
	}
	logging.Event("the link to the other launcher is stalled", "for", stallTimeout, "action",
		"exits, because the other container has the app")
	p.Core.Abort()
}

// isDispensableLocked is true only for a taker. The giver cannot know whether the taker has just rolled back to it.
func (p *Pair) isDispensableLocked() bool {
	old, next := p.Generations.Serving, p.Core.Upgrading()
	return !p.move.isGiver && old.Remote && (next == nil || next.Weight == 0)
}

// continueAloneLocked handles the end of the link: the other launcher has become idle, or its container has terminated.
func (p *Pair) continueAloneLocked() {
	m := p.move
	p.endMoveLocked()
	if m.isGiver {
		p.serveAgainLocked(m, 100)
	}
	p.Sockets.UnshareLocked()
	if m.isGiver {
		m.old.Mover.Cancel()
	}
	p.handleRemoteExitLocked()
	if p.Generations.ShuttingDown && !m.closing {
		p.Core.CloseSockets()
	}
}

// handleRemoteExitLocked repairs what a process of the other container may have removed or renamed in a shared volume.
func (p *Pair) handleRemoteExitLocked() {
	p.Generations.RestorePIDFilesLocked()
	if g := p.Generations.Serving; g != nil {
		g.ReopenLogs(p.Config.ReopenSignal)
	}
	p.Core.ExitIfDone()
}

// reactLocked does what the current state requires. Repeating it changes nothing.
func (p *Pair) reactLocked() {
	m := p.move
	if m != nil && m.hasRemoteExit {
		m.hasRemoteExit = false
		p.handleRemoteExitLocked()
	}
	if m != nil && p.Generations.ShuttingDown && m.peer.Stopping && !m.closing {
		m.closing = true
		p.Core.CloseSockets()
	}
	if m != nil && m.isGiver {
		p.applyOrderLocked()
	} else {
		p.reactAsTakerLocked()
	}
}

// KeepsSocketsLocked reports whether a stopping launcher must keep its sockets, because the other launcher continues to
// use them.
func (p *Pair) KeepsSocketsLocked() bool { return p.move != nil && !p.move.closing }

// CheckStartLocked refuses an upgrade other than the one of the move.
func (p *Pair) CheckStartLocked() *protocol.LauncherError {
	if p.move != nil && !p.isTaking {
		return protocol.Refusal(protocol.CodeBusy,
			"cannot begin an upgrade: the app moves between two containers, and this launcher is %s", p.movePart)
	}
	if p.keeperLink != nil && p.Generations.Serving.Alive() {
		return protocol.Refusal(protocol.CodeBusy,
			"cannot begin an upgrade: the other container keeps the sockets for a restart of this one")
	}
	if g := p.Generations.Serving; p.move == nil && g != nil && g.Remote {
		return protocol.Refusal(protocol.CodeBusy,
			"cannot begin an upgrade: the container of the serving process has ended")
	}
	return nil
}

func (p *Pair) runsProcessLocked() bool {
	return slices.ContainsFunc(p.Generations.All, func(g *process.Generation) bool { return g.Alive() && !g.Remote })
}
