package client

import (
	"bufio"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"hotupgrade.io/launcher/internal/protocol"
)

const (
	probeTimeout = 2 * time.Second
	userAgent    = "User-Agent: hotupgrade\r\n"
	maxHeadBytes = 1 << 20
	probePause   = 20 * time.Millisecond
)

// ProbeURL is the value of --probe: an HTTP path on a local address or on a Unix socket.
type ProbeURL struct {
	host      string // as written, for the Host field
	unix      string // the path of a Unix socket
	to        netip.AddrPort
	path      string
	localhost bool // the host is localhost, so both address families match
}

// ParseProbe parses http://HOST[:PORT][/PATH] or unix:SOCKET[:/PATH]. HOST is localhost or an IP address, with IPv6 in
// brackets. The new process is on this host, so no name lookup is needed.
func ParseProbe(text string) (ProbeURL, error) {
	if socket, isUnix := strings.CutPrefix(text, "unix:"); isUnix {
		return parseUnixProbe(socket)
	}
	rest, isHTTP := strings.CutPrefix(text, "http://")
	host, path, _ := strings.Cut(rest, "/")
	numeric, isName := strings.CutPrefix(host, "localhost")
	if isName {
		numeric = "127.0.0.1" + numeric
	}
	if strings.HasSuffix(numeric, "]") || !strings.Contains(numeric, ":") {
		numeric += ":80"
	}
	to, err := netip.ParseAddrPort(numeric)
	if !isHTTP || err != nil || to.Port() == 0 || strings.ContainsAny(text, " \r\n") {
		return ProbeURL{}, fmt.Errorf("cannot probe %q: http://HOST:PORT/PATH is right, with an IP address or localhost as HOST, or unix:/SOCKET:/PATH", text)
	}
	return ProbeURL{host: host, to: to, path: "/" + path, localhost: isName}, nil
}

func parseUnixProbe(text string) (ProbeURL, error) {
	socket, path, _ := strings.Cut(text, ":/")
	if !strings.HasPrefix(socket, "/") || strings.ContainsAny(text, " \r\n") {
		return ProbeURL{}, fmt.Errorf("cannot probe %q: unix:/SOCKET:/PATH is right, with the absolute path of the socket", "unix:"+text)
	}
	return ProbeURL{host: "localhost", unix: socket, path: "/" + path}, nil
}

// ProbeUntil probes the new process of an upgrade until the probe succeeds, the ready timeout expires or the upgrade
// leaves the listening state. It retries because a process that listens is not always ready.
func (c *Client) ProbeUntil(u ProbeURL, id string, s *protocol.LauncherStatus) (*protocol.LauncherStatus, error) {
	deadline := time.Now().Add(protocol.BoundedSeconds(s.UpgradeByID(id).ReadyTimeoutSeconds, protocol.MaxTime))
	for {
		probeErr := u.probe(s, s.UpgradeByID(id).Generation)
		if probeErr == nil || time.Now().After(deadline) {
			return s, probeErr
		}
		time.Sleep(probePause)
		next, err := c.Call(protocol.Command{Command: "status"})
		if err != nil {
			return s, err
		}
		s = next
		if s.UpgradeByID(id).State != protocol.UpgradeListening {
			return s, nil
		}
	}
}

// A Connection leads to one process generation.
type Connection interface {
	io.ReadWriteCloser
	SetDeadline(time.Time) error
}

// Connect connects to the process generation with the given number, whatever its weight is.
func (u ProbeURL) Connect(s *protocol.LauncherStatus, number int) (Connection, error) {
	g, socket, err := u.socketOf(s, number)
	if err != nil {
		return nil, err
	}
	return u.connect(g, socket)
}

// Host returns the value of the header Host.
func (u ProbeURL) Host() string { return u.host }

// Path returns the path with its query.
func (u ProbeURL) Path() string { return u.path }

// probe sends one request to the process generation with the given number.
func (u ProbeURL) probe(s *protocol.LauncherStatus, number int) error {
	connection, err := u.Connect(s, number)
	if err != nil {
		return err
	}
	return u.get(connection, probeTimeout, userAgent)
}

// socketOf returns the process generation and its socket that a connection to the address reaches. An exact match takes
// precedence over a wildcard.
func (u ProbeURL) socketOf(s *protocol.LauncherStatus, number int) (g protocol.ProcessGeneration, found protocol.SocketStatus, err error) {
	err = fmt.Errorf("cannot probe: the new process does not listen on port %d", u.to.Port())
	if u.unix != "" {
		err = fmt.Errorf("cannot probe: the new process does not listen on unix:%s", u.unix)
	}
	at := slices.IndexFunc(s.Generations, func(g protocol.ProcessGeneration) bool { return g.Number == number })
	if at < 0 {
		return g, found, err
	}
	g = s.Generations[at]
	for _, socket := range g.Sockets {
		if path, isUnix := strings.CutPrefix(socket.Address, "unix:"); isUnix {
			if u.unix != "" && isSameSocket(path, u.unix) {
				return g, socket, nil
			}
			continue
		}
		address, parseErr := netip.ParseAddrPort(socket.Address)
		if u.unix != "" || parseErr != nil || address.Port() != u.to.Port() {
			continue
		}
		if address.Addr().Unmap() == u.to.Addr().Unmap() {
			return g, socket, nil
		}
		sameFamily := address.Addr().Is4() == u.to.Addr().Is4()
		if err != nil || sameFamily && address.Addr().IsUnspecified() {
			found, err = socket, nil
		}
	}
	return g, found, err
}

// get sends one request (RFC 9112) and closes the connection. A status from 200 to 399 is healthy, as for the kubelet's
// httpGet. Each of the headers ends with CRLF.
func (u ProbeURL) get(connection Connection, timeout time.Duration, headers string) error {
	defer connection.Close()
	_ = connection.SetDeadline(time.Now().Add(timeout))
	if _, err := fmt.Fprintf(connection, "GET %s HTTP/1.1\r\nHost: %s\r\n%sConnection: close\r\n\r\n", u.path, u.host, headers); err != nil {
		return fmt.Errorf("cannot probe: %w", err)
	}
	for answer := bufio.NewScanner(io.LimitReader(connection, maxHeadBytes)); answer.Scan(); {
		fields := strings.Fields(answer.Text())
		if len(fields) < 2 {
			break
		}
		switch code, _ := strconv.Atoi(fields[1]); {
		case code >= 200 && code <= 399:
			return nil
		case code/100 != 1 || code == 101:
			return fmt.Errorf("%s%s answered %.512q", u.host, u.path, strings.TrimSpace(answer.Text()))
		}
		for answer.Scan() && answer.Text() != "" { // the fields of an interim response, such as 103 Early Hints
		}
	}
	return fmt.Errorf("cannot probe %s%s: no HTTP answer", u.host, u.path)
}
