package sockopt

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"golang.org/x/sys/unix"
)

// This file handles the network interface that a socket is bound to. SO_BINDTODEVICE sets it by name, and
// SO_BINDTOIFINDEX by index.

var (
	byName  = Option{unix.SOL_SOCKET, unix.SO_BINDTODEVICE}
	byIndex = Option{unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX}
)

// Device returns the name of the interface that the options bind to, or "" for all interfaces.
func Device(options map[Option][]byte) string { return unix.ByteSliceToString(options[byName]) }

// Device returns the interface that the setting binds a socket to. binds reports whether the setting is such an option.
func (s Setting) Device() (name string, binds bool) {
	value := s.Value
	if s.Option == byIndex {
		value, _ = interfaceName(s.Value)
	}
	return unix.ByteSliceToString(value), s.Option == byName || s.Option == byIndex
}

// CheckDevice returns an error if the socket is not bound to the interface that the app chose. Before Linux 5.7,
// binding to an interface requires CAP_NET_RAW.
func CheckDevice(fd int, options map[Option][]byte) error {
	wanted := options[byName]
	if len(wanted) == 0 {
		return nil
	}
	has, err := getOption(fd, byName)
	if err == nil && !bytes.Equal(bytes.TrimRight(has, "\x00"), bytes.TrimRight(wanted, "\x00")) {
		err = unix.EPERM
	}
	if err != nil {
		return fmt.Errorf("cannot bind a socket to the interface %s: %w", Device(options), err)
	}
	return nil
}

// interfaceName converts a value of SO_BINDTOIFINDEX to one of SO_BINDTODEVICE. It returns the kernel's error if the
// interface does not exist.
func interfaceName(value []byte) (name []byte, err error) {
	if len(value) < 4 {
		return nil, unix.EINVAL
	}
	index := binary.NativeEndian.Uint32(value)
	if index == 0 {
		return []byte{0}, nil
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	request, err := unix.NewIfreq("x") // the kernel overwrites the name; see netdevice(7)
	if err != nil {
		return nil, err
	}
	request.SetUint32(index)
	if err := unix.IoctlIfreq(fd, unix.SIOCGIFNAME, request); err != nil {
		return nil, err
	}
	return []byte(request.Name()), nil
}
