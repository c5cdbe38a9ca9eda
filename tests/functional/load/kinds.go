package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
)

// kind is a way to use a server; each is affected by an upgrade in its own way.
type kind string

const (
	kindNew       kind = "new"       // a new connection a request
	kindKeepAlive kind = "keepalive" // one connection, request after request
	kindWait      kind = "wait"      // a request whose answer takes seconds
	kindUpload    kind = "upload"    // a request whose body takes two seconds
	kindSession   kind = "session"   // held open, with an exchange now and then
)

const (
	newPause       = 5 * time.Millisecond // between two connections of one worker
	keepAlivePause = 20 * time.Millisecond
	idlePause      = 3 * time.Second // not for ever: a stopping Tomcat closes only at the next request
	sessionPause   = 200 * time.Millisecond
	retryPause     = 50 * time.Millisecond // after a failure: a server that is down is not hammered
	quietStep      = 50 * time.Millisecond
	maxEvents      = 5000
)

// parseKinds reads "new=4,session=2": how many workers there are of each.
func parseKinds(text string) (map[kind]int, error) {
	workers := map[kind]int{}
	for word := range strings.SplitSeq(text, ",") {
		name, number, _ := strings.Cut(word, "=")
		n, err := strconv.Atoi(number)
		k := kind(name)
		switch k {
		case kindNew, kindKeepAlive, kindWait, kindUpload, kindSession:
		default:
			err = errors.New("new, keepalive, wait, upload and session are the kinds")
		}
		if err != nil || n < 1 || n > 64 {
			return nil, fmt.Errorf("cannot read %q: KIND=WORKERS with 1 to 64 workers is right (%w)", word, err)
		}
		workers[k] = n
	}
	return workers, nil
}

// mixed is a load of several kinds at once.
type mixed struct {
	address string
	speak   dialect
	timeout time.Duration
	age     time.Duration // the client ends what is kept open for so long; 0: never
	once    bool          // one connection a worker; keepalive is idle for most of the time
	notes   notes
}

func newMixed(s settings) (*mixed, map[kind]int, error) {
	workers, err := parseKinds(s.kinds)
	if err != nil {
		return nil, nil, err
	}
	target, err := url.Parse(s.url)
	if err != nil {
		return nil, nil, err
	}
	speak, err := dialectOf(target, s.session)
	m := &mixed{address: target.Host, speak: speak, timeout: s.timeout, age: s.age, once: s.once, notes: newNotes()}
	return m, workers, err
}

func (m *mixed) run(ctx context.Context, workers map[kind]int) MixedReport {
	var group sync.WaitGroup
	for k, n := range workers {
		m.notes.kinds = append(m.notes.kinds, k)
		for range n {
			group.Go(func() {
				for ctx.Err() == nil {
					m.connection(ctx, k)
					if m.once {
						return
					}
				}
			})
		}
	}
	group.Wait()
	return m.notes.report()
}

// connection opens one connection, uses it as its kind does, and notes how it ended.
func (m *mixed) connection(ctx context.Context, k kind) {
	began := time.Now()
	conn, err := (&net.Dialer{Timeout: m.timeout, KeepAlive: -1}).Dial("tcp", m.address)
	if err != nil {
		m.failed(ctx, k, errorName(err), began)
		return
	}
	defer conn.Close()
	w := newWire(conn, m.timeout, k == kindNew)
	m.notes.connected(k)
	var name string
	switch k {
	case kindKeepAlive:
		name = m.keepAlive(ctx, w, began)
	case kindSession:
		name = m.session(ctx, w, began)
	default:
		ask := map[kind]func(*wire) error{kindNew: m.speak.ask, kindWait: m.speak.wait, kindUpload: m.speak.upload}[k]
		name = m.answered(k, ask, w)
	}
	if name != "" {
		m.failed(ctx, k, name, began)
	} else if k == kindNew {
		pause(ctx, newPause)
	}
}

// answered carries out one exchange and names its failure; "" where there was none.
func (m *mixed) answered(k kind, exchange func(*wire) error, w *wire) string {
	asked := time.Now()
	if err := exchange(w); err != nil {
		return errorName(err)
	}
	m.notes.answered(k, time.Since(asked))
	return ""
}

// keepAlive uses one connection until the client has had enough, or the server closes it. A server
// may close a connection that is idle, or announce that it will; a request that was sent into such a
// close got no answer: "raced". On a connection that was not used before, nothing excuses that.
func (m *mixed) keepAlive(ctx context.Context, w *wire, began time.Time) string {
	for first := true; ctx.Err() == nil && !m.old(began); first = false {
		if name := m.answered(kindKeepAlive, m.speak.ask, w); name != "" {
			if !first && (name == "closed" || name == "reset") {
				return "raced"
			}
			return name
		}
		if w.last {
			m.notes.event(kindKeepAlive, "announced", began)
			return ""
		}
		rest := keepAlivePause
		if m.once {
			rest = idlePause
		}
		if w.closedWithin(ctx, rest) {
			m.notes.event(kindKeepAlive, "idle closed", began)
			return ""
		}
	}
	return ""
}

// session holds a connection open. One that had begun and was ended by the server is "cut".
func (m *mixed) session(ctx context.Context, w *wire, began time.Time) string {
	if err := m.speak.open(w); err != nil {
		return errorName(err)
	}
	for ctx.Err() == nil && !m.old(began) {
		switch name := m.answered(kindSession, m.speak.echo, w); name {
		case "":
		case "closed", "reset":
			return "cut"
		default:
			return name
		}
		pause(ctx, sessionPause)
	}
	return ""
}

func (m *mixed) old(began time.Time) bool { return m.age > 0 && time.Since(began) >= m.age }

func (m *mixed) failed(ctx context.Context, k kind, name string, began time.Time) {
	m.notes.failed(k, name, began)
	pause(ctx, retryPause)
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
