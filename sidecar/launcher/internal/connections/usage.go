package connections

import (
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/sockdiag"
)

// minAge separates a kept connection from a probe or a single request.
const minAge = 500 * time.Millisecond

// Usage says where the users with kept connections are during an upgrade.
type Usage struct {
	Staying  int // connections in use on the old process
	Unproven int // those of them on endpoints where the new process has no kept connection
	Arrived  int // kept connections on the new process
}

// A Comparison is one look at the two servers of an upgrade.
type Comparison struct {
	Old, New Server
	Flipped  bool          // Old gets no new connections, so all that it has are kept ones
	MaxIdle  time.Duration // a TCP connection of Old that was silent for longer is not in use
}

// A UsageMeter remembers when it first saw each connection, because the kernel does not report a connection's age.
// Measure replaces the map and never changes it, so a copy of the meter can measure without a lock.
type UsageMeter struct {
	firstSeen map[uint64]time.Time
}

// Measure counts the connections. If the kernel refuses, it counts none.
func (m *UsageMeter) Measure(c Comparison, now time.Time) (u Usage) {
	ofOld, ofNew := c.Old.held(), c.New.held()
	seen, staying, arrived := map[uint64]time.Time{}, map[Endpoint]int{}, map[Endpoint]bool{}
	isKept := func(inode uint64) bool {
		first, known := m.firstSeen[inode]
		if !known {
			first = now
		}
		seen[inode] = first
		return now.Sub(first) >= minAge
	}
	c.Old.Endpoints.eachWithIdleTime(func(inode uint64, at Endpoint, idle time.Duration) {
		if c.Old.Endpoints[at] && ofOld[inode] && (isKept(inode) || c.Flipped) && idle <= c.MaxIdle {
			staying[at]++
		}
	})
	_ = c.New.Endpoints.each(func(inode uint64, at Endpoint) {
		if c.New.Endpoints[at] && ofNew[inode] && isKept(inode) {
			arrived[at.shared()] = true
			u.Arrived++
		}
	})
	for at, n := range staying {
		u.Staying += n
		if !arrived[at.shared()] {
			u.Unproven += n
		}
	}
	m.firstSeen = seen
	return u
}

// shared returns what two processes have in common on one address: the port. Each binds its own name for a Unix path, so all
// Unix sockets count as one endpoint.
func (e Endpoint) shared() Endpoint { return Endpoint{Port: e.Port} }

// eachWithIdleTime is like each. The kernel has no idle time for a Unix socket, so that is 0.
func (e Endpoints) eachWithIdleTime(f func(inode uint64, at Endpoint, idle time.Duration)) {
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		if e.hasFamily(family) {
			_ = sockdiag.EachWithIdleTime(family, func(inode uint64, port uint16, idle time.Duration) {
				f(inode, Endpoint{Family: family, Port: port}, idle)
			})
		}
	}
	if e.hasFamily(unix.AF_UNIX) {
		_ = sockdiag.EachUnix(func(inode uint64, name string) { f(inode, Endpoint{Family: unix.AF_UNIX, Name: name}, 0) })
	}
}
