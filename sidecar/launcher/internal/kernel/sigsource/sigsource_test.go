package sigsource

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestOnlySignalsFromOtherProcessesAreReceived(t *testing.T) {
	children, limits := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(children, unix.SIGCHLD)
	signal.Notify(limits, unix.SIGXFSZ)
	fd, err := Open(unix.SIGXFSZ, unix.SIGCHLD, unix.SIGURG, 34)
	if err != nil {
		t.Fatal(err)
	}
	limit := unix.Rlimit{}
	if err := unix.Getrlimit(unix.RLIMIT_FSIZE, &limit); err != nil {
		t.Fatal(err)
	}
	file, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	small := unix.Rlimit{Cur: 1, Max: limit.Max}
	if err := unix.Setrlimit(unix.RLIMIT_FSIZE, &small); err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteAt([]byte("x"), 10) // the kernel sends SIGXFSZ
	if restored := unix.Setrlimit(unix.RLIMIT_FSIZE, &limit); restored != nil || !errors.Is(err, unix.EFBIG) {
		t.Fatal(restored, err)
	}
	<-limits // an earlier signal.Notify still receives signals from the kernel
	var received []byte
	// SIGCHLD is first, because the kernel would merge it with the one for the exit of an earlier kill(1).
	for _, s := range []unix.Signal{unix.SIGCHLD, 34, unix.SIGXFSZ, unix.SIGURG} {
		if err := exec.Command("kill", "-"+strconv.Itoa(int(s)), strconv.Itoa(os.Getpid())).Run(); err != nil {
			t.Fatal(err)
		}
		next := make([]byte, 8)
		for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Millisecond) {
			if n, err := unix.Read(fd, next); err == nil {
				received = append(received, next[:n]...)
				break
			}
		}
	}
	if !slices.Equal(received, []byte{byte(unix.SIGCHLD), 34, byte(unix.SIGXFSZ), byte(unix.SIGURG)}) {
		t.Errorf("received %v", received)
	}
	<-children // each kill(1) has exited
}
