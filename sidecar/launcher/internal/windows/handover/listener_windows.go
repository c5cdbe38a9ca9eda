package handover

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"hotupgrade.io/handoff/winsock"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/logging"
)

const (
	addressBytes = uint32(unsafe.Sizeof(windows.RawSockaddrAny{})) + 16 // see AcceptEx
	// backlog is passed negated, as SOMAXCONN_HINT does. SOMAXCONN gives only about 200 places, and Windows refuses the
	// next client.
	backlog     = 65535
	acceptPause = 100 * time.Millisecond
)

// A Listener is a listening socket that belongs to no completion port. So several processes can accept on it at the
// same time, and each can pass the connections on.
type Listener struct {
	Socket  windows.Handle
	Address netip.AddrPort
}

// Listen opens a listener. On [::] it also accepts IPv4.
func Listen(address netip.AddrPort) (Listener, error) {
	var target windows.Sockaddr = &windows.SockaddrInet6{Addr: address.Addr().As16(), Port: int(address.Port())}
	if address.Addr().Is4() {
		target = &windows.SockaddrInet4{Addr: address.Addr().As4(), Port: int(address.Port())}
	}
	socket, err := winsock.New(familyOf(address))
	if err == nil {
		_ = windows.SetsockoptInt(socket, windows.IPPROTO_IPV6, windows.IPV6_V6ONLY, 0)
		if err = windows.Bind(socket, target); err == nil {
			err = windows.Listen(socket, -backlog)
		}
		if err == nil {
			target, err = windows.Getsockname(socket)
		}
		if err != nil {
			winsock.Close(socket)
		}
	}
	if errors.Is(err, windows.WSAEADDRINUSE) {
		err = errors.New("another program does")
	}
	if err != nil {
		return Listener{}, fmt.Errorf("cannot listen on %v: %w", address, err)
	}
	return Listener{socket, winsock.AddrPort(target)}, nil
}

// CheckFree returns an error if another program answers on the port on loopback. Windows would allow a wildcard address
// beside that one, and the other program would keep its clients.
func CheckFree(address netip.AddrPort) error {
	if !address.Addr().IsUnspecified() {
		return nil
	}
	other := netip.AddrPortFrom(loopback, address.Port())
	conn, err := net.DialTimeout("tcp", other.String(), time.Second)
	if err != nil {
		return nil
	}
	return errors.Join(fmt.Errorf("cannot listen on %v: another program does, on %v", address, other), conn.Close())
}

func familyOf(address netip.AddrPort) int32 {
	if address.Addr().Is4() {
		return windows.AF_INET
	}
	return windows.AF_INET6
}

// serve calls accepted for each connection until stop is closed. Connections that it has not accepted stay in the
// backlog.
func (l Listener) serve(stop <-chan struct{}, accepted func(windows.Handle)) {
	runtime.LockOSThread() // Windows cancels an operation when the thread that began it ends
	defer runtime.UnlockOSThread()
	completed, completedErr := windows.CreateEvent(nil, 1, 0, nil)
	stopped, stoppedErr := windows.CreateEvent(nil, 1, 0, nil)
	if err := errors.Join(completedErr, stoppedErr); err != nil {
		logging.Event("cannot accept connections", "address", l.Address, "error", err.Error())
		return
	}
	signaled := make(chan struct{})
	go func() {
		<-stop
		_ = windows.SetEvent(stopped)
		close(signaled)
	}()
	for failing := false; !clock.IsClosed(signaled); {
		socket, err := l.accept(completed, stopped)
		switch {
		case err == nil:
			failing = false
			accepted(socket)
		case clock.IsClosed(stop), errors.Is(err, windows.WSAECONNRESET), errors.Is(err, windows.ERROR_NETNAME_DELETED): // or the client has left
		default:
			if !failing {
				logging.Event("cannot accept a connection", "address", l.Address, "error", err.Error())
			}
			failing = true
			time.Sleep(acceptPause)
		}
	}
	_, _ = windows.CloseHandle(completed), windows.CloseHandle(stopped)
}

// An acceptance is the memory of one call of AcceptEx. The kernel writes to it later, so it must not be on a stack,
// which moves.
type acceptance struct {
	overlapped   windows.Overlapped
	addresses    [2 * addressBytes]byte
	bytes, flags uint32
}

// accept waits for a connection, or for the event stopped. It returns a connection that arrives during the
// cancellation.
func (l Listener) accept(completed, stopped windows.Handle) (windows.Handle, error) {
	socket, err := winsock.New(familyOf(l.Address))
	if err != nil {
		return 0, err
	}
	a := &acceptance{overlapped: windows.Overlapped{HEvent: completed}}
	var pinner runtime.Pinner
	pinner.Pin(a)
	defer pinner.Unpin()
	err = windows.AcceptEx(l.Socket, socket, &a.addresses[0], 0, addressBytes, addressBytes, &a.bytes, &a.overlapped)
	if errors.Is(err, windows.ERROR_IO_PENDING) {
		if event, _ := windows.WaitForMultipleObjects([]windows.Handle{completed, stopped}, false, windows.INFINITE); event != windows.WAIT_OBJECT_0 {
			_ = windows.CancelIoEx(l.Socket, &a.overlapped)
		}
		err = windows.WSAGetOverlappedResult(l.Socket, &a.overlapped, &a.bytes, true, &a.flags)
	}
	if err == nil {
		err = windows.Setsockopt(socket, windows.SOL_SOCKET, windows.SO_UPDATE_ACCEPT_CONTEXT, (*byte)(unsafe.Pointer(&l.Socket)), int32(unsafe.Sizeof(l.Socket)))
	}
	if err != nil {
		winsock.Close(socket)
	}
	return socket, err
}
