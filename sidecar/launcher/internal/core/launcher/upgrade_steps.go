package launcher

import (
	"cmp"
	"fmt"

	"hotupgrade.io/launcher/internal/core/mode"
	"hotupgrade.io/launcher/internal/core/process"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
)

// watchLocked starts the timer for the upgrade's state, and the guards.
func (l *Launcher) watchLocked(u *upgrade) {
	l.setTimerLocked(u)
	go l.guardMemory(u)
	if l.limits.WrittenMemory() > 0 {
		go l.guardWrittenMemory(u)
	}
	if l.mode.Steers() {
		go l.guardCoreDumps(u)
	}
}

// setTimerLocked starts the ready timeout or the rollback window. In other states the upgrade has no timer.
func (l *Launcher) setTimerLocked(u *upgrade) {
	switch h := u.spec.Handoff; {
	case u.State == protocol.UpgradeStarting:
		left := max(l.clock.Until(u.beganAt.Add(h.Ready)), l.clock.Until(u.New.Notify.ExtendedUntil))
		u.setTimer(l.clock.After(left, func() { l.readyTimedOut(u) }))
	case u.State == protocol.UpgradeFlipped && u.autoPromote:
		u.setTimer(l.clock.After(l.clock.Until(u.flippedAt.Add(h.Window)), func() { l.windowEnded(u) }))
	default:
		u.setTimer(nil)
	}
}

func (l *Launcher) readyTimedOut(u *upgrade) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case u.State != protocol.UpgradeStarting:
	case l.clock.Now().Before(u.New.Notify.ExtendedUntil): // the app has asked for more time
		l.setTimerLocked(u)
	default:
		reason, message := l.mode.WhyNotReadyLocked(u.New)
		l.RollBackLocked(u.New, reason, message)
	}
}

func (l *Launcher) windowEnded(u *upgrade) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if u.State == protocol.UpgradeFlipped {
		_ = l.promoteLocked(u) // cannot fail in this state
		l.ChangedLocked()
	}
}

// CheckReadyLocked implements mode.Core. It reports no change until the process generation is ready, because each
// status lists all sockets, and a server may open thousands.
func (l *Launcher) CheckReadyLocked(g *process.Generation) {
	if g.State == protocol.ProcessStarting {
		readiness := l.mode.ReadinessLocked(g)
		if _, missing := l.sockets.MissingLocked(&g.Owner); missing {
			l.awaitMissingPortsLocked(g)
			return
		} else if readiness == mode.NotReady {
			return
		}
		l.generations.MarkReadyLocked(g)
		if readiness == mode.Ready {
			l.generations.ResetSlicesLocked(g)
		}
		if u := l.upgrades.to(g); u != nil {
			u.State, u.listenMS = u.State.Listens(), logging.Milliseconds(g.ListenedAt.Sub(u.beganAt))
			l.setTimerLocked(u)
			if u.renewal != nil && u.renewal.urgent {
				l.clock.After(0, func() { l.flipUrgentRenewal(u) })
			}
		}
		logging.Event("listens", "generation", g.Number)
		l.checkFirstRunsLocked(g)
	}
	l.generations.MeasureStartLocked(g)
	l.ChangedLocked()
}

