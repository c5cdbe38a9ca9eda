package netfd

import (
	"fmt"
	"strconv"

	"golang.org/x/sys/unix"
)

// None stands for a missing descriptor.
const None = -1

// reserve is the number of descriptors that are kept free for command clients, /proc and new processes. Without them the
// launcher could not restart a crashed app. With a low limit of open files, it is a quarter of the limit.
const reserve = 64

// HasRoom reports whether so many more descriptors can be opened while the reserve stays free so many times. It also
// returns the limit of open files.
func HasRoom(more int, reserves uint64) (room bool, limit uint64, err error) {
	var files unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &files); err != nil {
		return false, 0, fmt.Errorf("cannot read the limit of open files: %w", err)
	}
	lowest, err := unix.FcntlInt(0, unix.F_DUPFD_CLOEXEC, 0)
	if err == nil {
		err = unix.Close(lowest)
	}
	return err == nil && leavesReserve(lowest+more-1, files.Cur, reserves), files.Cur, err
}

func leavesReserve(descriptor int, limit, reserves uint64) bool {
	return uint64(descriptor) < limit-reserves*min(reserve, limit/4)
}

// Path returns the name of one of this process' descriptors in /proc.
func Path(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }
