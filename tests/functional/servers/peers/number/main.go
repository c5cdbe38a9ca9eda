// Command number makes the call by its number, as golang.org/x/sys/unix does.
package main

import (
	"encoding/binary"
	"syscall"
	"unsafe"

	"hotupgrade.io/tests/servers/peers"
)

func main() {
	peers.ServeDescriptors(func(fd uintptr) int {
		var address [syscall.SizeofSockaddrAny]byte
		length := uint32(len(address))
		_, _, _ = syscall.RawSyscall(syscall.SYS_GETPEERNAME, fd, uintptr(unsafe.Pointer(&address)), uintptr(unsafe.Pointer(&length)))
		return int(binary.BigEndian.Uint16(address[2:]))
	})
}
