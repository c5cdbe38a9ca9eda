package handover

import (
	"io"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/windows"

	"hotupgrade.io/handoff/winsock"
	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/protocol"
)

const (
	dialTimeout   = 5 * time.Second
	halfCloseTime = time.Minute // for a client to close after the process has
	bufferBytes   = 64 << 10

	// Each relayed connection takes a port, which stays in TIME_WAIT for minutes. With Windows' 16,384 dynamic ports,
	// that allows about 100 connections a second. With SO_PORT_SCALABILITY, each source address has that many ports.
	sourceAddresses   = 250
	soPortScalability = 0x3006
)

var (
	loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	buffers  = sync.Pool{New: func() any { return new([bufferBytes]byte) }}
)

// A relayer is the Receiver of mode Relay. The process listens on ports of its own, on loopback.
type relayer struct {
	router    *Router
	listens   []config.Listen
	targets   []netip.AddrPort
	listening chan struct{}
	closed    chan struct{}

	dials   atomic.Uint32
	dialing []atomic.Int32 // for each port
	open    atomic.Int32
}

// NewRelayer returns a Receiver for mode Relay. listens has an entry for each listener of the router.
func (r *Router) NewRelayer(listens []config.Listen) (Receiver, error) {
	l := &relayer{router: r, listens: listens, listening: make(chan struct{}), closed: make(chan struct{}), dialing: make([]atomic.Int32, len(listens))}
	for range listens {
		free, err := Listen(netip.AddrPortFrom(loopback, 0))
		if err != nil {
			return nil, err
		}
		defer winsock.Close(free.Socket) // only at the end, so that the ports differ
		l.targets = append(l.targets, free.Address)
	}
	return l, nil
}

func (l *relayer) Command(argv []string) (changed, env []string) {
	var pairs []string
	for i, listen := range l.listens {
		port := strconv.Itoa(int(l.targets[i].Port()))
		for _, placeholder := range listen.Placeholders {
			pairs = append(pairs, placeholder, port)
		}
		if listen.Variable != "" {
			env = append(env, listen.Variable+"="+port)
		}
	}
	for _, word := range argv {
		changed = append(changed, strings.NewReplacer(pairs...).Replace(word))
	}
	return changed, env
}

func (l *relayer) Listening() <-chan struct{} { return l.listening }

func (l *relayer) Close() { close(l.closed) }

func (l *relayer) Begin(func(uint32) bool) {
	go func() {
		for port := 0; port < len(l.targets); {
			if app, err := l.dial(port); err == nil {
				_ = app.Close()
				port++
				continue
			}
			time.Sleep(retryPause)
			if clock.IsClosed(l.closed) {
				return
			}
		}
		close(l.listening)
	}()
}

func (l *relayer) Status() (sockets []protocol.SocketStatus, open int) {
	for i, target := range l.targets {
		sockets = append(sockets, protocol.SocketStatus{
			Address: l.router.listeners[i].Address.String(), ProbePath: target.String(), Steering: protocol.SteeringWeight, Queued: int(l.dialing[i].Load()),
		})
	}
	return sockets, int(l.open.Load())
}

func (l *relayer) give(c client) bool {
	if clock.IsClosed(l.closed) {
		return false
	}
	l.dialing[c.port].Add(1)
	go func() {
		app, err := l.dial(c.port)
		l.dialing[c.port].Add(-1)
		if err != nil {
			l.router.routeAgain(c, l)
			return
		}
		l.relay(c.socket, app)
	}()
	return true
}

func (l *relayer) dial(port int) (*net.TCPConn, error) {
	dialer := net.Dialer{
		Timeout: dialTimeout, KeepAlive: -1,
		LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(1+l.dials.Add(1)%sourceAddresses))},
		Control: func(_, _ string, raw syscall.RawConn) error {
			return raw.Control(func(socket uintptr) {
				_ = windows.SetsockoptInt(windows.Handle(socket), windows.SOL_SOCKET, soPortScalability, 1)
			})
		},
	}
	conn, err := dialer.Dial("tcp4", l.targets[port].String())
	app, _ := conn.(*net.TCPConn)
	return app, err
}

// relay copies both ways. It passes on the end of each direction, and an error as a reset.
func (l *relayer) relay(socket windows.Handle, app *net.TCPConn) {
	defer app.Close()
	user, err := winsock.NewConn(socket, func() {})
	if err != nil {
		return
	}
	defer user.Close()
	l.open.Add(1)
	l.router.responses.Add(1)
	var requests sync.WaitGroup
	defer requests.Wait()
	requests.Go(func() {
		// If only the write fails, the process may have answered early. That answer must still reach the client.
		if readErr, writeErr := copyAll(app, user); readErr != nil {
			_, _ = app.SetLinger(0), app.Close()
		} else if writeErr == nil {
			_ = app.CloseWrite()
		}
	})
	if readErr, writeErr := copyAll(user, app); readErr != nil || writeErr != nil {
		_, _, _ = user.Reset(), app.SetLinger(0), app.Close()
	} else {
		_, _ = user.CloseWrite(), user.SetReadDeadline(time.Now().Add(halfCloseTime))
	}
	l.open.Add(-1)
	l.router.responses.Done()
}

func copyAll(to io.Writer, from io.Reader) (readErr, writeErr error) {
	buffer := buffers.Get().(*[bufferBytes]byte)
	defer buffers.Put(buffer)
	for readErr == nil && writeErr == nil {
		var n int
		n, readErr = from.Read(buffer[:])
		if n > 0 {
			_, writeErr = to.Write(buffer[:n])
		}
	}
	if readErr == io.EOF {
		readErr = nil
	}
	return readErr, writeErr
}
