package kernelfile

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Pollable wraps a descriptor in a file that uses the runtime's poller. It takes ownership of the descriptor.
func Pollable(fd int, name string) (*os.File, syscall.RawConn, error) {
	if err := unix.SetNonblock(fd, true); err != nil {
		return nil, nil, errors.Join(err, unix.Close(fd))
	}
	file := os.NewFile(uintptr(fd), name)
	raw, err := file.SyscallConn()
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return file, raw, nil
}
