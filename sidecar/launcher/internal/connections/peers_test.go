package connections

import (
	"net"
	"os"
	"slices"
	"testing"
)

// service returns a port, and a function that makes a short connection to it.
func service(t *testing.T) (port uint16, call func()) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return uint16(listener.Addr().(*net.TCPAddr).Port), func() {
		client, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_ = client.Close()
	}
}

func TestClosedConnectionsCountOnlyForNewDestinationsDuringTheStart(t *testing.T) {
	var peers, later Peers
	earlier, callEarlier := service(t)
	own, callOwn := service(t)
	callEarlier()
	peers.CountClosed()
	later.CountClosed()()
	callEarlier()
	callOwn()
	app := func() Server { return Server{PIDs: []int{os.Getpid()}} }
	peers.Count(app)
	later.Count(app)
	if ports := peers.Seen().Ports; !slices.Contains(ports, own) || slices.Contains(ports, earlier) {
		t.Errorf("ports %v, want %d and not %d", ports, own, earlier)
	}
	if ports := later.Seen().Ports; slices.Contains(ports, own) {
		t.Errorf("ports %v after the start, want none that is closed", ports)
	}
}
