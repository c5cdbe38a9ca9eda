package launcher

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/windows"

	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/kernel/environ"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/windows/child"
	"hotupgrade.io/launcher/internal/windows/core"
	"hotupgrade.io/launcher/internal/windows/handover"
)

// system implements core.System.
type system struct {
	config    config.Config
	store     store.Store
	router    *handover.Router
	processes sync.WaitGroup // until their output is written
}

// committed returns the version to start. If that is not the one in the store, it also returns why. A file that is
// locked says nothing about the version, so that is an error.
func (s *system) committed() (v core.Version, superseded string, err error) {
	record, err := s.store.Intact(s.original)
	if errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
		return v, "", err
	}
	if err != nil {
		logging.Event("the command's own program runs in place of the committed version", "error", err.Error())
		superseded = err.Error()
	}
	if record == nil {
		return core.Version{Revision: protocol.ImageRevision}, superseded, nil
	}
	return *record, "", nil
}

// original returns the file of the command that a version replaces.
func (s *system) original(replaces string) (string, error) {
	at, err := s.indexOf(replaces)
	if err != nil || at > 0 {
		return s.config.Argv[max(at, 0)], err
	}
	// Unlike for a shell, a program in the working directory is what the user of a service means.
	file, err := exec.LookPath(s.config.Argv[0])
	if err != nil && !errors.Is(err, exec.ErrDot) {
		return "", fmt.Errorf("cannot find the program: %w", err)
	}
	return filepath.Abs(file)
}

func (s *system) indexOf(replaces string) (int, error) {
	at := slices.IndexFunc(s.config.Argv, func(word string) bool {
		return replaces == "" || strings.EqualFold(filepath.Clean(word), filepath.Clean(replaces))
	})
	if at < 0 {
		return at, fmt.Errorf("cannot replace %s: it must be one of the command's words, %q", replaces, s.config.Argv)
	}
	return at, nil
}

func (s *system) Check(h protocol.Handoff) error { return config.CheckHandoff(h) }

func (s *system) Stage(v core.Version) (core.Version, error) {
	if v.Program.File == "" {
		return v, nil
	}
	original, err := s.original(v.Program.Replaces)
	if err != nil {
		return v, err
	}
	return s.store.StageFile(v, original)
}

func (s *system) Commit(v core.Version) error {
	if v.Program.File == "" {
		return s.store.Commit(nil)
	}
	return s.store.Commit(&v)
}

func (s *system) Prune(inUse []string) { s.store.Prune(inUse, time.Now()) }

func (s *system) Steer(old, current core.Process, weight int) {
	receiverOf := func(p core.Process) handover.Receiver {
		if p == nil {
			return nil
		}
		return p.(*process).receiver
	}
	s.router.Steer(receiverOf(old), receiverOf(current), weight)
}

// Start keeps the verified file open until the process exits. An interpreter may read it at any time.
func (s *system) Start(v core.Version) (_ core.Process, err error) {
	p, argv := &process{}, slices.Clone(s.config.Argv)
	defer func() {
		if err != nil {
			p.release()
		}
	}()
	at, err := s.indexOf(v.Program.Replaces)
	if err == nil && v.Program.File != "" {
		argv[at] = v.Program.File
		p.verified, err = artifact.OpenVerified(v.Program.File, v.Program.SHA256)
	}
	if err == nil && (at > 0 || p.verified == nil) {
		argv[0], err = s.original("")
	}
	if err != nil {
		return nil, err
	}
	if s.config.Mode == protocol.ModeRelay {
		p.receiver, err = s.router.NewRelayer(s.config.Listens)
	} else {
		p.receiver, err = s.router.NewPasser()
	}
	if err != nil {
		return nil, err
	}
	words, own := p.receiver.Command(argv[1:])
	// The command removes earlier variables of the same name, in any letter case.
	env := exec.Cmd{Env: slices.Concat(os.Environ(), s.libraryPath(), environ.FromMap(v.Program.Variables), own)}
	if p.child, err = child.Start(child.Command{File: argv[0], Argv: append(argv[:1], words...), Env: env.Environ()}); err != nil {
		return nil, fmt.Errorf("cannot start %s: %w", cmp.Or(v.Program.Replaces, filepath.Base(argv[0])), err)
	}
	p.receiver.Begin(p.child.Owns)
	s.processes.Go(func() {
		<-p.child.Exited
		p.child.AwaitOutput()
	})
	return p, nil
}

// libraryPath lets a copy in the store find the DLLs that are beside the command's program.
func (s *system) libraryPath() []string {
	program, err := s.original("")
	if err != nil {
		return nil
	}
	return []string{"PATH=" + filepath.Dir(program) + string(filepath.ListSeparator) + os.Getenv("PATH")}
}

// process implements core.Process.
type process struct {
	child    *child.Process
	receiver handover.Receiver
	verified *os.File // nil for the command's own program
}

func (p *process) Listening() <-chan struct{} { return p.receiver.Listening() }

func (p *process) Wait() (uint32, string) {
	<-p.child.Exited
	p.release()
	return p.child.Code, child.ExitText(p.child.Code)
}

func (p *process) release() {
	if p.receiver != nil {
		p.receiver.Close()
	}
	_ = p.verified.Close()
}

func (p *process) Status() protocol.ProcessGeneration {
	resident, cpu := p.child.Usage()
	sockets, open := p.receiver.Status()
	return protocol.ProcessGeneration{PID: int(p.child.PID), RSSBytes: resident, CPUSeconds: cpu.Seconds(), Sockets: sockets, Connections: open}
}

func (p *process) Stop(signal string) error {
	event, err := config.StopEvent(signal)
	if err != nil {
		return err
	}
	return p.child.Interrupt(event)
}

func (p *process) Kill() { p.child.Kill() }
