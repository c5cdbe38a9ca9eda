package connections

import (
	"net"
	"os"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

func TestCountAssignsConnectionsToTheirHolder(t *testing.T) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	for range 3 {
		client, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		accepted, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer accepted.Close()
	}
	endpoints := Endpoints{{Family: unix.AF_INET, Port: uint16(listener.Addr().(*net.TCPAddr).Port)}: true}
	own, other := Server{PIDs: []int{os.Getpid()}, Endpoints: endpoints}, Server{Endpoints: endpoints}
	if got := Count([]Server{own}); !slices.Equal(got, []int{3}) {
		t.Errorf("one server: got %v, want [3]", got)
	}
	if got := Count([]Server{own, other}); !slices.Equal(got, []int{3, 0}) {
		t.Errorf("two servers: got %v, want [3 0]", got)
	}
}
