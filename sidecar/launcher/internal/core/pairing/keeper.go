package pairing

import (
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/core/listeners"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/netfd"
)

// A keeper has copies of the parking sockets of the app's launcher, and holds the lock on the store. It gives the
// sockets to that launcher's successor, and closes its copies when the successor has released the clients. It never
// steers, and never runs a process.

// keeperState is the state of a keeper.
type keeperState struct {
	link    Link // to the launcher of the app's container; nil after that launcher has exited
	parked  parkedSockets
	files   []int
	maxWait time.Duration
}

// Keep carries out the command "keep". A keeper that is asked again closes the earlier sockets only when it has the new
// ones.
func (p *Pair) Keep(c protocol.Command) *protocol.LauncherError {
	k, refused := p.requestParkingSockets(c)
	if k == nil {
		return refused
	}
	in := k.First(offerTimeout)

	p.Lock.Lock()
	defer p.Lock.Unlock()
	defer p.Core.Changed()
	p.isRequestingKeep = false
	if refused = p.checkParkedSocketsLocked(c, in); refused != nil {
		netfd.CloseAll(in.Files)
		k.Close()
		if p.keeper == nil {
			p.unlockStoreLocked()
		}
		return refused
	}
	p.closeKeptLocked()
	p.keeper = &keeperState{
		link: k, parked: *in.Parked, files: in.Files, maxWait: p.Config.Handoff.Over(c.Handoff).MaxWait,
	}
	p.keepStatus = &protocol.UpgradeStatus{
		ID: c.Upgrade, Revision: c.Revision, State: protocol.UpgradeStopping, StopFirst: true,
	}
	logging.Event("keeps the sockets", "upgrade", c.Upgrade, "sockets", len(in.Parked.Sockets))
	return nil
}

// requestParkingSockets sends the keeper's request, and returns the link. It returns no link for a repeated command.
func (p *Pair) requestParkingSockets(c protocol.Command) (Link, *protocol.LauncherError) {
	p.Lock.Lock()
	defer p.Lock.Unlock()
	switch {
	case p.keepStatus != nil && p.keepStatus.ID == c.Upgrade:
		return nil, nil
	case p.Config.Role != protocol.RoleTwin:
		return nil, protocol.Refusal(protocol.CodeUnsupported,
			"cannot keep the sockets: only the launcher of a twin can")
	case !p.IsIdleLocked():
		return nil, protocol.Refusal(protocol.CodeBusy,
			"cannot keep the sockets: this launcher is %s, and must be idle", p.partLocked())
	}
	k, refused := p.openLink(c)
	if refused != nil {
		return nil, refused
	}
	if p.storeLock == netfd.None {
		if err := p.lockStoreLocked(unix.LOCK_SH | unix.LOCK_NB); err != nil {
			k.Close()
			return nil, protocol.Refusal(protocol.CodeBusy,
				"cannot keep the sockets: cannot lock the folder of the store: %v", err)
		}
	}
	p.isRequestingKeep = true
	k.Send(Message{
		Kind: kindRequest, Ask: &request{
			Version: keeperVersion, Keeps: true, Handoff: p.Config.Handoff.Over(c.Handoff),
		},
	})
	return k, nil
}

// checkParkedSocketsLocked checks the answer to a request for the parking sockets.
func (p *Pair) checkParkedSocketsLocked(c protocol.Command, in Message) *protocol.LauncherError {
	switch {
	case in.Offer != nil && in.Offer.Refused != nil:
		return in.Offer.Refused
	case in.Parked == nil || len(in.Parked.Sockets) > len(in.Files):
		return protocol.Refusal(protocol.CodeBusy,
			"cannot %s %q: the launcher of the other container does not give the sockets", c.Command, c.Upgrade)
	case p.Generations.ShuttingDown:
		return protocol.Refusal(protocol.CodeConflict, "cannot %s %q: the launcher is stopping", c.Command, c.Upgrade)
	}
	return nil
}

