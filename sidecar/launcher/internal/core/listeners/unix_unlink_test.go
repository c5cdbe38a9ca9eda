package listeners

import (
	"os"
	"testing"
	"time"

	"hotupgrade.io/launcher/internal/kernel/procfs"
)

// The launcher cannot read which file a server unlinks after it has changed its user.
func TestLostPathIsRestoredUnlessRenamed(t *testing.T) {
	for _, renamed := range []bool{false, true} {
		g := pathGroup(t, 100, 0)
		set := newTestSet(t, g)
		set.paths.running = true // so that no watcher starts
		set.Borrower(g.slots[0].owner).UnlinksUnknownFile()
		var err error
		if renamed {
			err = os.Rename(g.address.Path, g.address.Path+".new")
		} else {
			err = os.Remove(g.address.Path)
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := set.SteerLocked(); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(g.address.Path); os.IsNotExist(err) != renamed {
			t.Errorf("renamed = %v: Stat returned %v, want the path restored unless it was renamed", renamed, err)
		}
	}
}

// A server may remove the path of its socket and bind it again, for example when it reloads.
func TestUnlinkedPathCanBeReboundAndIsRemovedAtClose(t *testing.T) {
	g := pathGroup(t, 100)
	set, app := newTestSet(t, g), g.slots[0].owner
	g.slots[0].place = procfs.Descriptor{PID: uint32(procfs.Self), FD: g.slots[0].fd}
	if _, err := set.Borrower(app).Bind(g.address, nil, procfs.Descriptor{}); err == nil {
		t.Error("second bind succeeded without an unlink")
	}
	if !set.Borrower(app).Unlink(g.address.Path) {
		t.Fatal("the path is not protected, so clients would not find it during a restart")
	}
	fd, err := set.Borrower(app).Bind(g.address, nil, procfs.Descriptor{})
	if err != nil {
		t.Fatal(err)
	}
	g.slots[1].place = procfs.Descriptor{PID: uint32(procfs.Self), FD: fd}
	if _, err := set.Borrower(app).Listen(g.slots[1].inode, 8); err != nil {
		t.Fatal(err)
	}
	serveSlot(t, g.slots[1])
	if got := roundTrip(t, dialPath(t, g.address.Path)); got != "served" {
		t.Errorf("client got %q, want served by the new listener", got)
	}
	set.Borrower(app).Unlink(g.address.Path)
	for _, s := range g.slots {
		s.place = procfs.Descriptor{}
	}
	runClosedChecks(set)
	set.queues.check(time.Now().Add(time.Second))
	if _, err := os.Stat(g.address.Path); !os.IsNotExist(err) {
		t.Errorf("Stat returned %v, want the path removed with the last listener", err)
	}
}

func TestUnseenUnlinkIsUndoneOnlyWhilePathsAreGuarded(t *testing.T) {
	for _, guarded := range []bool{false, true} {
		g := pathGroup(t, 100, 0)
		set := newTestSet(t, g)
		set.GuardPathsLocked(guarded, false)
		if err := os.Remove(g.address.Path); err != nil {
			t.Fatal(err)
		}
		set.GuardPathsLocked(false, false)
		if _, err := os.Stat(g.address.Path); (err == nil) != guarded {
			t.Errorf("guarded = %v: Stat returned %v", guarded, err)
		}
	}
}

// The app may keep its old socket open until it has bound the new one, and call chmod on the path before its listen.
func TestPathCanBeReboundAfterAnUnseenUnlink(t *testing.T) {
	for _, guarded := range []bool{false, true} {
		g := pathGroup(t, 100)
		set, app := newTestSet(t, g), g.slots[0].owner
		g.slots[0].place = procfs.Descriptor{PID: uint32(procfs.Self), FD: g.slots[0].fd}
		set.GuardPathsLocked(guarded, false)
		if err := os.Remove(g.address.Path); err != nil {
			t.Fatal(err)
		}
		if _, err := set.Borrower(app).Bind(g.address, nil, procfs.Descriptor{}); err != nil {
			t.Fatalf("guarded = %v: %v", guarded, err)
		}
		if _, err := os.Stat(g.address.Path); err != nil {
			t.Errorf("guarded = %v: %v", guarded, err)
		}
	}
}
