package handoff

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/windows"

	"hotupgrade.io/handoff/winsock"
)

const dialTimeout = 5 * time.Second

// A listener takes the connections that the launcher offers on a pipe; see winsock.Offer.
type listener struct {
	pipe    *os.File
	address net.Addr
	open    atomic.Int32 // connections

	accepting sync.Mutex // one offer is read at a time
	taking    sync.Mutex // Close must not interrupt a receipt: both sides would think that the other has the connection
	closed    atomic.Bool
}

// fromLauncher returns nil without an error if no launcher has the port.
func fromLauncher(network, address string) (net.Listener, error) {
	path := os.Getenv(winsock.PipeVariable)
	_, service, err := net.SplitHostPort(address)
	if path == "" || err != nil || !strings.HasPrefix(network, "tcp") {
		return nil, nil
	}
	port, err := net.LookupPort(network, service)
	if err != nil {
		return nil, nil // net.Listen reports it
	}
	var welcome winsock.Welcome
	pipe, err := winsock.DialPipe(path, dialTimeout)
	if err == nil {
		if err = winsock.Send(pipe, &winsock.Hello{Version: winsock.Version, Port: uint16(port)}); err == nil {
			err = winsock.Receive(pipe, &welcome)
		}
		if err != nil || welcome.Port == 0 {
			_ = pipe.Close()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot get port %d from hotupgrade-launcher: %w", port, err)
	}
	if welcome.Port == 0 {
		return nil, nil
	}
	return &listener{pipe: pipe, address: net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.AddrFrom16(welcome.IP).Unmap(), welcome.Port))}, nil
}

func (l *listener) Addr() net.Addr { return l.address }

func (l *listener) Accept() (net.Conn, error) {
	l.accepting.Lock()
	defer l.accepting.Unlock()
	for {
		var offer winsock.Offer
		var conn *winsock.Conn
		err := winsock.Receive(l.pipe, &offer)
		if err == nil {
			conn, err = l.take(&offer)
		}
		if conn != nil {
			return conn, nil
		}
		if err != nil {
			if l.closed.Load() {
				err = net.ErrClosed
			}
			return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.address, Err: err}
		}
	}
}

// take answers an offer. It returns no connection if the offer had none, or if that one has failed.
func (l *listener) take(offer *winsock.Offer) (*winsock.Conn, error) {
	l.taking.Lock()
	defer l.taking.Unlock()
	socket, isOpen := windows.InvalidHandle, false
	if offer.HasSocket != 0 {
		opened, err := winsock.Open(&offer.Socket)
		socket, isOpen = opened, err == nil
	}
	if !isOpen {
		return nil, winsock.Send(l.pipe, &winsock.Receipt{Open: l.open.Load()})
	}
	// The receipt comes before the first use. A socket stays with its completion port, so no other process could take
	// it later.
	if err := winsock.Send(l.pipe, &winsock.Receipt{Taken: 1, Open: l.open.Load() + 1}); err != nil {
		winsock.Close(socket)
		return nil, err
	}
	l.open.Add(1)
	conn, _ := winsock.NewConn(socket, func() { l.open.Add(-1) })
	return conn, nil
}

// Close ends the pipe. The launcher gives the connections that were not accepted to another process.
func (l *listener) Close() error {
	l.taking.Lock()
	defer l.taking.Unlock()
	if l.closed.Swap(true) {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.address, Err: net.ErrClosed}
	}
	return l.pipe.Close()
}
