package netfd

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/procfs"
)

// Servers trust a peer by where it comes from: by its address (pg_hba.conf, Redis' protected mode), or by
// its user (unix(7), SO_PEERCRED). Who connects on behalf of another must not lend him a better name.

var errTrusted = errors.New("the server would take it for somebody whom it trusts more")

// ConnectOnBehalf begins to connect a TCP socket to where the client, an accepted connection, came to. The
// server sees that very address as the source: the client's own takes CAP_NET_ADMIN and a route back
// (ip(7), IP_TRANSPARENT). Loopback it sees only where the client came from there.
func ConnectOnBehalf(client, fd int) error {
	to, err := unix.Getsockname(client)
	if err != nil {
		return err
	}
	from, err := unix.Getpeername(client)
	if err != nil {
		return err
	}
	if !isLoopback(from) {
		from = to
		if isLoopback(to) { // what came from outside was sent there by a rule of the firewall's
			return errTrusted
		}
	}
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 0) // an IPv4 client of [::]
	if err := unix.Bind(fd, anyPort(from)); err != nil {
		return err
	}
	if err := unix.Connect(fd, to); err != nil && !errors.Is(err, unix.EINPROGRESS) {
		return err
	}
	return nil
}

func isLoopback(a unix.Sockaddr) bool { return ipOf(a).IsLoopback() }

func ipOf(a unix.Sockaddr) netip.Addr {
	switch a := a.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrFrom4(a.Addr)
	case *unix.SockaddrInet6:
		return netip.AddrFrom16(a.Addr).Unmap()
	}
	return netip.Addr{}
}

func anyPort(a unix.Sockaddr) unix.Sockaddr {
	switch a := a.(type) {
	case *unix.SockaddrInet4:
		return &unix.SockaddrInet4{Addr: a.Addr}
	case *unix.SockaddrInet6:
		return &unix.SockaddrInet6{Addr: a.Addr, ZoneId: a.ZoneId}
	}
	return a
}

// ConnectUnixOnBehalf connects a Unix socket to the path as the user and the group of the client, an
// accepted connection. What is sent must go with the credentials, where there are any: a server may ask for
// those of each message (SO_PASSCRED).
func ConnectUnixOnBehalf(client, fd int, path string, timeout time.Duration) (credentials []byte, err error) {
	who, err := unix.GetsockoptUcred(client, unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return nil, err
	}
	connect := func() error { return unix.Connect(fd, &unix.SockaddrUnix{Name: path}) }
	if int(who.Uid) == os.Geteuid() && int(who.Gid) == os.Getegid() {
		return nil, untilRoom(timeout, connect)
	}
	who.Pid = int32(os.Getpid()) // another's is not ours to tell
	return unix.UnixCredentials(who), untilRoom(timeout, func() error {
		return as(who, nil, func() error { // nobody keeps a thread while he waits
			procfs.SetFileUser(os.Getuid(), os.Getgid()) // it was let through to the socket when it connected
			return connect()
		})
	})
}

// DialUnixAs connects to path as somebody whom the server takes its peer for, and who must be let through to the socket at
// public.
func DialUnixAs(who procfs.Credentials, public, path string, timeout time.Duration) (*os.File, error) {
	fd, _, err := openUnix(path)
	if err != nil {
		return nil, err
	}
	if err := connectUnixAs(fd, who, public, path, timeout); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), path), nil
}

func connectUnixAs(fd int, who procfs.Credentials, public, path string, timeout time.Duration) error {
	address := &unix.SockaddrUnix{Name: path}
	if who.UID == os.Geteuid() && who.GID == os.Getegid() {
		return untilRoom(timeout, func() error { return unix.Connect(fd, address) })
	}
	return untilRoom(timeout, func() error {
		return as(&unix.Ucred{Uid: uint32(who.UID), Gid: uint32(who.GID)}, who.Groups, func() error {
			if err := unix.Faccessat(unix.AT_FDCWD, public, unix.W_OK, unix.AT_EACCESS); err != nil {
				return err
			}
			procfs.SetFileUser(os.Getuid(), os.Getgid())
			return unix.Connect(fd, address)
		})
	})
}

// as does something as another user, by this thread alone.
func as(who *unix.Ucred, its []int, do func() error) error {
	groups, err := unix.Getgroups()
	if err != nil {
		return err
	}
	runtime.LockOSThread()
	uid, gid := os.Geteuid(), os.Getegid()
	if err := procfs.SetGroups(its); err != nil {
		runtime.UnlockOSThread()
		return errors.Join(errTrusted, err)
	}
	err = errors.Join(procfs.SetEffective(unix.SYS_SETRESGID, int(who.Gid)), procfs.SetEffective(unix.SYS_SETRESUID, int(who.Uid)))
	if err == nil {
		err = do()
	} else {
		err = errors.Join(errTrusted, err)
	}
	// The user first: only root may change the groups.
	back := errors.Join(procfs.SetEffective(unix.SYS_SETRESUID, uid), procfs.SetEffective(unix.SYS_SETRESGID, gid), procfs.SetGroups(groups))
	if back == nil {
		runtime.UnlockOSThread() // else it ends with the goroutine
	}
	return errors.Join(err, back)
}
