package listeners

import (
	"testing"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
)

// All owners of an abstract name share one open file. If the flag changed, a non-blocking accept would hang.
func TestSharedSocketKeepsBlockingModeWhileInUse(t *testing.T) {
	g := newGroup(sockaddr.Address{Kind: sockaddr.UnixStream, Path: abstractName(t)})
	t.Cleanup(g.dropAll)
	blocks := func(s *slot) bool {
		flags, err := unix.FcntlInt(uintptr(s.fd), unix.F_GETFL, 0)
		if err != nil {
			t.Fatal(err)
		}
		return flags&unix.O_NONBLOCK == 0
	}
	first := addListener(t, g, &Owner{Number: 1, State: protocol.ProcessServing, Weight: 100})
	if !blocks(first) {
		t.Error("first slot is non-blocking, want blocking")
	}
	if err := unix.SetNonblock(first.fd, true); err != nil { // as the app does through its copy
		t.Fatal(err)
	}
	second := addListener(t, g, &Owner{Number: 2, State: protocol.ProcessStarting})
	if blocks(first) {
		t.Error("first slot became blocking when a second owner joined")
	}
	first.owner, second.owner = nil, nil
	if !blocks(addListener(t, g, &Owner{Number: 3, State: protocol.ProcessStarting, Weight: 100})) {
		t.Error("slot of the only remaining owner is non-blocking, want blocking")
	}
}

func TestAbstractNameLastsUntilLastSlotIsDropped(t *testing.T) {
	g := newGroup(sockaddr.Address{Kind: sockaddr.UnixStream, Path: abstractName(t)})
	t.Cleanup(g.dropAll)
	old := addListener(t, g, &Owner{Number: 1, State: protocol.ProcessDraining})
	next := addListener(t, g, &Owner{Number: 2, State: protocol.ProcessServing, Weight: 100})
	g.drop(old)
	addListener(t, g, &Owner{Number: 3, State: protocol.ProcessListening}) // the next upgrade
	serveSlot(t, next)
	if got := roundTrip(t, dialPath(t, g.address.Path)); got != "served" {
		t.Errorf("client got %q, want served", got)
	}
	g.dropAll()
	if g.transport.(*unixAbstract).fd >= 0 {
		t.Error("the socket is still open after the last slot was dropped")
	}
}
