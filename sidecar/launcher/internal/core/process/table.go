package process

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"hotupgrade.io/launcher/internal/core/listeners"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/kernel/ptrace"
	"hotupgrade.io/launcher/internal/kernel/reaper"
	"hotupgrade.io/launcher/internal/kernel/sched"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/connections"
)

// A Table has all process generations. Its lock guards it and them.
type Table struct {
	Lock    sync.Locker
	Clock   clock.Clock
	Sockets *listeners.Set
	List    func() []procfs.Stat // usually procfs.Processes

	HasChildren func() bool // usually reaper.HasChildren
	// Attach and Detach ask the tracer to begin and to end its work on a process generation. They do not block. Tests
	// replace them.
	Attach func(g *Generation, pids []int, level ptrace.TraceLevel) <-chan error
	Detach func(g *Generation) <-chan struct{}

	// Changed marks a change, to which the launcher reacts when the lock is released.
	Changed func()
	// InvalidTransition reports a bug of the caller. It usually writes to the log. The model test fails instead.
	InvalidTransition func(error)

	All          []*Generation // oldest first
	Serving      *Generation   // the one that is restarted if it crashes; nil before the first start
	LastNumber   int
	ShuttingDown bool      // the launcher is shutting down, and starts nothing more
	RestartAt    time.Time // of Serving, after it crashed
	Backoff      clock.Backoff
	Accepted     connections.AcceptCounter

	removed  []*Generation // no longer in All, but their remaining processes still make trapped calls
	snapshot Snapshot
}

// NewTable returns an empty table. The caller must set Sockets, and may set Changed.
func NewTable(lock sync.Locker, c clock.Clock) *Table {
	t := &Table{
		Lock: lock, Clock: c, List: procfs.Processes, HasChildren: reaper.HasChildren, Changed: func() {},
		InvalidTransition: logInvalidTransition,
	}
	t.Attach = func(g *Generation, pids []int, level ptrace.TraceLevel) <-chan error {
		return g.Calls.Trace(pids, level)
	}
	t.Detach = func(g *Generation) <-chan struct{} { return g.Calls.Detach() }
	t.Accepted = connections.AcceptCounter{Read: connections.PassiveOpens, Credit: func(number int, n float64) {
		if g, _ := t.NumberedLocked(number); g != nil {
			g.accepted += n
		}
	}}
	return t
}

// NumberedLocked returns the process generation with a number. It returns nil for 0.
func (t *Table) NumberedLocked(number int) (*Generation, error) {
	for _, g := range t.All {
		if g.Number == number {
			return g, nil
		}
	}
	if number == 0 {
		return nil, nil
	}
	return nil, fmt.Errorf("there is no process generation %d", number)
}

// AnyAliveLocked reports whether a process generation has not exited. A stopping launcher does not wait for a remote
// one.
func (t *Table) AnyAliveLocked() bool {
	return slices.ContainsFunc(t.All, func(g *Generation) bool { return g.Alive() && !(g.Remote && t.ShuttingDown) })
}

// OtherHasWeightLocked reports whether a process generation other than g runs and has weight.
func (t *Table) OtherHasWeightLocked(g *Generation) bool {
	return slices.ContainsFunc(t.All, func(other *Generation) bool {
		return other != g && other.Alive() && other.Weight > 0
	})
}

// ServingLocked implements listeners.Owners.
func (t *Table) ServingLocked() *listeners.Owner {
	if t.Serving == nil {
		return nil
	}
	return &t.Serving.Owner
}

// StoppingLocked implements listeners.Owners.
func (t *Table) StoppingLocked() bool { return t.ShuttingDown }

// OtherIsStartingLocked implements listeners.Owners.
func (t *Table) OtherIsStartingLocked(owner *listeners.Owner) bool {
	return slices.ContainsFunc(t.All, func(g *Generation) bool {
		return &g.Owner != owner && g.State == protocol.ProcessStarting
	})
}

// AwaitsRestartLocked implements listeners.Owners.
func (t *Table) AwaitsRestartLocked() bool {
	return t.Serving != nil && !t.Serving.Alive() && t.Clock.Now().Before(t.RestartAt)
}

// PossibleHoldersLocked implements listeners.Owners.
func (t *Table) PossibleHoldersLocked(owner *listeners.Owner, all []procfs.Stat) (pids []int) {
	g, _ := t.NumberedLocked(owner.Number)
	if g == nil {
		return nil
	}
	unclaimed := t.unclaimedLocked(g, all)
	for _, p := range all {
		if unclaimed[p.PID] && p.State != 'Z' {
			pids = append(pids, p.PID)
		}
	}
	return pids
}

// unclaimedLocked returns the launcher's descendants that may belong to g, because no other running process generation
// has them. In mode Signal, two process generations may share a process group. An orphan in that group counts for g if
// it started after g did.
func (t *Table) unclaimedLocked(g *Generation, all []procfs.Stat) map[int]bool {
	mayBeOwn := func(pid int) bool {
		at := slices.IndexFunc(all, func(p procfs.Stat) bool { return p.PID == pid })
		return at >= 0 && slices.Contains(g.groups, all[at].Group) && procfs.StartedAt(pid) >= g.forkedAt
	}
	unclaimed := procfs.Descendants(all, procfs.Self)
	delete(unclaimed, procfs.Self)
	for _, other := range t.All {
		if other == g || !other.Alive() {
			continue
		}
		descendants := procfs.Descendants(all, other.PID)
		for _, pid := range other.PIDsIn(all) {
			if descendants[pid] || !mayBeOwn(pid) {
				delete(unclaimed, pid)
			}
		}
	}
	return unclaimed
}

// ResetSlicesLocked ends the long time slices of a process generation. Call it before its first clients arrive, because
// a thread keeps its deadline until it sleeps.
func (t *Table) ResetSlicesLocked(g *Generation) {
	if !g.LongSlices {
		return
	}
	g.LongSlices = false
	all := procfs.Processes()
	for range 10 { // threads that start meanwhile inherit the long slice
		if sched.ResetSlices(t.unclaimedLocked(g, all)) == 0 {
			return
		}
		all = procfs.Refresh(all)
	}
}
