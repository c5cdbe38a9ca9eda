package sockdiag

import (
	"net"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"
)

func TestEstablishedConnectionsAreListedWithPortAndInode(t *testing.T) {
	for address, family := range map[string]int{"127.0.0.1:0": unix.AF_INET, "[::1]:0": unix.AF_INET6} {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		client, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		seen := map[uint64]uint16{} // by inode: connections to different addresses may share a port
		if err := EachEstablished(family, func(inode uint64, port uint16) { seen[inode] = port }); err != nil {
			t.Fatal(err)
		}
		port := netip.MustParseAddrPort(client.LocalAddr().String()).Port()
		if inode := inodeOf(t, client.(*net.TCPConn)); seen[inode] != port {
			t.Errorf("%s: inode %d has port %d, want %d", address, inode, seen[inode], port)
		}
	}
}

func inodeOf(t *testing.T, connection *net.TCPConn) uint64 {
	t.Helper()
	raw, err := connection.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var stat unix.Stat_t
	if failed := raw.Control(func(fd uintptr) { err = unix.Fstat(int(fd), &stat) }); failed != nil || err != nil {
		t.Fatal(failed, err)
	}
	return stat.Ino
}
