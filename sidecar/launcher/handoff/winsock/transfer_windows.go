package winsock

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// This file runs overlapped reads and writes. One completion port and one goroutine serve all connections of the
// process.

// A transfer is one direction of a connection. It runs one operation at a time.
type transfer struct {
	overlapped windows.Overlapped // first, because a completion has only its address
	buffer     windows.WSABuf
	bytes      uint32
	flags      uint32
	completed  chan struct{}

	mu       sync.Mutex // held during a Read or Write
	deadline atomic.Pointer[time.Time]
	changed  chan struct{} // the deadline was set
}

func newTransfer() *transfer {
	return &transfer{completed: make(chan struct{}, 1), changed: make(chan struct{}, 1)}
}

var completionPort = sync.OnceValues(func() (windows.Handle, error) {
	port, err := windows.CreateIoCompletionPort(windows.InvalidHandle, 0, 0, 0)
	if err == nil {
		go deliverCompletions(port)
	}
	return port, err
})

func deliverCompletions(port windows.Handle) {
	var bytes uint32
	var key uintptr
	var overlapped *windows.Overlapped
	for {
		// An error with an operation is that operation's, and WSAGetOverlappedResult returns it.
		if err := windows.GetQueuedCompletionStatus(port, &bytes, &key, &overlapped, windows.INFINITE); overlapped == nil {
			panic("handoff: the completion port has failed: " + err.Error())
		}
		(*transfer)(unsafe.Pointer(overlapped)).completed <- struct{}{}
	}
}

// canSkipCompletions reports whether an operation that succeeds at once may do without a completion. That is not safe
// with a layered provider whose sockets are no handles of the kernel; see Microsoft's KB 2568167.
var canSkipCompletions = sync.OnceValue(func() bool {
	protocols := [...]int32{windows.IPPROTO_TCP, 0}
	var providers [32]windows.WSAProtocolInfo
	size := uint32(unsafe.Sizeof(providers))
	count, err := windows.WSAEnumProtocols(&protocols[0], &providers[0], &size)
	for _, provider := range providers[:max(count, 0)] {
		if provider.ServiceFlags1&windows.XP1_IFS_HANDLES == 0 {
			return false
		}
	}
	return err == nil
})

// register adds a socket to the completion port. It reports whether operations that succeed at once have no completion.
func register(socket windows.Handle) (skips bool, err error) {
	port, err := completionPort()
	if err == nil {
		_, err = windows.CreateIoCompletionPort(socket, port, 0, 0)
	}
	if err != nil {
		return false, os.NewSyscallError("CreateIoCompletionPort", err)
	}
	const modes = windows.FILE_SKIP_COMPLETION_PORT_ON_SUCCESS | windows.FILE_SKIP_SET_EVENT_ON_HANDLE
	return canSkipCompletions() && windows.SetFileCompletionNotificationModes(socket, modes) == nil, nil
}

func (t *transfer) setDeadline(at time.Time) {
	t.deadline.Store(&at)
	select {
	case t.changed <- struct{}{}:
	default:
	}
}

// timeLeft returns false if there is no deadline.
func (t *transfer) timeLeft() (time.Duration, bool) {
	if at := t.deadline.Load(); at != nil && !at.IsZero() {
		return time.Until(*at), true
	}
	return 0, false
}

// runLocked does one operation, which start begins. It returns only when the kernel no longer uses data.
func (t *transfer) runLocked(c *Conn, data []byte, start func() error) (int, error) {
	if c.isClosed() {
		return 0, net.ErrClosed
	}
	if left, has := t.timeLeft(); has && left <= 0 {
		return 0, os.ErrDeadlineExceeded
	}
	t.overlapped, t.flags = windows.Overlapped{}, 0
	t.buffer = windows.WSABuf{Len: uint32(min(len(data), 1<<30)), Buf: unsafe.SliceData(data)}
	defer func() { t.buffer.Buf = nil }()
	switch err := start(); {
	case err == nil && c.skipsCompletions:
		return int(t.bytes), nil
	case err != nil && !errors.Is(err, windows.ERROR_IO_PENDING):
		return 0, err
	}
	interrupted := t.await(c.closed)
	if interrupted != nil {
		_ = windows.CancelIoEx(c.socket, &t.overlapped)
		<-t.completed
	}
	if t.overlapped.Internal == uintptr(windows.STATUS_SUCCESS) { // also if it was faster than the cancellation
		return int(t.overlapped.InternalHigh), nil
	}
	if interrupted != nil {
		return int(t.overlapped.InternalHigh), interrupted
	}
	err := windows.WSAGetOverlappedResult(c.socket, &t.overlapped, &t.bytes, false, &t.flags)
	return int(t.overlapped.InternalHigh), err
}

// await returns nil after the completion, or else the reason to cancel the operation.
func (t *transfer) await(closed <-chan struct{}) error {
	for {
		var expired <-chan time.Time
		if left, has := t.timeLeft(); has {
			expired = time.After(left)
		}
		select {
		case <-t.completed:
			return nil
		case <-closed:
			return net.ErrClosed
		case <-expired:
			return os.ErrDeadlineExceeded
		case <-t.changed:
		}
	}
}