// changeUpgrade carries out the commands "resume", "endWait", "weight", "retire", "promote" and "rollback".
func (l *Launcher) changeUpgrade(c protocol.Command) *protocol.LauncherError {
	changesWeights := c.Command == "weight" || c.Command == "promote"
	if changesWeights {
		l.weighting.Lock()
		defer l.weighting.Unlock()
	}
	l.mu.Lock()
	u := l.upgrades.withID(c.Upgrade)
	if u != nil && u.stopFirst != nil {
		l.mu.Unlock()
		return l.changeStopFirst(u, c)
	}
	defer l.mu.Unlock()
	if named, refused := l.pair.ChangeKeepLocked(c); named {
		return refused
	}
	if u == nil {
		return protocol.Refusal(protocol.CodeNotFound, "cannot %s: there is no upgrade %q here", c.Command, c.Upgrade)
	}
	if changesWeights && u.State == protocol.UpgradeListening {
		if refused := l.checkRunsLocked(u); refused != nil {
			return refused
		}
	}
	defer l.ChangedLocked()
	if changesWeights {
		defer l.awaitTracerLocked(u, c)()
	}
	switch c.Command {
	case "resume", "endWait": // it has no pause, and no client waits
		return nil
	case "weight":
		if c.Metrics != nil && l.mode.Steers() {
			u.metrics = *c.Metrics
		}
		return l.setWeightLocked(u, *c.Weight)
	case "retire":
		return l.retireLocked(u)
	case "promote":
		if c.Hold && u.State == protocol.UpgradeFlipped && l.mode.Steers() && u.Old.Alive() && !u.Old.Terminating &&
			!u.Old.Remote {
			u.Old.Drain.Deferred = true
		}
		return l.promoteLocked(u)
	}
	_, refused := u.State.RolledBack()
	if !u.State.Final() {
		l.RollBackLocked(u.New, cmp.Or(c.Reason, protocol.RollbackRequested), c.Message)
	}
	return refused
}

// checkRunsLocked rolls an upgrade back unless the new process runs the new file, and is isolated from the old process.
// Call it when the process listens, before it gets clients.
func (l *Launcher) checkRunsLocked(u *upgrade) *protocol.LauncherError {
	if u.New.Remote {
		return nil
	}
	err := u.New.Spec.CheckRuns(u.New.Executable.Env, u.New.Calls.IsRedirected(), u.New.PIDs)
	if err == nil {
		err = l.generations.CheckIsolatedLocked(u.New, u.Old)
	}
	if missed := u.New.Calls.SubstitutionError(); err == nil && missed != nil {
		err = fmt.Errorf("%w: %w", errSeesEnlargedLimits, missed)
	}
	if err == nil {
		return nil
	}
	l.RollBackLocked(u.New, protocol.RollbackNotHotCapable, err.Error())
	return protocol.Refusal(protocol.CodeUnsupported, "cannot upgrade hot: %s", err.Error())
}

// awaitTracerLocked prepares the command "weight" or "promote". The old process must be traced before its calls to its
// own servers can reach the new one, and clients must not wait for the tracer of the new one.
//
// It releases the lock while it waits, so a crash may end the upgrade meanwhile. Call done when the weights are set or
// refused.
func (l *Launcher) awaitTracerLocked(u *upgrade, c protocol.Command) (done func()) {
	weight, others := 100, 0 // a promotion takes the weight of the held upgrades beside it
	if c.Command == "weight" {
		weight, others = *c.Weight, l.upgrades.without(u).weight()
	}
	if l.checkWeightLocked(u, weight, others) != nil || c.Command == "promote" && u.State == protocol.UpgradeFlipped {
		return func() {}
	}
	l.generations.ResetSlicesLocked(u.New)
	undoOld := l.generations.TraceForWeightLocked(u.Old, 100-weight-others)
	undoNew := l.generations.TraceForWeightLocked(u.New, weight)
	return func() {
		undoOld()
		undoNew()
	}
}

// checkWeightLocked returns the reason why the new process generation cannot get a weight, or nil. The argument others
// is the total weight of the held upgrades beside it.
func (l *Launcher) checkWeightLocked(u *upgrade, weight, others int) *protocol.LauncherError {
	_, refused := u.State.Weighted(weight)
	if refused = cmp.Or(l.mode.CheckWeight(weight), refused); refused != nil {
		return refused
	}
	if weight < 100 && (!u.Old.Alive() || u.Old.Drain.Retired) && l.generations.Serving != u.Old {
		return protocol.Refusal(protocol.CodeConflict,
			"cannot set the weight: the old process ended; rollback starts it again")
	}
	if weight+others > 100 {
		return protocol.Refusal(protocol.CodeConflict,
			"cannot set the weight to %d: versions that are held beside it have %d; 0 to %d is right", weight, others,
			100-others)
	}
	return nil
}

