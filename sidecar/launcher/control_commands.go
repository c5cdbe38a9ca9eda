package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"hotupgrade.io/launcher/internal/control/cli"
	"hotupgrade.io/launcher/internal/control/client"
	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/protocol"
)

// upgradeOptions holds the parsed options of `upgrade`.
type upgradeOptions struct {
	socket  string
	command protocol.Command
	probe   *client.ProbeURL
	hold    bool
}

func parseUpgrade(args []string, getenv func(string) string) (upgradeOptions, error) {
	o := upgradeOptions{command: protocol.Command{Command: "start", Env: map[string]string{}}}
	var exec, replace, sum string
	flags := cli.NewFlags("upgrade")
	cli.SocketFlag(flags, &o.socket, getenv)
	flags.StringVar(&exec, "exec", "", "`FILE`: what to run in place of the command's program")
	flags.StringVar(&replace, "replace", "", "`WORD=FILE`: put the file in the place of this word of the command; "+
		"or a folder in the place of /FOLDER in all words")
	flags.StringVar(&sum, "sha256", "", "`HEX`: the digest that the file must have; without it, what it has now")
	flags.Func("env", "`NAME=VALUE`: for the new process; may be given several times", func(text string) error {
		name, value, found := strings.Cut(text, "=")
		if !found || name == "" {
			return fmt.Errorf("%q is not NAME=VALUE", text)
		}
		o.command.Env[name] = value
		return nil
	})
	flags.Func("probe", "`URL`: what the new process must answer with 200 to 399 before it gets a user",
		func(text string) error {
			u, err := client.ParseProbe(text)
			o.probe = &u
			return err
		})
	flags.BoolVar(&o.command.IgnoreMemory, "ignore-memory", false,
		"start it also where the old one takes more than the container's limit leaves")
	flags.BoolVar(&o.hold, "hold", false,
		"stop before the flip: weight, promote and rollback go on, and others may be held beside it")
	flags.BoolVar(&o.command.StopFirst, "stop-first", false,
		"stop the old process before the new one starts, while new connections wait; on Linux")
	cli.SecondsFlag(flags, &o.command.Handoff.MaxWaitSeconds, "max-wait",
		"with --stop-first, reset clients once no process has served for so long; 1m unless given")
	flags.BoolVar(&o.command.Handoff.ShortenGap, "shorten-gap", false,
		"with --stop-first, end the idle connections of an old process that still runs after its stop signal")
	cli.HandoffFlags(flags, &o.command.Handoff)
	words, err := cli.ParseMixed(flags, args)
	switch {
	case err != nil:
		return o, err
	case len(words) == 1 && exec == "" && replace == "":
		exec = words[0]
	case len(words) > 0:
		return o, fmt.Errorf("cannot upgrade: %q is too much; --exec FILE names the new program", words)
	case exec != "" && replace != "":
		return o, errors.New("cannot upgrade: --exec and --replace exclude each other")
	}
	return o, o.setProgram(exec, replace, sum)
}

// setProgram sets the command's file and its digest.
func (o *upgradeOptions) setProgram(exec, replace, sum string) error {
	word, name := "", exec
	if replace != "" {
		var found bool
		if word, name, found = strings.Cut(replace, "="); !found || name == "" {
			return fmt.Errorf("cannot upgrade: --replace %q is not WORD=FILE", replace)
		}
	}
	if name == "" && sum != "" {
		return errors.New("cannot upgrade: --sha256 needs the file that has it; --exec FILE or --replace WORD=FILE")
	}
	if name == "" {
		return nil
	}
	if err := store.CheckDigest(sum); err != nil && sum != "" {
		return fmt.Errorf("cannot upgrade: --sha256 %w", err)
	}
	absolute, err := filepath.Abs(name)
	if err != nil {
		return err
	}
	file, err := os.Open(absolute)
	if err != nil {
		return fmt.Errorf("cannot upgrade: %w", err)
	}
	defer file.Close()
	if sum == "" {
		if sum, err = digestOf(file); err != nil {
			return err
		}
	}
	o.command.Program = &protocol.Program{File: absolute, SHA256: sum, Replaces: word}
	o.command.Revision = store.Revision(sum)
	return nil
}

