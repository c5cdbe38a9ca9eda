package handover

import (
	"cmp"
	"crypto/rand"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/windows"

	"hotupgrade.io/handoff/winsock"
	"hotupgrade.io/launcher/internal/control/cmdpipe"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
)

const (
	maxQueued     = 1024                   // connections for one port of one process
	countInterval = 500 * time.Millisecond // how often an idle process is asked for its open connections
)

// A passer is the Receiver of mode Pass. The process calls handoff.Listen, which connects to the passer's pipe.
type passer struct {
	router    *Router
	path      string
	pipe      *cmdpipe.Listener
	ports     []*passedPort
	listening chan struct{}
	closed    chan struct{}

	mu sync.Mutex // guards connected of each port, and the closing of listening
}

type passedPort struct {
	dark      Listener // on loopback; its connections go only to this process
	queue     chan client
	connected bool // the process has a listener; guarded by the passer's mu
	open      atomic.Int32
	offered   atomic.Int32 // 1 while an offer has no receipt
}

// NewPasser returns a Receiver for mode Pass.
func (r *Router) NewPasser() (_ Receiver, err error) {
	p := &passer{router: r, path: cmdpipe.Path("handoff-" + rand.Text()), listening: make(chan struct{}), closed: make(chan struct{})}
	for range r.listeners {
		port := &passedPort{queue: make(chan client, maxQueued)}
		if port.dark, err = Listen(netip.AddrPortFrom(loopback, 0)); err != nil {
			break
		}
		p.ports = append(p.ports, port)
	}
	for i := range p.ports {
		go p.serveDark(i)
	}
	if err == nil {
		p.pipe, err = cmdpipe.Listen(p.path)
	}
	if err != nil {
		close(p.closed)
		return nil, err
	}
	return p, nil
}

func (p *passer) Command(argv []string) (changed, env []string) {
	return argv, []string{winsock.PipeVariable + "=" + p.path}
}

func (p *passer) Listening() <-chan struct{} { return p.listening }

func (p *passer) Close() {
	close(p.closed)
	p.pipe.Close()
}

func (p *passer) Begin(owns func(pid uint32) bool) {
	go func() {
		for {
			pipe, pid, err := p.pipe.Accept()
			switch {
			case errors.Is(err, net.ErrClosed):
				return
			case err != nil:
				time.Sleep(acceptPause)
			case owns(pid):
				go p.serveProcess(pipe, pid)
			default:
				_ = pipe.Close()
			}
		}
	}()
}

func (p *passer) Status() (sockets []protocol.SocketStatus, open int) {
	for i, port := range p.ports {
		sockets = append(sockets, protocol.SocketStatus{
			Address: p.router.listeners[i].Address.String(), ProbePath: port.dark.Address.String(), Steering: protocol.SteeringWeight,
			Queued: len(port.queue) + int(port.offered.Load()),
		})
		open += int(port.open.Load())
	}
	return sockets, open
}

func (p *passer) give(c client) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	port := p.ports[c.port]
	if !port.connected || len(port.queue) == maxQueued {
		return false
	}
	port.queue <- c
	return true
}

// serveDark gives its connections no deadline, so that the router closes them in place of passing them to another
// process.
func (p *passer) serveDark(index int) {
	dark := p.ports[index].dark
	dark.serve(p.closed, func(socket windows.Handle) {
		if !p.give(client{socket: socket, port: index}) {
			winsock.Close(socket)
		}
	})
	winsock.Close(dark.Socket)
}

// serveProcess offers the connections of one port until the process closes its listener or exits.
func (p *passer) serveProcess(pipe *os.File, pid uint32) {
	defer pipe.Close()
	var hello winsock.Hello
	if winsock.Receive(pipe, &hello) != nil {
		return
	}
	if hello.Version != winsock.Version {
		logging.Event("the app's package handoff is newer than the launcher", "version", hello.Version, "want", winsock.Version)
		return
	}
	index := slices.IndexFunc(p.router.listeners, func(l Listener) bool { return l.Address.Port() == hello.Port })
	if index < 0 || !p.connect(index) {
		logging.Event("a port is left to the app: no --listen has it, or the app has it already", "port", hello.Port)
		_ = winsock.Send(pipe, &winsock.Welcome{})
		_ = winsock.Receive(pipe, &hello) // returns when the process has read the answer, and closed the pipe
		return
	}
	port, address := p.ports[index], p.router.listeners[index].Address
	var untaken []client
	if winsock.Send(pipe, &winsock.Welcome{IP: address.Addr().As16(), Port: address.Port()}) == nil {
		untaken = p.offerAll(port, pipe, pid)
	}
	for _, c := range append(untaken, p.disconnect(port)...) {
		if !c.deadline.IsZero() { // a process that hangs may have used up the time
			c.deadline = time.Now().Add(maxWait)
		}
		go p.router.routeAgain(c, p)
	}
}

// connect reports whether the port had no listener yet.
func (p *passer) connect(index int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ports[index].connected {
		return false
	}
	p.ports[index].connected = true
	if !clock.IsClosed(p.listening) && !slices.ContainsFunc(p.ports, func(port *passedPort) bool { return !port.connected }) {
		close(p.listening)
	}
	return true
}

func (p *passer) disconnect(port *passedPort) (queued []client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for port.connected = false; len(port.queue) > 0; {
		queued = append(queued, <-port.queue)
	}
	return queued
}

// offerAll returns when the pipe fails, with the client that was being offered.
func (p *passer) offerAll(port *passedPort, pipe *os.File, pid uint32) (untaken []client) {
	ticks := time.NewTicker(countInterval)
	defer ticks.Stop()
	defer port.offered.Store(0)
	for failing := false; ; port.offered.Store(0) {
		select {
		case <-ticks.C:
			if _, err := port.exchange(pipe, &winsock.Offer{}); err != nil {
				return nil
			}
		case c := <-port.queue:
			port.offered.Store(1)
			offer := winsock.Offer{HasSocket: 1}
			// If the duplicate fails because the process has exited, an empty offer shows that.
			duplicateErr := windows.WSADuplicateSocket(c.socket, pid, &offer.Socket)
			if duplicateErr != nil {
				offer = winsock.Offer{}
			}
			taken, err := port.exchange(pipe, &offer)
			switch {
			case err != nil:
				return []client{c}
			case taken:
				winsock.Close(c.socket)
			default:
				if !failing {
					logging.Event("cannot pass a connection", "pid", pid, "error", cmp.Or(duplicateErr, errNotTaken))
				}
				go p.router.routeAgain(c, p)
			}
			failing = !taken
		}
	}
}

var errNotTaken = errors.New("the app cannot open the socket")

func (port *passedPort) exchange(pipe *os.File, offer *winsock.Offer) (taken bool, err error) {
	var receipt winsock.Receipt
	if err = winsock.Send(pipe, offer); err == nil {
		err = winsock.Receive(pipe, &receipt)
	}
	if err == nil {
		port.open.Store(receipt.Open)
	}
	return receipt.Taken != 0, err
}
