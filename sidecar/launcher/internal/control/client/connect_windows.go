package client

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/windows"

	"hotupgrade.io/launcher/internal/control/cmdpipe"
	"hotupgrade.io/launcher/internal/protocol"
)

func dial(socket string, timeout time.Duration) (*os.File, error) {
	return cmdpipe.Dial(socket, timeout)
}

// LauncherPID returns the process ID of the launcher.
func (c *Client) LauncherPID() (int, error) {
	var pid uint32
	err := windows.GetNamedPipeServerProcessId(windows.Handle(c.connection.Fd()), &pid)
	return int(pid), err
}

// isDisconnect reports whether the connection ended before the answer arrived.
func isDisconnect(err error) bool { return errors.Is(err, io.EOF) }

// isSameSocket is always false: the launcher hands over no Unix sockets on Windows.
func isSameSocket(string, string) bool { return false }

// connect uses the port on loopback that only this process generation has.
func (u ProbeURL) connect(_ protocol.ProcessGeneration, socket protocol.SocketStatus) (Connection, error) {
	connection, err := net.DialTimeout("tcp", socket.ProbePath, probeTimeout)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %v: %w", u.to, err)
	}
	return connection, nil
}
