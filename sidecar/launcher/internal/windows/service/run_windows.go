package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"

	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/windows/child"
	"hotupgrade.io/launcher/internal/windows/host"
)

// run is the service's process.
func run(name string) error {
	err := svc.Run(name, handler{name, openEvents(name)})
	if errors.Is(err, windows.ERROR_FAILED_SERVICE_CONTROLLER_CONNECT) {
		return errors.New("only the service manager can; `service start` asks it")
	}
	return err
}

type handler struct {
	name   string
	events events
}

// Execute implements svc.Handler.
func (h handler) Execute(_ []string, requests <-chan svc.ChangeRequest, reports chan<- svc.Status) (isOwnCode bool, code uint32) {
	current := svc.Status{State: svc.StartPending, WaitHint: uint32(margin.Milliseconds())}
	running := svc.Status{State: svc.Running, Accepts: svc.AcceptStop | svc.AcceptShutdown | svc.AcceptPreShutdown}
	reports <- current
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	started, ended := make(chan config.Config), make(chan uint32)
	go func() { ended <- h.serve(ctx, started) }()
	var c config.Config
	for ticks := time.Tick(time.Second); ; reports <- current {
		select {
		case c = <-started:
			current = running
		case <-ticks:
			if current.State != svc.Running {
				current.CheckPoint++
			}
		case request := <-requests:
			if request.Cmd == svc.Stop || request.Cmd == svc.Shutdown || request.Cmd == svc.PreShutdown {
				current = svc.Status{State: svc.StopPending, WaitHint: uint32(stopTime(c).Milliseconds())}
				stop()
			}
		case code := <-ended:
			if current.State == svc.StartPending {
				reports <- running // Windows may take no recovery action for a service that never ran
			}
			return code != 0, code
		}
	}
}

// serve returns the service's exit code. Windows takes the next recovery action unless it is 0.
func (h handler) serve(ctx context.Context, started chan<- config.Config) uint32 {
	saved, c, err := load(h.name)
	if err == nil {
		_, err = store.Open(c.Store)
	}
	var flush func()
	if err == nil {
		flush, err = capture(logIn(c.Store), h.events)
	}
	if err != nil {
		h.events.report(eventFailed, fmt.Sprintf("The service cannot start: %v", err))
		return 1
	}
	defer flush()
	code, err := host.Run(ctx, c, saved.Run, func() {
		logging.Event(serviceStarted)
		started <- c
	})
	if ctx.Err() != nil || err == nil && code == 0 && c.OnExit == config.RestartNever {
		logging.Event(serviceStopped)
		return 0
	}
	if err == nil {
		err = errors.New("the app has ended with " + child.ExitText(uint32(code)))
	}
	logging.Event(serviceFailed, "error", err.Error())
	return uint32(max(code, 1))
}
