// Package child starts a process on Windows so that it can be stopped gracefully, and leaves no process behind.
//
// Each child has a hidden console, so Ctrl-C there reaches only its processes. It also has a job object, which ends
// them when the child exits or when this process does.
package child

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"hotupgrade.io/launcher/internal/kernel/clock"
)

const outputTimeout = time.Second // for the last output after the exit

var (
	kernel32          = windows.NewLazySystemDLL("kernel32.dll")
	processMemoryInfo = kernel32.NewProc("K32GetProcessMemoryInfo")
)

// A Command describes a process to start. Its output goes to that of this process.
type Command struct {
	File  string
	Argv  []string
	Env   []string // nil: that of this process
	Dir   string
	Stdin *os.File // nil: empty
}

// A Process is a started Command.
type Process struct {
	PID    uint32
	Exited chan struct{}
	Code   uint32 // valid after Exited is closed

	mu     sync.Mutex
	handle windows.Handle // 0 after the exit
	job    Job
	output sync.WaitGroup
}

// Start starts the command. The process runs only after it is in its job.
func Start(c Command) (*Process, error) {
	p := &Process{Exited: make(chan struct{})}
	files := []*os.File{c.Stdin}
	if c.Stdin == nil {
		empty, err := os.Open(os.DevNull)
		if err != nil {
			return nil, err
		}
		defer empty.Close()
		files[0] = empty
	}
	// A process cannot write to another console than its own, so it gets pipes.
	for _, to := range []*os.File{os.Stdout, os.Stderr} {
		from, end, err := os.Pipe()
		if err != nil {
			return nil, err
		}
		defer end.Close()
		files = append(files, end)
		p.output.Go(func() {
			_, _ = io.Copy(ignoringErrors{to}, from)
			_ = from.Close()
		})
	}
	started, err := os.StartProcess(c.File, c.Argv, &os.ProcAttr{
		Dir: c.Dir, Env: c.Env, Files: files, Sys: &syscall.SysProcAttr{CreationFlags: windows.CREATE_NO_WINDOW | windows.CREATE_SUSPENDED},
	})
	if err != nil {
		return nil, err
	}
	defer started.Release()
	p.PID = uint32(started.Pid)
	const rights = windows.PROCESS_SET_QUOTA | windows.PROCESS_TERMINATE | windows.SYNCHRONIZE | windows.PROCESS_QUERY_INFORMATION | windows.PROCESS_VM_READ
	if p.handle, err = windows.OpenProcess(rights, false, p.PID); err == nil {
		if p.job, err = newJob(p.handle); err == nil {
			err = resume(p.PID)
		}
		go p.wait()
	}
	if err != nil {
		return nil, errors.Join(err, started.Kill())
	}
	return p, nil
}

// ignoringErrors keeps a child from blocking or failing when its output cannot be written, as on a full disk.
type ignoringErrors struct{ to io.Writer }

func (w ignoringErrors) Write(data []byte) (int, error) {
	_, _ = w.to.Write(data)
	return len(data), nil
}

// resume looks the thread up, because os.StartProcess does not return it.
func resume(pid uint32) error {
	threads, err := windows.CreateToolhelp32Snapshot(windows.TH32CS_SNAPTHREAD, 0)
	if err != nil {
		return fmt.Errorf("cannot list threads: %w", err)
	}
	defer windows.CloseHandle(threads)
	entry, resumed := windows.ThreadEntry32{Size: uint32(unsafe.Sizeof(windows.ThreadEntry32{}))}, false
	for next := windows.Thread32First(threads, &entry); next == nil; next = windows.Thread32Next(threads, &entry) {
		if entry.OwnerProcessID != pid {
			continue
		}
		var thread windows.Handle
		if thread, err = windows.OpenThread(windows.THREAD_SUSPEND_RESUME, false, entry.ThreadID); err == nil {
			_, err = windows.ResumeThread(thread)
			resumed = resumed || err == nil
			_ = windows.CloseHandle(thread)
		}
	}
	if !resumed {
		return errors.Join(errors.New("cannot let the new process run"), err)
	}
	return nil
}

