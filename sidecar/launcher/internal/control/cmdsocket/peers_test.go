package cmdsocket

import (
	"os"
	"testing"
)

func TestPeersAreTheLaunchersOwnUIDRootAndThoseListed(t *testing.T) {
	var p Peers
	if err := p.Set("1000,65532"); err != nil {
		t.Fatal(err)
	}
	for uid, want := range map[uint32]bool{0: true, uint32(os.Getuid()): true, 1000: true, 65532: true, 4711: false} {
		if got := p.allow(uid); got != want {
			t.Errorf("UID %d: got %v, want %v", uid, got, want)
		}
	}
	if err := p.Set("root"); err == nil {
		t.Error("got no error for a user name")
	}
	p = Peers{}
	if p.Set("any") != nil || !p.allow(4711) {
		t.Error("`any` does not allow UID 4711")
	}
}
