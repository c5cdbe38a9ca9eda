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
	switchedAt := time.Unix(1000, 0)
	client := func(sent, received time.Duration, isIdle bool) []Client {
		return []Client{{1, sockdiag.IdleTimes{Sent: sent, Received: received}, isIdle}}
	}
	user := Work{ServesClient: true, ActiveClients: 1}
	for name, c := range map[string]struct {
		sample func(now time.Time) Activity
		want   Work
	}{
		"idle pool": {func(time.Time) Activity {
			return Activity{
				Clients: client(time.Hour, time.Hour, true), LastClient: switchedAt, LastOutgoing: switchedAt,
			}
		}, Work{}},
		"silent subscriber": {func(time.Time) Activity {
			return Activity{Clients: client(time.Hour, time.Hour, false)}
		}, user},
		"one keepalive": {func(now time.Time) Activity { return Activity{Connects: now.Unix() / 1004} }, Work{}},
		"worker": {func(now time.Time) Activity {
			return Activity{LastOutgoing: now}
		}, Work{CallsServices: true}},
		"brief connections": {func(now time.Time) Activity {
			return Activity{Connects: now.Unix()}
		}, Work{CallsServices: true}},
		"relayed stream": {func(now time.Time) Activity {
			return Activity{Clients: client(0, time.Hour, false), LastClient: now, LastOutgoing: now}
		}, user},
		"requests over TLS": {func(now time.Time) Activity {
			return Activity{Clients: client(0, 0, true), LastClient: now}
		}, user},
		"moving clients": {func(now time.Time) Activity {
			return Activity{Clients: client(0, 0, false), LastOutgoing: now, Moved: now.Unix()}
		}, Work{ActiveClients: 1}},
		"stream beside them": {func(now time.Time) Activity {
			return Activity{Clients: client(0, time.Hour, false), Moved: now.Unix()}
		}, user},
		"look during a swap": {func(time.Time) Activity {
			return Activity{MayLackClients: true}
		}, Work{ActiveClients: 1}},
		"QUIC":                 {func(now time.Time) Activity { return Activity{LastDatagram: now} }, user},
		"QUIC without clients": {func(time.Time) Activity { return Activity{LastDatagram: switchedAt} }, Work{}},
	} {
		var m WorkMeter
		for second := range 6 {
			now := switchedAt.Add(time.Duration(second) * time.Second)
			m = m.Updated(c.sample(now), switchedAt, now)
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
			Local:     netip.AddrPortFrom(netip.IPv6Loopback(), c.port),
			IdleTimes: sockdiag.IdleTimes{Sent: time.Hour, Received: time.Hour + c.serverLead},
			Segments:  sockdiag.Segments{In: c.segments, Out: 1}, BytesIn: c.bytes,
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
	if clients, scrapers := ActivityOf(s, nil, time.Now()).Clients,
		ActivityOf(s, []uint16{port}, time.Now()).Clients; len(clients) != 1 || len(scrapers) != 0 {
		t.Errorf("got %v, and %v on a port of metrics; want one client, and none", clients, scrapers)
	}
}

func TestPeersKeepTheLowestPortsAndLimitTheirReads(t *testing.T) {
	var p Peers
	reads := 0
	connect := func(second int64, port uint16) {
		p.RecordConnect(time.Unix(second, 0), func() netip.AddrPort {
			reads++
			return netip.AddrPortFrom(netip.IPv6Loopback(), port)
		})
	}
	for port := range uint16(1000) {
		connect(1, 40000+port)
	}
	connect(2, 8500)
	if seen := p.Seen(); reads != maxReadsPerSecond+1 || len(seen.Ports) != maxPorts || seen.Ports[0] != 8500 ||
		seen.Connects != int64(reads) {
		t.Errorf("after %d reads: %+v", reads, seen)
	}
}
