package launcher

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"hotupgrade.io/launcher/internal/app/moving"
	"hotupgrade.io/launcher/internal/core/process"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/sockets/forward"
	"hotupgrade.io/launcher/internal/sockets/steer"
)

const (
	// agentPortsName is a file beside the command socket; AGENT_PORTS_FILE in api/hotupgrade_api/pod_layout.py. Without
	// it, nobody is admitted: on a host, clients come from loopback, too.
	agentPortsName = "agent-ports"
	// lateForwardTime is how long after a release the launcher may still begin to forward callers that the release has
	// left.
	lateForwardTime  = 2 * time.Second
	handOverInterval = 100 * time.Millisecond
)

// ownCallers is what a gap knows about the pod's own callers; see package listeners.
type ownCallers struct {
	admitted bool // they could reach the new process at some time in this gap
	// relayed says that a sidecar may relay clients. It stays true, because a relay that restarts has no listener for a
	// moment.
	relayed bool
}

// admitOwnCallersLocked lets the pod's own callers reach the new process of the gap, if they can be told from clients.
// It also opens the ports whose Services publish unready pods.
func (l *Launcher) admitOwnCallersLocked() {
	p, open := l.gap, []uint16(nil)
	if p == nil {
		l.sockets.AdmitLocked(steer.Nobody)
		return
	}
	if u := l.upgrades.afterStop(); u != nil {
		open = u.stopFirst.portsOpenNow()
	}
	agent, found := l.agentPorts()
	if !found || p.own.relayed {
		l.sockets.AdmitLocked(steer.Nobody, open...)
		return
	}
	callers, why := l.sockets.FindCallersLocked(agent)
	l.sockets.AdmitLocked(callers, open...)
	p.own.relayed = callers == steer.Nobody
	if p.own.relayed {
		logging.Event("the pod's own callers wait with the clients", "why", why)
	} else {
		p.own.admitted = true
	}
}

// handOverCallersLocked is the first part of a release: the slots on which own callers still wait take the place of g's
// listeners. It reports whether the clients' slots must wait for a later try. If it cannot hand the callers over, they
// are forwarded.
func (l *Launcher) handOverCallersLocked(g *process.Generation) (tryLater bool) {
	sockets, busy := l.sockets.CallersReplacementsLocked(&g.Owner)
	if busy || len(sockets) == 0 {
		return busy
	}
	err := l.replaceListeners(func() []procfs.Stat { return l.processesOfLocked(g, l.generations.List()) }, sockets)
	if err == nil {
		l.sockets.CallersReplacedLocked(&g.Owner, sockets)
	}
	return errors.Is(err, moving.ErrTryAgain)
}

// endForwardingLocked follows the release of a gap: no proxy may stay in the data path. g gets the sockets of the
// callers that were forwarded to it. A connection for which that never succeeds has the drain time, like one of an old
// process, and is then closed.
func (l *Launcher) endForwardingLocked(p *gap, g *process.Generation) {
	if p.own == (ownCallers{}) {
		return
	}
	drain := l.config.Handoff.Drain
	if u := l.upgrades.to(g); u != nil {
		drain = u.spec.Handoff.Drain
	}
	var pairs []*forward.Pair
	var why error
	handOver := func() (done bool) {
		isEarly := l.clock.Since(p.endedAt) < lateForwardTime
		if isEarly { // later ones belong to another upgrade
			pairs = forward.Pairs()
		}
		if len(pairs) > 0 {
			why = moving.HandOverForwarded(pairs, l.sockets.Borrower(&g.Owner).PossibleHolders())
		}
		pairs = slices.DeleteFunc(pairs, func(pair *forward.Pair) bool { return !pair.IsOpen() })
		return len(pairs) == 0 && !isEarly
	}
	l.clock.After(handOverInterval, func() { // the clients that have waited go first
		if l.clock.Poll(g.Exited, handOverInterval, max(drain, lateForwardTime), handOver) || len(pairs) == 0 {
			return
		}
		why = cmp.Or(why, errors.New("data was on its way at each try, or the app's socket cannot be replaced"))
		logging.Event("closes forwarded connections", "connections", len(pairs), "error", why.Error())
		for _, pair := range pairs {
			pair.Close()
		}
	})
}

func (l *Launcher) agentPorts() (ports []uint16, found bool) {
	if !l.config.InPod() {
		return nil, false
	}
	text, _ := os.ReadFile(filepath.Join(filepath.Dir(l.config.Socket), agentPortsName))
	for word := range strings.FieldsSeq(string(text)) {
		if port, err := strconv.ParseUint(word, 10, 16); err == nil {
			ports = append(ports, uint16(port))
		}
	}
	return ports, len(ports) > 0
}
