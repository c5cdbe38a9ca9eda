package listeners

import (
	"errors"
	"net"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/procfs"
)

func TestBoundSlotRefusesUntilListen(t *testing.T) {
	g := tcpGroup(t, "127.0.0.1")
	s, err := g.lend(&Owner{Weight: 100}, nil, procfs.Descriptor{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := net.Dial("tcp", g.address.String()); !errors.Is(err, unix.ECONNREFUSED) {
		t.Fatalf("before listen: got %v, want ECONNREFUSED", err)
	}
	if err := g.listen(s, 8); err != nil {
		t.Fatal(err)
	}
	connectFrom(t, ":0", g.address.String())
}

func TestWeightsHoldAfterShutdownOfListener(t *testing.T) {
	for gone, want := range map[int][]int{0: {0, 0, 100}, 1: {0, 0, 100}} {
		g := tcpGroup(t, "127.0.0.1", 0, 0, 100)
		if err := unix.Shutdown(g.slots[gone].fd, unix.SHUT_RD); err != nil {
			t.Fatal(err)
		}
		g.syncOrder()
		if err := g.steer(); err != nil {
			t.Fatal(err)
		}
		for range 100 {
			connectFrom(t, ":0", g.address.String())
		}
		if got := acceptAll(g); !slices.Equal(got, want) {
			t.Errorf("slot %d shut down: %v, want %v", gone, got, want)
		}
		// It listens again, and is last in the kernel's order now.
		if err := g.listen(g.slots[gone], 128); err != nil {
			t.Fatal(err)
		}
		for range 100 {
			connectFrom(t, ":0", g.address.String())
		}
		if got := acceptAll(g); !slices.Equal(got, want) {
			t.Errorf("slot %d listens again: %v, want %v", gone, got, want)
		}
	}
}

// A process that is being forked has copies of the launcher's sockets until it executes its program.
func TestDroppedSlotLeavesGroupDespiteCopies(t *testing.T) {
	g := tcpGroup(t, "127.0.0.1", 0, 0, 100, 0)
	first, second := dupSlot(t, g.slots[0]), dupSlot(t, g.slots[1])
	g.drop(g.slots[1])
	g.drop(g.slots[0])
	addListener(t, g, &Owner{Number: 5})
	for _, closed := range []int{first, second} {
		_ = unix.Close(closed)
		for range 20 {
			connectFrom(t, ":0", g.address.String())
		}
		if got := acceptAll(g); !slices.Equal(got, []int{20, 0, 0}) {
			t.Errorf("the slots got %v, want all where the weight is", got)
		}
	}
}
