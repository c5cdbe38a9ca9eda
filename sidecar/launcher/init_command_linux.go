package main

import (
	"errors"
	"os"
	"path/filepath"

	"hotupgrade.io/launcher/internal/control/cli"
	"hotupgrade.io/launcher/internal/image/initrun"
)

// mainInit runs the command of an init container in an ephemeral container. The store is the folder above this file's.
func mainInit(args []string) int {
	if len(args) < 3 || args[1] != "--" || args[0] != filepath.Base(args[0]) {
		return cli.UsageError(errors.New("cannot run an init container: init NAME -- COMMAND [ARG...] is right"))
	}
	code, err := initrun.Run(filepath.Dir(filepath.Dir(os.Args[0])), args[0], args[2:])
	if err != nil {
		return conclude("", err)
	}
	return code
}
