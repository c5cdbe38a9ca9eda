package connections

import (
	"maps"
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/sockets/sockdiag"
)

// afterRequest is the time in which what a process sends may belong to a user's request.
const afterRequest = time.Second

// Work is what an old process still does after the flip. Once true, a field stays so.
type Work struct {
	Talks  bool // to other services, without a user who asks for that
	Serves bool // a user who stays with it
	Users  int  // connections at the last look that are such a user, or may turn out to be one
}

// Activity is the traffic of a process at one look.
type Activity struct {
	Clients         []Client
	User, Outgoing  time.Time // when it last had traffic of this kind
	Datagram        time.Time // when it last read one on a port that stays with it
	MayLackClients  bool      // stand-ins were put in place meanwhile, and their clients are not known yet
	Connects, Moved int64     // counters, which also show the connections that were closed since the last look
}

// ActivityOf returns the clients and the times of TCP. It has none if the kernel refuses. Only scrapers come to the ports
// of metrics.
func ActivityOf(s Server, metrics []uint16, now time.Time) (a Activity) {
	heldSockets, listening := maps.Clone(s.heldSockets()), Listening()
	for standIn, client := range s.Relayed.Clients { // a stand-in has no history
		if heldSockets[standIn] {
			heldSockets[standIn], heldSockets[client] = false, true
		}
	}
	_ = sockdiag.EachConnection(func(c sockdiag.Connection) {
		switch {
		case !heldSockets[c.Inode]:
		case s.Endpoints.HasPort(c.Local.Port()):
			a.User = latest(a.User, now.Add(-c.Idle()))
			if c.In+c.Out > 0 && !slices.Contains(metrics, c.Local.Port()) {
				a.Clients = append(a.Clients, Client{c.Inode, c.Silence, s.Relayed.IsIdle(c)})
			}
		case s.opens(c, listening):
			a.Outgoing = latest(a.Outgoing, now.Add(-c.Idle()))
		}
	})
	return a
}

// A WorkMeter follows an old process from the flip on. The zero value is ready for use.
type WorkMeter struct {
	Work
	hasTalked          bool
	connects, moved    int64
	lookedAt, lastUser time.Time
	uses               map[uint64]use // by inode; After replaces the map, and never changes it
}

// After returns the meter after another look.
func (m WorkMeter) After(a Activity, flippedAt, now time.Time) WorkMeter {
	m.countUsers(a, flippedAt, now)
	if m.lookedAt.IsZero() || a.Moved != m.moved {
		m.hasTalked, m.lastUser = false, now
	} else {
		m.noteTalk(a)
	}
	m.connects, m.moved, m.lookedAt = a.Connects, a.Moved, now
	return m
}

func (m *WorkMeter) countUsers(a Activity, flippedAt, now time.Time) {
	uses := map[uint64]use{}
	for _, c := range a.Clients {
		before := m.uses[c.Inode]
		if a.Moved != m.moved { // those of a large pool wait until it is their turn to move
			before.asksSince = time.Time{}
		}
		next, isUser := before.after(c, now, now.Sub(latest(m.lookedAt, flippedAt)))
		if next != (use{}) {
			uses[c.Inode] = next
		}
		m.Serves = m.Serves || isUser
	}
	m.uses, m.Users = uses, len(uses)
	if a.MayLackClients {
		m.Users++
	}
	if a.Datagram.After(flippedAt) {
		m.Users++
		m.Serves = m.Serves || a.Datagram.Sub(flippedAt) >= userTime
	}
}

func (m *WorkMeter) noteTalk(a Activity) {
	if a.Connects != m.connects {
		a.Outgoing = latest(a.Outgoing, m.lookedAt)
	}
	m.lastUser = latest(m.lastUser, a.User)
	if a.Outgoing.Sub(m.lastUser) > afterRequest && !a.Outgoing.Before(m.lookedAt) { // once may be a pool's keepalive
		m.Talks, m.hasTalked = m.Talks || m.hasTalked, true
	}
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
