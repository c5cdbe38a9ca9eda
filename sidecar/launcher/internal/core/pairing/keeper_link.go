package pairing

import (
	"slices"

	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/netfd"
)

// This file has the side of the app's launcher while a keeper has copies of its parking sockets. The app's launcher
// continues to steer alone.

// unknownUser stands for the user of the next image.
const unknownUser = -1

// keeperLink is the state of a launcher that is linked to a keeper.
type keeperLink struct {
	link    Link
	handoff protocol.Handoff
}

// IsKeptLocked reports whether a keeper has the parking sockets.
func (p *Pair) IsKeptLocked() bool { return p.keeperLink != nil }

// KeptHandoffLocked returns the settings of the gap that the keeper is for. Without a keeper, it returns the defaults.
func (p *Pair) KeptHandoffLocked() protocol.Handoff {
	if p.keeperLink == nil {
		return p.Config.Handoff
	}
	return p.keeperLink.handoff
}

func (p *Pair) checkKeepLocked() *protocol.LauncherError {
	switch refused := p.Core.CheckKeep(); {
	case refused != nil:
		return refused
	case p.Config.Role != protocol.RoleApp || p.move != nil || p.isTaking:
		return protocol.Refusal(protocol.CodeBusy,
			"cannot have the sockets kept: the app must run in its own container alone")
	case p.storeLock == netfd.None:
		return protocol.Refusal(protocol.CodeUnsupported,
			"cannot have the sockets kept: the launcher cannot lock the folder of the store")
	}
	return nil
}

// answerParkedRequestLocked answers a request for the parking sockets. The app's launcher gets such a request from a
// keeper, and a keeper gets it from the launcher of the restarted container.
func (p *Pair) answerParkedRequestLocked(k Link, asked request) (refused *protocol.LauncherError) {
	if !asked.Keeps {
		if refused = p.checkPassSocketsLocked(); refused == nil {
			p.passSocketsLocked(k)
		}
		return refused
	}
	if refused = p.checkKeepLocked(); refused != nil {
		return refused
	}
	if err := p.Core.PrepareKeep(asked.Handoff); err != nil {
		return protocol.Refusal(protocol.CodeBusy, "cannot have the sockets kept: %v", err)
	}
	if p.keeperLink != nil {
		p.keeperLink.link.Close()
	}
	p.Sockets.CreateSparesLocked(unknownUser)
	p.keeperLink = &keeperLink{k, asked.Handoff}
	p.SendParkedLocked()
	logging.Event("the other container keeps the sockets")
	p.Core.Changed()
	return nil
}

// SendParkedLocked sends the current parking sockets to the keeper, if there is one.
func (p *Pair) SendParkedLocked() {
	if p.keeperLink == nil {
		return
	}
	sockets, files := p.Sockets.ParkedLocked()
	out := parkedSockets{Gap: p.Core.DescribeGap(), Sockets: sockets}
	p.keeperLink.link.Send(Message{
		Kind: kindParkedSockets, Parked: &out, Files: slices.Concat(files, p.Sockets.SparesLocked()),
	})
}

// SendReleasedLocked tells the keeper to close its sockets, if there is a keeper.
func (p *Pair) SendReleasedLocked() {
	if p.keeperLink != nil {
		p.keeperLink.link.Send(Message{Kind: kindReleased})
		p.endKeptLocked()
	}
}

func (p *Pair) endKeptLocked() {
	p.keeperLink.link.Close()
	p.keeperLink = nil
	p.Sockets.PruneSparesLocked()
}

// stepKeptLocked notices that the keeper has exited. The keeper sends no message, so only the end of the link shows
// that.
func (p *Pair) stepKeptLocked() {
	if p.keeperLink != nil && p.keeperLink.link.IsOver() {
		p.endKeptLocked()
		logging.Event("the other container no longer keeps the sockets")
		p.Core.KeeperEnded()
		p.Core.Changed()
	}
}

// takeParkedSocketsLocked continues with the sockets and the gap of the previous container.
func (p *Pair) takeParkedSocketsLocked(c protocol.Command, k Link, in Message) *protocol.LauncherError {
	if refused := p.checkParkedSocketsLocked(c, in); refused != nil {
		netfd.CloseAll(in.Files)
		k.Close()
		p.becomeIdleLocked()
		return refused
	}
	count, h := len(in.Parked.Sockets), p.Config.Handoff.Over(c.Handoff)
	p.Sockets.AddSparesLocked(in.Files[count:])
	p.Sockets.AdoptParkedLocked(in.Parked.Sockets, in.Files[:count])
	p.keeperLink, p.isTaking, p.movePart = &keeperLink{k, h}, false, ""
	p.Core.ContinueGap(in.Parked.Gap, h)
	p.Core.Changed()
	return nil
}
