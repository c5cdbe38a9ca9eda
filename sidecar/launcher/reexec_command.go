package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"hotupgrade.io/launcher/internal/control/cli"
	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/protocol"
)

// mainReexec makes the launcher replace itself with a file, and returns when the new launcher responds.
func mainReexec(args []string) int {
	var socket, sum string
	flags := cli.NewFlags("reexec")
	cli.SocketFlag(flags, &socket, os.Getenv)
	flags.StringVar(&sum, "sha256", "", "`HEX`: the digest that the file must have; without it, what it has now")
	words, err := cli.ParseMixed(flags, args)
	if err == nil && len(words) != 1 {
		err = errors.New("cannot replace the launcher: reexec FILE is right")
	}
	if err != nil {
		return cli.UsageError(err)
	}
	c, err := dialLauncher(socket)
	if err != nil {
		return cli.Fail(err)
	}
	command := protocol.Command{Command: "reexec", SHA256: sum}
	if command.File, err = filepath.Abs(words[0]); err == nil && sum == "" {
		command.SHA256, err = artifact.DigestOfPath(command.File)
	}
	if err != nil {
		return cli.Fail(err)
	}
	s, err := c.Call(command)
	if err != nil {
		return cli.Fail(err)
	}
	fmt.Printf("launcher %s goes on\n", s.LauncherVersion)
	return 0
}