// setWeightLocked gives the new process generation a percentage of the new connections. Weight 100 is the switch.
func (l *Launcher) setWeightLocked(u *upgrade, weight int) *protocol.LauncherError {
	began, before, table, others := l.clock.Now(), u.Upgrade, l.generations, l.upgrades.without(u).weight()
	if refused := l.checkWeightLocked(u, weight, others); refused != nil {
		return refused
	}
	state, _ := u.State.Weighted(weight)
	table.ResetSlicesLocked(u.New)
	newWeight, oldWeight := u.New.Weight, u.Old.Weight
	table.SetWeightLocked(u.New, weight)
	table.SetWeightLocked(u.Old, 100-weight-others)
	undoBlocking := u.blockMetricsPortsLocked(weight)
	if err := l.sockets.SteerLocked(); err != nil {
		undoBlocking()
		table.SetWeightLocked(u.New, newWeight)
		table.SetWeightLocked(u.Old, oldWeight)
		return protocol.Refusal(protocol.CodeBusy, "cannot set the weight now: %s", err.Error())
	}
	if weight != newWeight {
		l.moveConnectionsLocked(u.spec.Handoff, u.Old, u.New)
	}
	u.State, u.MayHaveClients = state, u.MayHaveClients || weight > 0
	if u.MayHaveClients {
		u.endFileWatch()
	}
	l.updateProcessStatesLocked(u)
	if state != protocol.UpgradeFlipped {
		if table.Serving == u.New { // otherwise another held upgrade may have flipped
			table.SetServingLocked(u.Old)
		}
		return nil
	}
	table.SetServingLocked(u.New)
	if before.State != protocol.UpgradeFlipped {
		l.mode.FlippedLocked(before)
		u.flipMS, u.flippedAt = logging.Milliseconds(l.clock.Since(began)), l.clock.Now()
		logging.Event("flipped", "upgrade", u.id, "generation", u.New.Number, "ms", u.flipMS)
		l.setTimerLocked(u)
	}
	return nil
}

// updateProcessStatesLocked derives the states of both process generations from their weights, once these are in force.
func (l *Launcher) updateProcessStatesLocked(u *upgrade) {
	l.generations.UpdateOldStateLocked(u.Old)
	l.generations.UpdateNewStateLocked(u.New)
}

// FlipLocked implements mode.Core.
func (l *Launcher) FlipLocked(g *process.Generation) {
	if u := l.upgrades.to(g); u != nil {
		_ = l.takeAllWeightLocked(u) // fails only if the launcher steers
	}
}

// takeAllWeightLocked gives an upgrade all traffic, even if held upgrades beside it have weight.
func (l *Launcher) takeAllWeightLocked(u *upgrade) *protocol.LauncherError {
	weights := map[*upgrade]int{}
	for _, other := range l.upgrades.without(u).active() {
		if other.New.Weight > 0 {
			weights[other] = other.New.Weight
			l.generations.SetWeightLocked(other.New, 0)
		}
	}
	refused := l.setWeightLocked(u, 100)
	for other, weight := range weights {
		if refused != nil {
			l.generations.SetWeightLocked(other.New, weight)
			continue
		}
		other.State = protocol.UpgradeListening
		l.updateProcessStatesLocked(other)
	}
	return refused
}

// retireLocked drains the old process generation, and leaves the upgrade open. A rollback then starts the old version
// again. After a promotion, it begins the drain if that was held.
func (l *Launcher) retireLocked(u *upgrade) *protocol.LauncherError {
	switch {
	case u.State == protocol.UpgradePromoted:
		l.startDeferredDrainsLocked()
		return nil
	case !l.mode.Steers():
		return protocol.Refusal(protocol.CodeUnsupported,
			"cannot retire the old process: in this mode the launcher could not start it again")
	case u.State != protocol.UpgradeFlipped:
		return protocol.Refusal(protocol.CodeConflict,
			"cannot retire the old process: the upgrade is %s, and must be flipped", u.State)
	case len(l.upgrades.active()) > 1:
		return protocol.Refusal(protocol.CodeConflict,
			"cannot retire the old process: other upgrades are held beside this one")
	}
	if l.DrainLocked(u.Old, u.spec.Handoff) {
		u.Old.Drain.Retired = true
		logging.Event("retired", "upgrade", u.id, "generation", u.Old.Number)
	}
	return nil
}

