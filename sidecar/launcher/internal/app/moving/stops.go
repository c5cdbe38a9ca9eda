package moving

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/kernelfile"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/kernel/ptrace"
	"hotupgrade.io/launcher/internal/sockets/netfd"
	"hotupgrade.io/launcher/internal/sockets/sockdiag"
)

// This file decides when a process is stopped, and for which connections.

const (
	maxPerStop   = 64   // connections, at most
	maxPerRepeat = 16   // connections of a round that Balance starts
	maxRelays    = 1024 // at a time
	// minPerStop is the size of a batch of swaps. A stop does one batch even if a busy machine has used up its time.
	minPerStop     = 4
	maxTries       = 20 // to stop a process for a connection
	maxFailedStops = 3  // in a row, after which the app is considered hung
	// Stops are rate-limited. Each one is charged stopCostFactor times its length. A round may run up to stopBurst
	// ahead of that limit, so a small pool moves at once.
	stopCostFactor = 12
	stopBurst      = time.Second
	// longestPause caps the charge for one stop. A stop of an app that lacks CPU time takes a third of a second or
	// more. After a few pauses of stopCostFactor times that length, the app would get its stop signal, and close
	// connections that are in use.
	longestPause = 500 * time.Millisecond
	// stopTime is how long after its start a stop may begin another swap. With the last swaps and the resumption, a
	// stop stays below 10 ms.
	stopTime    = 8 * time.Millisecond
	catchUpTime = 10 * time.Millisecond // for a server to do what is due
	firstRetry  = 50 * time.Millisecond
	orphanTime  = 5 * time.Minute // for a client to read the rest after the app has closed
)

var (
	errFileLimit = errors.New("cannot take more connections: the launcher is near its limit of open files")
	errOwnFilter = errors.New(
		"the app has a seccomp filter of its own, which might end it for a call that it would be made to do")
)

type stopLimiter struct {
	count          int
	total, longest time.Duration
	failed         int // in a row
	endedAt        time.Time
	usedUntil      time.Time
	nextAt         time.Time
}

// record counts a stop, and sets the time of the next one. Between two stops, the app runs at least as long as it was
// stopped.
func (s *stopLimiter) record(began time.Time, took time.Duration) {
	s.count, s.total, s.longest = s.count+1, s.total+took, max(s.longest, took)
	s.endedAt = began.Add(took)
	ahead := max(s.usedUntil.Sub(began), 0) + min(stopCostFactor*took, took+longestPause)
	s.usedUntil, s.nextAt = began.Add(ahead), began.Add(max(ahead-stopBurst, 2*took))
}

// A candidate is a connection of the app.
type candidate struct {
	inode         uint64
	local, remote netip.AddrPort
	idle          time.Duration
	tries         int

	bytesIn        uint64 // when it was listed
	clientSentLast bool   // at that time

	hasPeerOverride bool // its client is on another host, and its process may ask for that address
	isOwnCall       bool
}

// list returns the connections that the processes have accepted, the most recently active first.
func (r *round) list() (found []candidate) {
	server := r.target()
	holders := holdersIn(server.PIDs)
	r.callsGetpeername = map[int]bool{}
	r.err = cmp.Or(r.err, server.EachOnPorts(func(c sockdiag.Connection) {
		if isSettled, wasTaken := r.settled[c.Inode]; len(holders[c.Inode]) == 1 && !isSettled &&
			!(wasTaken && r.scope == neverTaken) {
			found = append(found, candidate{
				inode: c.Inode, local: c.Local, remote: c.Remote, idle: c.Idle(), bytesIn: c.BytesIn,
				clientSentLast: c.Received < c.Sent,
			})
		}
	}))
	placeholders := map[uint64]bool{}
	for c := range r.relays {
		placeholders[c.placeholderInode] = true
	}
	found = slices.DeleteFunc(found, func(c candidate) bool { return placeholders[c.inode] })
	slices.SortFunc(found, func(a, b candidate) int { return cmp.Compare(a.idle, b.idle) })
	return found
}

// holdersIn returns a pid for each descriptor of each socket.
func holdersIn(pids []int) map[uint64][]int {
	holders := map[uint64][]int{}
	for _, pid := range pids {
		for inode, fds := range descriptorsOf(pid).Sockets {
			holders[inode] = append(holders[inode], slices.Repeat([]int{pid}, len(fds))...)
		}
	}
	return holders
}

func descriptorsOf(pid int) procfs.DescriptorTable {
	defer kernelfile.SuspendYield()() // the relays wait meanwhile
	table, _ := procfs.DescriptorsOf(pid)
	return table
}

