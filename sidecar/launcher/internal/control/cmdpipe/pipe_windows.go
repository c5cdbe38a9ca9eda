// Package cmdpipe has the named pipes of the launcher on Windows, and serves commands on them: one line of JSON for
// each command and each answer, as on the command socket of Linux.
//
// Only the trusted accounts can open such a pipe, and only from this machine. The pipes are synchronous, so a read
// delays a write on the same connection: their protocols alternate between the two sides.
package cmdpipe

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/windows"

	"hotupgrade.io/handoff/winsock"
	"hotupgrade.io/launcher/internal/kernel/access"
)

const (
	pipeFolder  = `\\.\pipe\`
	bufferBytes = 4096
)

// ErrTaken means that another process has a pipe with the name.
var ErrTaken = errors.New("another launcher does; --socket NAME chooses another pipe")

// Path returns the pipe for a value of --socket, which is a name or such a path.
func Path(name string) string {
	if strings.HasPrefix(strings.ToLower(name), pipeFolder) {
		return name
	}
	return pipeFolder + "hotupgrade-" + name
}

// A Listener accepts the clients of a pipe.
type Listener struct {
	path       string
	attributes *windows.SecurityAttributes
	next       windows.Handle // the instance that the next client gets
	closed     atomic.Bool
}

// Listen creates the pipe. It fails with ErrTaken if the pipe exists, because its creator would decide about the
// access.
func Listen(name string) (*Listener, error) {
	l := &Listener{path: Path(name)}
	other, err := Dial(l.path, 0) // Wine 8 ignores the flag below
	if err == nil {
		err = errors.Join(ErrTaken, other.Close())
	} else if l.attributes, err = access.OnlyTrusted(); err == nil {
		l.next, err = l.create(windows.FILE_FLAG_FIRST_PIPE_INSTANCE)
	}
	if errors.Is(err, windows.ERROR_ACCESS_DENIED) || errors.Is(err, windows.ERROR_PIPE_BUSY) {
		err = ErrTaken
	}
	if err != nil {
		return nil, fmt.Errorf("cannot take commands on %s: %w", l.path, err)
	}
	return l, nil
}

func (l *Listener) create(flags uint32) (windows.Handle, error) {
	path, err := windows.UTF16PtrFromString(l.path)
	if err != nil {
		return 0, err
	}
	return windows.CreateNamedPipe(path, windows.PIPE_ACCESS_DUPLEX|flags, windows.PIPE_REJECT_REMOTE_CLIENTS,
		windows.PIPE_UNLIMITED_INSTANCES, bufferBytes, bufferBytes, 0, l.attributes)
}

// Accept returns the next client and its process ID. After Close it returns net.ErrClosed. Only one goroutine may call
// it.
func (l *Listener) Accept() (client *os.File, pid uint32, err error) {
	_ = windows.ConnectNamedPipe(l.next, nil) // if the client has left already, the first read fails
	connected := l.next
	if l.closed.Load() {
		return nil, 0, errors.Join(net.ErrClosed, windows.CloseHandle(connected))
	}
	// The next instance exists before this one is closed, so that no other process can take the name.
	next, err := l.create(0)
	if err != nil {
		return nil, 0, errors.Join(err, windows.DisconnectNamedPipe(connected))
	}
	l.next = next
	_ = windows.GetNamedPipeClientProcessId(connected, &pid) // 0 is no process, and is trusted nowhere
	return os.NewFile(uintptr(connected), l.path), pid, nil
}

// Close ends the current or next call of Accept, which removes the pipe.
func (l *Listener) Close() {
	l.closed.Store(true)
	if client, err := Dial(l.path, time.Second); err == nil {
		_ = client.Close()
	}
}

// Dial connects to a pipe.
func Dial(name string, timeout time.Duration) (*os.File, error) {
	pipe, err := winsock.DialPipe(Path(name), timeout)
	if errors.Is(err, windows.ERROR_ACCESS_DENIED) {
		err = fmt.Errorf("%w (only the launcher's account and administrators may open it)", err)
	}
	return pipe, err
}
