package listeners

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/forward"
	"hotupgrade.io/launcher/internal/sockets/netfd"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
)

// A syslog or statsd server has such a socket.
func TestUnixDatagramsFollowWeight(t *testing.T) {
	g := newGroup(sockaddr.Address{Kind: sockaddr.UnixDatagram, Path: filepath.Join(t.TempDir(), "log.sock")})
	t.Cleanup(g.dropAll)
	old := addListener(t, g, &Owner{Number: 1, State: protocol.ProcessServing, Weight: 100})
	next := addListener(t, g, &Owner{Number: 2, State: protocol.ProcessListening})
	set := newTestSet(t, g)
	send := func() {
		t.Helper()
		client, err := net.Dial("unixgram", g.address.Path)
		if err == nil {
			_, err = client.Write([]byte("x"))
		}
		if err != nil {
			t.Fatal(err)
		}
		_ = client.Close()
	}
	send()
	if g.transport.queued(old.fd) != 1 || g.transport.queued(next.fd) != 0 {
		t.Error("before the flip: the datagram did not reach only the old owner")
	}
	discardDatagrams(old.fd)
	old.owner.Weight, next.owner.Weight = 0, 100
	if err := set.SteerLocked(); err != nil {
		t.Fatal(err)
	}
	send()
	if g.transport.queued(old.fd) != 0 || g.transport.queued(next.fd) != 1 {
		t.Error("after the flip: the datagram did not reach only the new owner")
	}
	if !set.Borrower(old.owner).Unlink(g.address.Path) {
		t.Error("the path is not protected from the old owner's unlink")
	}
}

func TestUnixOrphansAreForwarded(t *testing.T) {
	g := pathGroup(t, 100, 0)
	set := newTestSet(t, g)
	old, live := g.slots[0], g.slots[1]
	client := dialPath(t, g.address.Path)
	old.owner.Weight, live.owner.Weight = 0, 100
	if set.SteerLocked() != nil {
		t.Fatal("cannot steer")
	}
	serveSlot(t, live)
	old.owner, old.listening = nil, false // its process has exited
	set.queues.check(time.Now())
	if got := roundTrip(t, client); got != "served" {
		t.Errorf("queued client got %q, want served", got)
	}
	set.queues.check(time.Now())
	if len(g.slots) != 1 || g.slots[0] != live {
		t.Errorf("got %d slots, want only the owned one", len(g.slots))
	}
	if got := roundTrip(t, dialPath(t, g.address.Path)); got != "served" {
		t.Errorf("new client got %q, want served", got)
	}
}

func TestUnixOrphansStayQueuedWhileTargetIsFull(t *testing.T) {
	const clients = 2 * forward.MaxBatch
	g := pathGroup(t, 100, 0)
	set := newTestSet(t, g)
	old, live := g.slots[0], g.slots[1]
	if err := g.listen(old, clients); err != nil {
		t.Fatal(err)
	}
	waiting := make([]net.Conn, clients)
	asOtherUser(t, func() {
		for i := range waiting {
			waiting[i] = dialPath(t, g.address.Path)
		}
	})
	old.owner.Weight, live.owner.Weight = 0, 100
	if set.SteerLocked() != nil {
		t.Fatal("cannot steer")
	}
	old.owner, old.listening = nil, false // its process has exited
	waitFor(t, "the end of earlier tests' connections", func() bool { return forward.Active() == 0 })
	threads := countThreads(t)
	for range 10 {
		set.queues.check(time.Now())
	}
	if n := forward.Active(); n > forward.MaxBatch {
		t.Errorf("%d clients were accepted, want at most one batch", n)
	}
	if more := countThreads(t) - threads; more > forward.MaxBatch/2 { // a busy machine causes a few
		t.Errorf("got %d more threads, want far fewer than one for each client", more)
	}
	serveSlot(t, live)
	waitFor(t, "all clients to be forwarded", func() bool {
		set.queues.check(time.Now())
		return len(g.slots) == 1
	})
	for _, client := range waiting {
		if got := roundTrip(t, client); got != "served" {
			t.Fatalf("queued client got %q, want served", got)
		}
	}
}

func TestBindFailsOnForeignFile(t *testing.T) {
	g := pathGroup(t)
	if err := os.WriteFile(g.address.Path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := g.lend(&Owner{Weight: 100}, nil, procfs.Descriptor{}); !errors.Is(err, unix.EADDRINUSE) {
		t.Errorf("got %v, want EADDRINUSE", err)
	}
	names, err := os.ReadDir(filepath.Dir(g.address.Path))
	if err != nil || len(names) != 1 {
		t.Errorf("directory has %v (%v), want only the foreign file", names, err)
	}
}

func TestClosedPathRefusesAndCanBeReopened(t *testing.T) {
	g := pathGroup(t, 100)
	set := newTestSet(t, g)
	dialPath(t, g.address.Path)
	runClosedChecks(set)
	if _, err := net.Dial("unix", g.address.Path); !errors.Is(err, unix.ECONNREFUSED) {
		t.Errorf("got %v, want ECONNREFUSED", err)
	}
	set.queues.check(time.Now())
	if set.groups[g.address] == nil {
		t.Error("the group was deleted, but its path still exists")
	}
	s, err := g.lend(&Owner{Weight: 100}, nil, procfs.Descriptor{})
	if err == nil {
		err = g.listen(s, 8)
	}
	if err != nil {
		t.Fatal(err)
	}
	dialPath(t, g.address.Path)
}

func TestStaleHiddenNameIsReplaced(t *testing.T) {
	g := pathGroup(t)
	left := filepath.Join(filepath.Dir(g.address.Path), ".app.sock.hotupgrade-0")
	if err := os.WriteFile(left, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := g.lend(&Owner{Weight: 100}, nil, procfs.Descriptor{})
	if err != nil || netfd.BoundName(s.fd) != left {
		t.Errorf("%v: not bound to %s", err, left)
	}
}

// asOtherUser calls do as user 65534, if the test may change its user.
func asOtherUser(t *testing.T, do func()) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // and never unlocked: the thread ends with this goroutine
		_, _, _ = unix.RawSyscall(unix.SYS_SETRESUID, ^uintptr(0), 65534, ^uintptr(0))
		_, _ = unix.SetfsuidRetUid(os.Getuid()) // keeps access to the test's directory
		do()
	}()
	<-done
}

func countThreads(t *testing.T) int {
	t.Helper()
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	return len(threads)
}
