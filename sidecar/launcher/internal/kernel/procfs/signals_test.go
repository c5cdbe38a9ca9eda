package procfs

import (
	"os"
	"os/signal"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// This fails if a new Go changes the variable that SignalsOfGo reads.
func TestSignalsThatAGoProgramWantsAreFound(t *testing.T) {
	wanted, others := SignalsOf(unix.SIGUSR2, 37), SignalsOf(unix.SIGPWR, 36, 38)
	received := make(chan os.Signal, 1)
	signal.Notify(received, unix.SIGUSR2, unix.Signal(37))
	defer signal.Stop(received)
	found := SignalsOfGo(Self)
	for end := time.Now().Add(time.Minute); found == 0 && time.Now().Before(end); found = SignalsOfGo(Self) {
		time.Sleep(time.Millisecond) // until its thread sleeps
	}
	if !found.Has(wanted) || found&others != 0 {
		t.Errorf("found %b, want %b without %b", found, wanted, others)
	}
}
