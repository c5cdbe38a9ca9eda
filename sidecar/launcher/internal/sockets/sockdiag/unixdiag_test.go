package sockdiag

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestIsUnixDatagram(t *testing.T) {
	for kind, want := range map[int]bool{unix.SOCK_DGRAM: true, unix.SOCK_SEQPACKET: false, unix.SOCK_STREAM: false} {
		fd, err := unix.Socket(unix.AF_UNIX, kind|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(fd)
		var there unix.Stat_t
		if err := unix.Fstat(fd, &there); err != nil {
			t.Fatal(err)
		}
		if got := IsUnixDatagram(there.Ino); got != want {
			t.Errorf("type %d: %v", kind, got)
		}
	}
	if IsUnixDatagram(1) {
		t.Error("IsUnixDatagram is true for a socket that does not exist")
	}
}

func FuzzDiagName(f *testing.F) {
	f.Add([]byte{8, 0, 0, 0, '/', 'x', 0, 0})
	f.Add([]byte{3, 0, 0, 0})
	f.Add([]byte{4, 0, 1, 0, 6, 0, 0, 0, 0, 'n'})
	f.Fuzz(func(_ *testing.T, raw []byte) { _ = diagName(raw) })
}
