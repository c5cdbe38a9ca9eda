// Command hotupgrade-update updates the server that a launcher runs, from a URL, on a host without Kubernetes.
//
// It is a program of its own, so that the launcher, which is in every pod, links neither HTTP nor TLS.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"hotupgrade.io/launcher/internal/control/cli"
	"hotupgrade.io/launcher/internal/host/update"
)

// version is set when the binary is built: -ldflags "-X main.version=...".
var version = "dev"

func main() {
	cli.Program = "hotupgrade-update"
	args := os.Args[1:]
	if len(args) == 1 && (args[0] == "version" || args[0] == "--version") {
		fmt.Println(version)
		return
	}
	options, err := update.Parse(args, os.Getenv)
	if err != nil {
		os.Exit(cli.UsageError(err))
	}
	os.Exit(update.Run(untilInterrupted(), options, os.Stdout, os.Stderr))
}

// untilInterrupted returns a context that the first stop signal cancels. A second one ends the program.
func untilInterrupted() context.Context {
	signal.Ignore(syscall.SIGPIPE) // an update goes on without a reader of its output
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as nohup does
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), signals...)
	context.AfterFunc(ctx, stop)
	return ctx
}
