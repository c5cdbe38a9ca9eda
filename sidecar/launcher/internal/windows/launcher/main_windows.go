// Package launcher is the replaceable process of `run` on Windows. It connects the state machine of the package core
// with the store, the listeners and the app's processes. The package host starts it.
//
// A host may be much older than its launcher, so what they tell each other must not change: the command, Setup, the
// line Replaced and ExitAppEnded.
package launcher

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/windows"

	"hotupgrade.io/handoff/winsock"
	"hotupgrade.io/launcher/internal/control/cli"
	"hotupgrade.io/launcher/internal/control/cmdpipe"
	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/windows/child"
	"hotupgrade.io/launcher/internal/windows/core"
	"hotupgrade.io/launcher/internal/windows/handover"
)

const (
	// Command is the hidden command that calls Main. It has the arguments of `run`.
	Command = "run-under-host"
	// Replaced is a line on the standard input: another launcher accepts now. The end of the input means a stop.
	Replaced = "replaced"
	// ExitAppEnded is set in the exit code if the app has ended and --on-exit says not to restart it. The lowest 16
	// bits are the app's. Windows reserves this bit for applications.
	ExitAppEnded = 1 << 29

	flushTimeout = 5 * time.Second
)

// Version is that of the program.
var Version = "dev"

// Setup is the first line on the standard input, as JSON.
type Setup struct {
	Pipe    string                    `json:"pipe"` // for the commands that the host passes on
	Store   string                    `json:"store"`
	Sockets []windows.WSAProtocolInfo `json:"sockets"` // one for each --listen
}

// Main runs the app until the host says to stop, and returns the exit code.
func Main(args []string) int {
	defer logging.Flush()
	child.AllowInterrupts()
	c, err := config.Parse(args, os.Getenv)
	if err != nil {
		return cli.UsageError(err)
	}
	input := bufio.NewScanner(os.Stdin)
	input.Buffer(nil, protocol.MaxLine)
	var setup Setup
	if !input.Scan() || json.Unmarshal(input.Bytes(), &setup) != nil || len(setup.Sockets) != len(c.Listens) {
		return cli.UsageError(fmt.Errorf("cannot do %s: only `run` starts it", Command))
	}
	system, machine, err := start(c, setup)
	if err != nil {
		logging.Event("cannot start the app", "error", err.Error())
		if errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
			return 1 // the host tries again
		}
		return ExitAppEnded | 1
	}
	stop, endLameDuck := make(chan struct{}, 2), sync.OnceFunc(machine.EndLameDuck)
	go func() {
		if input.Scan() && input.Text() == Replaced {
			stop <- struct{}{}
			input.Scan()
		}
		endLameDuck()
		stop <- struct{}{}
	}()
	code := 0
	select {
	case <-stop:
	case own := <-machine.Ended():
		code = ExitAppEnded | int(own&0xffff)
		endLameDuck()
	}
	system.router.StopAccepting()
	machine.Stop()
	system.router.Flush(flushTimeout)
	system.processes.Wait()
	return code
}

func start(c config.Config, setup Setup) (*system, *core.Launcher, error) {
	var listeners []handover.Listener
	for i := range setup.Sockets {
		socket, err := winsock.Open(&setup.Sockets[i])
		if err != nil {
			return nil, nil, fmt.Errorf("cannot take the listener of %v: %w", c.Listens[i].Address, err)
		}
		listeners = append(listeners, handover.Listener{Socket: socket, Address: c.Listens[i].Address})
	}
	pipe, err := cmdpipe.Listen(setup.Pipe)
	if err != nil {
		return nil, nil, err
	}
	s := &system{config: c, store: store.Store{Root: setup.Store}, router: handover.NewRouter(listeners)}
	version, superseded, err := s.committed()
	if err != nil {
		return nil, nil, err
	}
	options := core.Options{Handoff: c.Handoff, OnExit: c.OnExit, Advice: advice[c.Mode], Status: protocol.LauncherStatus{
		Mode: c.Mode, Reason: reasons[c.Mode], LauncherVersion: Version, Superseded: superseded,
	}}
	machine, err := core.Start(options, s, version)
	if err == nil {
		go cmdpipe.Server{ReadOnly: unlessHost, Handle: func(_ string, line []byte) []byte { return answer(machine, line).Line() }}.Serve(pipe)
	}
	return s, machine, err
}

var (
	reasons = map[protocol.Mode]string{protocol.ModePass: "the app calls handoff.Listen", protocol.ModeRelay: "the app is told its port"}
	advice  = map[protocol.Mode]string{
		protocol.ModePass:  "; in mode pass it must call handoff.Listen for each port of --listen",
		protocol.ModeRelay: "; in mode relay it must listen on 127.0.0.1, on the port that it is told",
	}
)

func unlessHost(pid uint32) error {
	if int(pid) != os.Getppid() {
		return errors.New("only the host may use this pipe")
	}
	return nil
}

func answer(machine *core.Launcher, line []byte) protocol.LauncherAnswer {
	c, refused := protocol.DecodeCommand(line)
	if refused != nil {
		return protocol.LauncherAnswer{Error: refused}
	}
	return machine.Handle(c)
}
