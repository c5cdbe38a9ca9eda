package winsock

import (
	"io"
	"net"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

const keepAliveMS = 15_000 // as for the connections of net.Listen

// A Conn is a net.Conn. net.FileConn cannot replace it: that needs an os.File, which would close the socket with the
// wrong call.
type Conn struct {
	socket           windows.Handle
	skipsCompletions bool
	local, remote    net.Addr
	reads, writes    *transfer

	closing sync.Once
	closed  chan struct{}
	onClose func()
}

// NewConn takes over a connected socket that belongs to no completion port. onClose is called once when the socket is
// closed, also after an error.
func NewConn(socket windows.Handle, onClose func()) (*Conn, error) {
	skips, err := register(socket)
	if err != nil {
		Close(socket)
		onClose()
		return nil, err
	}
	// These fail only if the client has left, which the first read reports.
	local, _ := windows.Getsockname(socket)
	remote, _ := windows.Getpeername(socket)
	_ = windows.SetsockoptInt(socket, windows.IPPROTO_TCP, windows.TCP_NODELAY, 1)
	keepAlive := windows.TCPKeepalive{OnOff: 1, Time: keepAliveMS, Interval: keepAliveMS}
	var returned uint32
	_ = windows.WSAIoctl(socket, windows.SIO_KEEPALIVE_VALS, (*byte)(unsafe.Pointer(&keepAlive)), uint32(unsafe.Sizeof(keepAlive)), nil, 0, &returned, nil, 0)
	return &Conn{
		socket: socket, skipsCompletions: skips, reads: newTransfer(), writes: newTransfer(), closed: make(chan struct{}), onClose: onClose,
		local: net.TCPAddrFromAddrPort(AddrPort(local)), remote: net.TCPAddrFromAddrPort(AddrPort(remote)),
	}, nil
}

func (c *Conn) Read(data []byte) (int, error) {
	t := c.reads
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(data) == 0 {
		return 0, nil
	}
	n, err := t.runLocked(c, data, func() error { return windows.WSARecv(c.socket, &t.buffer, 1, &t.bytes, &t.flags, &t.overlapped, nil) })
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, c.wrap("read", err)
}

func (c *Conn) Write(data []byte) (written int, err error) {
	t := c.writes
	t.mu.Lock()
	defer t.mu.Unlock()
	for n := 0; written < len(data) && err == nil; written += n {
		n, err = t.runLocked(c, data[written:], func() error { return windows.WSASend(c.socket, &t.buffer, 1, &t.bytes, 0, &t.overlapped, nil) })
	}
	return written, c.wrap("write", err)
}

// CloseWrite ends the direction to the client, after a Write that runs.
func (c *Conn) CloseWrite() error {
	c.writes.mu.Lock()
	defer c.writes.mu.Unlock()
	if c.isClosed() {
		return c.wrap("close", net.ErrClosed)
	}
	return c.wrap("close", windows.Shutdown(c.socket, windows.SHUT_WR))
}

// Close ends the connection. It sends the end itself, because a process that did not take its offer may still have a
// handle.
func (c *Conn) Close() error {
	return c.end(func() { _ = windows.Shutdown(c.socket, windows.SHUT_WR) })
}

// Reset ends the connection so that the client gets an error, and does not take what it has read for complete.
func (c *Conn) Reset() error {
	return c.end(func() {
		linger := struct{ on, seconds uint16 }{on: 1}
		_ = windows.Setsockopt(c.socket, windows.SOL_SOCKET, windows.SO_LINGER, (*byte)(unsafe.Pointer(&linger)), int32(unsafe.Sizeof(linger)))
	})
}

// end cancels the operations and waits for them, because the number of a closed handle is used again.
func (c *Conn) end(prepare func()) error {
	err := net.ErrClosed
	c.closing.Do(func() {
		close(c.closed)
		for _, t := range []*transfer{c.reads, c.writes} {
			t.mu.Lock()
			defer t.mu.Unlock()
		}
		prepare()
		err = windows.Closesocket(c.socket)
		c.onClose()
	})
	return c.wrap("close", err)
}

func (c *Conn) isClosed() bool {
	select {
	case <-c.closed:
		return true
	default:
		return false
	}
}

func (c *Conn) wrap(operation string, err error) error {
	if err == nil {
		return nil
	}
	return &net.OpError{Op: operation, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

func (c *Conn) LocalAddr() net.Addr  { return c.local }
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

func (c *Conn) SetDeadline(at time.Time) error {
	c.reads.setDeadline(at)
	return c.SetWriteDeadline(at)
}

func (c *Conn) SetReadDeadline(at time.Time) error {
	c.reads.setDeadline(at)
	return nil
}

func (c *Conn) SetWriteDeadline(at time.Time) error {
	c.writes.setDeadline(at)
	return nil
}
