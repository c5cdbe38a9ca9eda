package pairing

import (
	"slices"
	"sync"

	"hotupgrade.io/launcher/internal/core/process"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/netfd"
)

// Give carries out the command "give". Nothing changes until the other launcher sends its request. The lock starting is
// held while that request is answered, so that no upgrade and no reexec is half begun.
func (p *Pair) Give(c protocol.Command, starting sync.Locker) *protocol.LauncherError {
	if p.Config.Role == "" {
		return protocol.Refusal(protocol.CodeUnsupported, "cannot give the app away: this pod has no twin")
	}
	p.Core.Inspect()
	p.Lock.Lock()
	defer p.Lock.Unlock()
	if p.keeper != nil {
		if refused := p.checkPassSocketsLocked(); refused != nil {
			return refused
		}
	} else if refused := p.checkGiveLocked(); refused != nil && p.checkKeepLocked() != nil {
		// Either check may pass, because only the request says whether the other launcher takes or keeps.
		return refused
	}
	k, refused := p.openLink(c)
	if refused != nil {
		return refused
	}
	if p.offeredLink != nil {
		p.offeredLink.Close()
	}
	p.offeredLink = k
	p.Clock.After(0, func() { p.answerTaker(k, starting) })
	return nil
}

func (p *Pair) openLink(c protocol.Command) (Link, *protocol.LauncherError) {
	if len(c.Attached) != 1 {
		return nil, protocol.Refusal(protocol.CodeInvalid,
			"cannot %s: %d descriptors are attached; one end of the link is right", c.Command, len(c.Attached))
	}
	k, err := p.OpenLink(c.Attached[0], LinkEvents{Arrived: p.notify, Stalled: p.handleStall})
	if err != nil {
		return nil, protocol.Refusal(protocol.CodeInvalid, "cannot %s: %v", c.Command, err)
	}
	return k, nil
}

func (p *Pair) checkGiveLocked() *protocol.LauncherError {
	refuse := func(code protocol.ErrorCode, why string) *protocol.LauncherError {
		return protocol.Refusal(code, "cannot give the app away: %s", why)
	}
	g := p.Generations.Serving
	switch refused := p.Core.CheckStart(); {
	case refused != nil && refused.Code == protocol.CodeUnsupported:
		return refused
	case p.IsIdleLocked():
		return refuse(protocol.CodeBusy, "this launcher is idle")
	case p.Generations.ShuttingDown:
		return refuse(protocol.CodeBusy, "the launcher is stopping")
	case p.move != nil || p.Core.Upgrading() != nil:
		return refuse(protocol.CodeBusy, "an upgrade is under way")
	case g == nil || g.State != protocol.ProcessServing || g.IsReloading(p.Clock.Now()):
		return refuse(protocol.CodeBusy, "the app is starting")
	case p.storeLock == netfd.None:
		return refuse(protocol.CodeUnsupported, "the launcher cannot lock the folder of the store")
	case refused != nil:
		return refuse(protocol.CodeBusy, refused.Message)
	}
	return nil
}

