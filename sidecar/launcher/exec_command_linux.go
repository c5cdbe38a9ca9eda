package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"hotupgrade.io/launcher/internal/cli"
	"hotupgrade.io/launcher/internal/pathtext"
	"hotupgrade.io/launcher/internal/protocol"
)

const (
	// A postStart hook starts at the same time as the launcher, and a probe times out after one second by default.
	describeTimeout = 700 * time.Millisecond
	describePause   = 20 * time.Millisecond
	exitCannotRun   = 127 // as in a shell
)

var errIdle = errors.New("cannot run a command: this container is idle, and the app runs in the other one of the pod")

// mainExec runs a command with the files, the variables and the working directory of the serving version.
func mainExec(args []string) int {
	var socket string
	var orImage bool
	flags := cli.NewFlags("exec")
	cli.SocketFlag(flags, &socket, os.Getenv)
	flags.BoolVar(&orImage, "or-image", false, "if the launcher does not respond, run the command with the files of the image; in an idle container, run nothing")
	if err := flags.Parse(args); err != nil {
		return cli.UsageError(err)
	}
	words := flags.Args()
	if len(words) == 0 {
		return cli.UsageError(errors.New("cannot run a command: exec -- COMMAND [ARG...] is right"))
	}
	serving, err := describeServing(socket)
	if errors.Is(err, errIdle) && orImage {
		return 0 // a probe or hook is for the app's process
	}
	if err == nil {
		words, err = enter(serving, words)
	} else if orImage {
		err = nil
	}
	if err != nil {
		return cli.Fail(err)
	}
	path, err := findProgram(words[0], serving)
	if err == nil {
		err = syscall.Exec(path, words, os.Environ())
	}
	cli.Fail(fmt.Errorf("cannot run %s: %w", words[0], err))
	return exitCannotRun
}

func describeServing(socket string) (*protocol.Serving, error) {
	for deadline := time.Now().Add(describeTimeout); ; time.Sleep(describePause) {
		part := protocol.PartAlone
		if hasTwin() {
			part = partOf(askStatus(socket, deadline))
		}
		if part == protocol.PartIdle {
			return nil, errIdle
		}
		var serving *protocol.Serving
		c, err := dialLauncher(socket)
		if err == nil {
			serving, err = c.Describe(deadline)
			_ = c.Close()
		}
		// During a move, the serving process may be in the other container for longer than a probe can wait.
		moving := part == protocol.PartGiving || part == protocol.PartTaking
		if err == nil || moving || socket == "" || time.Until(deadline) < describePause {
			return serving, err
		}
	}
}

// enter sets the variables and the working directory of this process, and returns the command with the new paths.
func enter(serving *protocol.Serving, words []string) ([]string, error) {
	for _, entry := range serving.Env {
		if name, value, _ := strings.Cut(entry, "="); name != "PWD" {
			if err := os.Setenv(name, value); err != nil {
				return nil, fmt.Errorf("cannot set %s: %w", name, err)
			}
		}
	}
	if serving.Replaces == "" {
		return words, nil
	}
	moved := func(text string) string {
		if text == serving.Replaces {
			return serving.By
		}
		if filepath.IsAbs(serving.Replaces) {
			return pathtext.Replace(text, filepath.Clean(serving.Replaces), serving.By)
		}
		return text
	}
	changed := make([]string, len(words))
	for at, word := range words {
		changed[at] = moved(word)
	}
	if folder, err := os.Getwd(); err == nil && moved(folder) != folder {
		if err := errors.Join(os.Chdir(moved(folder)), os.Setenv("PWD", moved(folder))); err != nil {
			return nil, fmt.Errorf("cannot enter the serving version's folder: %w", err)
		}
	}
	return changed, nil
}

// findProgram returns the new file if the word is another name of the replaced one, such as ./server for /app/server.
func findProgram(word string, serving *protocol.Serving) (string, error) {
	path, err := exec.LookPath(word)
	if err != nil && !errors.Is(err, exec.ErrDot) {
		return "", err
	}
	if serving != nil && serving.Replaces != "" {
		replaced, _ := exec.LookPath(serving.Replaces)
		one, oneErr := os.Stat(path)
		other, otherErr := os.Stat(replaced)
		if oneErr == nil && otherErr == nil && os.SameFile(one, other) {
			return serving.By, nil
		}
	}
	return path, nil
}
