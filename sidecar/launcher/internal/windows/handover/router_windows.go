// Package handover accepts the connections of the app's ports on Windows, and gives each one to a process generation,
// by weight.
//
// In mode Pass the process gets the socket itself. In mode Relay it listens on loopback, and the launcher copies the
// bytes. A connection that a process has not taken goes to the other one.
package handover

import (
	"sync"
	"time"

	"golang.org/x/sys/windows"

	"hotupgrade.io/handoff/winsock"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/protocol"
)

const (
	maxWait    = 30 * time.Second // of an accepted connection for a process
	retryPause = 20 * time.Millisecond
)

// A Receiver brings connections to one process generation.
type Receiver interface {
	// Command returns the arguments and the additional variables that the process needs.
	Command(argv []string) (changed, env []string)
	// Begin is called when the process was started. owns reports whether a process belongs to its generation.
	Begin(owns func(pid uint32) bool)
	// Listening is closed when the process takes connections on all ports.
	Listening() <-chan struct{}
	// Status returns the ports, and the number of open connections.
	Status() (sockets []protocol.SocketStatus, open int)
	// Close is called when the process has exited, or was not started.
	Close()

	// give reports whether the receiver has taken over the client. It does not block.
	give(client) bool
}

// A client is an accepted connection that no process has used yet.
type client struct {
	socket   windows.Handle
	port     int // the index of its listener
	deadline time.Time
	failed   Receiver // the last one that could not take it
}

// A Router accepts on the listeners, and selects a Receiver for each connection.
type Router struct {
	listeners []Listener
	start     sync.Once
	stop      chan struct{}
	accepting sync.WaitGroup
	responses sync.WaitGroup // relays that may have bytes for their client

	mu           sync.Mutex
	old, current Receiver // either may be nil
	weight       int      // of current, in percent
	credit       []int    // for each port; see selectsNew
}

// NewRouter returns a router that accepts from the first call of Steer with a receiver on. Until then, another launcher
// may serve all connections.
func NewRouter(listeners []Listener) *Router {
	return &Router{listeners: listeners, stop: make(chan struct{}), credit: make([]int, len(listeners))}
}

// Steer gives weight percent of new connections to current, and the rest to old.
func (r *Router) Steer(old, current Receiver, weight int) {
	r.mu.Lock()
	r.old, r.current, r.weight = old, current, weight
	r.mu.Unlock()
	if old == nil && weight == 0 {
		return
	}
	r.start.Do(func() {
		for port, listener := range r.listeners {
			r.accepting.Go(func() {
				listener.serve(r.stop, func(socket windows.Handle) {
					r.route(client{socket: socket, port: port, deadline: time.Now().Add(maxWait)})
				})
			})
		}
	})
}

// StopAccepting returns when each accepted connection has a receiver.
func (r *Router) StopAccepting() {
	r.start.Do(func() {})
	close(r.stop)
	r.accepting.Wait()
}

// Flush waits until the relays have sent what the processes wrote before they exited.
func (r *Router) Flush(timeout time.Duration) { clock.RunWithTimeout(timeout, r.responses.Wait) }

// route blocks while no process takes the client. Further connections wait in the backlog meanwhile.
func (r *Router) route(c client) {
	for time.Now().Before(c.deadline) {
		for _, receiver := range r.candidates(c) {
			if receiver != nil && receiver.give(c) {
				return
			}
		}
		if clock.IsClosed(r.stop) {
			break
		}
		time.Sleep(retryPause)
	}
	winsock.Close(c.socket)
}

// routeAgain is for a client that a receiver could not bring to its process.
func (r *Router) routeAgain(c client, failed Receiver) {
	if c.failed != nil {
		time.Sleep(retryPause)
	}
	c.failed = failed
	r.route(c)
}

// candidates returns the receivers to try, in order. The old version is always one. The new one needs a weight.
func (r *Router) candidates(c client) [2]Receiver {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.weight == 0:
		return [2]Receiver{r.old}
	case c.failed == nil && selectsNew(&r.credit[c.port], r.weight), c.failed != nil && c.failed != r.current:
		return [2]Receiver{r.current, r.old}
	}
	return [2]Receiver{r.old, r.current}
}

// selectsNew returns true for weight of each 100 calls, evenly spread.
func selectsNew(credit *int, weight int) bool {
	*credit += weight
	if *credit < 100 {
		return false
	}
	*credit -= 100
	return true
}
