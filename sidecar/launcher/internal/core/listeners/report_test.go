package listeners

import (
	"path/filepath"
	"testing"

	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/sockets/connections"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
)

func TestUnixConnectionsAreCountedByListenerName(t *testing.T) {
	for _, a := range []sockaddr.Address{
		{Kind: sockaddr.UnixStream, Path: filepath.Join(t.TempDir(), "app.sock")},
		{Kind: sockaddr.UnixStream, Path: abstractName(t)},
	} {
		g := newGroup(a)
		t.Cleanup(g.dropAll)
		s := addListener(t, g, &Owner{Weight: 100})
		endpoints := newTestSet(t, g).TrackerLocked(s.owner).Endpoints
		serveSlot(t, s)
		dialPath(t, a.Path)
		waitFor(t, "the connection to "+a.Path, func() bool {
			return connections.Count([]connections.Server{{PIDs: []int{procfs.Self}, Endpoints: endpoints}})[0] == 1
		})
	}
}
