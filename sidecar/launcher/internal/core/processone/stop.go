package processone

import (
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/kernel/ptrace"
)

// TryStop reports whether the app's main process would ignore the pod's stop signal if it were process 1. Such a server goes on
// serving during the grace period, while proxies still send it requests.
//
// Node.js always has a handler. Unless the app has set its own, that one only raises the signal again. To see that, TryStop has
// to send the signal. No process may be reaped during the call, and the launcher's lock must not be held.
func TryStop(c config.Config, pid int, s unix.Signal) (ignored, sent bool) {
	switch {
	case procfs.Self != 1 || !c.InPod():
	case procfs.Unhandled(pid, s):
		ignored = true
	case runsNode(pid):
		sent, ignored = ptrace.SignalOnce(pid, s)
	}
	return ignored, sent
}

func runsNode(pid int) bool {
	file, _ := os.Readlink("/proc/" + strconv.Itoa(pid) + "/exe")
	name := filepath.Base(file)
	return name == "node" || name == "nodejs"
}
