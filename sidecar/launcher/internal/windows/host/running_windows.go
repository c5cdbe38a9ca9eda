package host

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/windows"

	"hotupgrade.io/launcher/internal/control/cmdpipe"
	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/windows/child"
	"hotupgrade.io/launcher/internal/windows/launcher"
)

// A running is a launcher's process.
type running struct {
	process   *child.Process
	input     *os.File
	pipe      string
	digest    string // "" for the host's own file
	startedAt time.Time
}

// start starts a launcher, and gives it the listeners. Its exit is sent to h.exits.
func (h *host) start(program protocol.Program) (*running, error) {
	if program.SHA256 != "" {
		verified, err := artifact.OpenVerified(program.File, program.SHA256)
		if err != nil {
			return nil, err
		}
		defer verified.Close() // from its start on, Windows keeps the file from being written
	}
	from, to, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer from.Close()
	l := &running{input: to, pipe: cmdpipe.Path("launcher-" + rand.Text()), digest: program.SHA256, startedAt: time.Now()}
	argv := append([]string{program.File, launcher.Command}, h.args...)
	if l.process, err = child.Start(child.Command{File: program.File, Argv: argv, Stdin: from}); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot start the launcher: %w", err), to.Close())
	}
	logging.Event("started a launcher", "pid", l.process.PID, "file", program.File)
	h.all[l] = true
	go func() {
		// The write may block, and fails if the launcher exits. The exit reports that.
		if err := h.sendSetup(l); err != nil {
			logging.Event("cannot pass the listeners to the launcher", "error", err.Error())
			l.process.Kill()
		}
		<-l.process.Exited
		l.process.AwaitOutput()
		_ = to.Close()
		h.exits <- l
	}()
	return l, nil
}

func (h *host) sendSetup(l *running) error {
	setup := launcher.Setup{Pipe: l.pipe, Store: h.store.Root, Sockets: make([]windows.WSAProtocolInfo, len(h.listeners))}
	for i, listener := range h.listeners {
		if err := windows.WSADuplicateSocket(listener.Socket, l.process.PID, &setup.Sockets[i]); err != nil {
			return err
		}
	}
	return json.NewEncoder(l.input).Encode(setup)
}

// errUnsent means that the launcher has not got the command. It may still be starting.
var errUnsent = errors.New("the launcher does not take commands")

// exchange sends a line and returns the answer as they are, so that a newer launcher can have new commands and fields.
func (l *running) exchange(line []byte) ([]byte, error) {
	pipe, err := cmdpipe.Dial(l.pipe, time.Second)
	if err != nil {
		return nil, errUnsent
	}
	defer pipe.Close()
	if _, err := fmt.Fprintf(pipe, "%s\n", line); err != nil {
		return nil, err
	}
	return bufio.NewReader(pipe).ReadBytes('\n')
}

// status returns nil if the launcher does not answer.
func (l *running) status() *protocol.LauncherStatus {
	var answer protocol.LauncherAnswer
	line, _ := l.exchange([]byte(statusLine))
	_ = json.Unmarshal(line, &answer)
	return answer.Status
}
