package launcher

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockaddr"
)

func TestNumbersInANameThatMayBeProcessIDs(t *testing.T) {
	for name, want := range map[string][]int{
		"/tmp/dotnet-diagnostic-25-1234-socket": {25, 1234},
		"/tmp/.java_pid25":                      {25},
		"/run/haproxy.sock.25.tmp":              {25},
		"/tmp/app-25/sock":                      {25},
		"@worker:25":                            {25},
		"/run/php8.2-fpm.sock":                  nil,
		"/run/app-1.8.sock":                     {1},
		"/run/app8.sock":                        nil,
		"/run/8a/app.sock":                      nil,
		"/run/99999999999999999999/app.sock":    nil,
	} {
		if got := processIDs(name); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}

func TestWhatTheNextProcessWouldNotOpenIsNotAskedOfIt(t *testing.T) {
	served := newGroup(t, "127.0.0.1", 100)
	l := launcherOf(t, served)
	l.serving = served.slots[0].owner
	l.serving.pid, l.serving.startAt, l.serving.spec.handoff.Ready = selfPID, time.Now().Add(-time.Hour), time.Minute
	next := &generation{number: 2, state: protocol.ProcessStarting, startAt: l.serving.startAt.Add(30 * time.Second)}
	joins(t, served, next)
	for name, c := range map[string]struct {
		path   string
		opened time.Duration // after the start
		lacks  bool
	}{
		"a path that users know":          {"app.sock", time.Second, true},
		"one with its process' id":        {fmt.Sprintf("app-%d.sock", selfPID), time.Second, false},
		"one with another number":         {"app-1073741824.sock", time.Second, true},
		"one that was opened for a while": {"debug.sock", 30 * time.Minute, false},
		"one that it could not know of":   {"later.sock", 40 * time.Second, false},
	} {
		own := makeGroup(sockaddr.Address{Kind: sockaddr.UnixStream, Path: filepath.Join(t.TempDir(), c.path)})
		own.opened = l.serving.startAt.Add(c.opened)
		joins(t, own, l.serving)
		l.groups[own.address] = own
		if lacks := l.lacking(next) != nil; lacks != c.lacks {
			t.Errorf("%s: the new process lacks it: %v", name, lacks)
		}
		if kept := l.keeps(next, own.address.Path); kept != c.lacks && c.opened == time.Second {
			t.Errorf("%s: kept from removal: %v", name, kept)
		}
		own.end()
		delete(l.groups, own.address)
	}
}

func TestTemporaryNameIsCoveredByTheNextProcessOwn(t *testing.T) {
	l, folder := newLauncher(config{}), t.TempDir()
	l.serving = &generation{number: 1, state: protocol.ProcessServing, weight: 100}
	next := &generation{number: 2, state: protocol.ProcessStarting}
	listen := func(g *generation, name string) {
		t.Helper()
		grp := makeGroup(sockaddr.Address{Kind: sockaddr.UnixStream, Path: filepath.Join(folder, name)})
		t.Cleanup(grp.end)
		joins(t, grp, g)
		l.groups[grp.address] = grp
	}
	listen(l.serving, "listener-4a5b6c7d")
	if listen(next, "app.sock"); l.lacking(next) == nil {
		t.Error("it has not opened its own yet")
	}
	if listen(next, "listener-0z9y8x7w"); l.lacking(next) != nil {
		t.Error("it is asked for the other process' temporary name")
	}
}