// stepKeeperLocked handles the messages of the app's launcher, and the wait limit while there is none.
func (p *Pair) stepKeeperLocked() {
	k := p.keeper
	for k != nil && k.link != nil {
		in, ok := k.link.Next(false)
		switch {
		case in.Kind == kindReleased:
			p.endKeepLocked(protocol.UpgradePromoted)
			return
		case in.Parked != nil && len(in.Parked.Sockets) <= len(in.Files):
			netfd.CloseAll(k.files)
			k.parked, k.files = *in.Parked, in.Files
		case ok:
			netfd.CloseAll(in.Files)
		case !k.link.IsOver():
			return
		default:
			k.link.Close()
			k.link, p.keepStatus.State, p.keepStatus.StoppedOld = nil, protocol.UpgradeStopped, true
			if k.parked.BeganAt.IsZero() {
				k.parked.BeganAt = p.Clock.Now()
			}
			p.Core.Changed()
		}
	}
	if k != nil && p.Clock.Since(k.parked.BeganAt) > k.maxWait {
		listeners.ResetWaiting(k.files[:len(k.parked.Sockets)])
	}
}

// checkPassSocketsLocked refuses to pass the sockets on while the previous launcher runs, because its app may still
// run, too.
func (p *Pair) checkPassSocketsLocked() *protocol.LauncherError {
	p.stepKeeperLocked()
	switch {
	case p.keeper == nil:
		return protocol.Refusal(protocol.CodeBusy, "cannot give the sockets: this launcher keeps none")
	case p.keeper.link != nil || p.isRequestingKeep:
		return protocol.Refusal(protocol.CodeBusy,
			"cannot give the sockets: the container that they are kept for has not ended")
	}
	return nil
}

// passSocketsLocked gives copies of the sockets to the launcher of the restarted container.
func (p *Pair) passSocketsLocked(k Link) {
	p.keeper.link, p.keepStatus.State = k, protocol.UpgradeStarting
	k.Send(Message{Kind: kindParkedSockets, Parked: &p.keeper.parked, Files: p.keeper.files})
	p.Core.Changed()
}

// ChangeKeepLocked carries out a command for the upgrade of "keep". It reports whether the command names that upgrade.
func (p *Pair) ChangeKeepLocked(c protocol.Command) (named bool, refused *protocol.LauncherError) {
	if p.keepStatus == nil || p.keepStatus.ID != c.Upgrade {
		return false, nil
	}
	if c.Command != "rollback" {
		return true, protocol.Refusal(protocol.CodeConflict,
			"cannot %s: this launcher only keeps the sockets; rollback makes it let go", c.Command)
	}
	p.stepKeeperLocked()
	if p.keeper != nil {
		p.keepStatus.Reason, p.keepStatus.Message = protocol.RollbackRequested, c.Message
		p.endKeepLocked(protocol.UpgradeRolledBack)
	}
	return true, nil
}

// KeepStatusLocked returns the upgrade of the last "keep", or nil.
func (p *Pair) KeepStatusLocked() *protocol.UpgradeStatus {
	if p.keepStatus == nil {
		return nil
	}
	status := *p.keepStatus
	return &status
}

func (p *Pair) endKeepLocked(state protocol.UpgradeState) {
	p.closeKeptLocked()
	if !p.isRequestingKeep {
		p.unlockStoreLocked() // last, because the app's launcher may bind the addresses at once
	}
	p.keepStatus.State = state
	logging.Event("lets go of the sockets", "upgrade", p.keepStatus.ID, "state", state)
	p.Core.Changed()
}

func (p *Pair) closeKeptLocked() {
	if k := p.keeper; k != nil {
		netfd.CloseAll(k.files)
		if k.link != nil {
			k.link.Close()
		}
	}
	p.keeper = nil
}

// KeptFilesLocked returns the descriptors that a keeper holds.
func (p *Pair) KeptFilesLocked() []int {
	if p.keeper == nil {
		return nil
	}
	return p.keeper.files
}
