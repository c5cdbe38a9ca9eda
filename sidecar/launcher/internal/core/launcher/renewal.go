package launcher

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/core/mode"
	"hotupgrade.io/launcher/internal/core/process"
	"hotupgrade.io/launcher/internal/kernel/cgroup"
	"hotupgrade.io/launcher/internal/kernel/savedstate"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
)

// Prometheus takes each decrease of a counter for a restart. If its scrapes returned to a process that they have left,
// it would count that process's whole life again. So at the switch, the ports of the metrics are blocked for the old
// process generation. If that serves again after a rollback, a renewal replaces it: an upgrade to a fresh process of
// the same version, which the agent probes and promotes.
//
// If clients connect to such a port too, the renewal is urgent: all ports are blocked for the old process, for at most
// the time that the agent has given. Meanwhile the rejected process keeps serving. Clients wait in a queue only if that
// has exited, because a remote client cannot be moved to another queue, and would be reset if the renewal failed. After
// a failure, the old process gets its ports back.

const errRenewing = savedstate.BusyError("a fresh process is taking the place of the one that was rolled back to")

// A renewal is what an upgrade to the serving version has in addition.
type renewal struct {
	urgent bool
	// blockedAfter has the ports that the old process generation does not get back at a rollback, because another
	// upgrade follows.
	blockedAfter []uint16
}

// dueRenewal is a renewal whose process has not started yet.
type dueRenewal struct {
	renewal
	old      *process.Generation
	deadline time.Time // of an urgent one
}

// blockMetricsPortsLocked keeps scrapes on the old process until the weight is 100, and then on the new one for good.
// It applies to the ports that have only metrics. Call it before the weights are put in force.
func (u *upgrade) blockMetricsPortsLocked(weight int) (undo func()) {
	old, next := u.Old.BlockedPorts, u.New.BlockedPorts
	switch own := u.metrics.Own; {
	case len(own) == 0:
	case weight == 100:
		u.Old.BlockedPorts, u.New.BlockedPorts = own, nil
	case len(old) == 0:
		u.New.BlockedPorts = own
	}
	return func() { u.Old.BlockedPorts, u.New.BlockedPorts = old, next }
}

// blockPortsForRollbackLocked decides which ports stay blocked for the old process generation. Call it before the
// rollback.
func (l *Launcher) blockPortsForRollbackLocked(u *upgrade, reason protocol.RollbackReason) {
	old, patience := u.Old, protocol.BoundedSeconds(u.metrics.StartSeconds, time.Minute)
	if u.renewal != nil {
		old.BlockedPorts = u.renewal.blockedAfter
		return
	}
	isQuick := !old.ListenedAt.IsZero() && old.ListenedAt.Sub(old.StartedAt) <= patience
	isShared := len(u.metrics.Shared) > 0 && u.State == protocol.UpgradeFlipped && isQuick
	if isShared && l.mode.Steers() && !old.Remote && !l.generations.ShuttingDown &&
		reason != protocol.RollbackOutOfMemory {
		old.BlockedPorts = l.sockets.TCPPortsLocked(&old.Owner)
		if old.State == protocol.ProcessWarm { // one that has exited or drains is replaced by a fresh process anyway
			due := &dueRenewal{renewal{urgent: true, blockedAfter: u.metrics.Own}, old, l.clock.Now().Add(patience)}
			l.clock.After(patience, l.locked(func() {
				l.dropRenewalLocked(due, errors.New("it has not started in time"))
			}))
			l.beginRenewalLocked(due)
		}
	}
	if len(old.BlockedPorts) > 0 {
		old.Spec.Handoff = u.spec.Handoff // for its drain
	}
}

// renewIfDueLocked is a reaction. It waits for the end of the rejected process, whose memory the fresh one needs.
func (l *Launcher) renewIfDueLocked() {
	g := l.generations.Serving
	if g == nil || len(g.BlockedPorts) == 0 || l.dueRenewal != nil || !l.mayRenewLocked(g) {
		return
	}
	if !slices.ContainsFunc(l.generations.All, func(other *process.Generation) bool {
		return other.Alive() && l.upgrades.rejected(other)
	}) {
		l.beginRenewalLocked(&dueRenewal{old: g})
	}
}

// endRejectedLocked drains the new process generation of an upgrade that was rolled back, or lets it serve until the
// process of an urgent renewal listens.
func (l *Launcher) endRejectedLocked(before mode.Upgrade) {
	if due := l.dueRenewal; due != nil && due.urgent && l.rejectedInUse == nil && before.New.Alive() &&
		!before.New.DumpsCore {
		l.rejectedInUse = &before
		return
	}
	l.mode.EndNewLocked(before)
}

// drainRejectedIfUnusedLocked is a reaction. It drains that rejected process generation once the fresh or the old one
// has the clients.
func (l *Launcher) drainRejectedIfUnusedLocked() {
	before := l.rejectedInUse
	if before == nil || l.dueRenewal != nil && l.dueRenewal.urgent {
		return
	}
	if l.upgrades.find(func(u *upgrade) bool {
		return u.renewal != nil && u.State == protocol.UpgradeStarting
	}) == nil {
		l.rejectedInUse = nil
		l.mode.EndNewLocked(*before)
		l.sockets.SteerOrLogLocked()
	}
}

