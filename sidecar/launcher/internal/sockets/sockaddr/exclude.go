package sockaddr

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// exclusion is a set of addresses that the launcher does not manage: it lets the kernel execute the app's bind. A zero
// ip matches any IP address, and a last port of 0 matches any port. An IPv4 address also matches its IPv4-mapped IPv6
// form.
type exclusion struct {
	ip          netip.Addr
	first, last uint16
	path        string // anyPath matches every Unix socket
}

const anyPath = "*"

// Exclusions is the value of --exclude. It implements flag.Value.
type Exclusions []exclusion

// String implements flag.Value. It returns "" because there is no default.
func (e *Exclusions) String() string { return "" }

// Set adds a comma-separated list of exclusions. The option may be repeated.
func (e *Exclusions) Set(text string) error {
	for word := range strings.SplitSeq(text, ",") {
		one, err := parseExclusion(word)
		if err != nil {
			return fmt.Errorf(
				"%q is none of 9090, 9000-9099, 127.0.0.1, 127.0.0.1:9090, [::1]:9090, unix:/PATH, unix:*: %w",
				word, err)
		}
		*e = append(*e, one)
	}
	return nil
}

// parseExclusion parses one exclusion.
func parseExclusion(text string) (e exclusion, err error) {
	if path, is := strings.CutPrefix(text, "unix:"); is {
		if path == "" {
			return e, errors.New("it has no path")
		}
		return exclusion{path: path}, nil
	}
	if ip, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return exclusion{ip: ip}, nil
	}
	ports := text
	if colon := strings.LastIndexByte(text, ':'); colon >= 0 {
		if e.ip, err = netip.ParseAddr(strings.Trim(text[:colon], "[]")); err != nil {
			return e, err
		}
		ports = text[colon+1:]
	}
	first, last, isRange := strings.Cut(ports, "-")
	if !isRange {
		last = first
	}
	if e.first, err = parsePort(first); err != nil {
		return e, err
	}
	if e.last, err = parsePort(last); err == nil && e.last < e.first {
		err = errors.New("the range ends before it begins")
	}
	return e, err
}

func parsePort(text string) (uint16, error) {
	port, err := strconv.ParseUint(text, 10, 16)
	if err == nil && port == 0 {
		err = errors.New("port 0 is never handed over")
	}
	return uint16(port), err
}

func (e exclusion) covers(a Address) bool {
	if a.IsUnix() || e.path != "" {
		return a.IsUnix() && (e.path == anyPath || e.path != "" && RealPath(e.path) == a.Path)
	}
	return (!e.ip.IsValid() || e.ip.Unmap() == a.IP.Unmap()) && (e.last == 0 || e.first <= a.Port && a.Port <= e.last)
}

// Cover reports whether the address is excluded.
func (e Exclusions) Cover(a Address) bool {
	return slices.ContainsFunc(e, func(one exclusion) bool { return one.covers(a) })
}

// CoverUnix reports whether all Unix sockets are excluded.
func (e Exclusions) CoverUnix() bool {
	return slices.ContainsFunc(e, func(one exclusion) bool { return one.path == anyPath })
}
