package footprint

import (
	"runtime"
	"sync"
	"time"

	"hotupgrade.io/launcher/internal/kernel/forkexec"
	"hotupgrade.io/launcher/internal/kernel/reaper"
	"hotupgrade.io/launcher/internal/logging"
)

// Go's runtime aborts the process if it cannot get a thread, or a descriptor for its poller. The app may use up both
// (pids.max, RLIMIT_NPROC), and the container ends with the launcher. So the launcher takes them before the app starts.

// OpenPoller makes the runtime open the descriptors of its poller, which it does for the first timer.
func OpenPoller() { time.AfterFunc(0, func() {}) }

// ReserveThreads makes the runtime start threads, which it then keeps. It stops early at the limit of processes: after a
// reexec, the app may use the rest already.
func ReserveThreads(count int) {
	var started sync.WaitGroup
	release := make(chan struct{})
	defer close(release)
	for i := range count {
		if err := tryFork(); err != nil {
			logging.Event("cannot keep threads for later", "kept", i, "wanted", count, "error", err.Error())
			return
		}
		started.Add(1)
		go func() {
			runtime.LockOSThread() // so the next goroutine needs another thread
			defer runtime.UnlockOSThread()
			started.Done()
			<-release
		}()
		started.Wait()
	}
}

// tryFork starts a process that exits at once. Processes and threads share one limit.
func tryFork() error {
	pid, err := forkexec.New(-1).Start()
	if err == nil {
		_, err = reaper.Wait(pid)
	}
	return err
}
