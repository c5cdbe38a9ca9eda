package listeners

import (
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/sockets/steer"
)

// A DNS forwarder binds a port for each query, and at the bind that looks like the port of a server. So only the first
// addresses get a full table of flows at once. The others begin with a small one, which grows when it has many flows.

// firstFullTables is enough for a server on IPv4 and IPv6. A small table could overflow before the launcher checks it.
const firstFullTables = 2

// flowTables is what a Set knows of its tables of flows as a whole.
type flowTables struct {
	made       int  // or inherited
	cannotGrow bool // the last try failed
}

func (t *flowTables) nextSize() steer.TableSize {
	t.made++
	if t.made <= firstFullTables {
		return steer.FullTable
	}
	return steer.SmallTable
}

func (t *flowTables) inherit(fd int) *steer.FlowTable {
	t.made++
	return steer.InheritedFlowTable(fd)
}

// growFlowTables replaces the small tables that have many flows. A follower gets them from its peer.
func (set *Set) growFlowTables() {
	set.Lock.Lock()
	defer set.Lock.Unlock()
	for _, g := range set.groups {
		if u, ok := g.transport.(*udp); ok && u.flows != nil && !g.followed && u.flows.MustGrow() {
			err := u.flows.Grow(set.SteerOrLogLocked)
			if err != nil && !set.tables.cannotGrow {
				logging.Event("cannot enlarge a table of flows", "address", g.address.String(), "error", err.Error())
			}
			set.tables.cannotGrow = err != nil
		}
	}
}
