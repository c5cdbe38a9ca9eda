// Command hotupgrade-probe sends one probe of kind httpGet, tcpSocket or grpc to its own pod, for `hotupgrade-launcher
// gate`, which limits its time. It is a program of its own, so that the launcher needs no TLS and no HTTP/2.
package main

import (
	"encoding/json"
	"fmt"
	"net"
	"os"

	"hotupgrade.io/launcher/internal/control/netprobe"
	_ "hotupgrade.io/launcher/internal/kernel/environ" // has the entry point
)

func main() {
	var probe netprobe.Probe
	ip := os.Getenv("HOTUPGRADE_POD_IP")
	if len(os.Args) == 4 { // the launcher runs it with the variables of the app
		ip, os.Args = os.Args[3], os.Args[:3]
	}
	if len(os.Args) != 3 || ip == "" || json.Unmarshal([]byte(os.Args[2]), &probe) != nil {
		fmt.Fprintln(os.Stderr,
			"cannot probe: `hotupgrade-probe PORT JSON [IP]` is right; the default IP is HOTUPGRADE_POD_IP")
		os.Exit(2)
	}
	if err := probe.Send(net.JoinHostPort(ip, os.Args[1])); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
