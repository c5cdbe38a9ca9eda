package procfs

import (
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/kernelfile"
)

// A LockedFile is a file or folder on which a process holds a lock of flock(2) or fcntl(2).
type LockedFile struct {
	Path      string
	Mount     uint64 // as of MountOf
	Exclusive bool
}

// LockedFiles returns what a process has locked. It leaves out deleted files, which no other process can open, and shared
// locks of a reader.
func LockedFiles(pid int) (found []LockedFile) {
	_ = asOwner(uint32(pid), func() error { // a process that cannot be inspected shows no lock
		return kernelfile.EachLink(fmt.Sprintf("/proc/%d/fd/", pid), func(fd, target string) {
			if !strings.HasPrefix(target, "/") || strings.HasSuffix(target, " (deleted)") {
				return
			}
			info, _ := kernelfile.Read(fmt.Sprintf("/proc/%d/fdinfo/%s", pid, fd))
			if f, locked := readLock(target, string(info)); locked {
				found = append(found, f)
			}
		})
	})
	return found
}

// readLock parses proc_pid_fdinfo(5), where the flags come before the locks.
func readLock(path, info string) (f LockedFile, locked bool) {
	f.Path = path
	var flags uint64
	for line := range strings.Lines(info) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), ":\t"); name {
		case "flags":
			flags, _ = strconv.ParseUint(value, 8, 64)
		case "mnt_id":
			f.Mount, _ = strconv.ParseUint(value, 10, 64)
		case "lock":
			f.Exclusive = f.Exclusive || strings.Contains(value, " WRITE ")
			locked = f.Exclusive || flags&unix.O_ACCMODE != unix.O_RDONLY
		}
	}
	return f, locked
}
