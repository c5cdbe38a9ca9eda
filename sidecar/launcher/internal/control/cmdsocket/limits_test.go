package cmdsocket

import (
	"bufio"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/sockets/netfd"
)

func TestClientIsRefusedWhenOutOfDescriptors(t *testing.T) {
	listener, err := netfd.ListenUnix(filepath.Join(t.TempDir(), "s"), 4)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	spare := openSpare()
	defer func() { _ = unix.Close(spare) }()
	for range 2 {
		client, err := netfd.DialUnix(listener.Name(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		spare = refuseNext(listener, spare, unix.EMFILE)
		answer, err := bufio.NewReader(client).ReadString('\n')
		if err != nil || !strings.Contains(answer, "Busy") || !strings.Contains(answer, "too many open files") {
			t.Errorf("got %q, %v; want a refusal with the reason", answer, err)
		}
		_ = client.Close()
		if spare == netfd.None {
			t.Error("the spare descriptor was not reopened")
		}
	}
	spare = refuseNext(listener, spare, unix.EMFILE) // must not block if no client waits
}

func TestClientLimit(t *testing.T) {
	for files, want := range map[uint64]int{0: 1, 24: 3, 64: 8, 1024: maxWriters, 1 << 20: maxWriters} {
		if got := clientLimit(maxWriters, files); got != want {
			t.Errorf("with %d open files: got %d clients, want %d", files, got, want)
		}
	}
}
