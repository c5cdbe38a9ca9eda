package ptrace

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const stopTimeout = time.Second // a thread that has not stopped by then is waiting for a disk

// ErrStillTraced is returned if the process did not stop. It cannot be detached, and stays traced until the calling OS
// thread exits.
var ErrStillTraced = errors.New("the process does not stop, and is traced until this thread ends")

// SetName sets the command name of a process, as an exec of another path would; see PR_SET_NAME in prctl(2). If the
// process is blocked in a system call, that call is resumed.
func SetName(pid int, name string) error {
	instruction, err := findSyscall(pid)
	if err != nil {
		return err
	}
	t, err := Seize(pid)
	if err != nil {
		return err
	}
	status, err := t.waitFor(stopTimeout)
	if errors.Is(err, errRunning) {
		return ErrStillTraced
	} else if err != nil {
		return err
	}
	t.signal = signalOf(status)
	defer t.Release()
	if err := t.prepare(instruction); err != nil {
		return err
	}
	return t.setName(name)
}

func (t *Thread) setName(name string) error {
	s, err := t.mapScratch()
	if err != nil {
		return err
	}
	defer s.unmap()
	if err := s.write(append([]byte(name), 0)); err != nil {
		return err
	}
	_, err = t.call(unix.SYS_PRCTL, unix.PR_SET_NAME, s.at)
	return err
}

// findSyscall returns the address of a system call instruction in the process. It searches the vDSO, which the kernel
// maps into every process; see vdso(7).
func findSyscall(pid int) (uint64, error) {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(maps)) {
		if !strings.HasSuffix(line, "[vdso]\n") {
			continue
		}
		var start, end uint64
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err != nil {
			return 0, err
		}
		code := make([]byte, end-start)
		memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", pid))
		if err != nil {
			return 0, err
		}
		defer memory.Close()
		if _, err := memory.ReadAt(code, int64(start)); err != nil {
			return 0, err
		}
		if at := bytes.Index(code, callInstruction); at >= 0 && bytes.HasPrefix(code, elf64) {
			return start + uint64(at), nil
		}
	}
	return 0, errors.New("the process has no code of the kernel's that makes a call")
}

// elf64 is the start of a 64-bit ELF file; see elf(5). Other programs use another system call convention.
var elf64 = []byte("\x7fELF\x02")
