package core

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
)

// This file has the steps of an upgrade. protocol.UpgradeState has its transitions.

const maxRejectedDrain = 5 * time.Second // a version that was rolled back may be doing harm

type upgrade struct {
	protocol.UpgradeStatus
	new         *generation // nil if it could not be started
	weight      int
	autoPromote bool
	timer       *time.Timer // of the ready timeout, or of the rollback window
}

func (u *upgrade) cancelTimer() {
	if u.timer != nil {
		u.timer.Stop()
		u.timer = nil
	}
}

// afterLocked replaces the upgrade's timer. expired is called with mu held.
func (l *Launcher) afterLocked(u *upgrade, delay time.Duration, expired func()) {
	u.cancelTimer()
	var timer *time.Timer
	timer = time.AfterFunc(delay, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if u.timer == timer {
			expired()
		}
	})
	u.timer = timer
}

func (l *Launcher) openUpgradeLocked() *upgrade {
	if l.upgrade == nil || l.upgrade.State.Final() {
		return nil
	}
	return l.upgrade
}

// start begins an upgrade. Repeating it with the same ID changes nothing. If the version cannot be started, the command
// succeeds, and the upgrade is recorded as rolled back.
func (l *Launcher) start(c protocol.Command) *protocol.LauncherError {
	l.starting.Lock()
	defer l.starting.Unlock()
	handoff := l.options.Handoff.Over(c.Handoff)
	if err := l.system.Check(handoff); err != nil {
		return protocol.Refusal(protocol.CodeUnsupported, "%v", err)
	}
	if repeated, refused := l.checkStart(c); repeated || refused != nil {
		return refused
	}
	v := Version{Revision: protocol.ImageRevision, Version: c.Version, Program: protocol.Program{Variables: c.Env}}
	if p := c.Program; p != nil {
		v.Revision, v.Program.File, v.Program.SHA256, v.Program.Replaces = cmp.Or(c.Revision, p.SHA256), p.File, p.SHA256, p.Replaces
	}
	defer l.prepare(v)()
	staged, err := l.system.Stage(v)
	var process Process
	if err == nil {
		process, err = l.system.Start(staged)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	u := &upgrade{autoPromote: c.AutoPromote, UpgradeStatus: protocol.UpgradeStatus{
		ID: c.Upgrade, State: protocol.UpgradeStarting, Revision: v.Revision, ReadyTimeoutSeconds: handoff.Ready.Seconds(),
	}}
	l.upgrade = u
	if l.serving != nil {
		u.Replaces = l.serving.number
	}
	if err != nil {
		l.rollBackLocked(u, reasonFor(err), err.Error())
		return nil
	}
	u.new = l.addLocked(process, staged, handoff)
	u.Generation = u.new.number
	l.afterLocked(u, handoff.Ready, func() {
		l.rollBackLocked(u, protocol.RollbackNotReady, fmt.Sprintf("the new process did not listen within %v%s", handoff.Ready, l.options.Advice))
	})
	if l.stopping {
		l.rollBackLocked(u, protocol.RollbackRequested, "the launcher stops")
	}
	return nil
}

func reasonFor(err error) protocol.RollbackReason {
	if errors.Is(err, artifact.ErrVerification) {
		return protocol.RollbackVerificationFailed
	}
	return protocol.RollbackStartFailed
}

func (l *Launcher) checkStart(c protocol.Command) (repeated bool, refused *protocol.LauncherError) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch u := l.openUpgradeLocked(); {
	case l.upgrade != nil && l.upgrade.ID == c.Upgrade:
		return true, nil
	case u != nil:
		return false, protocol.Refusal(protocol.CodeBusy, "cannot start %q: upgrade %q, to process generation %d, is under way; promote or rollback ends it", c.Upgrade, u.ID, u.Generation)
	case l.stopping:
		return false, protocol.Refusal(protocol.CodeConflict, "cannot start %q: the launcher is stopping", c.Upgrade)
	}
	return false, nil
}

// changeUpgrade carries out weight, promote and rollback.
func (l *Launcher) changeUpgrade(c protocol.Command) *protocol.LauncherError {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.upgrade
	switch {
	case u == nil || u.ID != c.Upgrade:
		return protocol.Refusal(protocol.CodeNotFound, "cannot %s: there is no upgrade %q", c.Command, c.Upgrade)
	case c.Command == "weight":
		return l.setWeightLocked(u, *c.Weight)
	case c.Command == "promote":
		return l.promoteLocked(u)
	}
	if _, refused := u.State.RolledBack(); refused != nil || u.State.Final() {
		return refused
	}
	l.rollBackLocked(u, cmp.Or(c.Reason, protocol.RollbackRequested), c.Message)
	return nil
}

func (l *Launcher) setWeightLocked(u *upgrade, weight int) *protocol.LauncherError {
	next, refused := u.State.Weighted(weight)
	if refused != nil || weight == u.weight {
		return refused
	}
	began := time.Now()
	u.State, u.weight = next, weight
	u.cancelTimer()
	l.steerLocked()
	logging.Event("weight", "upgrade", u.ID, "weight", weight)
	if next == protocol.UpgradeFlipped {
		u.FlipMS = logging.Milliseconds(time.Since(began))
		if u.autoPromote {
			l.afterLocked(u, u.new.handoff.Window, func() { _ = l.promoteLocked(u) })
		}
	}
	return nil
}

// promoteLocked rolls back if the version cannot be committed: after a restart, the old one would serve again.
func (l *Launcher) promoteLocked(u *upgrade) *protocol.LauncherError {
	next, refused := u.State.Promoted()
	if refused != nil || u.State == next {
		return refused
	}
	if err := l.system.Commit(u.new.version); err != nil {
		l.rollBackLocked(u, protocol.RollbackResourceShortage, err.Error())
		return protocol.Refusal(protocol.CodeConflict, "cannot promote: %v; the upgrade was rolled back", err)
	}
	u.cancelTimer()
	old := l.serving
	u.State, l.serving, l.version = next, u.new, u.new.version
	l.backoff.Crashes, l.options.Status.Superseded = 0, ""
	if old != nil {
		l.drainLocked(old, u.new.handoff)
	}
	l.steerLocked()
	logging.Event("promoted", "upgrade", u.ID, "generation", u.Generation, "revision", u.Revision)
	return nil
}

func (l *Launcher) rollBackLocked(u *upgrade, reason protocol.RollbackReason, message string) {
	began := time.Now()
	u.cancelTimer()
	u.State, u.Reason, u.Message = protocol.UpgradeRolledBack, reason, message
	if u.new != nil {
		l.drainLocked(u.new, protocol.Handoff{Drain: min(u.new.handoff.Drain, maxRejectedDrain)})
	}
	l.steerLocked()
	u.RollbackMS = logging.Milliseconds(time.Since(began))
	logging.Event("rolled back", "upgrade", u.ID, "reason", reason, "message", message)
}
