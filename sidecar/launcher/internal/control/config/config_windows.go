package config

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/windows"

	"hotupgrade.io/launcher/internal/control/cli"
	"hotupgrade.io/launcher/internal/protocol"
)

const (
	maxListens   = 16
	listenSyntax = "[NAME=]tcp://IP:PORT is right, such as tcp://0.0.0.0:8080 or tcp://[::]:8080"
)

var (
	validName   = regexp.MustCompile(`^[\w.-]{1,128}$`)
	placeholder = regexp.MustCompile(`\{port(:[^}]*)?\}`)
)

// linuxOnly has the options of Linux that Windows cannot have, with the reason.
var linuxOnly = map[string][]string{
	"the launcher has only the ports of --listen, and the app keeps all others": {"exclude", "calls-itself"},
	"Windows has no sd_notify; use `upgrade --probe`":                           {"ready", "watchdog"},
	"Windows has no such signals":                                               {"profile", "main-pid", "replaces", "start-signal", "retire-signal", "revive-signal", "reopen-signal"},
	"the launcher hands over no UDP on Windows":                                 {"flow-idle"},
	"the launcher's account and administrators may send commands":               {"peer-uid"},
}

// Config is the result of the options.
type Config struct {
	Argv    []string
	Mode    protocol.Mode // Pass or Relay
	Handoff protocol.Handoff
	OnExit  OnExit
	Store   string
	Socket  string
	WorkDir string // "": that of the launcher
	Listens []Listen
}

// A Listen is a port that the launcher accepts on. In mode Relay, Placeholders and Variable tell the app its own port.
type Listen struct {
	Name         string
	Address      netip.AddrPort
	Placeholders []string
	Variable     string
}

// Parse reads the options of `run`.
func Parse(args []string, getenv func(string) string) (Config, error) {
	c := Config{Handoff: protocol.DefaultHandoff, OnExit: RestartAlways}
	var variables []string
	flags := cli.NewFlags("run")
	cli.SocketFlag(flags, &c.Socket, getenv)
	flags.StringVar((*string)(&c.Mode), "mode", string(Auto), "`MODE`: pass, for an app that calls handoff.Listen; relay, for one that is told its port; auto is relay with {port} or --port-variable")
	flags.Func("listen", "`ADDRESS`: [NAME=]tcp://IP:PORT, where users connect; may be given several times. In mode relay, {port} or {port:NAME} in the command is the app's own port", c.addListen)
	flags.Func("port-variable", "`VARIABLE`: VARIABLE or VARIABLE=NAME, which gets the app's own port in mode relay; may be given several times", func(text string) error {
		variables = append(variables, text)
		return nil
	})
	flags.StringVar(&c.Store, "store", getenv(storeVariable), "`DIRECTORY`: for the versions; without it, hotupgrade\\NAME in the user's local application data ("+storeVariable+")")
	flags.StringVar(&c.WorkDir, "workdir", "", "`DIRECTORY`: the working directory of the launcher and the app")
	flags.Func("kept-connections", "`WHAT`: leave; move is not possible on Windows", c.Handoff.Kept.Set)
	addSharedFlags(flags, &c.OnExit, &c.Handoff)
	if err := cli.Parse(flags, args); err != nil {
		return c, explain(err)
	}
	c.Argv = flags.Args()
	if len(c.Argv) == 0 {
		return c, errNoCommand
	}
	if len(c.Listens) == 0 {
		return c, errors.New("cannot run: nothing to listen on; --listen tcp://0.0.0.0:8080 is an example")
	}
	return c, cmp.Or(c.assignPorts(variables), c.checkMode(), CheckHandoff(c.Handoff), c.checkNames(getenv))
}

// explain replaces the error for an unknown option if Linux has that option.
func explain(err error) error {
	for why, names := range linuxOnly {
		for _, name := range names {
			if !errors.Is(err, flag.ErrHelp) && strings.Contains(err.Error(), "not defined: --"+name+";") {
				return fmt.Errorf("cannot take --%s on Windows: %s", name, why)
			}
		}
	}
	return err
}

