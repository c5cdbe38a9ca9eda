// Package peers is an HTTP server that tells each client its address. Each of the programs below finds that in another way.
package peers

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
)

type connectionKey struct{}

// Serve listens on the address in the first argument. portOf returns the port of a connection's client.
func Serve(portOf func(*net.TCPConn) int) {
	server := http.Server{Addr: os.Args[1]}
	server.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return context.WithValue(ctx, connectionKey{}, c)
	}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, port, _ := net.SplitHostPort(r.RemoteAddr)
		w.Header().Set("Client", fmt.Sprint(host, " ", port, " ", portOf(r.Context().Value(connectionKey{}).(*net.TCPConn))))
		w.Header().Set("Version", cmp.Or(os.Getenv("VERSION"), "v1"))
	})
	log.Fatal(server.ListenAndServe())
}

// ServeDescriptors is Serve for a function that needs the socket.
func ServeDescriptors(portOf func(fd uintptr) int) {
	Serve(func(c *net.TCPConn) (port int) {
		raw, _ := c.SyscallConn()
		_ = raw.Control(func(fd uintptr) { port = portOf(fd) })
		return port
	})
}
