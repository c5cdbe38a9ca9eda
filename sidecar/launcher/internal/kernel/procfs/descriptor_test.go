package procfs

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSocketsOfReportsUnreadableProcess(t *testing.T) {
	var files unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	none := unix.Rlimit{Max: files.Max}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &none); err != nil {
		t.Fatal(err)
	}
	_, all := SocketsOf([]int{os.Getpid()})
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	if all {
		t.Error("all is true although no descriptor was free")
	}
	if _, all := SocketsOf([]int{1 << 30}); !all {
		t.Error("all is false for a process that does not exist")
	}
}