// takeSome takes the next connections of one process. It reports whether it has stopped the process.
func (r *round) takeSome() bool {
	room := min(maxPerStop, maxRelays-len(r.relays))
	if len(r.waiting) == 0 || room == 0 {
		return false
	}
	room = withinFileLimit(room)
	if room == 0 {
		r.waiting, r.err = nil, cmp.Or(r.err, errFileLimit)
		return false
	}
	pids := r.target().PIDs
	holders, pid := holdersIn(pids), 0
	canOverridePeer := sync.OnceValue(func() bool {
		err := r.peerOverrides.begin(pids)
		r.err = cmp.Or(r.err, err)
		return err == nil
	})
	var batch, postponed []candidate
	var swaps []swap
	r.waiting = slices.DeleteFunc(r.waiting, func(c candidate) bool {
		if len(holders[c.inode]) != 1 {
			return true
		}
		pid = cmp.Or(pid, holders[c.inode][0])
		if pid != holders[c.inode][0] || len(batch) == room {
			return false
		}
		if netfd.IsFromThisHost(c.remote.Addr(), c.local.Addr()) {
			c.isOwnCall = len(holders[sockdiag.ConnectionAt(c.remote, c.local).Inode]) > 0
		} else {
			c.hasPeerOverride = r.mayCallGetpeername(pid)
		}
		if c.hasPeerOverride && (r.gotStopSignal || !canOverridePeer()) {
			return true
		}
		s := r.swapToTake(c)
		s.postpone = func() { postponed = append(postponed, c) }
		batch, swaps = append(batch, c), append(swaps, s)
		return true
	})
	r.spares.fill(len(batch))
	r.growDescriptorTable(4 * len(batch))
	if len(batch) > 0 {
		err := r.stop(pid, swaps)
		r.waiting = slices.Concat(postponed, r.waiting, toTryAgain(batch, postponed, err))
	}
	return len(batch) > 0
}

// toTryAgain returns the connections of a stop that has failed only because the machine was busy. Those that were taken
// despite the failure are dropped later, because the app no longer has them.
func toTryAgain(batch, postponed []candidate, err error) (again []candidate) {
	if !errors.Is(err, ptrace.ErrTryAgain) && !errors.Is(err, errOthersRan) {
		return nil
	}
	for _, c := range batch {
		if !slices.Contains(postponed, c) && c.tries+1 < maxTries {
			c.tries++
			again = append(again, c)
		}
	}
	return again
}

func (r *round) mayCallGetpeername(pid int) bool {
	if _, known := r.callsGetpeername[pid]; !known {
		r.callsGetpeername[pid] = ptrace.MayCallGetpeername(pid)
	}
	return r.callsGetpeername[pid]
}

// withinFileLimit reduces count to a number of connections for which the launcher has enough descriptors.
func withinFileLimit(count int) int {
	for ; count > 0; count /= 2 {
		if has, _, _ := netfd.HasRoom(4*count, 2); has {
			break
		}
	}
	return count
}

// growDescriptorTable enlarges the launcher's descriptor table before a stop. Growing it makes the kernel wait for
// other CPUs, which would prolong the stop.
func (r *round) growDescriptorTable(more int) {
	highest := r.epoll
	for fd := range r.byFD {
		highest = max(highest, int(fd))
	}
	if fd, err := unix.FcntlInt(uintptr(r.epoll), unix.F_DUPFD_CLOEXEC, highest+more); err == nil {
		_ = unix.Close(fd)
	}
}

