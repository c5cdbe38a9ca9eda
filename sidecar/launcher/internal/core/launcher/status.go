package launcher

import (
	"fmt"
	"runtime"

	"hotupgrade.io/launcher/internal/app/sdnotify"
	"hotupgrade.io/launcher/internal/protocol"
)

func (l *Launcher) status() protocol.LauncherStatus {
	take := l.generations.RecentSnapshot
	if !l.mode.Steers() { // the snapshot then also shows who has the sockets
		take = l.generations.TakeSnapshot
	}
	snapshot := take()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.upgrades.active()) > 0 {
		// The agent looks often for the first clients, and a whole measurement takes too long for that.
		l.generations.Accepted.Update()
	}
	s := protocol.LauncherStatus{
		V: protocol.Version, Sequence: l.sequence, LauncherVersion: Version, Architecture: runtime.GOARCH,
		StopsFirst: true,
		Revision:   l.container.Own.Revision, Superseded: l.superseded, Stopping: l.generations.ShuttingDown,
		Restarts:    l.restarts,
		MemoryBytes: snapshot.Used, MemoryLimitBytes: snapshot.Limit, CPULimitMillicores: snapshot.Millicores,
		Pairing: l.pair.StatusLocked(),
	}
	s.Starting = l.generations.Serving == nil && l.pair.StartsAppLocked()
	s.Mode, s.Reason = l.mode.NameLocked()
	s.Base, _ = l.container.Base()
	s.NeedsEnlargedMemory = l.limits.NeedsEnlargedMemory()
	if why := l.mode.ObstacleLocked(); why != "" {
		s.HotCapable, s.Reason, s.NoListener = new(bool), why, l.mode.LacksListenerLocked()
	}
	if g := l.generations.Serving; g != nil {
		s.Revision, s.Version = g.Spec.Revision, g.Spec.Version
		s.VersionUnused = g.Alive() && !g.Remote && g.Spec.IsUnused(g.Executable.Env, func() []int {
			return g.PIDsIn(snapshot.Processes)
		})
		s.ShowsWrittenLimits = len(g.Calls.Marked) > 0 // so the launcher can trace the next process, too
		if len(l.upgrades.active()) == 0 {             // the agent needs the stop signal only before an upgrade
			isWorker := s.NoListener ||
				l.mode.Steers() && l.sockets.IsEmptyLocked() && l.clock.Since(g.StartedAt) >= l.config.Handoff.Ready
			s.OtherStopSignal = g.OtherStopSignal(snapshot.Processes, isWorker)
		}
	}
	for _, g := range l.generations.All {
		sockets, mark := l.mode.ListenersLocked(g, snapshot)
		s.Generations = append(s.Generations, l.generations.DescribeLocked(g, snapshot, sockets, mark))
	}
	for _, u := range l.upgrades {
		if u.renewal != nil { // the agent must still find how its own upgrade has ended
			s.Beside = append(s.Beside, *u.status(l.clock.Now()))
			continue
		}
		if s.Upgrade != nil {
			s.Beside = append(s.Beside, *s.Upgrade)
		}
		s.Upgrade = u.status(l.clock.Now())
	}
	if keep := l.pair.KeepStatusLocked(); keep != nil {
		s.Upgrade, s.Beside = keep, nil
	}
	return s
}

// conditionLocked returns the status for a service manager.
func (l *Launcher) conditionLocked() sdnotify.Condition {
	c := sdnotify.Condition{Stopping: l.generations.ShuttingDown, Status: "no process serves"}
	g := l.generations.Serving
	if g == nil || !g.Alive() || g.State == protocol.ProcessStarting || l.config.NotifiesReady() && !g.Notify.Ready {
		return c
	}
	c.Ready, c.Reloading = true, g.IsReloading(l.clock.Now())
	c.Status = fmt.Sprintf("process generation %d serves, revision %s", g.Number, g.Spec.Revision)
	for _, u := range l.upgrades.active() {
		c.Status += fmt.Sprintf("; upgrade to %s: %s", u.spec.Revision, u.State)
	}
	if g.Notify.Status != "" {
		c.Status += "; " + g.Notify.Status
	}
	return c
}
