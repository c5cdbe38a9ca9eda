// Package selftest prints what a Windows host allows. It tries each thing with the launcher's own packages, in a
// temporary folder and on loopback.
package selftest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc/eventlog"

	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/windows/child"
	"hotupgrade.io/launcher/internal/windows/service"
)

const checkTimeout = 30 * time.Second

type check struct {
	name     string
	isNeeded bool // for upgrades
	try      func() (detail string, err error)
}

func checks(folder string) []check {
	return []check{
		{"Windows", false, windowsVersion},
		{"elevated", false, plain(elevated)},
		{"job objects", true, plain(jobs)},
		{"Ctrl-C to a child", true, plain(func() error { return interrupt(windows.CTRL_C_EVENT) })},
		{"Ctrl-Break to a child", false, plain(func() error { return interrupt(windows.CTRL_BREAK_EVENT) })},
		{"passing a socket", true, plain(pass)},
		{"relay source addresses", true, relay},
		{"Winsock providers", false, providers},
		{"access lists", true, plain(func() error { return accessLists(filepath.Join(folder, "lists")) })},
		{"locked verified file", true, plain(func() error { return lockedFile(filepath.Join(folder, "lock")) })},
		{"replacing by rename", true, plain(func() error { return rename(filepath.Join(folder, "rename")) })},
		{"command pipe", true, plain(pipe)},
		{"service manager", false, plain(service.CheckManager)},
		{"Event Log", false, eventLog},
	}
}

func plain(try func() error) func() (string, error) {
	return func() (string, error) { return "", try() }
}

// Run prints a line for each check. It returns an error if something that upgrades need is missing.
func Run() error {
	child.AllowInterrupts()
	folder, err := os.MkdirTemp("", "hotupgrade-selftest-")
	if err != nil {
		return fmt.Errorf("cannot test: %w", err)
	}
	defer remove(folder)
	var missing []string
	for _, c := range checks(folder) {
		verdict := "ok"
		detail, err := c.tryInTime()
		if err != nil {
			verdict, detail = "NO", strings.ReplaceAll(err.Error(), "\n", "; ")
		}
		if err != nil && c.isNeeded {
			missing = append(missing, c.name)
		}
		fmt.Println(strings.TrimSpace(fmt.Sprintf("%s  %-23s %s", verdict, c.name, detail)))
	}
	if len(missing) > 0 {
		return errors.New("cannot upgrade on this host without: " + strings.Join(missing, ", "))
	}
	fmt.Println("This host has all that upgrades need.")
	return nil
}

// tryInTime abandons a check that hangs. Its children end with this process.
func (c check) tryInTime() (string, error) {
	var detail string
	var err error
	inTime := clock.RunWithTimeout(checkTimeout, func() { detail, err = c.try() })
	if !inTime {
		return "", fmt.Errorf("no result within %v", checkTimeout)
	}
	return detail, err
}

// remove is os.RemoveAll, which needs a call that Wine 8 does not have.
func remove(folder string) {
	var paths []string
	_ = filepath.WalkDir(folder, func(path string, _ fs.DirEntry, _ error) error {
		paths = append(paths, path)
		return nil
	})
	for _, path := range slices.Backward(paths) {
		_ = os.Remove(path)
	}
}

// The following checks only ask the system.

const maxProviders = 128

func windowsVersion() (string, error) {
	v := windows.RtlGetVersion()
	text := fmt.Sprintf("%d.%d build %d, %s", v.MajorVersion, v.MinorVersion, v.BuildNumber, runtime.GOARCH)
	if windows.NewLazySystemDLL("ntdll.dll").NewProc("wine_get_version").Find() == nil {
		return text + ", under Wine", nil
	}
	return text + ", not Wine", nil
}

func elevated() error {
	if !windows.GetCurrentProcessToken().IsElevated() {
		return errors.New("`service` needs a console that runs as administrator")
	}
	return nil
}

// providers lists those for TCP. A layered one, as some virus scanners and VPNs install, may not support a passed
// socket.
func providers() (string, error) {
	found, protocols := make([]windows.WSAProtocolInfo, maxProviders), []int32{windows.IPPROTO_TCP, 0}
	size := uint32(maxProviders * unsafe.Sizeof(found[0]))
	n, err := windows.WSAEnumProtocols(&protocols[0], &found[0], &size)
	if err != nil {
		return "", err
	}
	var names, layered []string
	for _, p := range found[:n] {
		name := windows.UTF16ToString(p.ProtocolName[:])
		names = append(names, name)
		if p.ProtocolChain.ChainLen != 1 || p.ServiceFlags1&windows.XP1_IFS_HANDLES == 0 {
			layered = append(layered, name)
		}
	}
	if len(layered) > 0 {
		return "", errors.New("layered, or without system handles; mode pass may fail: " + strings.Join(layered, ", "))
	}
	return strings.Join(slices.Compact(names), ", "), nil
}

func eventLog() (string, error) {
	log, err := eventlog.Open("hotupgrade-selftest")
	if err != nil {
		return "", err
	}
	return "opened; nothing was written", log.Close()
}
