package launcher

import (
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/app/appfiles"
	"hotupgrade.io/launcher/internal/app/program"
	"hotupgrade.io/launcher/internal/core/mode"
	"hotupgrade.io/launcher/internal/core/process"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/connections"
)

// An upgrade leads from the serving process generation to a new one. protocol.UpgradeState has its transitions.
type upgrade struct {
	mode.Upgrade // the state, and the two process generations

	stopFirst *stopFirst            // nil: both processes run side by side
	renewal   *renewal              // nil unless the launcher has begun the upgrade by itself
	metrics   protocol.MetricsPorts // from the last command "weight" that named them

	id             string
	spec           program.Spec
	autoPromote    bool  // at the end of the rollback window
	heldBeforeFlip bool  // the upgrade waits for commands, and other held upgrades may run beside it
	keepsMargin    bool  // some memory must stay free while the new process starts
	oomKills       int64 // of the container, at the start
	beganAt        time.Time
	flippedAt      time.Time
	stopTimer      func() // of the ready timeout or the rollback window; nil if there is none

	files    *appfiles.Watch // watches the lock and pid files of the old process, until the new one gets traffic
	conflict string          // see protocol.UpgradeStatus

	meter connections.UsageMeter
	usage connections.Usage // at the last measurement
	work  connections.WorkMeter

	reason                       protocol.RollbackReason
	message                      string
	listenMS, flipMS, rollbackMS float64
}

// setTimer stops the previous timer, which would keep the upgrade and its process generations in memory.
func (u *upgrade) setTimer(stop func()) {
	if u.stopTimer != nil {
		u.stopTimer()
	}
	u.stopTimer = stop
}

// endFileWatch returns which lock or pid file of the old process generation the new one has met, or "".
func (u *upgrade) endFileWatch() string {
	files := u.files
	u.files = nil
	return files.Close()
}

func (u *upgrade) status(now time.Time) *protocol.UpgradeStatus {
	s := &protocol.UpgradeStatus{
		ID: u.id, State: u.State, Revision: u.spec.Revision, Generation: numberOf(u.New), Reason: u.reason,
		Message: u.message, Conflict: u.conflict,
		ListenMS: u.listenMS, FlipMS: u.flipMS, RollbackMS: u.rollbackMS,
		ReadyTimeoutSeconds: u.spec.Handoff.Ready.Seconds(),
		Replaces:            numberOf(u.Old), Staying: u.usage.OnOld, Unproven: u.usage.Unproven,
		Arrived: u.usage.OnNew,
		Streams: u.usage.Streams, UnprovenPorts: u.usage.UnprovenPorts, ArrivedPorts: u.usage.PortsOnNew,
		OldTalks: u.work.CallsServices, OldServes: u.work.ServesClient, OldClients: u.work.ActiveClients,
		OldWaits: u.Old != nil && u.Old.Alive() && u.Old.Drain.Deferred,
	}
	s.Renews = u.renewal != nil
	if u.stopFirst != nil {
		u.stopFirst.describe(s, now)
	}
	return s
}

// numberOf returns 0 for nil.
func numberOf(g *process.Generation) int {
	if g == nil {
		return 0
	}
	return g.Number
}

// upgrades has the active upgrades, and those that have ended since the last start. The last entry is the newest one,
// or the one that was promoted. Several are active only if all of them are held.
type upgrades []*upgrade

// find returns the first upgrade that matches, or nil.
func (all upgrades) find(matches func(*upgrade) bool) *upgrade {
	if at := slices.IndexFunc(all, matches); at >= 0 {
		return all[at]
	}
	return nil
}

func (all upgrades) withID(id string) *upgrade {
	return all.find(func(u *upgrade) bool { return u.id == id })
}

// to returns the active upgrade whose new process generation is g, or nil.
func (all upgrades) to(g *process.Generation) *upgrade {
	return all.find(func(u *upgrade) bool { return !u.State.Final() && u.New == g })
}

// rejected reports whether g is the new process generation of an upgrade that was rolled back.
func (all upgrades) rejected(g *process.Generation) bool {
	return all.find(func(u *upgrade) bool { return u.State == protocol.UpgradeRolledBack && u.New == g }) != nil
}

func (all upgrades) active() upgrades {
	return slices.DeleteFunc(slices.Clone(all), func(u *upgrade) bool { return u.State.Final() })
}

// from returns the active upgrades whose old process generation is g.
func (all upgrades) from(g *process.Generation) upgrades {
	return slices.DeleteFunc(all.active(), func(u *upgrade) bool { return u.Old != g })
}

// replaceOld records that the old process generation of the active upgrades was started again.
func (all upgrades) replaceOld(old, next *process.Generation) {
	for _, u := range all.from(old) {
		u.Old = next
	}
}

func (all upgrades) without(u *upgrade) upgrades {
	return slices.DeleteFunc(slices.Clone(all), func(other *upgrade) bool { return other == u })
}

// weight returns the total weight of the new process generations of the active upgrades.
func (all upgrades) weight() (total int) {
	for _, u := range all.active() {
		total += u.New.Weight
	}
	return total
}

// heaviest returns the upgrade whose new process generation has the most weight, or nil if none has any.
func (all upgrades) heaviest() (most *upgrade) {
	for _, u := range all {
		if u.New.Weight > 0 && (most == nil || u.New.Weight > most.New.Weight) {
			most = u
		}
	}
	return most
}
