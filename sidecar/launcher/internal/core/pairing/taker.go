package pairing

import (
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/core/process"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/netfd"
)

const (
	offerTimeout = 10 * time.Second
	// noWeightTimeout is how long clients wait for the new process to get weight, after the giver's container has
	// terminated. Then the taker gives up, so that the app's launcher can start the app.
	noWeightTimeout = 5 * time.Second
)

// Take prepares the command "start" of an upgrade that is not known yet. At an idle launcher it gets the sockets, and
// makes the giver's process the serving one. Unless it refuses, the caller must call done at the end of the command.
func (p *Pair) Take(c protocol.Command) (done func(), refused *protocol.LauncherError) {
	k, refused := p.requestSockets(c)
	if k == nil {
		return func() {}, refused
	}
	in := k.First(offerTimeout)

	p.Lock.Lock()
	defer p.Lock.Unlock()
	if c.StopFirst {
		return func() {}, p.takeParkedSocketsLocked(c, k, in)
	}
	switch o := in.Offer; {
	case o != nil && o.Refused != nil:
		refused = o.Refused
	case o == nil || in.Report == nil || o.Spares < 0 || len(o.Stored)+o.Spares > len(in.Files) ||
		!in.Report.hasServing():
		refused = protocol.Refusal(protocol.CodeBusy,
			"cannot start %q: the launcher of the other container does not give the app away", c.Upgrade)
	case p.Generations.ShuttingDown:
		refused = protocol.Refusal(protocol.CodeConflict, "cannot start %q: the launcher is stopping", c.Upgrade)
	}
	if refused != nil {
		netfd.CloseAll(in.Files)
		k.Close()
		p.becomeIdleLocked()
		return nil, refused
	}
	m := &move{link: k}
	p.acceptLocked(m, in)
	old := m.old
	return func() {
		p.Lock.Lock()
		defer p.Lock.Unlock()
		old.Notify.Store.Close() // the new process has its own copies
		p.isTaking = false
		p.notify()
	}, nil
}

func (r report) hasServing() bool {
	return slices.ContainsFunc(r.Generations, func(g generation) bool {
		return g.Number == r.Serving && g.State != protocol.ProcessExited
	})
}

// requestSockets sends the taker's request, and returns the link. It returns no link if the launcher runs the app
// itself.
func (p *Pair) requestSockets(c protocol.Command) (Link, *protocol.LauncherError) {
	p.Lock.Lock()
	defer p.Lock.Unlock()
	p.startIfNobodyRunsLocked()
	switch idle := p.IsIdleLocked(); {
	case len(c.Attached) == 0 && idle:
		return nil, protocol.Refusal(protocol.CodeConflict,
			"cannot start %q: this launcher is idle, and needs a link to the one that runs the app", c.Upgrade)
	case len(c.Attached) == 0:
		return nil, nil
	case p.Config.Role == "":
		return nil, protocol.Refusal(protocol.CodeUnsupported, "cannot start %q with a link: this pod has no twin",
			c.Upgrade)
	case !idle || p.keeper != nil:
		return nil, protocol.Refusal(protocol.CodeBusy,
			"cannot start %q with a link: this launcher is %s, and must be idle", c.Upgrade, p.partLocked())
	}
	k, refused := p.openLink(c)
	if refused != nil {
		return nil, refused
	}
	if err := p.lockStoreLocked(unix.LOCK_SH | unix.LOCK_NB); err != nil {
		k.Close()
		return nil, protocol.Refusal(protocol.CodeBusy, "cannot start %q: cannot lock the folder of the store: %v",
			c.Upgrade, err)
	}
	p.hasApp, p.isTaking, p.movePart, p.keepStatus = true, true, protocol.PartTaking, nil
	version := linkVersion
	if c.StopFirst {
		version = keeperVersion
	}
	k.Send(Message{
		Kind: kindRequest, Ask: &request{
			Version: version, LastNumber: p.Generations.LastNumber, User: os.Geteuid(),
			Handoff: p.Config.Handoff.Over(c.Handoff),
		},
	})
	return k, nil
}

func (p *Pair) acceptLocked(m *move, in Message) {
	o := in.Offer
	sockets := len(in.Files) - len(o.Stored) - o.Spares
	for i := range o.Stored {
		o.Stored[i].FD = in.Files[sockets+i]
	}
	p.Sockets.AddSparesLocked(in.Files[sockets+len(o.Stored):])
	in.Files = in.Files[:sockets]
	// An earlier move may have left exited process generations with the giver's numbers.
	p.Generations.All = slices.DeleteFunc(p.Generations.All, func(g *process.Generation) bool {
		return slices.ContainsFunc(in.Report.Generations, func(other generation) bool {
			return other.Number == g.Number
		})
	})
	p.beginMoveLocked(m, o.LastNumber)
	p.recordLocked(in)
	m.old.Spec.Configured, m.old.Notify.Store.Files = o.Configured, o.Stored
	p.Sockets.UpdateLocked()
}

// replaceOldLocked records the giver's serving process generation: at the beginning, and after a restart there.
func (p *Pair) replaceOldLocked(g *process.Generation) {
	m, table := p.move, p.Generations
	if table.Serving == m.old {
		weight := 100
		if next := p.Core.Upgrading(); next != nil {
			weight -= next.Weight
		}
		table.SetServingLocked(g)
		table.SetWeightLocked(g, weight)
	}
	p.Core.Restarted(m.old, g)
	m.old = g
}

func (p *Pair) orderLocked() (o order) {
	old, next := p.move.old, p.Core.Upgrading()
	if serving := p.Generations.Serving; !serving.Remote {
		o.Serves, o.Promoted = serving.Number, next == nil
	} else {
		o.Weight = 100
		if next != nil {
			o.Weight -= next.Weight
		}
	}
	if len(old.BlockedPorts) > 0 {
		o.BlockedPorts, o.BlockedOwner = old.BlockedPorts, old.Number
	}
	if old.Drain.Retired {
		o.Retired = old.Number
	}
	if !old.KilledAt.IsZero() && !p.Generations.ShuttingDown {
		o.Killed = old.Number
	}
	return o
}

// noWeightTimeoutFor returns a longer timeout in the app's container, because its launcher would only start the same
// program again after giving up.
func (p *Pair) noWeightTimeoutFor(next *process.Generation) time.Duration {
	if p.Config.Role == protocol.RoleApp {
		return max(noWeightTimeout, next.ReadyTimeout)
	}
	return noWeightTimeout
}

// reactAsTakerLocked ends a move that has failed. It also runs after the link has ended.
func (p *Pair) reactAsTakerLocked() {
	table := p.Generations
	next := p.Core.Upgrading()
	if p.KeepsSocketsLocked() && table.ShuttingDown && next != nil {
		p.Core.RollBack(next, protocol.RollbackResourceShortage, "the container of the new process was stopped")
	}
	if table.Serving == nil || !table.Serving.Remote || table.ShuttingDown || p.isTaking {
		p.noWeightSince = time.Time{}
		return
	}
	switch {
	case !p.runsProcessLocked():
		p.PublishLocked()
		p.becomeIdleLocked()
	case p.move != nil || next == nil || next.Weight > 0:
		p.noWeightSince = time.Time{}
	case p.noWeightSince.IsZero():
		p.noWeightSince = p.Clock.Now()
	case p.Clock.Since(p.noWeightSince) > p.noWeightTimeoutFor(next):
		p.Core.RollBack(next, protocol.RollbackResourceShortage,
			"the container of the old process ended before the new process was proven")
	}
}