// digestOf returns the digest of a file or a folder.
func digestOf(program *os.File) (string, error) {
	if artifact.IsFolder(program.Name()) {
		return artifact.FolderDigest(program.Name())
	}
	return artifact.Digest(program)
}

// dialLauncher connects to the launcher that --socket names.
func dialLauncher(socket string) (*client.Client, error) {
	if socket == "" {
		return nil, fmt.Errorf("cannot reach the launcher: no socket; --socket PATH or %s", cli.SocketVariable)
	}
	return client.Dial(socket)
}

// mainUpgrade starts an upgrade, probes the new process and switches the traffic. It returns when the new process
// serves.
func mainUpgrade(args []string) int {
	o, err := parseUpgrade(args, os.Getenv)
	if err != nil {
		return cli.UsageError(err)
	}
	c, err := dialLauncher(o.socket)
	if err != nil {
		return cli.Fail(err)
	}
	id := fmt.Sprintf("cli-%d-%d", os.Getpid(), time.Now().UnixNano())
	o.command.Upgrade, o.command.AutoPromote, o.command.Hold = id, !o.hold, o.hold
	if o.command.StopFirst { // the launcher for Windows would ignore the field, and run both processes
		if s, err := c.Call(protocol.Command{Command: "status"}); err != nil || !s.StopsFirst {
			return cli.Fail(cmp.Or(err, errors.New("cannot stop first: this launcher runs on Windows")))
		}
	}
	s, err := c.Call(o.command)
	if err == nil {
		s, err = c.WaitWhile(s, func(s *protocol.LauncherStatus) bool {
			return slices.Contains([]protocol.UpgradeState{
				protocol.UpgradeStopping, protocol.UpgradeStopped, protocol.UpgradeStarting,
			}, s.UpgradeByID(id).State)
		})
	}
	if err == nil && o.probe != nil && s.UpgradeByID(id).State == protocol.UpgradeListening {
		var why error
		if s, why = c.ProbeUntil(*o.probe, id, s); why != nil {
			s, err = c.Call(protocol.Command{
				Command: "rollback", Upgrade: id, Reason: protocol.RollbackProbeFailed, Message: why.Error(),
			})
		}
	}
	if err == nil && !o.hold && s.UpgradeByID(id).State == protocol.UpgradeListening {
		all := 100
		next, flipErr := c.Call(protocol.Command{Command: "weight", Upgrade: id, Weight: &all})
		if flipErr != nil { // if the upgrade was rolled back after the probe, its reason is the better error
			next, err = c.Call(protocol.Command{Command: "status"})
			if err == nil && next.UpgradeByID(id).State != protocol.UpgradeRolledBack {
				err = flipErr
			}
		}
		s = next
	}
	if err != nil {
		return cli.Fail(err)
	}
	switch u := s.UpgradeByID(id); {
	case u.State == "":
		return cli.Fail(errors.New("cannot tell how the upgrade ended: another one began since"))
	case u.State == protocol.UpgradeRolledBack && u.StoppedOld:
		return cli.Fail(fmt.Errorf("%s: %s; no process runs, and clients wait: upgrade --stop-first starts a version",
			u.Reason, u.Message))
	case u.State == protocol.UpgradeRolledBack:
		return cli.Fail(fmt.Errorf("%s: %s; the old version serves", u.Reason, u.Message))
	case o.hold:
		fmt.Printf("%s: process generation %d listened after %.1f ms; weight, promote and rollback go on\n", u.State,
			u.Generation, u.ListenMS)
	case u.StopFirst:
		fmt.Printf("%s: process generation %d serves after a gap of %.1f ms; %d clients waited\n", u.State,
			u.Generation, u.GapMS, u.Waited)
	default:
		fmt.Printf("%s: process generation %d listened after %.1f ms; flip %.3f ms\n", u.State, u.Generation,
			u.ListenMS, u.FlipMS)
	}
	return 0
}

