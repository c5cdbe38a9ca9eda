package service

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/windows"

	"hotupgrade.io/launcher/internal/control/cli"
	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/host/notify"
)

// A plan is a checked `service install`.
type plan struct {
	name     string
	start    string
	account  account
	settings settings
	config   config.Config
}

// parse reads the arguments of `service install`.
func parse(args []string) (p plan, err error) {
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		p.name, args = args[0], args[1:]
	}
	flags := cli.NewFlags("service install")
	flags.StringVar(&p.start, "start", "auto", "`WHEN`: auto, with Windows; delayed, shortly after that; or manual")
	accountName := flags.String("account", "", "`ACCOUNT`: LocalService, NetworkService, LocalSystem or DOMAIN\\USER; without it, NT SERVICE\\NAME, which has few rights")
	hasPassword := flags.Bool("password-stdin", false, "read the account's password from the standard input")
	flags.StringVar(&p.settings.RepairCommand, "repair-command", "", "`LINE`: for cmd.exe, after the second failure; then the service starts again")
	flags.StringVar(&p.settings.NotifyCommand, "notify-command", "", "`LINE`: for cmd.exe, after the third failure; "+messageVariable+" has the text")
	flags.StringVar(&p.settings.Webhook, "notify-webhook", "", "`URL`: gets a POST after the third failure ("+notify.Variable+")")
	own, runOptions, command := split(flags, args)
	if err := cli.Parse(flags, own); err != nil {
		return p, err
	}
	if p.name == "" || len(command) == 0 {
		return p, errors.New("cannot install: service install NAME [OPTIONS] -- COMMAND [ARG...] is right")
	}
	if !slices.Contains([]string{"auto", "delayed", "manual"}, p.start) {
		return p, fmt.Errorf("cannot take --start %q: auto, delayed or manual is right", p.start)
	}
	if p.settings.Webhook == "" {
		p.settings.Webhook = os.Getenv(notify.Variable)
	}
	if _, err := notify.Parse(p.settings.Webhook); err != nil && p.settings.Webhook != "" {
		return p, fmt.Errorf("cannot take --notify-webhook: %w", err)
	}
	if p.settings.Run, err = runArguments(p.name, runOptions, command); err != nil {
		return p, err
	}
	if p.config, err = p.settings.config(); err != nil {
		return p, err
	}
	if p.account, err = findAccount(*accountName, p.name); err == nil && *hasPassword {
		p.account.password, err = readPassword()
	}
	return p, err
}

// split separates the options in flags from those of `run`, each of which has a value.
func split(flags *flag.FlagSet, args []string) (own, others, command []string) {
	for len(args) > 0 && strings.HasPrefix(args[0], "-") {
		if args[0] == "--" {
			return own, others, args[1:]
		}
		name, _, hasValue := strings.Cut(strings.TrimLeft(args[0], "-"), "=")
		isSwitch := slices.Contains([]string{"password-stdin", "help", "h"}, name)
		words := min(2, len(args))
		if hasValue || isSwitch {
			words = 1
		}
		if isSwitch || flags.Lookup(name) != nil {
			own = append(own, args[:words]...)
		} else {
			others = append(others, args[:words]...)
		}
		args = args[words:]
	}
	return own, others, args
}

// runArguments returns arguments of `run` that depend on neither the working directory nor the variables of the
// installing user. The last one of an option counts.
func runArguments(name string, options, command []string) ([]string, error) {
	data, err := windows.KnownFolderPath(windows.FOLDERID_ProgramData, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot find ProgramData: %w", err)
	}
	defaults := []string{"--socket", name, "--on-exit", string(config.RestartOnce), "--store", filepath.Join(data, ownName(name))}
	c, err := settings{Run: slices.Concat(defaults, options, []string{"--"}, command)}.config()
	if err != nil {
		return nil, err
	}
	if c.Socket != name {
		return nil, errors.New("cannot take --socket: the pipe has the name of the service")
	}
	program, folder, err := locate(command[0], c.WorkDir)
	if err != nil {
		return nil, err
	}
	store, err := filepath.Abs(c.Store)
	return slices.Concat(defaults, options, []string{"--store", store, "--workdir", folder, "--", program}, command[1:]), err
}

// locate returns the absolute paths of the program and of the working directory. That defaults to the program's folder.
// But a program from PATH, such as java, keeps the current one, because its arguments name the app.
func locate(word, workDir string) (program, folder string, err error) {
	if program, err = exec.LookPath(word); err != nil && !errors.Is(err, exec.ErrDot) {
		return "", "", fmt.Errorf("cannot find the program: %w", err)
	}
	if isFromPath := err == nil && filepath.Base(word) == word; workDir == "" && !isFromPath {
		workDir = filepath.Dir(program)
	}
	program, programErr := filepath.Abs(program)
	folder, err = filepath.Abs(filepath.Clean(workDir))
	if info, statErr := os.Stat(folder); statErr != nil || !info.IsDir() {
		return "", "", fmt.Errorf("cannot take --workdir %s: it is not a folder", workDir)
	}
	return program, folder, errors.Join(programErr, err)
}
