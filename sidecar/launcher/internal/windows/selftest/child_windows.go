package selftest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"time"

	"hotupgrade.io/handoff"
	"hotupgrade.io/handoff/winsock"
	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/windows/child"
	"hotupgrade.io/launcher/internal/windows/handover"
)

// This file has the checks that need another process.

// ChildCommand is the hidden command that calls ChildMain.
const ChildCommand = "selftest-child"

const exitInterrupted = 42

// ChildMain is a server on the address in args. It tells each client the client's address, until it is interrupted.
func ChildMain(args []string) int {
	if len(args) != 1 {
		return 2
	}
	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	listener, err := handoff.Listen("tcp", args[0])
	if err != nil {
		return 1
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = fmt.Fprint(conn, conn.RemoteAddr())
			_ = conn.Close()
		}
	}()
	select {
	case <-interrupted.Done():
		return exitInterrupted
	case <-time.After(checkTimeout):
		return 1
	}
}

// withServer runs ChildMain as the launcher runs an app, and calls try when it listens.
func withServer(mode protocol.Mode, try func(server *child.Process, address string) error) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	listener, err := handover.Listen(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		return err
	}
	defer winsock.Close(listener.Socket)
	router, own := handover.NewRouter([]handover.Listener{listener}), listener.Address.String()
	defer router.StopAccepting()
	var receiver handover.Receiver
	if mode == protocol.ModePass {
		receiver, err = router.NewPasser()
	} else {
		own = "127.0.0.1:{port}"
		receiver, err = router.NewRelayer([]config.Listen{{Placeholders: []string{"{port}"}}})
	}
	if err != nil {
		return err
	}
	defer receiver.Close()
	argv, env := receiver.Command([]string{self, ChildCommand, own})
	server, err := child.Start(child.Command{File: self, Argv: argv, Env: append(os.Environ(), env...)})
	if err != nil {
		return err
	}
	defer server.Kill()
	receiver.Begin(server.Owns)
	select {
	case <-server.Exited:
		return errors.New("the child did not listen, and ended with " + child.ExitText(server.Code))
	case <-receiver.Listening():
		router.Steer(receiver, nil, 0)
		return try(server, listener.Address.String())
	}
}

// ask returns the client's address, and the one that the server has seen.
func ask(address string) (own, seen string, err error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return "", "", err
	}
	defer conn.Close()
	answer, err := io.ReadAll(conn)
	if err == nil && len(answer) == 0 {
		err = errors.New("the child did not answer")
	}
	return conn.LocalAddr().String(), string(answer), err
}

// jobs also enters a job, because the host's job has those of the launcher and the app inside it.
func jobs() error {
	if _, err := child.Enter(); err != nil {
		return err
	}
	return withServer(protocol.ModeRelay, func(server *child.Process, _ string) error {
		if !server.Owns(server.PID) {
			return errors.New("the child is not in its job")
		}
		server.Kill()
		<-server.Exited
		return nil
	})
}

func interrupt(event uint32) error {
	const timeout = checkTimeout / 2
	return withServer(protocol.ModeRelay, func(server *child.Process, _ string) error {
		if err := server.Interrupt(event); err != nil {
			return err
		}
		select {
		case <-server.Exited:
		case <-time.After(timeout):
			return fmt.Errorf("the child did not get it within %v", timeout)
		}
		if server.Code != exitInterrupted {
			return errors.New("the child could not handle it, and ended with " + child.ExitText(server.Code))
		}
		return nil
	})
}

func pass() error {
	return withServer(protocol.ModePass, func(_ *child.Process, address string) error {
		own, seen, err := ask(address)
		if err == nil && seen != own {
			return fmt.Errorf("the child sees the client %s as %s", own, seen)
		}
		return err
	})
}

// relay shows the addresses from which two connections reach the child. Each address has ports of its own.
func relay() (detail string, err error) {
	err = withServer(protocol.ModeRelay, func(_ *child.Process, address string) error {
		_, first, firstErr := ask(address)
		_, second, secondErr := ask(address)
		detail = first + ", " + second
		return errors.Join(firstErr, secondErr)
	})
	return detail, err
}
