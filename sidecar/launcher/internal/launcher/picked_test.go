package launcher

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockaddr"
)

// onPicked is a launcher whose app listens on a port that the kernel had picked for it.
func onPicked(t *testing.T, app *generation) (*Launcher, *group) {
	t.Helper()
	g := newGroup(t, "127.0.0.1") // of the ephemeral range
	app.offered(sockaddr.Address{IP: g.address.IP})
	joins(t, g, app)
	l := launcherOf(t, g)
	l.serving = app
	return l, g
}

func TestOnlyAPickedPortMayBeAnotherOne(t *testing.T) {
	for name, c := range map[string]struct {
		offered []string // what the new process bound to port 0
		lacks   bool
	}{
		"it has one that was picked for it":          {[]string{"127.0.0.1"}, false},
		"it bound a port of its own choice":          {nil, true},
		"Go's net tried what the host can do":        {[]string{"::1", "::ffff:127.0.0.1"}, true},
		"Go's net did, and then a port was picked":   {[]string{"::1", "::ffff:127.0.0.1", "::"}, false},
		"the one that was picked is not of TCP":      {[]string{"udp"}, true},
		"several were picked, and one of them bound": {[]string{"0.0.0.0", "0.0.0.0"}, false},
	} {
		l, _ := onPicked(t, &generation{number: 1, state: protocol.ProcessServing, weight: 100})
		next := &generation{number: 2, state: protocol.ProcessStarting}
		for _, text := range c.offered {
			a := sockaddr.Address{Kind: sockaddr.UDP}
			if text != "udp" {
				a = sockaddr.Address{IP: netip.MustParseAddr(text)}
			}
			next.offered(a)
		}
		other := newGroup(t, "127.0.0.1")
		joins(t, other, next)
		l.groups[other.address] = other
		if lacks := l.lacking(next) != nil; lacks != c.lacks {
			t.Errorf("%s: the new process lacks a port: %v", name, lacks)
		}
	}
}

func TestPortIsPickedOnlyIfPortZeroWasNoTrialOfIPv6(t *testing.T) {
	const mapped = "::ffff:127.0.0.1"
	for name, c := range map[string]struct {
		offered []string // bound to port 0
		binds   string
		picked  int // of three ports that it binds there
	}{
		"picked on [::1]":                   {[]string{"::1"}, "::1", 1},
		"picked on all, bound on [::1]":     {[]string{"::"}, "::1", 1},
		"Go's trial":                        {[]string{"::1", mapped}, "::1", 0},
		"Go's trial, then picked":           {[]string{"::1", mapped, "::1"}, "::1", 1},
		"picked, then Go's trial":           {[]string{"::1", "::1", mapped}, "::1", 1},
		"trials of two Go programs at once": {[]string{"::1", "::1", mapped, mapped}, "::1", 0},
		"gRPC's trial, then its own port":   {[]string{"::1"}, "::", 0},
		"urllib3's trial, then picked":      {[]string{"::1", "127.0.0.1"}, "127.0.0.1", 1},
		"picked by Java":                    {[]string{mapped, mapped}, mapped, 2},
	} {
		g, picked := &generation{}, 0
		for _, ip := range c.offered {
			g.offered(sockaddr.Address{IP: netip.MustParseAddr(ip)})
		}
		for range 3 {
			if g.claims(sockaddr.Address{IP: netip.MustParseAddr(c.binds), Port: ephemeralPorts()[0]}) {
				picked++
			}
		}
		if picked != c.picked {
			t.Errorf("%s: %d ports count as picked, want %d", name, picked, c.picked)
		}
	}
}

func TestAddressThatOnlyAVersionHadWhichWasTakenBackRefuses(t *testing.T) {
	// Warm: others that are held have all the users.
	for _, state := range []protocol.ProcessState{protocol.ProcessServing, protocol.ProcessWarm} {
		t.Run(string(state), func(t *testing.T) { refusesWhereNobodyComesBack(t, state) })
	}
}

func refusesWhereNobodyComesBack(t *testing.T, state protocol.ProcessState) {
	g, now := newGroup(t, "127.0.0.1"), time.Now()
	refused := &generation{number: 2, state: protocol.ProcessListening}
	joins(t, g, refused)
	l := launcherOf(t, g)
	l.serving = &generation{number: 1, state: state, listenAt: now}
	l.serving.spec.handoff.Ready = time.Minute
	client := connectFrom(t, ":0", g.address.String())
	_ = client.SetDeadline(time.Now().Add(10 * time.Second))
	l.giveBack(refused)
	if l.lookAtQueues(now.Add(time.Second)); len(g.slots) != 1 {
		t.Error("the process that serves may have crashed there, and binds its ports one by one")
	}
	g.opened = now.Add(time.Second) // while it served
	l.lookAtQueues(now.Add(2 * time.Second))
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
		t.Errorf("who waits got %v, want reset", err)
	}
	if _, err := net.Dial("tcp", g.address.String()); !errors.Is(err, unix.ECONNREFUSED) {
		t.Errorf("got %v, want refused", err)
	}
}

func TestPickedPortEndsWithTheProcessThatItWasPickedFor(t *testing.T) {
	gone := &generation{number: 1, state: protocol.ProcessServing, weight: 100}
	l, g := onPicked(t, gone)
	now := time.Now()
	l.serving = &generation{number: 2, state: protocol.ProcessServing, weight: 100, listenAt: now}
	l.lookAtQueues(now.Add(time.Hour))
	if len(g.slots) != 1 {
		t.Fatal("its process lives")
	}
	gone.state = protocol.ProcessExited
	l.giveBack(gone)
	if l.lookAtQueues(now.Add(time.Second)); len(g.slots) != 1 {
		t.Error("the process that serves has had no time to bind it once more")
	}
	l.lookAtQueues(now.Add(time.Hour))
	if _, err := net.Dial("tcp", g.address.String()); !errors.Is(err, unix.ECONNREFUSED) || l.groups[g.address] != nil {
		t.Errorf("got %v, want refused", err)
	}
}
