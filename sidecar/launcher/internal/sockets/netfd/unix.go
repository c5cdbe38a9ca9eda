// Package netfd opens and connects sockets as files that use the runtime's poller. It replaces package net, which with
// its resolver would be a quarter of the binary. Every page of the binary that is touched costs memory in every pod.
//
// A function that fails closes what it opened. A function that takes over a descriptor owns it from then on.
package netfd

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/sockets/sockaddr"
)

// openUnix opens a Unix stream socket, and returns it with the address for path.
func openUnix(path string) (int, *unix.SockaddrUnix, error) {
	if err := sockaddr.CheckPathLength(path); err != nil {
		return -1, nil, err
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	return fd, &unix.SockaddrUnix{Name: path}, err
}

// ListenUnix binds the path, and listens.
func ListenUnix(path string, backlog int) (*os.File, error) {
	fd, address, err := openUnix(path)
	if err != nil {
		return nil, err
	}
	if err = unix.Bind(fd, address); err == nil {
		err = unix.Listen(fd, backlog)
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), path), nil
}

// AcceptUnix waits for a peer.
func AcceptUnix(listener *os.File) (*os.File, error) {
	raw, err := listener.SyscallConn()
	if err != nil {
		return nil, err
	}
	var fd int
	waitErr := raw.Read(func(listenerFD uintptr) bool {
		fd, _, err = unix.Accept4(int(listenerFD), unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK)
		return !errors.Is(err, unix.EAGAIN)
	})
	err = errors.Join(waitErr, err)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "peer"), nil
}

// AcceptWaiting accepts a pending connection. It returns an error if there is none.
func AcceptWaiting(listener *os.File) (*os.File, error) {
	raw, err := listener.SyscallConn()
	if err != nil {
		return nil, err
	}
	var fd int
	failed := raw.Control(func(listenerFD uintptr) {
		fd, _, err = unix.Accept4(int(listenerFD), unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK)
	})
	err = errors.Join(failed, err)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "peer"), nil
}

// DialUnix connects to path. If the listener's queue is full, it retries until the timeout expires.
func DialUnix(path string, timeout time.Duration) (*os.File, error) {
	fd, address, err := openUnix(path)
	if err != nil {
		return nil, err
	}
	if err := retryWhileFull(timeout, func() error { return unix.Connect(fd, address) }); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), path), nil
}

// retryWhileFull retries connect while the listener's queue is full (EAGAIN). Unlike with TCP, there is no event to
// poll for.
func retryWhileFull(timeout time.Duration, connect func() error) error {
	for deadline := time.Now().Add(timeout); ; time.Sleep(10 * time.Millisecond) {
		err := connect()
		if !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EINTR) || time.Now().After(deadline) {
			return err
		}
	}
}

// PeerCredentials returns the credentials of the peer; see SO_PEERCRED in unix(7).
func PeerCredentials(peer *os.File) (*unix.Ucred, error) {
	raw, err := peer.SyscallConn()
	if err != nil {
		return nil, err
	}
	var credentials *unix.Ucred
	cerr := raw.Control(func(fd uintptr) {
		credentials, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	return credentials, errors.Join(cerr, err)
}