func (l *Launcher) mayRenewLocked(g *process.Generation) bool {
	isAlone := len(l.upgrades.active()) == 0 && l.gap == nil && l.pair.CheckStartLocked() == nil
	return isAlone && g == l.generations.Serving && g.State == protocol.ProcessServing && !g.Remote &&
		!l.generations.ShuttingDown
}

func (l *Launcher) beginRenewalLocked(due *dueRenewal) {
	l.dueRenewal = due
	l.clock.After(0, func() { l.renew(due) })
}

// dropRenewalLocked gives up a renewal, unless its process has started.
func (l *Launcher) dropRenewalLocked(due *dueRenewal, why error) {
	if l.dueRenewal != due {
		return
	}
	logging.Event("no fresh process", "generation", due.old.Number, "why", why.Error())
	l.dueRenewal, due.old.BlockedPorts = nil, due.blockedAfter
	l.sockets.UpdateLocked()
}

func (l *Launcher) renew(due *dueRenewal) {
	l.starting.Lock()
	defer l.starting.Unlock()
	l.mu.Lock()
	spec, isDue := due.old.Spec, l.dueRenewal == due
	l.mu.Unlock()
	if !isDue {
		return
	}
	l.generations.RecordPIDFiles()
	executable, err := l.mode.Resolve(spec)
	//lint:ignore SA5001 Close is safe after an error, which is handled below.
	defer executable.Close()
	if err == nil {
		err = l.generations.CheckHeadroom(l.pair.Memory())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dueRenewal != due {
		return
	}
	if err == nil && !l.mayRenewLocked(due.old) {
		err = errors.New("the process no longer serves alone")
	}
	weight := 0
	if due.urgent { // so that it gets the slots on which clients wait
		weight = 100
	}
	var fresh *process.Generation
	if err == nil {
		fresh, err = l.LaunchLocked(spec, executable, weight)
	}
	if err != nil {
		l.dropRenewalLocked(due, err)
		return
	}
	u := &upgrade{
		Upgrade: mode.Upgrade{State: protocol.UpgradeStarting, Old: due.old, New: fresh}, renewal: &due.renewal,
		id: fmt.Sprint("renewal-", fresh.Number), spec: spec, beganAt: l.clock.Now(), keepsMargin: true,
		oomKills: cgroup.Own().OOMKills(),
	}
	if due.urgent {
		l.generations.SetWeightLocked(due.old, 0)
		u.spec.Handoff.Ready = l.clock.Until(due.deadline)
	}
	l.dueRenewal, l.upgrades = nil, append(l.upgrades.withoutRenewals(), u)
	l.watchLocked(u)
	l.sockets.UpdateLocked()
}

// flipUrgentRenewal is called when the fresh process listens. It has had all weight from its start.
func (l *Launcher) flipUrgentRenewal(u *upgrade) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if u.State == protocol.UpgradeListening {
		_ = l.setWeightLocked(u, 100) // after a failure, the promotion does it
		l.ChangedLocked()
	}
}

// endRenewalLocked ends a renewal because another upgrade begins. With keepsBlockedPorts, the ports of the metrics stay
// blocked for the serving process. They then go to the process of that upgrade, or to the renewal that follows its
// rollback.
func (l *Launcher) endRenewalLocked(keepsBlockedPorts bool) {
	const why = "another upgrade begins"
	serving, due := l.generations.Serving, l.dueRenewal
	u := l.upgrades.active().find(func(u *upgrade) bool { return u.renewal != nil })
	if u == nil && due == nil && (serving == nil || len(serving.BlockedPorts) == 0 || len(l.upgrades.active()) > 0) {
		return
	}
	if u != nil && u.State == protocol.UpgradeFlipped && l.promoteLocked(u) == nil {
		return
	}
	kept := serving.BlockedPorts
	switch {
	case !keepsBlockedPorts:
		kept = nil
	case u != nil && u.renewal.urgent:
		kept = u.renewal.blockedAfter
	case due != nil && due.urgent:
		kept = due.blockedAfter
	}
	if u != nil {
		u.renewal.blockedAfter = kept
		l.RollBackLocked(u.New, protocol.RollbackRequested, why)
	}
	l.dueRenewal, serving.BlockedPorts = nil, kept
	l.sockets.SteerOrLogLocked()
	l.drainRejectedIfUnusedLocked()
}

func (l *Launcher) isRenewingLocked() bool {
	return l.dueRenewal != nil || len(l.upgrades.active()) > len(l.upgrades.active().withoutRenewals())
}

func (all upgrades) withoutRenewals() upgrades {
	return slices.DeleteFunc(slices.Clone(all), func(u *upgrade) bool { return u.renewal != nil })
}