// swapToTake returns the swap that replaces a client's socket with a placeholder. Everything that can fail is done
// before the replacement.
func (r *round) swapToTake(from candidate) swap {
	c, placeholderFD := &relay{
		inode: from.inode, usedAt: time.Now().Add(-from.idle), hasPeerOverride: from.hasPeerOverride,
		isOwnCall: from.isOwnCall,
	}, netfd.None
	c.returnAt = r.endFor(c, time.Now())
	done := func(replaced bool) {
		_ = unix.Close(placeholderFD)
		if replaced {
			// the placeholder has the app's settings
			_ = unix.SetsockoptInt(c.client, unix.IPPROTO_TCP, unix.TCP_CORK, 0)
			_ = unix.SetsockoptInt(c.client, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
		} else {
			r.remove(c)
		}
	}
	choose := func(current int) (int, bool) {
		if !isReplaceable(current) {
			return netfd.None, false
		}
		source, destination := netfd.Ends(current)
		c.peer, c.server, c.clientSentLast = source.Addr(), destination, from.hasUnansweredRequest(current)
		s, err := r.spares.take(current)
		if err == nil {
			placeholderFD, c.ours, c.placeholderInode = s.app, s.ours, s.inode
			c.client, err = unix.FcntlInt(uintptr(current), unix.F_DUPFD_CLOEXEC, 0)
			err = cmp.Or(err, r.add(c))
			if err == nil && c.hasPeerOverride {
				err = r.peerOverrides.add(c.placeholderInode, current)
			}
			if err != nil {
				done(false)
			}
		}
		if !errors.Is(err, unix.ENOTCONN) { // the client has just left
			r.err = cmp.Or(r.err, err)
		}
		return placeholderFD, err == nil
	}
	return swap{inode: from.inode, choose: choose, done: done}
}

// returnSome gives the due connections of one process back. A connection that cannot be given back is relayed further.
func (r *round) returnSome(now time.Time) bool {
	var holders map[uint64][]int
	var swaps []swap
	pid := 0
	for c := range r.relays {
		if now.Before(c.returnAt) || c.pendingAccept != nil || len(swaps) == maxPerStop {
			continue
		}
		if holders == nil {
			holders = holdersIn(r.target().PIDs)
		}
		at := holders[c.placeholderInode]
		if len(at) > 0 || c.placeholderSeenAt.IsZero() {
			c.placeholderSeenAt = now
		}
		switch {
		case len(at) == 0 && (c.toClient.closed || now.Sub(c.placeholderSeenAt) > orphanTime):
			// the app has closed it, and the client has not
			c.prepareClose()
			r.remove(c)
			continue
		case c.holdsBytes(now): // a stop would be in vain
		case len(at) == 1 && pid != 0 && pid != at[0]:
			continue
		case len(at) == 1:
			pid, swaps = at[0], append(swaps, r.swapToReturn(c))
		}
		c.returnAt, c.tries = now.Add(firstRetry<<min(c.tries, 7)), c.tries+1
	}
	if len(swaps) > 0 {
		_ = r.stop(pid, swaps)
	}
	return len(swaps) > 0
}

// swapToReturn returns the swap that replaces a placeholder with the client's socket.
func (r *round) swapToReturn(c *relay) swap {
	choose := func(placeholderFD int) (int, bool) {
		now := time.Now()
		c.pumpToClient(r.buffer, now)
		r.relays[c] = true // the next step reviews it
		if !c.isEmpty(placeholderFD) || !isReplaceable(placeholderFD) {
			return netfd.None, false
		}
		copySettings(c.client, placeholderFD)
		return c.client, true
	}
	done := func(replaced bool) {
		if !replaced {
			return
		}
		if c.outcome == askedToReconnect && c.settledAt.IsZero() {
			r.moved.Add(1)
		}
		r.settled[c.inode] = c.outcome == askedToReconnect || c.outcome == unmovable
		r.remove(c)
	}
	postpone := func() { c.returnAt, c.tries = time.Now(), c.tries-1 }
	return swap{c.placeholderInode, choose, done, postpone}
}

// stop stops a process for the swaps.
func (r *round) stop(pid int, swaps []swap) error {
	if hasOwnFilter(pid) {
		r.err = cmp.Or(r.err, errOwnFilter)
		return nil
	}
	r.beforeStop()
	began, err := stopForSwaps(pid, swaps)
	r.stops.record(began, time.Since(began))
	if r.stops.failed++; err == nil {
		r.stops.failed = 0
	}
	if procfs.Alive(pid) {
		r.err = cmp.Or(r.err, err)
	}
	return err
}

// stopForSwaps stops the process and performs the swaps. It returns the time at which the stop began.
func stopForSwaps(pid int, swaps []swap) (began time.Time, err error) {
	resumeYield := kernelfile.SuspendYield()
	before := procfs.SnapshotDescriptors(pid)
	defer before.Close()
	resumeYield()
	began = time.Now()
	endOf := func(first time.Time) time.Time { return began.Add(stopLength(first.Sub(began))) }
	return began, whileStopped(pid, func(process ptrace.Caller) error {
		return exchange(process, pid, before, swaps, endOf)
	})
}

// stopLength returns how long a stop may last, given the time before its first swap. That time grows with the
// descriptors of the process. The swaps get at least half of a stop, or a large process would be stopped once for each
// connection.
func stopLength(preparation time.Duration) time.Duration {
	return max(stopTime, 2*preparation)
}
