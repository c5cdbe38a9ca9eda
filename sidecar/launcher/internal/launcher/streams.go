package launcher

import (
	"slices"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/procfs"
	"hotupgrade.io/launcher/internal/sockaddr"
	"hotupgrade.io/launcher/internal/sockopt"
	"hotupgrade.io/launcher/internal/steer"
)

// streams is TCP: a reuseport group of listening sockets, and a program that picks one for each new
// connection.
type streams struct{ address sockaddr.Address }

func (t *streams) open(_ int, options map[sockopt.Option][]byte, _ procfs.Descriptor) (int, error) {
	return openSlot(t.address, options)
}
func (t *streams) again(s *slot, _ *generation) bool { return sockopt.Reset(s.fd, t.address) == nil }
func (*streams) listen(s *slot, backlog int) error   { return unix.Listen(s.fd, backlog) }
func (*streams) accepts(fd int) bool                 { return accepts(fd) }
func (t *streams) adopt(s *slot)                     { go splices.join(acceptOrphans(s.fd, t.address), t.address) }
func (*streams) close(s *slot)                       { _ = unix.Close(s.fd) }

// refuse shuts the listener down; it may listen again.
func (t *streams) refuse(s *slot) bool {
	_ = t.leaveGroup(s)
	return true
}

func (*streams) leaveGroup(s *slot) error {
	if !s.member { // it may be a connection of the app's
		return nil
	}
	return unix.Shutdown(s.fd, unix.SHUT_RD)
}

// steer attaches the program for the weights. A slot that does not listen gets nobody.
func (*streams) steer(order []*slot) error {
	shares, probes := picks(order)
	return steer.Attach(order[0].fd, steer.Program(shares, append(probes, caughtProbes(order)...)))
}

// holding is the slots on which one process generation listens, by their places in the kernel's order.
type holding struct {
	owner   *generation
	indexes []int
}

// staying says of which slots users come to a process: not of one that it is about to close, where it has another.
func staying(order []*slot) func(*slot) bool {
	others := map[*generation]bool{}
	for _, s := range order {
		others[s.owner] = others[s.owner] || s.serves() && !s.leaves()
	}
	return func(s *slot) bool { return s.serves() && !(s.leaves() && others[s.owner]) }
}

func holdingsOf(order []*slot) (all []holding) {
	at, last, stays := map[*generation]int{}, lastBound(order), staying(order)
	for i, s := range order {
		if !stays(s) || !s.hears(last[s.owner]) {
			continue
		}
		if _, found := at[s.owner]; !found {
			at[s.owner] = len(all)
			all = append(all, holding{owner: s.owner})
		}
		h := &all[at[s.owner]]
		h.indexes = append(h.indexes, i)
	}
	return all
}

// picks lists whom the program may pick: by weight, and for a probe.
func picks(order []*slot) (shares []steer.Share, probes []steer.Probe) {
	for _, h := range holdingsOf(order) {
		probes = append(probes, steer.Probe{Generation: h.owner.number, Indexes: h.indexes})
		if h.owner.weight > 0 {
			shares = append(shares, steer.Share{Indexes: h.indexes, Weight: h.owner.weight})
		}
	}
	if len(shares) == 0 {
		shares = []steer.Share{{Indexes: []int{fallback(order)}}}
	}
	return shares, probes
}

// fallback is where connections wait while nobody has weight: the app is being restarted. The slot
// that the restarted process will borrow first comes first.
func fallback(order []*slot) int {
	return max(0, slices.IndexFunc(order, func(s *slot) bool { return s.owner == nil }))
}
