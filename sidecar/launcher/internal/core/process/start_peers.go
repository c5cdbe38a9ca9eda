package process

import (
	"time"

	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/sockets/connections"
)

const (
	closedInterval = 30 * time.Second // the kernel forgets a closed connection after a minute
	// An app registers with a service at its start, at the latest soon after it listens.
	startEndsAfterListen, maxStartTime = time.Minute, 15 * time.Minute
)

// WatchStartLocked finds out where a process generation connects briefly during its start. Call it before the fork.
func (t *Table) WatchStartLocked(g *Generation) {
	end := g.Calls.Peers.CountClosed()
	var look func()
	look = func() {
		t.Lock.Lock()
		isRunning := g.Alive() && g.PID > 0
		isOver := time.Since(g.StartedAt) > maxStartTime || !g.ListenedAt.IsZero() && time.Since(g.ListenedAt) > startEndsAfterListen
		t.Lock.Unlock()
		if isRunning {
			g.Calls.Peers.Count(func() connections.Server { return t.ServerOf(g) })
		}
		if isRunning && !isOver {
			time.AfterFunc(closedInterval, look)
		} else {
			end()
		}
	}
	time.AfterFunc(closedInterval, look)
}

// ServerOf returns the processes and addresses of a process generation.
func (t *Table) ServerOf(g *Generation) connections.Server {
	all := procfs.Processes()
	t.Lock.Lock()
	defer t.Lock.Unlock()
	return t.ServerLocked(g, all)
}

// ServerLocked is ServerOf with a given list of processes. g may be nil.
func (t *Table) ServerLocked(g *Generation, all []procfs.Stat) connections.Server {
	if g == nil || !g.Alive() {
		return connections.Server{}
	}
	return connections.Server{PIDs: g.PIDsIn(all), Endpoints: t.Sockets.TrackerLocked(&g.Owner).Endpoints, Sockets: g.Measured.Sockets}
}
