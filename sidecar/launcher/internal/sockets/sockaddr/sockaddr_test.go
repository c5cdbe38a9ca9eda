package sockaddr

import (
	"net/netip"
	"testing"

	"hotupgrade.io/launcher/internal/sockets/sockaddr/sockaddrtest"
)

func TestParseSockaddrReadsBothFamilies(t *testing.T) {
	for want, raw := range map[string][]byte{
		"127.0.0.1:8080": sockaddrtest.Inet4(8080, [4]byte{127, 0, 0, 1}),
		"0.0.0.0:80":     sockaddrtest.Inet4(80, [4]byte{}),
		"[::1]:8080":     sockaddrtest.Inet6(8080, 1),
		"[::]:443":       sockaddrtest.Inet6(443, 0)[:24],
	} {
		got, err := Parse(raw)
		if err != nil || got.String() != want {
			t.Errorf("got %v, %v; want %s", got, err, want)
		}
	}
}

func TestParseSockaddrReadsPathsAndAbstractNames(t *testing.T) {
	for want, raw := range map[string][]byte{
		"unix:/x":    {1, 0, '/', 'x'},
		"unix:x/y":   {1, 0, 'x', '/', 'y', 0, 'z'},
		"unix:@name": {1, 0, 0, 'n', 'a', 'm', 'e'},
	} {
		got, err := Parse(raw)
		if err != nil || got.String() != want {
			t.Errorf("got %v, %v; want %s", got, err, want)
		}
	}
}

func TestParseSockaddrRejectsUnsupportedAddresses(t *testing.T) {
	for name, raw := range map[string][]byte{
		"empty":                            nil,
		"one byte":                         {2},
		"short inet4":                      sockaddrtest.Inet4(1, [4]byte{})[:8],
		"short inet6":                      sockaddrtest.Inet6(1, 0)[:20],
		"unix, unnamed":                    {1, 0},
		"unix, a name with a NUL in it":    {1, 0, 0, 'x', 0, 'y'},
		"unix, a path like a name":         {1, 0, '@', 'x'},
		"unix, an empty abstract name":     {1, 0, 0},
		"unix, more than a sockaddr holds": append([]byte{1, 0}, make([]byte, 200)...),
	} {
		if got, err := Parse(raw); err == nil {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestAddressesOverlapIfOnePacketMatchesBoth(t *testing.T) {
	at := func(text string) Address {
		address := netip.MustParseAddrPort(text)
		return Address{IP: address.Addr(), Port: address.Port()}
	}
	only6, udp, device := at("[::]:80"), at("0.0.0.0:80"), at("0.0.0.0:80")
	only6.V6Only, udp.Kind, device.Device = true, UDP, "eth0"
	other := device
	other.Device = "eth1"
	for _, c := range []struct {
		a, b Address
		want bool
	}{
		{at("[::]:80"), at("0.0.0.0:80"), true},
		{at("[::]:80"), at("10.0.0.1:80"), true},
		{at("[::]:80"), at("[fd00::1]:80"), true},
		{at("[::]:80"), only6, true},
		{at("0.0.0.0:80"), at("127.0.0.1:80"), true},
		{at("0.0.0.0:80"), at("[::ffff:127.0.0.1]:80"), true},
		{at("0.0.0.0:80"), device, true},
		{at("0.0.0.0:80"), at("0.0.0.0:80"), false}, // one group
		{at("0.0.0.0:80"), at("0.0.0.0:81"), false},
		{at("0.0.0.0:80"), at("[::1]:80"), false},
		{at("0.0.0.0:80"), only6, false},
		{at("0.0.0.0:80"), udp, false},
		{at("127.0.0.1:80"), at("127.0.0.2:80"), false},
		{device, other, false},
		{Address{Kind: UnixStream, Path: "/a"}, Address{Kind: UnixStream, Path: "/b"}, false},
	} {
		if c.a.Overlaps(c.b) != c.want || c.b.Overlaps(c.a) != c.want {
			t.Errorf("%+v and %+v: want %v", c.a, c.b, c.want)
		}
	}
}

func FuzzParseSockaddr(f *testing.F) {
	f.Add(sockaddrtest.Inet4(80, [4]byte{1, 2, 3, 4}))
	f.Add(sockaddrtest.Inet6(80, 1))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if a, err := Parse(raw); err == nil && a.Sockaddr() == nil {
			t.Fatal("Sockaddr returned nil for a parsed address")
		}
	})
}
