// Package service installs, controls and runs the launcher as a Windows service.
//
// The service's command line, which all users can read, has only its name. Everything else is in its settings in the
// registry. Windows runs the service and its recovery command as the service's account. That account can write to the
// store, but it can only read the settings.
package service

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"hotupgrade.io/launcher/internal/control/cli"
)

// The service manager calls these hidden verbs. Installed services have them in their configuration, so they must not
// change.
const (
	runVerb     = "run-under-manager" // NAME
	recoverVerb = "recover"           // NAME FAILURES
)

const usage = `hotupgrade-launcher service VERB NAME

  install NAME [OPTIONS] [OPTIONS OF run] -- COMMAND [ARG...]
                   create the service; --help lists the options
  start NAME       returns when the app serves
  stop NAME        returns when the app has drained
  status NAME      its state and settings; the exit code is 3 unless it runs
  uninstall NAME   stop and remove it; the store stays

The other verbs of the launcher reach a service with --socket NAME.
`

const exitNotRunning = 3 // as for systemctl

var errNotRunning = errors.New("the service does not run")

// Main is the command `service`. It returns the exit code.
func Main(args []string) int {
	isHelp := func(word string) bool { return word == "--help" || word == "-h" }
	switch {
	case len(args) > 0 && args[0] == "install":
		return mainInstall(args[1:])
	case slices.ContainsFunc(args, isHelp):
		fmt.Print(usage)
		return 0
	case len(args) == 2 && args[0] == runVerb:
		return exitCode("run", args[1], run(args[1]))
	case len(args) == 3 && args[0] == recoverVerb:
		return exitCode(recoverVerb, args[1], recoverFrom(args[1], args[2]))
	case len(args) == 2 && !strings.HasPrefix(args[1], "-"):
		verbs := map[string]func(string) error{"start": start, "stop": stop, "status": status, "uninstall": uninstall}
		if verb, known := verbs[args[0]]; known {
			return exitCode(args[0], args[1], verb(args[1]))
		}
	}
	return cli.UsageError(errors.New("cannot take these arguments: service install|uninstall|start|stop|status NAME is right"))
}

func mainInstall(args []string) int {
	p, err := parse(args)
	if err != nil {
		return cli.UsageError(err)
	}
	return exitCode("install", p.name, install(p))
}

func exitCode(verb, name string, err error) int {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, errNotRunning):
		return exitNotRunning
	}
	return cli.Fail(fmt.Errorf("cannot %s the service %s: %w", verb, name, err))
}

// ownName is the name of a service's default store, and of its source in the Event Log.
func ownName(name string) string { return "hotupgrade-" + name }
