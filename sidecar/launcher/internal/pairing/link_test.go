package pairing

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/netfd"
)

// linked returns both ends of a link. It keeps copies of their descriptors open, as a careless agent would.
func linked(t *testing.T) (ends [2]*link) {
	t.Helper()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { netfd.CloseAll(pair[:]) })
	for i, fd := range pair {
		if ends[i], err = openLink(fd, func() {}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(ends[i].close)
	}
	return ends
}

func TestMessageOfManyPacketsArrivesWholeAndBeforeTheEnd(t *testing.T) {
	ends, long := linked(t), strings.Repeat("x", 40*packetBytes)
	ends[0].send(message{Kind: kindOffer, Offer: &offer{Configured: []string{long}}})
	ends[0].send(message{Kind: kindUpdate, files: slices.Repeat([]int{2}, 2*packetFiles+1)})
	ends[0].close()
	if m, _ := ends[1].next(true); m.Offer == nil || !slices.Equal(m.Offer.Configured, []string{long}) {
		t.Errorf("the long message did not arrive: %q", m.Kind)
	}
	m, _ := ends[1].next(true)
	defer netfd.CloseAll(m.files)
	if m.Kind != kindUpdate || len(m.files) != 2*packetFiles+1 {
		t.Errorf("got %q with %d descriptors", m.Kind, len(m.files))
	}
	if _, more := ends[1].next(true); more || !ends[1].isOver() {
		t.Error("the link has not ended")
	}
}

func TestUnreadableMessageEndsTheLink(t *testing.T) {
	ends := linked(t)
	if _, err := ends[0].file.Write([]byte{lastPacket, '['}); err != nil {
		t.Fatal(err)
	}
	if m, ok := ends[1].next(true); ok {
		t.Errorf("got %+v", m)
	}
}

func TestStreamSocketIsNoLink(t *testing.T) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer netfd.CloseAll(pair[:])
	if _, err := openLink(pair[0], func() {}); err == nil || !strings.Contains(err.Error(), "SOCK_SEQPACKET") {
		t.Errorf("got %v", err)
	}
}
