package launcher

import (
	"slices"

	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/steer"
)

// A program may try whether its port is free: it listens, closes that, and listens for good when it has started (Node's
// portfinder and detect-port). The launcher takes the first listen for the real one, so probes come in between. The old
// version must not answer them, or a broken new one would count as proven.

// dark says whether probes reach the process generation, and no user.
func (g *generation) dark() bool { return g.state == protocol.ProcessListening && g.weight == 0 }

// keepsForProbes says whether a listener that the app closed stays its own until it binds again or gets users. Without
// it the kernel would steer the owner's probes by the weights.
func (g *group) keepsForProbes(s *slot) bool {
	another := func(other *slot) bool { return other != s && other.owner == s.owner && other.listening }
	return s.listening && s.owner.dark() && g.serves() && !slices.ContainsFunc(g.slots, another)
}

// catchesProbes says whether a slot that was closed still gets the probes of its last owner, and turns them away: that
// has bound the address again, and does not listen yet.
func (s *slot) catchesProbes(all []*slot) bool {
	listens := func(other *slot) bool { return other.owner == s.probed && other.listening }
	return s.isClosed() && s.probed != nil && s.probed.dark() && !slices.ContainsFunc(all, listens)
}

// caughtProbes leads probes to such slots.
func caughtProbes(order []*slot) (probes []steer.Probe) {
	for i, s := range order {
		if s.catchesProbes(order) {
			probes = append(probes, steer.Probe{Generation: s.probed.number, Indexes: []int{i}})
		}
	}
	return probes
}
