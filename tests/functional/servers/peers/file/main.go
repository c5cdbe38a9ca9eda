// Command file makes package net ask, by a second connection for the same socket.
package main

import (
	"net"

	"hotupgrade.io/tests/servers/peers"
)

func main() {
	peers.Serve(func(c *net.TCPConn) int {
		file, _ := c.File()
		defer file.Close()
		second, _ := net.FileConn(file)
		defer second.Close()
		return second.RemoteAddr().(*net.TCPAddr).Port
	})
}
