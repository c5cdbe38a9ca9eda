package listeners

import (
	"net/netip"
	"slices"
	"testing"

	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockaddr"
	"hotupgrade.io/launcher/internal/sockdiag"
	"hotupgrade.io/launcher/internal/steer"
)

func packetBetween(source, destination netip.Addr) []byte {
	if source.Is4() {
		packet := remotePacket(destination)
		copy(packet[12:], source.AsSlice())
		return packet
	}
	packet := make([]byte, 64)
	packet[0] = 0x60
	copy(packet[8:], slices.Concat(source.AsSlice(), destination.AsSlice()))
	return packet
}

func TestProgramAndForwardingAgreeOnWhoIsAnOwnCaller(t *testing.T) {
	for _, c := range []struct {
		source, destination string
		from                steer.Callers
	}{
		{"127.0.0.1", "127.0.0.1", steer.Loopback},
		{"::1", "::1", steer.Loopback},
		{"10.1.2.3", "10.1.2.3", steer.Local}, // also Linkerd
		{"fd00::1", "fd00::1", steer.Local},
		{"127.0.0.6", "10.1.2.3", steer.Remote}, // Istio
		{"::6", "fd00::1", steer.Remote},
		{"10.1.2.4", "10.1.2.3", steer.Remote},
		{"fd01::1", "fd00::1", steer.Remote},
		{"10.1.2.4", "127.0.0.1", steer.Remote}, // a firewall rule has redirected it
	} {
		source, destination := netip.MustParseAddr(c.source), netip.MustParseAddr(c.destination)
		for _, callers := range []steer.Callers{steer.Nobody, steer.Loopback, steer.Local, steer.Remote, steer.Remote | steer.Loopback, steer.Remote | steer.Local} {
			code := steer.ProgramWithCallers([]steer.Share{{Indexes: []int{0}}}, nil, callers, 1)
			steered, forwarded := interpret(code, packetBetween(source, destination), 0) == 1, callers.Include(source, destination)
			if want := callers&c.from == c.from; steered != want || forwarded != want {
				t.Errorf("%v to %v with callers %d: steered %v, forwarded %v, want %v", source, destination, callers, steered, forwarded, want)
			}
		}
	}
}

func TestOwnCallersReachOnlyAProcessThatIsNew(t *testing.T) {
	const waits, reaches = 1, 2
	for state, want := range map[protocol.ProcessState]int{
		protocol.ProcessStarting: reaches, protocol.ProcessListening: reaches, protocol.ProcessWarm: waits, protocol.ProcessDraining: waits,
	} {
		order := []*slot{{parking: parkingRequired, admits: steer.Local}, {parking: parkingCallers}, {owner: &Owner{State: state}, listening: true}}
		if callers, index := callersTarget(order); callers != steer.Local || index != want {
			t.Errorf("beside a process that is %s, callers %d go to member %d, want %d", state, callers, index, want)
		}
	}
}

func TestCallersWaitIfARelayMayBeAmongThem(t *testing.T) {
	const proxy, user = 1337, 1000
	socket := func(owner uint32, local string, remote ...string) []sockdiag.Socket {
		s := sockdiag.Socket{User: owner, Local: netip.MustParseAddrPort(local)}
		for _, address := range remote {
			s.Remote = netip.MustParseAddrPort(address)
		}
		return []sockdiag.Socket{s}
	}
	istio, pgbouncer := socket(proxy, "0.0.0.0:15006"), socket(user, "[::]:6432")
	anywhere := []sockaddr.Address{{IP: netip.IPv4Unspecified(), Port: 5432}}
	inside := []sockaddr.Address{{IP: netip.IPv6Loopback(), Port: 5432}, {Kind: sockaddr.UnixStream, Path: "/run/app"}}
	for name, c := range map[string]struct {
		others, connected []sockdiag.Socket
		app               []sockaddr.Address
		want              steer.Callers
	}{
		"no sidecar listens":        {nil, nil, inside, steer.Local},
		"a relay":                   {pgbouncer, nil, anywhere, steer.Nobody},
		"a relay behind a mesh":     {slices.Concat(istio, pgbouncer), nil, anywhere, steer.Nobody},
		"a mesh":                    {istio, socket(proxy, "127.0.0.6:40000", "10.1.2.3:5432"), anywhere, steer.Loopback},
		"a mesh and an own caller":  {istio, socket(user, "127.0.0.1:40000", "127.0.0.1:5432"), anywhere, steer.Loopback},
		"a mesh that calls itself":  {istio, socket(proxy, "127.0.0.1:40000", "127.0.0.1:15000"), anywhere, steer.Loopback},
		"a mesh that uses loopback": {istio, socket(proxy, "127.0.0.1:40000", "127.0.0.1:5432"), anywhere, steer.Nobody},
		"a mesh that has only that": {istio, nil, inside, steer.Nobody},
	} {
		if got, why := callersBeside(c.others, c.connected, c.app); got != c.want || (why != "") != (got == steer.Nobody) {
			t.Errorf("%s: got callers %d (%q), want %d", name, got, why, c.want)
		}
	}
}
