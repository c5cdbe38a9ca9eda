package cmdpipe

import (
	"bufio"
	"errors"
	"net"
	"os"
	"time"

	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
)

const (
	maxClients  = 32 // of each kind, so that the app cannot lock out an administrator; each one blocks a thread
	acceptPause = 100 * time.Millisecond
)

// A Server answers the clients of a command pipe.
type Server struct {
	// ReadOnly returns the reason why a process may only ask, or nil if it may send all commands.
	ReadOnly func(pid uint32) error
	// Handle returns the answer to a permitted line, with its line end. command is the field of that name.
	Handle func(command string, line []byte) []byte
}

// Serve accepts clients until the listener is closed.
func (s Server) Serve(listener *Listener) {
	places := map[bool]chan struct{}{true: make(chan struct{}, maxClients), false: make(chan struct{}, maxClients)}
	for {
		client, pid, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			logging.Event("cannot accept a command", "error", err.Error())
			time.Sleep(acceptPause)
			continue
		}
		readOnly := s.ReadOnly(pid)
		select {
		case places[readOnly != nil] <- struct{}{}:
			go func() {
				s.serveClient(client, readOnly)
				_ = client.Close()
				<-places[readOnly != nil]
			}()
		default:
			_, _ = client.Write(Refusal(protocol.CodeBusy, "cannot take commands: there are %d connections already", maxClients))
			_ = client.Close()
		}
	}
}

func (s Server) serveClient(client *os.File, readOnly error) {
	lines := bufio.NewScanner(client)
	lines.Buffer(nil, protocol.MaxLine)
	for lines.Scan() {
		// Handle reports what is wrong with the line. It may pass the line on to a newer launcher, which knows more
		// commands.
		c, _ := protocol.DecodeCommand(lines.Bytes())
		var answer []byte
		if readOnly != nil && !c.IsReadOnly() {
			answer = Refusal(protocol.CodeRefused, "cannot %.40s: %v", c.Command, readOnly)
		} else {
			answer = s.Handle(c.Command, lines.Bytes())
		}
		if _, err := client.Write(answer); err != nil {
			return
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		_, _ = client.Write(Refusal(protocol.CodeInvalid, "cannot read the command: a line has at most %d bytes", protocol.MaxLine))
	}
}

// Refusal returns the line of an answer with an error.
func Refusal(code protocol.ErrorCode, format string, args ...any) []byte {
	return protocol.LauncherAnswer{Error: protocol.Refusal(code, format, args...)}.Line()
}
