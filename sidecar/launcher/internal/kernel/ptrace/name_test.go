package ptrace

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// startAndRename starts a shell script, and renames it from a thread that then exits. It first waits until the script
// has printed something and its stat line contains state; see proc_pid_stat(5).
func startAndRename(t *testing.T, name, script, state string) *exec.Cmd {
	t.Helper()
	c := exec.Command("sh", "-c", script)
	_, inErr := c.StdinPipe()
	output, outErr := c.StdoutPipe()
	if err := errors.Join(inErr, outErr, c.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Process.Kill() })
	_, _ = output.Read(make([]byte, 1))
	awaitState(t, c, state)
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		done <- SetName(c.Process.Pid, name)
	}()
	if err := <-done; err != nil {
		t.Error(err)
	}
	return c
}

func TestSetNameWorksOnSleepingAndRunningProcess(t *testing.T) {
	for command, state := range map[string]string{"read line": "S", "while :; do :; done": "R"} {
		c := startAndRename(t, "shopserver", "trap 'exit 7' USR1; echo; "+command, "(sh) "+state)
		name, err := os.ReadFile("/proc/" + strconv.Itoa(c.Process.Pid) + "/comm")
		if err != nil || strings.TrimSpace(string(name)) != "shopserver" {
			t.Errorf("the name is %q (%v)", name, err)
		}
		// As after any stop, dash would not run the trap of a signal that comes just before its read begins again.
		awaitState(t, c, "(shopserver) "+state)
		_ = c.Process.Signal(syscall.SIGUSR1)
		_ = c.Wait()
		if c.ProcessState.ExitCode() != 7 {
			t.Errorf("%s: %v", command, c.ProcessState)
		}
	}
}

func TestSetNameResumesInterruptedCall(t *testing.T) {
	c := startAndRename(t, "x", "echo; exec sleep 600", "(sleep) S")
	awaitState(t, c, "(x) S") // it would exit if the call returned
}

func awaitState(t *testing.T, c *exec.Cmd, state string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		stat, _ := os.ReadFile("/proc/" + strconv.Itoa(c.Process.Pid) + "/stat")
		if strings.Contains(string(stat), state) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("stat is %s, want %s", stat, state)
		}
	}
}