// mainCommand runs status, weight, promote, rollback or reopen.
func mainCommand(name string, args []string) int {
	flags := cli.NewFlags(name)
	var socket string
	cli.SocketFlag(flags, &socket, os.Getenv)
	asJSON := name == "status"
	if asJSON {
		flags.BoolVar(&asJSON, "json", false, "print the status as JSON")
	}
	acts, generation := name != "status" && name != "reopen", 0
	if acts {
		flags.IntVar(&generation, "generation", 0,
			"`N`: the new process generation that is meant, where several are held")
	}
	words, err := cli.ParseMixed(flags, args)
	if err != nil {
		return cli.UsageError(err)
	}
	command := protocol.Command{Command: name, Measure: name == "status"}
	if name == "weight" {
		n, err := strconv.Atoi(strings.Join(words, " "))
		if err != nil || n < 0 || n > 100 {
			return cli.UsageError(errors.New("cannot set the weight: weight N is right, with N from 0 to 100"))
		}
		command.Weight = &n
	} else if len(words) > 0 {
		return cli.UsageError(fmt.Errorf("cannot carry out %s: %q is too much", name, words))
	}
	c, err := dialLauncher(socket)
	if err != nil {
		return cli.Fail(err)
	}
	if acts {
		if command.Upgrade, err = c.UpgradeTo(generation); err != nil {
			return cli.Fail(err)
		}
	}
	s, err := c.Call(command)
	if err != nil {
		return cli.Fail(err)
	}
	return show(s, asJSON)
}

func show(s *protocol.LauncherStatus, asJSON bool) int {
	if asJSON {
		if err := json.NewEncoder(os.Stdout).Encode(s); err != nil {
			return cli.Fail(err)
		}
		return 0
	}
	fmt.Printf("mode %s (%s), revision %s, %d restarts\n", s.Mode, s.Reason, s.Revision, s.Restarts)
	for _, g := range s.Generations {
		fmt.Printf("  process generation %d: %s", g.Number, g.State)
		if g.Exit != "" {
			fmt.Printf(" (%s)\n", g.Exit)
			continue
		}
		fmt.Printf(", pid %d, weight %d %%, %d connections, %d MiB, %.2f s of CPU\n", g.PID, g.Weight, g.Connections,
			g.RSSBytes>>20, g.CPUSeconds)
		if g.Accepted != nil {
			fmt.Printf("    accepted about %d connections\n", *g.Accepted)
		}
		if g.Says != "" || g.Stored > 0 {
			fmt.Printf("    says %q, %d descriptors stored\n", g.Says, g.Stored)
		}
		for _, socket := range g.Sockets {
			fmt.Println("    " + describe(socket))
		}
		if g.Probe != nil {
			fmt.Printf("    reached at any weight with tos %d and ttl %d, from the destination's own address\n",
				g.Probe.TOS, g.Probe.TTL)
		}
	}
	for _, u := range s.Upgrades() {
		fmt.Println(strings.TrimRight(fmt.Sprintf("  upgrade %s to process generation %d: %s %s %s", u.ID, u.Generation,
			u.State, u.Reason, u.Message), " "))
	}
	return 0
}

// describe formats the status of a socket. For a socket that the launcher does not own, only the address is known.
func describe(s protocol.SocketStatus) string {
	text := s.Address
	if len(s.Slots) > 0 {
		text += fmt.Sprintf(" by %s, %d listeners, %d queued", s.Steering, len(s.Slots), s.Queued)
	}
	if s.ProbePath != "" {
		text += ", probe path " + s.ProbePath
	}
	return text
}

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
