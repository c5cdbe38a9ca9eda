package launcher

import (
	"testing"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/protocol"
)

// A drain may begin while the last process exits. The race detector checks the concurrent call.
func TestGenerationIsNotTraceableAfterItsLastProcess(t *testing.T) {
	f := newSocketFixture(t)
	g := f.add(protocol.ProcessServing, 0)
	var pipe [2]int // like a seccomp listener, it reports a hangup when its last user is gone
	if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}
	g.Calls.SetListener(pipe[0])
	close(g.ExecDone)
	if !isTraceable(g) {
		t.Error("not traceable while a process runs")
	}
	_ = unix.Close(pipe[1])
	asked := make(chan bool)
	go func() { asked <- isTraceable(g) }()
	f.serveCalls(g, pipe[0])
	<-asked // both answers are right
	if isTraceable(g) {
		t.Error("traceable without a process")
	}
}