func (p *Process) wait() {
	_, _ = windows.WaitForSingleObject(p.handle, windows.INFINITE)
	_ = windows.GetExitCodeProcess(p.handle, &p.Code)
	p.Kill() // what it has left
	p.mu.Lock()
	_, _ = windows.CloseHandle(windows.Handle(p.job)), windows.CloseHandle(p.handle)
	p.handle, p.job = 0, 0
	p.mu.Unlock()
	close(p.Exited)
}

// AwaitOutput returns when the output of an exited process is written, or after a second.
func (p *Process) AwaitOutput() { clock.RunWithTimeout(outputTimeout, p.output.Wait) }

// whileRunning calls f unless the process has exited. Its ID is not used again meanwhile.
func (p *Process) whileRunning(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.job != 0 {
		f()
	}
}

// Kill ends the process and all that it started.
func (p *Process) Kill() {
	p.whileRunning(func() { _ = windows.TerminateJobObject(windows.Handle(p.job), 1) })
}

// Owns reports whether pid is this process or one that it started.
func (p *Process) Owns(pid uint32) (owns bool) {
	p.whileRunning(func() { owns = p.job.Has(pid) })
	return owns
}

// Usage returns the working set and the CPU time of the main process.
func (p *Process) Usage() (residentBytes int64, cpu time.Duration) {
	p.whileRunning(func() {
		var memory struct { // PROCESS_MEMORY_COUNTERS
			size, faults     uint32
			peak, workingSet uintptr
			_                [6]uintptr
		}
		_, _, _ = processMemoryInfo.Call(uintptr(p.handle), uintptr(unsafe.Pointer(&memory)), unsafe.Sizeof(memory))
		var created, exited, kernel, user windows.Filetime
		_ = windows.GetProcessTimes(p.handle, &created, &exited, &kernel, &user)
		for _, t := range []windows.Filetime{kernel, user} {
			cpu += time.Duration(int64(t.HighDateTime)<<32|int64(t.LowDateTime)) * 100
		}
		residentBytes = int64(memory.workingSet)
	})
	return residentBytes, cpu
}

// ExitText describes an exit code. Those of crashes are known by their hexadecimal form.
func ExitText(code uint32) string {
	if code >= 1<<31 {
		return fmt.Sprintf("exit status %#x", code)
	}
	return fmt.Sprintf("exit status %d", code)
}

var isProcessInJob = kernel32.NewProc("IsProcessInJob")

// A Job is a group of processes, with all that they start. They end when its last handle is closed.
type Job windows.Handle

// Enter puts this process into a new job, so that its descendants end with it however it ends.
func Enter() (Job, error) { return newJob(windows.CurrentProcess()) }

func newJob(process windows.Handle) (Job, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err == nil {
		limits := new(windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION)
		var pinner runtime.Pinner // the call takes the address as a number
		pinner.Pin(limits)
		defer pinner.Unpin()
		// Without the second flag, a crashed process would stay until somebody closes an invisible dialog.
		limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE | windows.JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION
		if _, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(limits)), uint32(unsafe.Sizeof(*limits))); err == nil {
			err = windows.AssignProcessToJobObject(job, process)
		}
		if err != nil {
			_ = windows.CloseHandle(job)
		}
	}
	if err != nil {
		return 0, fmt.Errorf("cannot use a job object: %w", err)
	}
	return Job(job), nil
}

// Has reports whether a process is in the job. It returns false for one that cannot be opened.
func (j Job) Has(pid uint32) bool {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_INFORMATION, false, pid)
	if err != nil {
		return false
	}
	defer windows.CloseHandle(process)
	var has int32
	_, _, _ = isProcessInJob.Call(uintptr(process), uintptr(j), uintptr(unsafe.Pointer(&has)))
	return has != 0
}
