package launcher

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/moving"
	"hotupgrade.io/launcher/internal/process"
	"hotupgrade.io/launcher/internal/procfs"
	"hotupgrade.io/launcher/internal/steer"
)

const (
	// agentPortsName is a file beside the command socket; AGENT_PORTS_FILE in api/hotupgrade_api/pod_layout.py. Without it,
	// nobody is admitted: on a host, users come from loopback, too.
	agentPortsName = "agent-ports"
	// relayInterval is the time between two searches for a sidecar that has begun to listen.
	relayInterval = time.Second
)

// ownCallers is what a gap knows about the pod's own callers; see package listeners.
type ownCallers struct {
	watched bool
	relayed bool // they may include clients; that lasts, because a relay that restarts has no listener for a moment
}

// admitOwnCallersLocked lets the pod's own callers reach the new process of the gap, if they can be told from clients.
// It also opens the ports whose Services publish unready pods.
func (l *Launcher) admitOwnCallersLocked() {
	p, open := l.gap, []uint16(nil)
	if u := l.upgrades.afterStop(); u != nil {
		open = u.first.portsOpenNow()
	}
	agent, found := l.agentPorts()
	if !found || p.own.relayed {
		l.sockets.AdmitLocked(steer.Nobody, open...)
		return
	}
	callers, why := l.sockets.FindCallersLocked(agent)
	l.sockets.AdmitLocked(callers, open...)
	if p.own.relayed = callers == steer.Nobody; p.own.relayed {
		logging.Event("the pod's own callers wait with the clients", "why", why)
	} else if !p.own.watched {
		p.own.watched = true
		l.clock.After(relayInterval, l.locked(func() {
			if p.own.watched = false; l.gap == p && !l.generations.Stopping {
				l.admitOwnCallersLocked()
			}
		}))
	}
}

// handOverCallersLocked is the first part of a release: the slots on which own callers still wait take the place of g's listeners.
// It reports whether the clients' slots must wait for a later try. If it cannot hand the callers over, they are forwarded.
func (l *Launcher) handOverCallersLocked(g *process.Generation) (tryLater bool) {
	sockets, busy := l.sockets.CallersReplacementsLocked(&g.Owner)
	if busy || len(sockets) == 0 {
		return busy
	}
	err := l.replaceListeners(func() []procfs.Stat { return l.processesOfLocked(g, l.generations.List()) }, sockets)
	if err == nil {
		l.sockets.CallersReplacedLocked(&g.Owner, sockets)
	}
	return errors.Is(err, moving.ErrNotNow)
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