func (c *Config) addListen(text string) error {
	name, url, named := strings.Cut(text, "=")
	if !named {
		name, url = "", text
	}
	scheme, rest, _ := strings.Cut(url, "://")
	address, err := netip.ParseAddrPort(rest)
	switch {
	case strings.EqualFold(scheme, "udp") || strings.EqualFold(scheme, "unix"):
		return errors.New("only TCP is handed over on Windows")
	case !strings.EqualFold(scheme, "tcp") || err != nil || address.Port() == 0 || address.Addr().Zone() != "" || named && !validName.MatchString(name):
		return errors.New(listenSyntax)
	case slices.ContainsFunc(c.Listens, func(l Listen) bool { return l.Address.Port() == address.Port() || named && l.Name == name }):
		return errors.New("another --listen has this port or name; tcp://[::]:PORT takes IPv4 and IPv6")
	case len(c.Listens) == maxListens:
		return fmt.Errorf("more than %d of them", maxListens)
	}
	c.Listens = append(c.Listens, Listen{Name: name, Address: address})
	return nil
}

// assignPorts gives each placeholder and variable to the Listen that it names. Without a name, that is the first one.
func (c *Config) assignPorts(variables []string) error {
	find := func(name, use string) (*Listen, error) {
		if at := slices.IndexFunc(c.Listens, func(l Listen) bool { return name == "" || l.Name == name }); at >= 0 {
			return &c.Listens[at], nil
		}
		return nil, fmt.Errorf("cannot take %s: no --listen has the name %q; --listen %[2]s=tcp://IP:PORT would", use, name)
	}
	for _, found := range placeholder.FindAllStringSubmatch(strings.Join(c.Argv, "\x00"), -1) {
		listen, err := find(strings.TrimPrefix(found[1], ":"), found[0])
		if err != nil {
			return err
		}
		listen.Placeholders = append(listen.Placeholders, found[0])
	}
	for _, text := range variables {
		variable, name, _ := strings.Cut(text, "=")
		listen, err := find(name, "--port-variable "+text)
		if err != nil {
			return err
		}
		if variable == "" || listen.Variable != "" {
			return fmt.Errorf("cannot take --port-variable %q: each --listen can have one, as VARIABLE or VARIABLE=NAME", text)
		}
		listen.Variable = variable
	}
	return nil
}

// checkMode also resolves Auto.
func (c *Config) checkMode() error {
	isTold := func(l Listen) bool { return len(l.Placeholders) > 0 || l.Variable != "" }
	anyIsTold := slices.ContainsFunc(c.Listens, isTold)
	c.Mode = protocol.Mode(strings.ToLower(string(c.Mode)))
	if c.Mode == Auto {
		c.Mode = map[bool]protocol.Mode{true: protocol.ModeRelay, false: protocol.ModePass}[anyIsTold]
	}
	switch c.Mode {
	case protocol.ModePass:
		if anyIsTold {
			return errors.New("cannot run in mode pass with {port} or --port-variable: --mode relay is theirs")
		}
		return nil
	case protocol.ModeRelay:
		if at := slices.IndexFunc(c.Listens, func(l Listen) bool { return !isTold(l) }); at >= 0 {
			return fmt.Errorf("cannot relay %v: the app is not told its own port; put {port} or {port:NAME} into its arguments, or use --port-variable", c.Listens[at].Address)
		}
		return nil
	}
	return fmt.Errorf("cannot run in mode %q on Windows, where a process can neither be trapped nor share a listener: auto, pass and relay are the modes", c.Mode)
}

// checkNames checks the pipe's name, and derives the default store from it.
func (c *Config) checkNames(getenv func(string) string) error {
	if !validName.MatchString(c.Socket) || strings.Trim(c.Socket, ".") == "" {
		return fmt.Errorf("cannot take --socket %q: on Windows it is a name of letters, digits, dots and dashes, such as shop", c.Socket)
	}
	if c.Store == "" {
		c.Store = filepath.Join(cmp.Or(getenv("LOCALAPPDATA"), os.TempDir()), "hotupgrade", c.Socket)
	}
	return nil
}

// CheckHandoff refuses what Windows cannot do.
func CheckHandoff(h protocol.Handoff) error {
	if h.MovesConnections() {
		return errors.New("cannot move kept connections on Windows: that needs ptrace; --lame-duck gives them time to end")
	}
	_, err := StopEvent(h.Stop)
	return err
}

// StopEvent returns the console event for a value of --stop-signal.
func StopEvent(signal string) (uint32, error) {
	switch strings.TrimPrefix(strings.ReplaceAll(strings.ToUpper(strings.TrimSpace(signal)), "_", "-"), "SIG") {
	case "TERM", "INT", "CTRL-C":
		return windows.CTRL_C_EVENT, nil
	case "BREAK", "CTRL-BREAK":
		return windows.CTRL_BREAK_EVENT, nil
	}
	return 0, fmt.Errorf("cannot stop the app with %q: Windows has only Ctrl-C (also SIGINT or SIGTERM) and Ctrl-Break (also SIGBREAK)", signal)
}
