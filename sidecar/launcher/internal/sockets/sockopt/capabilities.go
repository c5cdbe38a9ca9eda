package sockopt

import (
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/kernelfile"
)

// This file lists the options that the launcher may be permitted to set while the app is not.

// RequiredCapabilities returns the capabilities of which a process needs one to set the option to the value. It returns
// nil if none is needed. See socket(7), ip(7) and tcp(7).
func RequiredCapabilities(o Option, value []byte) []int {
	switch o {
	case Option{unix.SOL_SOCKET, unix.SO_RCVBUFFORCE}, Option{unix.SOL_SOCKET, unix.SO_SNDBUFFORCE}:
		return []int{unix.CAP_NET_ADMIN}
	case Option{unix.SOL_SOCKET, unix.SO_MARK}, Option{unix.IPPROTO_IP, unix.IP_TRANSPARENT}, Option{unix.IPPROTO_IPV6, unix.IPV6_TRANSPARENT}:
		return []int{unix.CAP_NET_ADMIN, unix.CAP_NET_RAW}
	case Option{unix.IPPROTO_TCP, unix.TCP_CONGESTION}:
		if !slices.Contains(allowedAlgorithms(), unix.ByteSliceToString(value)) {
			return []int{unix.CAP_NET_ADMIN}
		}
	}
	return nil
}

// allowedAlgorithms returns the congestion control algorithms that need no privilege; see
// tcp_allowed_congestion_control in tcp(7).
func allowedAlgorithms() []string {
	raw, _ := kernelfile.Read("/proc/sys/net/ipv4/tcp_allowed_congestion_control")
	return strings.Fields(string(raw))
}
