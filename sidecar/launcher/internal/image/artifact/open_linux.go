package artifact

import (
	"os"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/kernelfile"
)

// open does not wait for the writer of a named pipe.
func open(name string) (*os.File, error) { return os.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0) }

func yield() { kernelfile.Yield() }
