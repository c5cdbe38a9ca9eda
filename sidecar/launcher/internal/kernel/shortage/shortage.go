// Package shortage recognizes errors that mean a lack of processes, files or memory, and retries after them.
//
// Such an error is often transient, and it is not the fault of the version that was to start.
package shortage

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// Timeout is how long Retry and RetryWhile try again.
	Timeout    = 5 * time.Second
	firstPause = 50 * time.Millisecond // doubles with each try
)

// causes explains the errors of open(2), fork(2), execve(2) and socket(2) that mean a lack of resources.
var causes = map[unix.Errno]string{
	unix.EAGAIN: "the container, or its user, has all the processes and threads that it may have " +
		"(pids.max, ulimit -u)",
	unix.ENOMEM:  "the kernel has no memory for it",
	unix.ENOBUFS: "the kernel has no memory for it",
	unix.EMFILE:  "the launcher has all the files open that it may have (ulimit -n)",
	unix.ENFILE:  "the node has all the files open that it may have (fs.file-max)",
	unix.ETXTBSY: "a process still writes to the file",
}

// Cause says which resource was lacking, or returns "" if the error is not a shortage.
func Cause(err error) string {
	errno, _ := errors.AsType[unix.Errno](err)
	return causes[errno]
}

// Is reports whether the error is a shortage.
func Is(err error) bool { return Cause(err) != "" }

// Retry calls try again while it fails with a shortage.
func Retry(try func() error) (err error) {
	RetryWhile(func() bool {
		err = try()
		return Is(err)
	})
	if Is(err) {
		err = fmt.Errorf("%w: %s; it was tried for %v", err, Cause(err), Timeout)
	}
	return err
}

// RetryWhile calls try again while it returns true.
func RetryWhile(try func() (again bool)) {
	began := time.Now()
	for pause := firstPause; try() && time.Since(began)+pause <= Timeout; pause *= 2 {
		time.Sleep(pause)
	}
}
