package config

import (
	"strings"
	"testing"

	"hotupgrade.io/launcher/internal/app/sdnotify"
)

func TestParseListen(t *testing.T) {
	for text, want := range map[string][2]string{
		"http=tcp://0.0.0.0:8080": {"http", "0.0.0.0:8080"},
		"unix:///run/app.sock":    {"unix", "unix:/run/app.sock"},
		"x=unix://@name":          {"x", "unix:@name"},
		"dns=udp://0.0.0.0:53":    {"dns", "udp:0.0.0.0:53"},
		"tcp://[::]:80":           {"tcp", "[::]:80"},
		"a b=tcp://127.0.0.1:1":   {"a b", "127.0.0.1:1"},
	} {
		if got, err := parseListen(text); err != nil || got.Name != want[0] || got.Address.String() != want[1] {
			t.Errorf("%s: got %+v, %v; want %v", text, got, err, want)
		}
	}
}

func TestParseListenExplainsErrors(t *testing.T) {
	for text, want := range map[string]string{
		"8080":                                "names no protocol",
		"sctp://0.0.0.0:1":                    "is no protocol",
		"unix://run/app.sock":                 "is neither an absolute path",
		"unix:///run/../app.sock":             "is neither an absolute path",
		"unix:///":                            "is neither an absolute path",
		"unix://@":                            "is neither an absolute path",
		"unix:///" + strings.Repeat("x", 200): "is longer than",
		"tcp://host:80":                       "is not an IP address",
		"tcp://0.0.0.0:0":                     "is not an IP address",
		"tcp://[fe80::1%eth0]:80":             "is not an IP address",
		"a:b=tcp://0.0.0.0:1":                 "without a colon",
		"=tcp://0.0.0.0:1":                    "without a colon",
		strings.Repeat("x", 256) + "=tcp://[::]:1": "without a colon",
	} {
		if _, err := parseListen(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", text, err, want)
		}
	}
}

func TestListensRejectDuplicateAddress(t *testing.T) {
	var listens Listens
	if err := listens.Set("tcp://[::]:80"); err != nil {
		t.Fatal(err)
	}
	if err := listens.Set("again=tcp://[::]:80"); err == nil {
		t.Error("got no error for the same address under another name")
	}
}

func FuzzParseListen(f *testing.F) {
	for _, seed := range []string{"http=tcp://0.0.0.0:8080", "tcp://[::1]:1", "=://", "x=y=tcp://1.1.1.1:1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if listen, err := parseListen(text); err == nil && !sdnotify.ValidName(listen.Name) {
			t.Errorf("%q: got %+v, want a valid name", text, listen)
		}
	})
}
