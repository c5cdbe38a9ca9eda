// Command function calls syscall.Getpeername.
package main

import (
	"syscall"

	"hotupgrade.io/tests/servers/peers"
)

func main() {
	peers.ServeDescriptors(func(fd uintptr) int {
		peer, _ := syscall.Getpeername(int(fd))
		return peer.(*syscall.SockaddrInet6).Port
	})
}
