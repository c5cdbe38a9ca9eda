package agentrestart

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func requestAt(t *testing.T, socket string, at time.Time) {
	t.Helper()
	path := beside(socket, requestFile)
	if err := os.WriteFile(path, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(path, at, at); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyARecentRequestCounts(t *testing.T) {
	socket, now := filepath.Join(t.TempDir(), "l.sock"), time.Now()
	offer := NewOffer(socket, now)
	if offer.IsRequested(now) {
		t.Error("it ends without a request")
	}
	requestAt(t, socket, now)
	if !offer.IsRequested(now) || offer.IsRequested(now.Add(patience)) {
		t.Error("a request must count at once, and no longer than its hook waits")
	}
}

func TestARestartedContainerStaysUntilTheBackOffIsReset(t *testing.T) {
	socket, now := filepath.Join(t.TempDir(), "l.sock"), time.Now()
	_ = NewOffer(socket, now).file.Close()
	offer := NewOffer(socket, now)
	requestAt(t, socket, now)
	if offer.IsRequested(now) || Request(socket) {
		t.Error("it ends although the kubelet would delay its restart")
	}
	later := now.Add(backOffReset)
	requestAt(t, socket, later)
	if !offer.IsRequested(later) {
		t.Error("it stays although the kubelet would restart it at once")
	}
}
