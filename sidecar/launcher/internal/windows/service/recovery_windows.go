package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc/mgr"

	"hotupgrade.io/launcher/internal/host/notify"
	"hotupgrade.io/launcher/internal/windows/child"
)

const (
	repairAt       = 2 // the failure that is repaired; the one before gets a restart, and later ones a notification
	recoveryDelay  = 2 * time.Second
	resetPeriod    = time.Hour // without a failure, after which Windows counts from 1 again
	commandTimeout = 5 * time.Minute

	messageVariable = "HOTUPGRADE_MESSAGE"
)

// setRecovery sets the actions for the first, second and later failures. Windows has one command for all, and replaces
// %1% in it with the number of failures.
func setRecovery(s *mgr.Service, self string) error {
	command := mgr.RecoveryAction{Type: mgr.RunCommand, Delay: recoveryDelay}
	actions := []mgr.RecoveryAction{{Type: mgr.ServiceRestart, Delay: recoveryDelay}, command, command}
	return errors.Join(
		s.SetRecoveryActions(actions, uint32(resetPeriod.Seconds())),
		s.SetRecoveryCommand(windows.ComposeCommandLine([]string{self, "service", recoverVerb, s.Name, "%1%"})),
	)
}

// recoverySteps describes the recovery without the commands and the URL, which may have secrets.
func (s settings) recoverySteps() []string {
	repair, notice := "restart", "an entry in the Event Log"
	if s.RepairCommand != "" {
		repair = "the repair command and a restart"
	}
	if s.NotifyCommand != "" {
		notice += " and the notify command"
	}
	if s.Webhook != "" {
		notice += " and the webhook"
	}
	return []string{"restart", repair, notice}
}

// A recovery is the process that Windows starts after a failure. It neither reads nor writes the store.
type recovery struct {
	settings
	name     string
	workDir  string
	failures int // 0 if unknown
	events   events
}

// recoverFrom repairs or notifies. If it cannot start the service again, no further failure would come, so it notifies
// at once.
func recoverFrom(name, failures string) error {
	r := recovery{name: name, events: openEvents(name)}
	r.failures, _ = strconv.Atoi(failures)
	saved, c, err := load(name)
	if err != nil {
		return r.failed(err)
	}
	r.settings, r.workDir = saved, c.WorkDir
	_, _ = child.Enter() // what a command has started ends with this process
	machine, _ := os.Hostname()
	text := fmt.Sprintf("The service %s on %s has failed (failure %d)", name, machine, r.failures)
	if r.failures < 1 || r.failures > repairAt {
		return r.notify(text + " and stays stopped.")
	}
	text += " and is started again."
	r.report(text)
	repairErr := r.failed(r.runCommand("repair", r.RepairCommand, text))
	s, err := open(name, windows.SERVICE_START)
	if err == nil {
		defer s.Close()
		err = s.requestStart()
	}
	if err != nil {
		return errors.Join(repairErr, err, r.notify(fmt.Sprintf("The service %s on %s has failed and cannot be started: %v", name, machine, err)))
	}
	return repairErr
}

// notify uses the webhook first, because the command may take minutes.
func (r recovery) notify(text string) error {
	r.report(text)
	var err error
	if r.Webhook != "" {
		var webhook notify.Webhook
		if webhook, err = notify.Parse(r.Webhook); err == nil {
			err = webhook.Post(context.Background(), map[string]any{"text": text, "service": r.name, "failures": r.failures})
		}
	}
	return errors.Join(r.failed(err), r.failed(r.runCommand("notify", r.NotifyCommand, text)))
}

// runCommand gives the line to cmd.exe as it is: /s removes only the outer quotes. The facts are in variables.
func (r recovery) runCommand(kind, line, message string) error {
	if line == "" {
		return nil
	}
	system, err := windows.GetSystemDirectory()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	var output tail
	command := exec.CommandContext(ctx, filepath.Join(system, "cmd.exe"))
	command.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + line + `"`, CreationFlags: windows.CREATE_NO_WINDOW}
	command.Env = append(os.Environ(), "HOTUPGRADE_SERVICE="+r.name, fmt.Sprint("HOTUPGRADE_FAILURES=", r.failures), messageVariable+"="+message)
	command.Stdout, command.Stderr, command.WaitDelay = &output, &output, time.Second
	if _, err := os.Stat(r.workDir); err == nil { // its loss may be what is repaired
		command.Dir = r.workDir
	}
	if err := command.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return fmt.Errorf("the %s command has failed: %w\n%s", kind, errors.Join(ctx.Err(), err), &output)
	}
	r.report(fmt.Sprintf("The %s command has succeeded.\n%s", kind, &output))
	return nil
}

func (r recovery) report(text string) {
	fmt.Println(text)
	r.events.report(eventRecovery, text)
}

// failed writes an error to the Event Log, and returns it.
func (r recovery) failed(err error) error {
	if err != nil {
		r.events.report(eventRecoveryFailed, err.Error())
	}
	return err
}
