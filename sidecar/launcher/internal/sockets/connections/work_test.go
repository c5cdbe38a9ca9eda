package connections

import (
	"net/netip"
	"testing"
	"time"
)

func TestWorkOfAnOldProcess(t *testing.T) {
	flip := time.Unix(1000, 0)
	for name, c := range map[string]struct {
		look func(now time.Time) Activity
		want Work
	}{
		"idle pool":         {func(time.Time) Activity { return Activity{User: flip, Request: flip, Outgoing: flip} }, Work{}},
		"one keepalive":     {func(now time.Time) Activity { return Activity{Connects: now.Unix() / 1004} }, Work{}},
		"worker":            {func(now time.Time) Activity { return Activity{Outgoing: now} }, Work{Talks: true}},
		"brief connections": {func(now time.Time) Activity { return Activity{Connects: now.Unix()} }, Work{Talks: true}},
		"relayed stream":    {func(now time.Time) Activity { return Activity{User: now, Request: flip, Outgoing: now} }, Work{}},
		"cache":             {func(now time.Time) Activity { return Activity{User: now, Request: now} }, Work{Serves: true}},
		"moving clients":    {func(now time.Time) Activity { return Activity{Request: now, Outgoing: now, Moved: now.Unix()} }, Work{}},
	} {
		var m WorkMeter
		for second := range 6 {
			now := flip.Add(time.Duration(second) * time.Second)
			m = m.After(c.look(now), now)
		}
		if m.Work != c.want {
			t.Errorf("%s: got %+v, want %+v", name, m.Work, c.want)
		}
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
