// Package handoff lets hotupgrade-launcher replace a Go server on Windows without a relay between it and its clients.
//
// Call Listen in place of net.Listen:
//
//	listener, err := handoff.Listen("tcp", ":8080")
//	...
//	server.Serve(listener)
//
// The launcher then accepts the connections on that port, and passes each one to the version that is to serve it. When
// the server gets os.Interrupt, it should close the listener, finish its requests and exit, as http.Server.Shutdown
// does.
package handoff

import "net"

// Listen returns the listener that the launcher has for the address' port. The launcher's option --listen decides about
// the IP address. Its connections are not of the type *net.TCPConn, but have the method CloseWrite.
//
// Listen is net.Listen if no launcher runs the process, if the launcher does not have the port, and on other systems
// than Windows.
func Listen(network, address string) (net.Listener, error) {
	listener, err := fromLauncher(network, address)
	if listener == nil && err == nil {
		return net.Listen(network, address)
	}
	return listener, err
}
