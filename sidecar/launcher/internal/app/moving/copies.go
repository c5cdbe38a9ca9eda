package moving

import (
	"slices"

	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/kernel/ptrace"
	"hotupgrade.io/launcher/internal/sockets/netfd"
)

// WithCopies stops a process, and calls use with a copy of each of these descriptors. A descriptor may have got another file
// before the stop. The copy is closed afterwards, because it would keep a connection open that the process closes.
func WithCopies(pid int, fds []int, use func(copied int)) error {
	if hasOwnFilter(pid) {
		return errOwnFilter
	}
	for batch := range slices.Chunk(fds, perStop) {
		err := whileStopped(pid, func(process ptrace.Caller) error {
			c, err := openChannel(process, pid)
			if err != nil {
				return err
			}
			defer c.close()
			copies, err := c.take(batch)
			defer netfd.CloseAll(copies)
			for _, copied := range copies {
				use(copied)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// hasOwnFilter reports whether a seccomp filter of the app might end the process for a call that it is made to do.
func hasOwnFilter(pid int) bool {
	return slices.ContainsFunc(procfs.Threads(pid), func(tid int) bool { return procfs.Sandboxed(uint32(tid)) })
}
