package intercept

import (
	"errors"
	"os"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/app/seccomp"
	"hotupgrade.io/launcher/internal/core/listeners"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/sockets/netfd"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
	"hotupgrade.io/launcher/internal/sockets/sockaddr/sockaddrtest"
	"hotupgrade.io/launcher/internal/sockets/sockopt"
)

func TestOtherSocketsAreLeftToTheKernel(t *testing.T) {
	four, six := sockaddrtest.Inet4(80, [4]byte{127, 0, 0, 1}), sockaddrtest.Inet6(80, 1)
	for name, c := range map[string]struct {
		family, kind int
		raw          []byte
	}{
		"Unix, SOCK_SEQPACKET":           {unix.AF_UNIX, unix.SOCK_SEQPACKET, []byte{1, 0, '/', 'x'}},
		"Unix datagrams, abstract":       {unix.AF_UNIX, unix.SOCK_DGRAM, []byte{1, 0, 0, 'x'}},
		"Unix, no such directory":        {unix.AF_UNIX, unix.SOCK_STREAM, []byte("\x01\x00/no/such/x")},
		"Unix, a directory":              {unix.AF_UNIX, unix.SOCK_STREAM, []byte("\x01\x00/tmp/")},
		"IPv4 address on an IPv6 socket": {unix.AF_INET6, unix.SOCK_STREAM, four},
		"IPv6 address on an IPv4 socket": {unix.AF_INET, unix.SOCK_STREAM, six},
		"too short":                      {unix.AF_INET, unix.SOCK_STREAM, four[:4]},
	} {
		fd, err := unix.Socket(c.family, c.kind|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		n := seccomp.Notification{PID: uint32(os.Getpid())}
		n.Data.Args = [6]uint64{uint64(fd), uint64(uintptr(unsafe.Pointer(&c.raw[0]))), uint64(len(c.raw))}
		if a, err := staleCall(n).bindAddress(); !errors.Is(err, errUnmanaged) {
			t.Errorf("%s: got %v, %v; want %v", name, a, err, errUnmanaged)
		}
		_ = unix.Close(fd)
	}
}

// bindRecorder manages the addresses that a real set of listeners does, and refuses every slot.
type bindRecorder struct {
	oneSlot
	manager Sockets
	asked   bool
}

func (b *bindRecorder) Manages(a sockaddr.Address, at procfs.Descriptor) bool {
	return b.manager.Manages(a, at)
}

func (b *bindRecorder) Bind(sockaddr.Address, sockopt.Values, procfs.Descriptor) (int, error) {
	b.asked = true
	return netfd.None, errUnmanaged
}

func TestPortZeroAndMulticastGetNoSlot(t *testing.T) {
	const tcp4, udp4, udp6 = 0, 2, 5 // in callerSockets
	loopback, caller := [4]byte{127, 0, 0, 1}, startCaller(t, false)
	for name, c := range map[string]struct {
		socket   int
		raw      []byte
		wantSlot bool
	}{
		"TCP":            {tcp4, sockaddrtest.Inet4(8080, loopback), true},
		"TCP, port 0":    {tcp4, sockaddrtest.Inet4(0, loopback), false},
		"UDP":            {udp4, sockaddrtest.Inet4(8080, loopback), true},
		"UDP, port 0":    {udp6, sockaddrtest.Inet6(0, 1), false},
		"UDP, multicast": {udp4, sockaddrtest.Inet4(8080, [4]byte{224, 0, 0, 1}), false},
	} {
		t.Run(name, func(t *testing.T) {
			n, at := caller.next(t, c.raw)
			n.Data.Args = [6]uint64{uint64(firstCallerFD + c.socket), at, uint64(len(c.raw))}
			sockets := &bindRecorder{manager: listeners.NewSet(listeners.Config{}).Borrower(new(listeners.Owner))}
			(&Process{WhyNoTrace: "not needed"}).newCall(caller.listener, n, sockets, NoFiles{}).handle()
			if sockets.asked != c.wantSlot {
				t.Errorf("asked for a slot: got %v, want %v", sockets.asked, c.wantSlot)
			}
		})
	}
}
