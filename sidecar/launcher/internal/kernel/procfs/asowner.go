package procfs

import (
	"errors"
	"os"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/kernelfile"
)

// CountHidden returns the number of processes whose memory the launcher may not read.
func CountHidden(pids []int) (count int) {
	for _, pid := range pids {
		if _, err := ReadMemory(uint32(pid), 0, 0); errors.Is(err, os.ErrPermission) {
			count++
		}
	}
	return count
}

// asOwner calls inspect, and retries it as the process's user after a permission error. This is needed when the
// launcher runs as root without CAP_SYS_PTRACE, as is usual in containers, and an entrypoint starts the server as
// another user (gosu, su-exec, setpriv). Access to /proc depends on the thread's file system user; see
// PTRACE_MODE_FSCREDS in ptrace(2). Without CAP_SETUID, the retry fails too.
func asOwner(pid uint32, inspect func() error) error {
	err := inspect()
	if !errors.Is(err, os.ErrPermission) || os.Geteuid() != 0 {
		return err
	}
	var process unix.Stat_t
	if unix.Stat("/proc/"+strconv.Itoa(int(pid)), &process) != nil || process.Uid == 0 {
		return err // the process is root's, or is not dumpable (after a change of user, or by its own request)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	SetFileUser(int(process.Uid), int(process.Gid))
	defer func() { SetFileUser(os.Geteuid(), os.Getegid()) }()
	return inspect()
}

// readAsOwner reads a file of a process in /proc; see asOwner.
func readAsOwner(pid int, file string) (raw []byte, err error) {
	err = asOwner(uint32(pid), func() (err error) {
		raw, err = kernelfile.Read(file)
		return err
	})
	return raw, err
}
