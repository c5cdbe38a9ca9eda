// Package winsock has what the package handoff and the launcher share: the messages on the pipe between them, and a
// net.Conn for a socket that another process accepted. Servers do not need it.
//
// For each port, the server connects to the pipe and sends a Hello. The launcher answers with a Welcome. Then the
// launcher sends one Offer at a time, and the server answers each with a Receipt. Until that arrives, the connection is
// the launcher's.
//
// Servers are built once and run under later launchers, so these messages must not change without a new Version.
package winsock

import (
	"errors"
	"io"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

const (
	// PipeVariable is the environment variable with the path of the pipe.
	PipeVariable = "HOTUPGRADE_HANDOFF"
	// Version is that of the messages.
	Version = 1

	busyPause = 5 * time.Millisecond
)

// A Hello asks for the connections of a port.
type Hello struct{ Version, Port uint16 }

// A Welcome has the address that the launcher listens on. Port is 0 if it does not have the port.
type Welcome struct {
	IP   [16]byte
	Port uint16
}

// An Offer passes a connection. One without a socket only asks for a Receipt.
type Offer struct {
	HasSocket uint32
	Socket    windows.WSAProtocolInfo
}

// A Receipt answers an Offer.
type Receipt struct {
	Taken uint32 // 1 if the connection is the server's now
	Open  int32  // connections that the server has accepted on the port, and not closed
}

// A Message has the same layout on all architectures: no pointer, and no padding.
type Message interface {
	Hello | Welcome | Offer | Receipt | windows.WSAProtocolInfo
}

func bytesOf[M Message](message *M) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(message)), unsafe.Sizeof(*message))
}

// Send writes a message.
func Send[M Message](to io.Writer, message *M) error {
	_, err := to.Write(bytesOf(message))
	return err
}

// Receive reads a message.
func Receive[M Message](from io.Reader, message *M) error {
	_, err := io.ReadFull(from, bytesOf(message))
	return err
}

// DialPipe connects to a named pipe, and waits while it is busy. Its server can identify the caller, but cannot act
// with the caller's rights.
func DialPipe(path string, timeout time.Duration) (*os.File, error) {
	name, err := windows.UTF16PtrFromString(path)
	for end := time.Now().Add(timeout); err == nil; time.Sleep(busyPause) {
		var handle windows.Handle
		handle, err = windows.CreateFile(name, windows.GENERIC_READ|windows.GENERIC_WRITE, 0, nil, windows.OPEN_EXISTING,
			windows.SECURITY_SQOS_PRESENT|windows.SECURITY_IDENTIFICATION, 0)
		if err == nil {
			return os.NewFile(uintptr(handle), path), nil
		}
		if !errors.Is(err, windows.ERROR_PIPE_BUSY) || time.Now().After(end) {
			break
		}
		err = nil
	}
	return nil, &os.PathError{Op: "open", Path: path, Err: err}
}
