package sockdiag

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
)

const diagUser = 64 // offset of idiag_uid

// A Socket is a TCP socket, and the user who created it.
type Socket struct {
	Inode         uint64
	User          uint32
	Local, Remote netip.AddrPort
}

// Listeners returns the listening TCP sockets of this network namespace.
func Listeners() ([]Socket, error) { return socketsIn(tcpListen) }

// Connected returns both ends of its TCP connections that can still receive, as far as they are in this network namespace.
func Connected() ([]Socket, error) { return socketsIn(tcpEstablished, tcpFinWait1, tcpFinWait2) }

func socketsIn(states ...int) (all []Socket, err error) {
	add := func(message []byte) {
		user := binary.NativeEndian.Uint32(message[diagUser:])
		all = append(all, Socket{inodeIn(message), user, sourceIn(message), addressIn(message, diagRemote, diagRemotePort)})
	}
	_ = queryInet(add, diagRequest(unix.AF_INET6, states...)) // a kernel may lack IPv6
	err = queryInet(add, diagRequest(unix.AF_INET, states...))
	return all, err
}
