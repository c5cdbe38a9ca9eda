// Package sockaddrtest writes socket addresses as an app passes them to the kernel, for tests.
package sockaddrtest

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

// Inet4 returns a struct sockaddr_in; see ip(7).
func Inet4(port uint16, ip [4]byte) []byte {
	raw := make([]byte, unix.SizeofSockaddrInet4)
	binary.NativeEndian.PutUint16(raw, unix.AF_INET)
	binary.BigEndian.PutUint16(raw[2:], port)
	copy(raw[4:], ip[:])
	return raw
}

// Inet6 returns a struct sockaddr_in6 whose address is zero except for its last byte; see ipv6(7).
func Inet6(port uint16, last byte) []byte {
	raw := make([]byte, unix.SizeofSockaddrInet6)
	binary.NativeEndian.PutUint16(raw, unix.AF_INET6)
	binary.BigEndian.PutUint16(raw[2:], port)
	raw[23] = last
	return raw
}
