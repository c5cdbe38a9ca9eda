package sdnotify

import (
	"bytes"
	"os"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/sockets/netfd"
)

// send sends a message from this process.
func send(t *testing.T, to *Socket, text string, files ...int) {
	t.Helper()
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	var rights []byte
	if len(files) > 0 {
		rights = unix.UnixRights(files...)
	}
	if err := unix.Sendmsg(fd, []byte(text), rights, &unix.SockaddrUnix{Name: to.name}, 0); err != nil {
		t.Fatal(err)
	}
}

func listen(t *testing.T) *Socket {
	t.Helper()
	s, err := Listen()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// drain handles the queued messages in this goroutine.
func drain(s *Socket, handle func(Message)) {
	s.handle = handle
	s.Drain()
}

func TestMessageHasSenderAndDescriptors(t *testing.T) {
	s := listen(t)
	one, _ := socketPair(t)
	send(t, s, "FDSTORE=1", one, one)
	got := 0
	drain(s, func(m Message) {
		got++
		if m.PID != os.Getpid() || string(m.Text) != "FDSTORE=1" || len(m.Files) != 2 {
			t.Errorf("got %+v, want FDSTORE=1 from this process with 2 descriptors", m)
		}
		netfd.CloseAll(m.Files)
	})
	if got != 1 {
		t.Errorf("got %d messages, want 1", got)
	}
}

func TestOversizedMessageIsDropped(t *testing.T) {
	s := listen(t)
	send(t, s, string(make([]byte, MaxBytes+1)))
	send(t, s, "READY=1")
	var got []string
	drain(s, func(m Message) { got = append(got, string(m.Text)) })
	if len(got) != 1 || got[0] != "READY=1" {
		t.Errorf("got %q, want only READY=1", got)
	}
}

func TestServeHandlesMessagesUntilClose(t *testing.T) {
	s, received := listen(t), make(chan string, 1)
	s.Serve(func(m Message) { received <- string(m.Text) })
	send(t, s, "READY=1")
	if got := <-received; got != "READY=1" {
		t.Errorf("got %q, want READY=1", got)
	}
	isServing := func() bool {
		stacks := make([]byte, 1<<20)
		return bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("(*Socket).Serve"))
	}
	if !isServing() {
		t.Fatal("found no goroutine of Serve before Close")
	}
	s.Close()
	for deadline := time.Now().Add(time.Minute); isServing(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the goroutine of Serve still runs after Close")
		}
	}
}

// The launcher closes the socket with its lock held, and the handler takes that lock.
func TestCloseDoesNotWaitForHandler(t *testing.T) {
	s := listen(t)
	entered, release, closed := make(chan struct{}), make(chan struct{}), make(chan struct{})
	defer close(release)
	s.Serve(func(Message) {
		close(entered)
		<-release
	})
	send(t, s, "STATUS=busy")
	<-entered
	go func() {
		s.Close()
		close(closed)
	}()
	select {
	case <-closed:
	case <-time.After(time.Minute):
		t.Fatal("Close waits for the handler")
	}
}
