package launcher

import (
	"errors"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/netfd"
	"hotupgrade.io/launcher/internal/procfs"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/steer"
)

// withTriedPort is a launcher whose new process has closed its listener, while the old one serves.
func withTriedPort(t *testing.T, next *generation) (*Launcher, *group) {
	t.Helper()
	g := newGroup(t, "127.0.0.1", 100)
	g.slots[0].place = procfs.Descriptor{PID: uint32(selfPID), FD: g.slots[0].fd}
	joins(t, g, next)
	l := launcherOf(t, g)
	l.steerOrLog()
	closes(l)
	return l, g
}

func TestOnlyADarkProcessKeepsAListenerThatItClosed(t *testing.T) {
	for name, c := range map[string]struct {
		state  protocol.ProcessState
		weight int
		kept   bool
	}{
		"it is probed":   {protocol.ProcessListening, 0, true},
		"it starts":      {protocol.ProcessStarting, 0, false},
		"it has users":   {protocol.ProcessServing, 10, false},
		"it is outdated": {protocol.ProcessWarm, 0, false},
	} {
		next := &generation{number: 2, state: c.state, weight: c.weight}
		if _, g := withTriedPort(t, next); g.ownedBy(next) != c.kept {
			t.Errorf("%s: kept: %v", name, !c.kept)
		}
	}
}

func TestProbeOfAListenerThatWasClosedIsNotPassedOn(t *testing.T) {
	next := &generation{number: 2, state: protocol.ProcessListening}
	l, g := withTriedPort(t, next)
	closed := g.slots[1]
	for number, step := range []func(){
		func() {},
		func() { l.lookAtQueues(time.Now().Add(time.Hour)); l.steerOrLog() }, // long after bind, and before listen
	} {
		step()
		probe, err := netfd.Connect(g.address, &netfd.Mark{TOS: steer.ProbeTOS, TTL: steer.ProbeTTL(next.number)}, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		defer probe.Close()
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(closed.fd), Events: unix.POLLIN}}, int(time.Minute.Milliseconds()))
		l.release(next, g) // it binds again
		l.lookAtQueues(time.Now())
		_ = probe.SetDeadline(time.Now().Add(time.Minute))
		if _, err := probe.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
			t.Errorf("probe %d got %v, want reset", number, err)
		}
	}
}
