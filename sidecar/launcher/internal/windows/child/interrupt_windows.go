package child

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

// InterruptCommand is the hidden command of the launcher that calls InterruptMain.
const InterruptCommand = "interrupt-console"

const interruptTimeout = 30 * time.Second

var (
	attachConsole  = kernel32.NewProc("AttachConsole")
	setCtrlHandler = kernel32.NewProc("SetConsoleCtrlHandler")
)

// AllowInterrupts makes later children receive Ctrl-C. They would inherit that this process was started to ignore it.
func AllowInterrupts() { _, _, _ = setCtrlHandler.Call(0, 0) }

// Interrupt sends CTRL_C_EVENT or CTRL_BREAK_EVENT to the console of the process. A helper process does that, because a
// process can be attached to only one console, and receives its events too.
func (p *Process) Interrupt(event uint32) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	// The handle keeps the ID from being used for another process.
	var handle windows.Handle
	p.whileRunning(func() { handle, err = windows.OpenProcess(windows.SYNCHRONIZE, false, p.PID) })
	if handle == 0 {
		return err
	}
	defer windows.CloseHandle(handle)
	ctx, cancel := context.WithTimeout(context.Background(), interruptTimeout)
	defer cancel()
	helper := exec.CommandContext(ctx, self, InterruptCommand, fmt.Sprint(p.PID), fmt.Sprint(event))
	helper.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS}
	said, err := helper.CombinedOutput()
	if err == nil || uint32(helper.ProcessState.ExitCode()) == uint32(windows.STATUS_CONTROL_C_EXIT) {
		return nil
	}
	return fmt.Errorf("cannot interrupt process %d: %w %s", p.PID, err, strings.TrimSpace(string(said)))
}

// InterruptMain is the helper process of Interrupt. Its arguments are the process ID and the event.
func InterruptMain(args []string) error {
	if len(args) != 2 {
		return errors.New("cannot interrupt: PID EVENT is right")
	}
	pid, pidErr := strconv.ParseUint(args[0], 10, 32)
	event, eventErr := strconv.ParseUint(args[1], 10, 32)
	if err := errors.Join(pidErr, eventErr); err != nil {
		return err
	}
	if attached, _, err := attachConsole.Call(uintptr(pid)); attached == 0 {
		return fmt.Errorf("cannot attach to its console, which a program with windows does not have: %w", err)
	}
	_, _, _ = setCtrlHandler.Call(0, 1)
	return windows.GenerateConsoleCtrlEvent(uint32(event), 0)
}
