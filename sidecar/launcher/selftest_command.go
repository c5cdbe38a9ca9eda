package main

import (
	"errors"
	"fmt"

	"hotupgrade.io/launcher/internal/control/cli"
)

// mainSelftest prints the version, and calls the system's own test.
func mainSelftest(args []string, test func() error) int {
	words, err := cli.ParseMixed(cli.NewFlags("selftest"), args)
	if err == nil && len(words) > 0 {
		err = errors.New("cannot selftest: it takes no arguments")
	}
	if err != nil {
		return cli.UsageError(err)
	}
	fmt.Println(cli.Program, version)
	if err := test(); err != nil {
		return cli.Fail(err)
	}
	return 0
}
