package sockaddr

import (
	"net/netip"
	"os"
	"testing"
)

func TestExclusionCoversMatchingAddresses(t *testing.T) {
	at := func(text string) Address {
		p := netip.MustParseAddrPort(text)
		return Address{IP: p.Addr(), Port: p.Port()}
	}
	for _, c := range []struct {
		text string
		a    Address
		want bool
	}{
		{"9090", at("0.0.0.0:9090"), true},
		{"9090", at("[::1]:9090"), true},
		{"9090", at("0.0.0.0:9091"), false},
		{"80,9000-9099", at("0.0.0.0:9099"), true},
		{"80,9000-9099", at("0.0.0.0:9100"), false},
		{"127.0.0.1", at("127.0.0.1:80"), true},
		{"127.0.0.1", at("127.0.0.2:80"), false},
		{"127.0.0.1:9090", at("127.0.0.1:9090"), true},
		{"127.0.0.1:9090", at("0.0.0.0:9090"), false},
		{"[::1]:9090", at("[::1]:9090"), true},
		{"::1", at("[::1]:80"), true},
		{"127.0.0.1:9090", at("[::ffff:127.0.0.1]:9090"), true}, // Java uses IPv6 sockets for IPv4
		{"[::ffff:127.0.0.1]:9090", at("127.0.0.1:9090"), true},
		{"9090", Address{Kind: UnixStream, Path: "/run/x"}, false},
		{"unix:/run/x", Address{Kind: UnixStream, Path: "/run/x"}, true},
		{"unix:/run/x", Address{Kind: UnixStream, Path: "/run/y"}, false},
		{"unix:/run/x", at("0.0.0.0:80"), false},
		{"unix:*", Address{Kind: UnixStream, Path: "/run/x"}, true},
		{"unix:*", Address{Kind: UnixStream, Path: "@x"}, true},
		{"unix:*", at("0.0.0.0:80"), false},
	} {
		var e Exclusions
		if err := e.Set(c.text); err != nil {
			t.Errorf("%s: %v", c.text, err)
		}
		if got := e.Cover(c.a); got != c.want {
			t.Errorf("%s covers %v: %v", c.text, c.a, got)
		}
	}
}

func TestExclusionOfPathFollowsLinks(t *testing.T) {
	folder := t.TempDir()
	if err := os.Mkdir(folder+"/run", 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("run", folder+"/var"); err != nil {
		t.Fatal(err)
	}
	var e Exclusions
	if err := e.Set("unix:" + folder + "/var/x"); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"x": true, "y": false} {
		if got := e.Cover(Address{Kind: UnixStream, Path: folder + "/run/" + name}); got != want {
			t.Errorf("covers %s: %v", name, got)
		}
	}
}

func TestExclusionWithInvalidSyntaxIsRejected(t *testing.T) {
	for _, text := range []string{"", "0", "65536", "http", "90-80", "90-", "1.2.3:80", "127.0.0.1:", "unix:", "80,"} {
		var e Exclusions
		if e.Set(text) == nil {
			t.Errorf("%q was accepted: %v", text, e)
		}
	}
}
