package netfd

import "hotupgrade.io/launcher/internal/sockets/sockaddr"

// A Route says how a process generation reaches its own listener. The zero Route leaves the connection to the kernel.
type Route struct {
	Refused bool // the caller does not listen there
	Shared  bool // another process generation accepts from the same queue

	To         sockaddr.Address // for a Unix socket, the slot's hidden name
	PublicPath string           // the path that the caller used
	Mark       *Mark            // for TCP, makes the steering program select the caller's listener
	// Optional says that the kernel would select the caller's listener, too, unless the weights change first.
	Optional bool
}

// IsZero reports whether the connection is left to the kernel.
func (r Route) IsZero() bool { return !r.Refused && !r.Shared && r.Mark == nil && r.To.Path == "" }
