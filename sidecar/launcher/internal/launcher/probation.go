package launcher

import (
	"time"

	"hotupgrade.io/launcher/internal/connections"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/process"
	"hotupgrade.io/launcher/internal/procfs"
	"hotupgrade.io/launcher/internal/protocol"
)

// usedBefore is how long before an upgrade a connection may have carried its last data, and still count as in use. Clients
// such as Prometheus send less often than a short rollback window lasts.
const usedBefore = time.Minute

// measureUsage finds out which process generation of the last upgrade has the kept connections.
func (l *Launcher) measureUsage() {
	l.mu.Lock()
	active := l.upgrades.active()
	l.mu.Unlock()
	if len(active) != 1 || !l.mode.Steers() {
		return
	}
	u, all := active[0], procfs.Processes()
	server := func(g *process.Generation) (s connections.Server) {
		if g != nil && g.Alive() {
			s = connections.Server{PIDs: g.PIDsIn(all), Endpoints: l.sockets.TrackerLocked(&g.Owner).Endpoints, Sockets: g.Measured.Sockets}
		}
		return s
	}
	l.mu.Lock()
	c := connections.Comparison{
		Old: server(u.Old), New: server(u.New), Flipped: u.State == protocol.UpgradeFlipped, MaxIdle: time.Since(u.beganAt) + usedBefore,
	}
	meter := u.meter
	l.mu.Unlock()
	usage := meter.Measure(c, time.Now())
	l.locked(func() { u.meter, u.usage = meter, usage })()
}

// retireLocked drains the old process generation, and leaves the upgrade open. A rollback then starts the old version again.
func (l *Launcher) retireLocked(u *upgrade) *protocol.LauncherError {
	switch {
	case !l.mode.Steers():
		return protocol.Refusal(protocol.CodeUnsupported, "cannot retire the old process: in this mode the launcher could not start it again")
	case u.State != protocol.UpgradeFlipped:
		return protocol.Refusal(protocol.CodeConflict, "cannot retire the old process: the upgrade is %s, and must be flipped", u.State)
	case len(l.upgrades.active()) > 1:
		return protocol.Refusal(protocol.CodeConflict, "cannot retire the old process: other upgrades are held beside this one")
	}
	if l.DrainLocked(u.Old, u.spec.Handoff) {
		u.Old.Drain.Retired = true
		logging.Event("retired", "upgrade", u.id, "generation", u.Old.Number)
	}
	return nil
}
