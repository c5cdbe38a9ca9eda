package procfs

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// ParentOf returns the parent of a process. It returns 0 if there is none, or if the process cannot be a descendant of
// this one. /proc may hide processes (hidepid, systemd's ProtectProc=), so ParentOf falls back to a pidfd, which
// reports the parent since Linux 6.13.
func ParentOf(pid int) (int, error) {
	s, statErr := parseStat(statOf(pid))
	if statErr == nil {
		return s.Parent, nil
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return 0, err // the process has exited
	}
	defer unix.Close(fd)
	info := unix.PidfdInfo{Mask: unix.PIDFD_INFO_PID}
	if unix.IoctlPidfdInfo(fd, &info) == nil {
		return int(info.Ppid), nil
	}
	// A non-root process has no descendants of another user, except through a set-user-ID program.
	if os.Geteuid() != 0 && errors.Is(unix.Kill(pid, 0), unix.EPERM) {
		return 0, nil
	}
	return 0, statErr
}
