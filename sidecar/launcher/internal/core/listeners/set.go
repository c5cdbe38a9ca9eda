// Package listeners owns the app's listening sockets, lends them to process generations, and steers new connections
// among them by weight.
//
// A slot is one socket of the launcher. Its Owner, a process generation, uses a copy of it. A group is all slots of one
// address, and its transport (tcp.go, udp.go, unix_path.go, unix_abstract.go) does what depends on the type of socket.
// The Set has all groups. A Borrower is the Set as one Owner's trapped calls use it.
//
// The kernel reports neither that the app closed its copy, nor that connections wait for a process that is gone. The
// watchers in watch_*.go check for both.
package listeners

import (
	"cmp"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/forward"
	"hotupgrade.io/launcher/internal/sockets/netfd"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
	"hotupgrade.io/launcher/internal/sockets/steer"
)

// A Set has all sockets of the launcher. The lock in its Config guards it, with its groups, slots and Owners.
type Set struct {
	Config

	groups map[sockaddr.Address]*group
	index  slotIndex
	retry  steerRetry
	shared sharedState
	spares spares
	tables flowTables

	parked       bool          // no owner has weight, and clients wait on the parking slots
	waitDeadline time.Time     // when waiting clients are reset
	admitted     steer.Callers // the own callers that do not wait
	openPorts    []uint16      // the ports on which callers from outside do not wait

	proxyUsers []uint32 // of a mesh's listeners; remembered while the proxy restarts
	// unverifiedCallers were accepted on the callers' slot, but are not known to be own callers. They wait for the
	// release.
	unverifiedCallers []*forward.Pair

	hangups netfd.Watcher // reports listeners that the app has shut down
	closed  closedWatcher
	queues  queueWatcher
	paths   pathWatcher
}

// Config connects a Set to the rest of the launcher.
type Config struct {
	Lock    sync.Locker
	Clock   clock.Clock
	Owners  Owners
	Events  Events
	Exclude sockaddr.Exclusions
	// Inherited says that the app inherits its sockets. They then keep listening if it closes them, as under systemd.
	Inherited bool
	// FindHolders is usually procfs.HoldersOf.
	FindHolders func(pids []int) (holders map[uint64]procfs.Descriptor, complete bool)
	// TryPauseCalls holds back trapped calls. It fails if one is being handled.
	TryPauseCalls func() (resume func(), ok bool)
	// AttachTCP attaches the steering program of a TCP address. If it is nil, steer.Attach does.
	AttachTCP func(fd int, code []unix.SockFilter) error
	// AwaitTurn returns when done is closed; see Set.Change. NewSet sets it, and the model test replaces it.
	AwaitTurn func(done <-chan struct{})
}

// Owners is what a Set needs to know about the process generations as a whole.
type Owners interface {
	// ServingLocked returns the generation that is restarted if it crashes, or nil before the first start.
	ServingLocked() *Owner
	// StoppingLocked reports whether the launcher is shutting down.
	StoppingLocked() bool
	// OtherIsStartingLocked reports whether another generation has started, and does not listen on all addresses yet.
	OtherIsStartingLocked(owner *Owner) bool
	// AwaitsRestartLocked reports whether the serving generation has crashed, and its restart is delayed.
	AwaitsRestartLocked() bool
	// PossibleHoldersLocked returns those of the processes that may hold a socket of the owner.
	PossibleHoldersLocked(owner *Owner, all []procfs.Stat) []int
}

// Events are called with the lock held.
type Events struct {
	// Changed reports a change that the status shows.
	Changed func()
	// Listens reports that the owner may listen on all required addresses now.
	Listens func(owner *Owner)
	// CannotHandOver reports that the owner listens in a way that prevents a hot upgrade.
	CannotHandOver func(owner *Owner, why string)
	// CallerWaits is called when a connection is queued for the pod's own callers. The function must decide again which
	// callers are admitted.
	CallerWaits func()
	// RollBack ends the upgrade whose new process generation is the owner, if there is one.
	RollBack func(owner *Owner, reason protocol.RollbackReason, message string)
}

// An Owner has those fields of a process generation that a Set needs.
type Owner struct {
	Number       int
	PID          int // of the main process; 0 if it is not known yet
	State        protocol.ProcessState
	Weight       int // its percentage of new connections
	StartedAt    time.Time
	ListenedAt   time.Time
	ReadyTimeout time.Duration
	Remote       bool     // it runs in the other container of the pod
	FlowsEnded   bool     // its UDP flows go to other owners
	Closing      bool     // it gets no new connections of QUIC
	BlockedPorts []uint16 // see blocked_ports.go; the slice is replaced, never modified

	ephemeral      ephemeralPorts
	untrappedAt    *group // where it listened with a call that was not trapped
	mayHaveCallers bool   // see MayHaveCallers
}

// Alive reports whether the owner has not exited.
func (o *Owner) Alive() bool { return o.State != protocol.ProcessExited }

// isUp reports whether the owner listens and does not drain.
func (o *Owner) isUp() bool {
	return o.State == protocol.ProcessListening || o.State == protocol.ProcessServing || o.State == protocol.ProcessWarm
}

