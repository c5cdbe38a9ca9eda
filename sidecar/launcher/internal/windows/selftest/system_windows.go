package selftest

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc/eventlog"
)

// This file has the checks that only ask the system.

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

// providers lists those for TCP. A layered one, as some virus scanners and VPNs install, may not support a passed socket.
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
