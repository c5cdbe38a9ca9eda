package connections

import (
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/sockets/sockdiag"
)

// An old process that keeps a user must stop: a subscriber there misses what others send to the new one. A connection that an
// HTTP pool has put aside is no user, because it moves at its next request. Both may be silent, so this file tells them apart by
// the kernel's counters.

const (
	// userTime is how long a connection must stay in use. One that can be moved is gone after one request.
	userTime = 2500 * time.Millisecond
	// answerTime is how long after a request its answer ends. What the server sends later is a stream.
	answerTime = 2 * time.Second
	// requestBytes is the least that an HTTP/1 client sends at a time, on average. Heartbeats and most commands are shorter.
	requestBytes = 60
)

// Relayed is what the launcher knows about the connections of a process because it moves them.
type Relayed struct {
	Clients    map[uint64]uint64 // the inodes of the clients' sockets, by those of the stand-ins that the process has
	HTTP2Ports []uint16
}

// IsIdle reports whether a connection looks like one of HTTP after a response.
func (r Relayed) IsIdle(c sockdiag.Connection) bool {
	serverLead := c.Received - c.Sent
	if slices.Contains(r.HTTP2Ports, c.Local.Port()) { // its frames are short, and a client acknowledges some
		return serverLead.Abs() <= answerTime
	}
	return c.In > 0 && serverLead >= 0 && serverLead <= answerTime && c.BytesIn >= requestBytes*uint64(c.In)
}

// A Client is an accepted connection at one look.
type Client struct {
	Inode uint64
	sockdiag.Silence
	IsIdle bool // if it is silent
}

// A use is what earlier looks have shown of a client.
type use struct {
	asksSince  time.Time // its first request that did not move it
	waitsSince time.Time // since then it was never idle, and had no request with an answer
}

// after returns the use after another look, at which the last one is so long ago.
func (u use) after(c Client, now time.Time, pause time.Duration) (_ use, isUser bool) {
	switch {
	case max(c.Sent, c.Received) < pause:
		u = use{asksSince: firstOf(u.asksSince, now)}
		return u, now.Sub(u.asksSince) >= userTime
	case c.IsIdle:
		return use{asksSince: u.asksSince}, false
	}
	u.waitsSince = firstOf(u.waitsSince, now)
	return u, now.Sub(u.waitsSince) >= userTime
}

func firstOf(earlier, now time.Time) time.Time {
	if earlier.IsZero() {
		return now
	}
	return earlier
}
