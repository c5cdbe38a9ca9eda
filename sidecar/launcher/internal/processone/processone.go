// Package processone handles programs that run only as process 1 of their container: s6-overlay, runit, systemd, busybox init
// and others.
//
// They exit at once if they have another ID. The launcher then executes the program in its own place, and only the container
// runtime supervises it. A small child of the launcher stays to answer status requests.
//
// The package also decides whether an app would ignore its pod's stop signal as process 1.
package processone

import (
	"fmt"
	"os"
	"syscall"
	"time"

	"hotupgrade.io/launcher/internal/config"
	"hotupgrade.io/launcher/internal/environ"
	"hotupgrade.io/launcher/internal/gap"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/process"
	"hotupgrade.io/launcher/internal/procfs"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/spawn"
)

const (
	// StatusCommand is the hidden command of that child.
	StatusCommand = "__deputy"

	reasonVariable = "HOTUPGRADE_DEPUTY"
	socketFD       = 3
	// checkWithin is the time after its start in which such a program checks its ID.
	checkWithin = 10 * time.Second
	// markerSuffix names a file beside the command socket. It stays if the app exits as process 1, too. Its ID was not the
	// reason then, and the next start does not try again.
	markerSuffix = ".process-one"
)

// MayBeRequired reports whether a process generation that never bound an address may have exited because it was not process 1.
// Status 0 counts only in a pod, whose container is meant to keep running; runit's init exits with it.
func MayBeRequired(c config.Config, g *process.Generation) bool {
	exitedAtOnce := g.Number == 1 && g.StartError == nil && g.ListenedAt.IsZero() && time.Since(g.StartedAt) <= checkWithin && g.Status.Exited()
	if procfs.Self != 1 || !exitedAtOnce || c.OnExit == config.RestartAlways || c.Mode == protocol.ModeActivation || g.Status.ExitStatus() == 0 && !c.InPod() {
		return false
	}
	if c.Store != "" && gap.Read(c.Store) != nil { // as after RuleOut, whose marker a reboot may have removed
		return false
	}
	_, err := os.Stat(c.Socket + markerSuffix)
	return c.Socket == "" || os.IsNotExist(err)
}

// RuleOut is for an app that stops first. It has run under the launcher, and if its next version crashes once, only the launcher
// can show that this has recovered.
func RuleOut(c config.Config) {
	if procfs.Self == 1 && c.Socket != "" {
		_ = os.WriteFile(c.Socket+markerSuffix, []byte("it has run under the launcher\n"), 0o600)
	}
}

// Exec executes the image in place of the launcher, after g has exited. It returns only with an error. The command socket may
// be nil.
func Exec(c config.Config, g *process.Generation, image spawn.Image, commands *os.File) error {
	why := fmt.Sprintf("the program ended at once as process %d (%s), so it runs as process 1 of its container, in the launcher's place", g.PID, g.Exit)
	logging.Event("runs the app as process 1", "why", why)
	if commands != nil {
		_ = os.WriteFile(c.Socket+markerSuffix, []byte(why+"\n"), 0o600)
		_, err := syscall.ForkExec("/proc/self/exe", append([]string{os.Args[0], StatusCommand}, os.Args[2:]...), &syscall.ProcAttr{
			Env:   environ.Override(os.Environ(), []string{reasonVariable + "=" + why}),
			Files: []uintptr{0, 1, 2, commands.Fd()},
			Sys:   &syscall.SysProcAttr{Setpgid: true},
		})
		if err != nil {
			logging.Event("cannot start the process that answers status requests", "error", err.Error())
		}
	}
	logging.Flush()
	return spawn.Exec(image)
}

// Inherited returns what Exec passed to the child: the command socket, and why the app cannot be upgraded. It removes the
// marker if the app keeps running.
func Inherited(c config.Config) (commands *os.File, why string) {
	time.AfterFunc(checkWithin, func() { _ = os.Remove(c.Socket + markerSuffix) })
	return os.NewFile(socketFD, c.Socket), os.Getenv(reasonVariable)
}