// promoteLocked makes an upgrade final. It rolls back the held upgrades beside it, and stops the old process
// generation.
func (l *Launcher) promoteLocked(u *upgrade) *protocol.LauncherError {
	if _, refused := u.State.Promoted(); refused != nil || u.State == protocol.UpgradePromoted {
		return refused
	}
	if u.State != protocol.UpgradeFlipped {
		if refused := l.takeAllWeightLocked(u); refused != nil {
			return refused
		}
	}
	others := l.upgrades.without(u)
	l.upgrades = append(others, u)
	for _, other := range others.active() {
		l.RollBackLocked(other.New, protocol.RollbackRequested,
			fmt.Sprintf("process generation %d was promoted", u.New.Number))
	}
	u.State = protocol.UpgradePromoted
	if u.renewal == nil {
		l.superseded = ""
	}
	l.setTimerLocked(u)
	logging.Event("promoted", "upgrade", u.id, "generation", u.New.Number)
	l.closeUnusedStoresLocked()
	if u.stopFirst != nil {
		l.sockets.DropParkingLocked()
	}
	l.mode.EndOldLocked(u.Upgrade)
	return nil
}

// RollBackLocked implements mode.Core. Every rollback of a running version goes through it.
func (l *Launcher) RollBackLocked(g *process.Generation, reason protocol.RollbackReason, message string) {
	u := l.upgrades.to(g)
	if u == nil {
		return
	}
	if u.stopFirst != nil {
		l.rollBackStopFirstLocked(u, reason, message)
		return
	}
	began, before := l.clock.Now(), u.Upgrade
	u.conflict = cmp.Or(u.endFileWatch(), l.droppedAddressLocked(g, reason))
	l.blockPortsForRollbackLocked(u, reason)
	u.State, u.reason, u.message = protocol.UpgradeRolledBack, reason, message
	l.generations.SetWeightLocked(g, 0)
	l.setTimerLocked(u)
	l.mode.RestoreOldLocked(before, 100-l.upgrades.weight())
	if u.Old.Weight == 100 {
		u.Old.Mover.Cancel()
	}
	u.rollbackMS = logging.Milliseconds(l.clock.Since(began))
	logging.Event("rolled back", "upgrade", u.id, "reason", reason, "message", message, "ms", u.rollbackMS)
	l.updateProcessStatesLocked(u)
	if reason == protocol.RollbackOutOfMemory {
		l.generations.SkipDrainLocked(g, message)
	}
	l.endRejectedLocked(before)
	if len(u.Old.BlockedPorts) > 0 { // the clients of those ports must leave the rejected process, which now drains
		l.sockets.SteerOrLogLocked()
	}
	l.ChangedLocked()
}

// droppedAddressLocked describes a process generation that has started, but has other addresses than the serving one.
func (l *Launcher) droppedAddressLocked(g *process.Generation, reason protocol.RollbackReason) string {
	if reason != protocol.RollbackNotReady || len(l.sockets.InodesLocked(&g.Owner)) == 0 {
		return ""
	}
	if address, missing := l.sockets.MissingLocked(&g.Owner); missing {
		return fmt.Sprintf("it listens, but not on %v as the old one does", address)
	}
	return ""
}

// closeUnusedStoresLocked closes the stored descriptors that no process will inherit. An exited process generation is
// started again only if it is the serving one, or if an active upgrade may roll back to it.
func (l *Launcher) closeUnusedStoresLocked() {
	for _, g := range l.generations.All {
		if !g.Alive() && g != l.generations.Serving && len(l.upgrades.from(g)) == 0 {
			g.Notify.Store.Close()
		}
	}
}
