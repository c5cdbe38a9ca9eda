package client

import (
	"bufio"
	"path/filepath"
	"strings"
	"testing"

	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/netfd"
)

func TestOnlyReadOnlyCommandsAreRetriedAfterDisconnect(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "launcher.sock")
	listener, err := netfd.ListenUnix(socket, 8)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	received := make(chan string, 8)
	go func() {
		for n := 0; ; n++ {
			peer, err := netfd.AcceptUnix(listener)
			if err != nil {
				return
			}
			line, _ := bufio.NewReader(peer).ReadString('\n')
			received <- line
			if n == 1 { // answer the second connection, and close the others without an answer
				_, _ = peer.WriteString(`{"v":1,"status":{"sequence":7}}` + "\n")
			}
			_ = peer.Close()
		}
	}()
	c, err := Dial(socket)
	if err != nil {
		t.Fatal(err)
	}
	if s, err := c.Call(protocol.Command{Command: "status"}); err != nil || s.Sequence != 7 {
		t.Errorf("%+v, %v; want the answer of the second connection", s, err)
	}
	c, err = Dial(socket)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Call(protocol.Command{Command: "promote", Upgrade: "u"}); !isDisconnect(err) {
		t.Errorf("promote returned %v, want a disconnect", err)
	}
	if len(received) != 3 {
		t.Errorf("the launcher received %d messages, want 3", len(received))
	}
}

func TestSelectUpgrade(t *testing.T) {
	heldUpgrade := func(id string, generation int, state protocol.UpgradeState) protocol.UpgradeStatus {
		return protocol.UpgradeStatus{ID: id, Generation: generation, State: state}
	}
	refused := heldUpgrade("refused", 0, protocol.UpgradeRolledBack)
	one, two := heldUpgrade("one", 2, protocol.UpgradeShifted), heldUpgrade("two", 3, protocol.UpgradeListening)
	for _, c := range []struct {
		beside     []protocol.UpgradeStatus
		last       protocol.UpgradeStatus
		generation int
		want       string // an id, or a part of the error
	}{
		{nil, one, 0, "one"},
		{nil, refused, 0, "refused"}, // the launcher decides how to answer
		{[]protocol.UpgradeStatus{one}, refused, 0, "one"},
		{[]protocol.UpgradeStatus{one}, two, 0, "[2 3] are under way; --generation 2 names one"},
		{[]protocol.UpgradeStatus{one}, two, 3, "two"},
		{[]protocol.UpgradeStatus{one}, two, 4, "no upgrade to process generation 4; [2 3] are under way"},
	} {
		got, err := selectUpgrade(&protocol.LauncherStatus{Beside: c.beside, Upgrade: &c.last}, c.generation)
		if got != c.want && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%v, %v, %d: %q, %v; want %q", c.beside, c.last, c.generation, got, err, c.want)
		}
	}
}
