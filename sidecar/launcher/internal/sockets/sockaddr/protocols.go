package sockaddr

import "golang.org/x/sys/unix"

// A Protocol is a type of socket that the launcher hands over.
type Protocol struct {
	Kind   Kind
	Family int
}

// Protocols has them by the kernel's name, as procfs.ProtocolName returns it.
var Protocols = map[string]Protocol{
	"TCP": {TCP, unix.AF_INET}, "TCPv6": {TCP, unix.AF_INET6}, "MPTCP": {TCP, unix.AF_INET}, "MPTCPv6": {TCP, unix.AF_INET6},
	"UDP": {UDP, unix.AF_INET}, "UDPv6": {UDP, unix.AF_INET6},
	"UNIX-STREAM": {UnixStream, unix.AF_UNIX}, "UNIX": {UnixDatagram, unix.AF_UNIX},
}

// IsPath reports whether the address is a Unix socket in the file system.
func (a Address) IsPath() bool { return a.IsUnix() && !a.Abstract() }
