// Command ordinary has the address from accept(2). It can also connect, for which package net calls getpeername(2).
package main

import (
	"net"
	"net/http"
	"os"

	"hotupgrade.io/tests/servers/peers"
)

func main() {
	if len(os.Args) > 2 {
		_, _ = http.Get(os.Args[2])
	}
	peers.Serve(func(c *net.TCPConn) int { return c.RemoteAddr().(*net.TCPAddr).Port })
}
