package hostname

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"
)

const (
	// The alias has as many bytes as an IPv4 address.
	alias = "\xc0\x0c\x00\x05\x00\x01\x00\x00\x00\x1e\x00\x04\x02lb\x00"
	four  = "\x02lb\x00\x00\x01\x00\x01\x00\x00\x00\x1e\x00\x04\xc0\x00\x02\x07"
	six   = "\xc0\x0c\x00\x1c\x00\x01\x00\x00\x00\x1e\x00\x10" +
		"\x20\x01\x0d\xb8\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x07"
)

// answerTo knows only api.example.test.
func answerTo(query []byte) []byte {
	answer := slices.Clone(query)
	answer[2] |= 0x80
	switch {
	case bytes.HasSuffix(query, []byte("\x03api\x07example\x04test\x00\x00\x01\x00\x01")):
		answer[7] = 2
		return append(answer, alias+four...)
	case bytes.HasSuffix(query, []byte("\x03api\x07example\x04test\x00\x00\x1c\x00\x01")):
		answer[7] = 1
		return append(answer, six...)
	}
	answer[3] = noSuchName
	return answer
}

func failure(query []byte) []byte {
	answer := slices.Clone(query)
	answer[3] = 2
	return answer
}

func server(t *testing.T, answer func([]byte) []byte) netip.AddrPort {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	go func() {
		query := make([]byte, maxMessageBytes)
		for size, from, err := socket.ReadFrom(query); err == nil; size, from, err = socket.ReadFrom(query) {
			_, _ = socket.WriteTo(answer(query[:size]), from)
		}
	}()
	return socket.LocalAddr().(*net.UDPAddr).AddrPort()
}

func TestLookupAsksTheHostsFileAndThenEachServer(t *testing.T) {
	r := parse("192.0.2.1 first Second\r\n# 192.0.2.2 none\n", "search other.test example.test.\n")
	r.Servers = []netip.AddrPort{server(t, failure), server(t, answerTo)}
	const both = "[192.0.2.7 2001:db8::7]"
	for name, want := range map[string]string{
		"second": "[192.0.2.1]", "api.example.test": both, "api.example.test.": both, "api": both, "api.": "[]",
		"none": "[]", "a..b": "[]",
	} {
		if found, err := r.Lookup(name); err != nil || fmt.Sprint(found) != want {
			t.Errorf("%s: got %v, %v; want %s", name, found, err, want)
		}
	}
	r.Servers = r.Servers[:1]
	if _, err := r.Lookup("api.example.test"); err == nil {
		t.Error("a server's failure counts as a name without addresses")
	}
}

func TestServersComeFromResolvConf(t *testing.T) {
	r := parse("", "nameserver 192.0.2.53 # first\nnameserver 2001:db8::53\nnameserver\noptions ndots:5\n")
	if got := fmt.Sprint(r.Servers); got != "[192.0.2.53:53 [2001:db8::53]:53]" {
		t.Errorf("got %s", got)
	}
}

func TestCutOrForeignAnswerGivesNoAddress(t *testing.T) {
	query, _ := encodeQuery(1, "api.example.test", typeA)
	answer := answerTo(query)
	for size := range answer {
		if found, _ := decodeAnswer(query, answer[:size]); found != nil {
			t.Errorf("%d bytes give %v", size, found)
		}
	}
	answer[0]++
	if _, err := decodeAnswer(query, answer); err == nil {
		t.Error("the answer to another query is accepted")
	}
}
