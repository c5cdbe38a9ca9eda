package main

import (
	"errors"
	"os"
	"os/exec"
	"time"

	"hotupgrade.io/launcher/internal/control/cli"
	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/protocol"
)

// runPostStart runs the app's own postStart hook, if it has one and the launcher does not run it. It returns the exit code.
func runPostStart(socket string) int {
	hook := gate{socket: socket, words: config.PostStart(os.Getenv)}
	if len(hook.words) == 0 || launcherTakesPostStart(socket) {
		return 0
	}
	self, err := os.Executable()
	if err != nil {
		return cli.Fail(err)
	}
	command := exec.Command(self, append([]string{"exec"}, hook.execArgs()...)...)
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	err = command.Run()
	if exit, is := errors.AsType[*exec.ExitError](err); is && exit.Exited() {
		return exit.ExitCode() // the command has said why
	} else if err != nil {
		return cli.Fail(err)
	}
	return 0
}

// launcherTakesPostStart waits until the launcher knows who starts the app. The hook starts at the same time as the launcher.
// One that does not respond must not keep the hook from running.
func launcherTakesPostStart(socket string) bool {
	began := time.Now()
	deadline := began.Add(answerTimeout)
	if currentGap() != nil { // there it would run twice, and its connections might wait with the clients
		deadline = began.Add(verifyTimeout)
	}
	for ; time.Now().Before(deadline); time.Sleep(describePause) {
		_, err := callOnce(socket, protocol.Command{Command: "postStart"}, began.Add(verifyTimeout))
		refused, isRefused := errors.AsType[*protocol.LauncherError](err)
		switch {
		case err == nil:
			return true
		case isRefused && refused.Code != protocol.CodeBusy:
			return false
		case isRefused:
			deadline = began.Add(verifyTimeout)
		}
	}
	return false
}
