package listeners

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
	"hotupgrade.io/launcher/internal/sockets/sockopt"
)

func TestIPv4AndIPv6WildcardsAreSeparateGroups(t *testing.T) {
	four := tcpGroup(t, "0.0.0.0", 100)
	six := newGroup(sockaddr.Address{IP: netip.IPv6Unspecified(), Port: four.address.Port, V6Only: true})
	s, err := six.lend(&Owner{Weight: 100}, nil, procfs.Descriptor{})
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(s.fd)
	if err := six.listen(s, 8); err != nil {
		t.Fatal(err)
	}
	connectFrom(t, ":0", fmt.Sprintf("127.0.0.1:%d", four.address.Port))
	connectFrom(t, ":0", fmt.Sprintf("[::1]:%d", four.address.Port))
	connectFrom(t, ":0", fmt.Sprintf("[::1]:%d", four.address.Port))
	if got := append(acceptAll(four), acceptAll(six)...); !slices.Equal(got, []int{1, 2}) {
		t.Errorf("IPv4 and IPv6 got %v, want 1 and 2", got)
	}
}

func TestListenerOptionsAreReplayed(t *testing.T) {
	options := sockopt.Values{
		{Level: unix.SOL_SOCKET, Name: unix.SO_RCVBUF}:         {0, 0, 1, 0},
		{Level: unix.IPPROTO_TCP, Name: unix.TCP_DEFER_ACCEPT}: {7, 0, 0, 0},
		{Level: unix.IPPROTO_IPV6, Name: unix.IPV6_FREEBIND}:   {1, 0, 0, 0},
		{Level: unix.IPPROTO_TCP, Name: unix.TCP_CONGESTION}:   []byte("no such"), // fails for the app, too
	}
	fd, err := OpenTCP(sockaddr.Address{IP: netip.IPv6Loopback(), V6Only: true}, options)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	for o, want := range map[sockopt.Option]int{
		{Level: unix.SOL_SOCKET, Name: unix.SO_RCVBUF}:         2 << 16, // socket(7): the kernel doubles it
		{Level: unix.IPPROTO_TCP, Name: unix.TCP_DEFER_ACCEPT}: 7,
		{Level: unix.IPPROTO_IPV6, Name: unix.IPV6_FREEBIND}:   1,
		{Level: unix.IPPROTO_IPV6, Name: unix.IPV6_V6ONLY}:     1,
	} {
		if got, err := unix.GetsockoptInt(fd, o.Level, o.Name); err != nil || got != want {
			t.Errorf("%v is %d (%v), want %d", o, got, err, want)
		}
	}
}
