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

// named starts a shell script and, once that has printed something, names it by a thread that ends.
func named(t *testing.T, name, script string) *exec.Cmd {
	t.Helper()
	c := exec.Command("sh", "-c", script)
	_, inErr := c.StdinPipe()
	output, outErr := c.StdoutPipe()
	if err := errors.Join(inErr, outErr, c.Start()); err != nil {
		t.Fatal(err)
	}
	_, _ = output.Read(make([]byte, 1))
	time.Sleep(100 * time.Millisecond) // it waits in a call by then, or computes
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		done <- Name(c.Process.Pid, name)
	}()
	if err := <-done; err != nil {
		t.Error(err)
	}
	return c
}

func TestProcessIsNamedWhereverItStandsAndGoesOn(t *testing.T) {
	for _, command := range []string{"read line", "while :; do :; done"} {
		c := named(t, "shopserver", "trap 'exit 7' USR1; echo; "+command)
		name, err := os.ReadFile("/proc/" + strconv.Itoa(c.Process.Pid) + "/comm")
		if err != nil || strings.TrimSpace(string(name)) != "shopserver" {
			t.Errorf("it is called %q (%v)", name, err)
		}
		_ = c.Process.Signal(syscall.SIGUSR1)
		if _ = c.Wait(); c.ProcessState.ExitCode() != 7 {
			t.Errorf("%s: %v", command, c.ProcessState)
		}
	}
}

func TestCallThatAProcessWaitsInGoesOnWaiting(t *testing.T) {
	began := time.Now()
	c := named(t, "x", "echo; exec sleep 3")
	if err := c.Wait(); err != nil || time.Since(began) < 3*time.Second {
		t.Errorf("it ended after %v: %v", time.Since(began), err)
	}
}
