package connections

import (
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/sockets/sockdiag"
)

func TestWorkOfAnOldProcess(t *testing.T) {
	flip := time.Unix(1000, 0)
	client := func(sent, received time.Duration, isIdle bool) []Client {
		return []Client{{1, sockdiag.Silence{Sent: sent, Received: received}, isIdle}}
	}
	user := Work{Serves: true, Users: 1}
	for name, c := range map[string]struct {
		look func(now time.Time) Activity
		want Work
	}{
		"idle pool": {func(time.Time) Activity {
			return Activity{Clients: client(time.Hour, time.Hour, true), User: flip, Outgoing: flip}
		}, Work{}},
		"silent subscriber": {func(time.Time) Activity { return Activity{Clients: client(time.Hour, time.Hour, false)} }, user},
		"one keepalive":     {func(now time.Time) Activity { return Activity{Connects: now.Unix() / 1004} }, Work{}},
		"worker":            {func(now time.Time) Activity { return Activity{Outgoing: now} }, Work{Talks: true}},
		"brief connections": {func(now time.Time) Activity { return Activity{Connects: now.Unix()} }, Work{Talks: true}},
		"relayed stream": {func(now time.Time) Activity {
			return Activity{Clients: client(0, time.Hour, false), User: now, Outgoing: now}
		}, user},
		"requests over TLS": {func(now time.Time) Activity { return Activity{Clients: client(0, 0, true), User: now} }, user},
		"moving clients": {func(now time.Time) Activity {
			return Activity{Clients: client(0, 0, false), Outgoing: now, Moved: now.Unix()}
		}, Work{Users: 1}},
		"stream beside them": {func(now time.Time) Activity { return Activity{Clients: client(0, time.Hour, false), Moved: now.Unix()} }, user},
		"look during a swap": {func(time.Time) Activity { return Activity{MayLackClients: true} }, Work{Users: 1}},
		"QUIC":               {func(now time.Time) Activity { return Activity{Datagram: now} }, user},
		"QUIC without users": {func(time.Time) Activity { return Activity{Datagram: flip} }, Work{}},
	} {
		var m WorkMeter
		for second := range 6 {
			now := flip.Add(time.Duration(second) * time.Second)
			m = m.After(c.look(now), flip, now)
		}
		if m.Work != c.want {
			t.Errorf("%s: got %+v, want %+v", name, m.Work, c.want)
		}
	}
}

func TestSilentConnectionIsIdleOnlyIfItLooksLikeHTTPAfterAResponse(t *testing.T) {
	for name, c := range map[string]struct {
		port       uint16
		serverLead time.Duration
		segments   uint32
		bytes      uint64
		want       bool
	}{
		"HTTP/1":                 {80, 20 * time.Millisecond, 10, 1500, true},
		"long poll":              {80, -5 * time.Millisecond, 10, 1500, false},
		"server-sent events":     {80, time.Minute, 1, 150, false},
		"WebSocket with pings":   {80, 0, 20, 400, false},
		"subscription":           {80, 0, 2, 45, false},
		"greeting":               {80, 0, 0, 0, false},
		"gRPC":                   {9000, -time.Millisecond, 20, 400, true},
		"gRPC stream in a pause": {9000, time.Minute, 20, 400, false},
	} {
		connection := sockdiag.Connection{
			Local:   netip.AddrPortFrom(netip.IPv6Loopback(), c.port),
			Silence: sockdiag.Silence{Sent: time.Hour, Received: time.Hour + c.serverLead}, Segments: sockdiag.Segments{In: c.segments, Out: 1}, BytesIn: c.bytes,
		}
		if got := (Relayed{HTTP2Ports: []uint16{9000}}).IsIdle(connection); got != c.want {
			t.Errorf("%s: idle is %v, want %v", name, got, c.want)
		}
	}
}

func TestScraperIsNoClient(t *testing.T) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp4", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	_, _ = accepted.Write([]byte("up 1"))
	port := uint16(listener.Addr().(*net.TCPAddr).Port)
	s := Server{PIDs: []int{os.Getpid()}, Endpoints: Endpoints{{Family: unix.AF_INET, Port: port}: true}}
	if users, scrapers := ActivityOf(s, nil, time.Now()).Clients, ActivityOf(s, []uint16{port}, time.Now()).Clients; len(users) != 1 || len(scrapers) != 0 {
		t.Errorf("got %v, and %v on a port of metrics; want one client, and none", users, scrapers)
	}
}

func TestPeersKeepTheLowestPortsAndLimitTheirReads(t *testing.T) {
	var p Peers
	reads := 0
	connect := func(second int64, port uint16) {
		p.Connects(time.Unix(second, 0), func() netip.AddrPort {
			reads++
			return netip.AddrPortFrom(netip.IPv6Loopback(), port)
		})
	}
	for port := range uint16(1000) {
		connect(1, 40000+port)
	}
	connect(2, 8500)
	if seen := p.Seen(); reads != maxReadsASecond+1 || len(seen.Ports) != maxPorts || seen.Ports[0] != 8500 || seen.Connects != int64(reads) {
		t.Errorf("after %d reads: %+v", reads, seen)
	}
}
