package sigsource

import (
	"os"
	"os/signal"
	"slices"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/kernelfile"
	"hotupgrade.io/launcher/internal/logging"
)

// MaxSignal is SIGRTMAX; see signal(7).
const MaxSignal = 64

// ambiguous signals may be meant for the app, or come from the kernel or Go's runtime for something that the launcher did.
// The runtime also keeps SIGPROF and the first real-time signal for itself.
var ambiguous = []unix.Signal{unix.SIGCHLD, unix.SIGPIPE, unix.SIGTTIN, unix.SIGTTOU, unix.SIGURG, unix.SIGXCPU, unix.SIGXFSZ, unix.SIGPROF, 34}

// NotifyAll handles every signal. It ignores none, because the app would inherit that.
//
// The first channel gets the signals that other processes sent. SIGCHLD has its own, so that a burst of others cannot
// displace it.
func NotifyAll() (signals, children chan os.Signal) {
	signals, children = make(chan os.Signal, 64), make(chan os.Signal, 1)
	discarded := make(chan os.Signal, 1)
	for s := unix.Signal(1); s <= MaxSignal; s++ {
		switch {
		case s == unix.SIGURG: // the runtime sends it a hundred times a second while a file is hashed
		case s == unix.SIGCHLD:
			signal.Notify(children, s)
		case slices.Contains(ambiguous, s):
			signal.Notify(discarded, s) // without this, the runtime exits at some of them
		default:
			signal.Notify(signals, s)
		}
	}
	if err := notifyAmbiguous(signals); err != nil {
		logging.Event("some signals are not passed on", "signals", ambiguous, "error", err.Error())
	}
	return signals, children
}

// notifyAmbiguous sends an ambiguous signal to the channel if it came from another process.
func notifyAmbiguous(signals chan<- os.Signal) error {
	fd, err := Open(ambiguous...)
	if err != nil {
		return err
	}
	file, _, err := kernelfile.Pollable(fd, "signals")
	if err != nil {
		return err
	}
	go func() {
		var number [1]byte
		for {
			if _, err := file.Read(number[:]); err != nil {
				logging.Event("cannot hear signals", "error", err.Error())
				return
			}
			signals <- unix.Signal(number[0])
		}
	}()
	return nil
}