// AwaitsTraffic reports whether the owner is a new version without weight. It may still be starting.
func (o *Owner) AwaitsTraffic() bool {
	return o.Weight == 0 && (o.State == protocol.ProcessStarting || o.State == protocol.ProcessListening)
}

// listensForProbes reports whether the owner awaits traffic, and has finished its start. The agent probes it only from
// then on.
func (o *Owner) listensForProbes() bool {
	return o.AwaitsTraffic() && o.State != protocol.ProcessStarting
}

// NewSet returns an empty set. Its watchers do not run until Watch is called.
func NewSet(c Config) *Set {
	set := &Set{Config: c, groups: map[sockaddr.Address]*group{}}
	set.AwaitTurn = func(done <-chan struct{}) { <-done }
	set.closed = closedWatcher{set: set, wake: make(chan struct{}, 1)}
	set.queues = queueWatcher{set: set, wake: make(chan struct{}, 1)}
	set.paths = pathWatcher{set: set}
	return set
}

// Watch starts the watchers. They run as long as the launcher.
func (set *Set) Watch() error {
	if err := cmp.Or(set.hangups.Open(), set.queues.arrivals.Open()); err != nil {
		return err
	}
	go set.closed.run()
	go set.queues.run()
	go func() {
		err := set.queues.arrivals.Run(func([]int) { set.queues.checkNow() })
		logging.Event("cannot watch the free slots", "error", err.Error())
	}()
	go func() {
		// At a shutdown(2) the kernel reorders the group, so the attached program selects wrong sockets.
		err := set.hangups.Run(func([]int) {
			set.Lock.Lock()
			defer set.Lock.Unlock()
			set.UpdateLocked()
		})
		logging.Event("cannot watch the listeners", "error", err.Error())
	}()
	return nil
}

// newGroup returns an empty group that uses the set's AttachTCP.
func (set *Set) newGroup(a sockaddr.Address) *group {
	g := newGroup(a)
	g.spares, g.steeredByPeer = &set.spares, set.shared.isFollower && !a.IsPath()
	if t, ok := g.transport.(*tcp); ok && set.AttachTCP != nil {
		t.attach = set.AttachTCP
	}
	if u, ok := g.transport.(*udp); ok {
		u.tables = &set.tables
	}
	return g
}

// slotsLocked iterates over the slots of an owner.
func (set *Set) slotsLocked(owner *Owner, f func(*group, *slot)) {
	for _, g := range set.groups {
		for _, s := range g.slots {
			if s.owner == owner {
				f(g, s)
			}
		}
	}
}

// findLocked returns the owner's slot with the given inode, or nil.
func (set *Set) findLocked(owner *Owner, inode uint64) (*group, *slot) {
	if g := set.index.groups[inode]; g != nil {
		if s := g.find(owner, inode); s != nil {
			return g, s
		}
	}
	for _, g := range set.groups {
		if s := g.find(owner, inode); s != nil {
			return g, s
		}
	}
	return nil, nil
}

// IsEmptyLocked reports whether the app has bound no address.
func (set *Set) IsEmptyLocked() bool { return len(set.groups) == 0 }

// ReleaseLocked frees all slots of an owner. Connections that are queued on them are forwarded, or wait for the next
// owner.
func (set *Set) ReleaseLocked(owner *Owner) {
	set.changeLocked(func() {
		set.slotsLocked(owner, func(_ *group, s *slot) { s.free(set.Clock.Now()) })
		set.queues.checkOftenLocked()
	})
}

// RefuseLocked stops listening on the addresses that no process serves, so that clients and probes fail at once.
func (set *Set) RefuseLocked() {
	set.changeLocked(func() {
		for _, g := range set.groups {
			g.refuse()
		}
	})
}

// CloseLocked closes the launcher's copies of all sockets at its shutdown. When the app then closes its own copies, the
// kernel refuses new clients, as it would without a launcher. The slots of the owners in withoutTraffic leave their
// groups first, while the launcher can still steer. Trapped calls must be paused.
func (set *Set) CloseLocked(withoutTraffic []*Owner) {
	set.forgetPeerLocked()
	for _, g := range set.groups {
		g.close(withoutTraffic)
	}
}

// RemovePathsLocked removes the files of Unix sockets, after the app has exited.
func (set *Set) RemovePathsLocked() {
	for _, g := range set.groups {
		if p, ok := g.transport.(*unixPath); ok && !g.sharedPath {
			p.removeAll()
		}
	}
}

// A slotIndex finds a slot's group by inode. Without it, the time to bind all ports would be quadratic in their number.
type slotIndex struct {
	groups map[uint64]*group // may include slots that were dropped
	limit  int               // at this size it is rebuilt
}

func (x *slotIndex) add(s *slot, g *group, all map[sockaddr.Address]*group) {
	if len(x.groups) >= x.limit {
		x.rebuild(all)
	}
	x.groups[s.inode] = g
}

func (x *slotIndex) rebuild(all map[sockaddr.Address]*group) {
	x.groups = map[uint64]*group{}
	for _, g := range all {
		for _, s := range g.slots {
			x.groups[s.inode] = g
		}
	}
	x.limit = 2*len(x.groups) + 64
}