// answerTaker waits for the taker's first message, and begins the move.
func (p *Pair) answerTaker(k Link, starting sync.Locker) {
	in := k.First(stallTimeout)
	netfd.CloseAll(in.Files)
	var measured Message
	if in.Ask != nil {
		starting.Lock()
		defer starting.Unlock()
	}
	if in.Ask != nil && in.Ask.Version != keeperVersion {
		p.Generations.RecordPIDFiles() // the new process may overwrite them in a shared volume
		measured = p.measure()
	}
	p.Lock.Lock()
	defer p.Lock.Unlock()
	if p.offeredLink != k { // a later "give" has closed it
		return
	}
	p.offeredLink = nil
	if in.Ask == nil {
		k.Close()
		return
	}
	var refused *protocol.LauncherError
	switch in.Ask.Version {
	case linkVersion:
		refused = p.checkGiveLocked()
	case keeperVersion:
		if refused = p.answerParkedRequestLocked(k, *in.Ask); refused == nil {
			return
		}
	default:
		refused = protocol.Refusal(protocol.CodeUnsupported,
			"cannot give the app away: this launcher speaks version %d on the link, and the other one %d", linkVersion,
			in.Ask.Version)
	}
	if refused != nil {
		k.Send(Message{Kind: kindOffer, Offer: &offer{Refused: refused}})
		k.Close()
		return
	}
	g := p.Generations.Serving
	p.Sockets.CreateSparesLocked(in.Ask.User)
	o := offer{
		LastNumber: max(p.Generations.LastNumber, in.Ask.LastNumber), Configured: g.Spec.Configured,
		Stored: g.Notify.Store.Files, Spares: len(p.Sockets.SparesLocked()),
	}
	var stored []int
	for _, f := range o.Stored {
		stored = append(stored, f.FD)
	}
	p.beginMoveLocked(&move{
		link: k, isGiver: true, handoff: in.Ask.Handoff, old: g, weight: 100, peer: report{Order: order{Weight: 100}},
	}, o.LastNumber)
	p.sendLocked(Message{
		Kind: kindOffer, Offer: &o, Figures: measured.Figures, Memory: measured.Memory,
		Files: slices.Concat(stored, p.Sockets.SparesLocked()),
	})
	p.Core.Changed()
}

// ownServingLocked returns the giver's last serving process generation. The state machine replaces it after a crash.
func (p *Pair) ownServingLocked(m *move) *process.Generation {
	if g := p.Generations.Serving; !g.Remote {
		m.old = g
	}
	return m.old
}

func (p *Pair) applyOrderedWeightLocked() {
	g, o := p.ownServingLocked(p.move), p.move.peer.Order
	if p.setOldWeightLocked(g, o.Weight); len(o.BlockedPorts) > 0 && g.Number == o.BlockedOwner {
		g.BlockedPorts, g.Spec.Handoff = o.BlockedPorts, p.move.handoff // for its drain after a renewal
	}
}

func (p *Pair) setOldWeightLocked(g *process.Generation, weight int) {
	if !g.Alive() || g.Terminating {
		return
	}
	p.Generations.SetWeightLocked(g, weight)
	p.Generations.UpdateOldStateLocked(g)
}

// applyOrderLocked carries out the taker's order.
func (p *Pair) applyOrderLocked() {
	m, table := p.move, p.Generations
	if table.ShuttingDown {
		return
	}
	o, old := m.peer.Order, p.ownServingLocked(m)
	if next := p.remoteLocked(o.Serves, false); next != nil && table.Serving != next {
		table.SetServingLocked(next)
		m.restarted = nil
	}
	p.applyOrderedWeightLocked()
	if o.Weight != m.weight {
		m.weight = o.Weight
		p.Core.MoveConnections(m.handoff, old)
		p.Sockets.UpdateLocked() // only this launcher may be allowed to link a path to its socket
	}
	for _, g := range slices.Clone(table.All) {
		if g.Remote || !g.Alive() {
			continue
		}
		if o.Promoted || o.Retired == g.Number {
			table.SetWeightLocked(g, 0)
			g.Drain.Retired = p.Core.Drain(g, m.handoff) || g.Drain.Retired
		}
		if o.Killed == g.Number && g.KilledAt.IsZero() {
			table.KillLocked(g, "the two containers are close to the pod's memory limit")
		}
	}
	switch {
	case o.Promoted && !p.runsProcessLocked() && !p.Sockets.AwaitsTurnLocked():
		p.PublishLocked()
		p.becomeIdleLocked()
	case o.Serves == 0:
		p.serveAgainLocked(m, o.Weight)
		fallthrough
	default:
		p.reportMemoryLocked()
	}
}

// serveAgainLocked makes the giver's version the serving one, and starts it again if it has exited or drains.
func (p *Pair) serveAgainLocked(m *move, weight int) {
	table := p.Generations
	old, wasRemote := p.ownServingLocked(m), table.Serving.Remote
	table.SetServingLocked(old)
	p.setOldWeightLocked(old, weight)
	if (wasRemote && !old.Alive() || old.Drain.Retired) && m.restarted != old && !table.ShuttingDown {
		m.restarted = old
		p.Core.Restart(old, 0)
	}
}
