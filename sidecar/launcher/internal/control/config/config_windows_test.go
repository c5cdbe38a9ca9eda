package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestOptionsOfWindows(t *testing.T) {
	const one = "--listen tcp://0.0.0.0:80 "
	for args, want := range map[string]string{
		one + "-- app": `pass C:\data\hotupgrade\default [{ 0.0.0.0:80 [] }]`,
		one + "--mode RELAY --store S -- app -p={port}":               "relay S [{ 0.0.0.0:80 [{port}] }]",
		one + "--listen a=TCP://[::]:81 --port-variable P=a x {port}": "[{ 0.0.0.0:80 [{port}] } {a [::]:81 [] P}]",
		one + "--stop-signal Ctrl-Break app":                          "pass",
		"app":                                                         "nothing to listen on",
		"--listen :80 app":                                            "tcp://IP:PORT is right",
		"--listen udp://0.0.0.0:53 app":                               "only TCP",
		one + "--listen tcp://[::]:80 app":                            "another --listen has this port",
		one + "--listen tcp://[::]:81 app {port}":                     "cannot relay [::]:81",
		one + "app {port:admin}":                                      `no --listen has the name "admin"`,
		one + "--mode pass app {port}":                                "--mode relay is theirs",
		one + "--stop-signal SIGQUIT app":                             "only Ctrl-C",
		one + "--kept-connections move app":                           "needs ptrace",
		one + "--watchdog 5s app":                                     "no sd_notify",
		one + `--socket ..\a app`:                                     "a name of letters",
	} {
		c, err := Parse(strings.Fields(args), func(name string) string { return map[string]string{"LOCALAPPDATA": `C:\data`}[name] })
		got := fmt.Sprintf("%s %s %v", c.Mode, c.Store, c.Listens)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || err != nil && want == "pass" {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}
