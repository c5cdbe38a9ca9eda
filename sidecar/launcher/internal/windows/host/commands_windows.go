package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/control/cmdpipe"
	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/windows/child"
	"hotupgrade.io/launcher/internal/windows/launcher"
)

// This file passes commands on to the launcher, and carries out "reexec".

const (
	statusLine   = `{"command":"status"}`
	startTimeout = 30 * time.Second // for a launcher to take commands; it hashes the app's files first
	retryPause   = 20 * time.Millisecond
)

type replacement struct {
	command protocol.Command
	done    chan error
}

func (h *host) handle(command string, line []byte) []byte {
	if command == "start" || command == "reexec" {
		h.changes.Lock()
		defer h.changes.Unlock()
	}
	if command != "reexec" {
		return h.forward(command, line)
	}
	c, refused := protocol.DecodeCommand(line)
	if refused != nil {
		return protocol.LauncherAnswer{Error: refused}.Line()
	}
	if s := h.current.Load().status(); s != nil && s.Upgrade != nil && !s.Upgrade.State.Final() {
		return cmdpipe.Refusal(protocol.CodeBusy, "cannot replace the launcher: upgrade %q is under way; promote or rollback ends it", s.Upgrade.ID)
	}
	r := replacement{c, make(chan error)}
	h.replace <- r
	if err := <-r.done; err != nil {
		return cmdpipe.Refusal(protocol.CodeRefused, "cannot replace the launcher: %v; the old one goes on", err)
	}
	return h.forward("status", []byte(statusLine))
}

// forward waits for a launcher that is starting. It repeats a command that may have arrived only if that changes
// nothing.
func (h *host) forward(command string, line []byte) []byte {
	for end := time.Now().Add(startTimeout); ; time.Sleep(retryPause) {
		answer, err := h.current.Load().exchange(line)
		if err == nil {
			return answer
		}
		if mayRepeat := errors.Is(err, errUnsent) || (protocol.Command{Command: command}).IsReadOnly(); !mayRepeat || time.Now().After(end) {
			return cmdpipe.Refusal(protocol.CodeConflict, "cannot %.40s: the launcher has ended (%v); the next one starts the committed version", command, err)
		}
	}
}

// replaceWith starts the new launcher beside the old one. It starts the committed version of the app, and accepts too
// when that listens. Only then does the old one stop accepting, and drain its process.
func (h *host) replaceWith(ctx context.Context, c protocol.Command) error {
	defer h.prune()
	record := protocol.RevisionRecord{Revision: store.Revision(c.SHA256), Program: protocol.Program{File: c.File, SHA256: c.SHA256}}
	record, err := h.launchers.StageFile(record, h.self)
	if err != nil {
		return err
	}
	l, err := h.start(record.Program)
	if err != nil {
		return err
	}
	if err = h.awaitServing(ctx, l); err == nil {
		err = h.launchers.Commit(&record)
	}
	if err != nil {
		_ = l.input.Close()
		time.AfterFunc(h.config.Handoff.Drain+stopMargin, l.process.Kill)
		return err
	}
	_, _ = fmt.Fprintln(h.current.Swap(l).input, launcher.Replaced)
	logging.Event("replaced the launcher", "sha256", record.Program.SHA256)
	return nil
}

func (h *host) awaitServing(ctx context.Context, l *running) error {
	ctx, cancel := context.WithTimeout(ctx, h.config.Handoff.Ready)
	defer cancel()
	serving := make(chan struct{})
	go func() { // a launcher that hangs would block the caller
		serves := func(g protocol.ProcessGeneration) bool { return g.State == protocol.ProcessServing }
		for ; ctx.Err() == nil; time.Sleep(retryPause) {
			if s := l.status(); s != nil && slices.ContainsFunc(s.Generations, serves) {
				close(serving)
				return
			}
		}
	}()
	select {
	case <-serving:
		return nil
	case <-l.process.Exited:
		return fmt.Errorf("the new one has ended with %s", child.ExitText(l.process.Code))
	case <-ctx.Done():
		return fmt.Errorf("the app did not listen under the new one within %v, or the host stops", h.config.Handoff.Ready)
	}
}
