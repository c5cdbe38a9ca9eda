package ptrace

import (
	"bufio"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// startShell returns a shell that runs the script, and has printed its first line.
func startShell(t *testing.T, script string) *app {
	c := exec.Command("bash", "-c", "echo; "+script)
	a := &app{T: t, input: must(c.StdinPipe()), output: bufio.NewScanner(must(c.StdoutPipe()))}
	must(0, c.Start())
	t.Cleanup(func() {
		_ = c.Process.Kill()
		LetAllGo(time.Minute)
		go func() { _ = c.Wait() }()
	})
	a.pid = c.Process.Pid
	a.line()
	return a
}

func followChdir(a *app) *Party {
	p := &Party{Marks: Marks{Calls: []uint32{unix.SYS_CHDIR}, Value: testMark, Functions: []string{"chdir"}}}
	must(0, <-p.Follow([]int{a.pid}, Sparing))
	return p
}

// stops counts the times at which the process has waited, which includes each stop.
func (a *app) stops() int { return must(strconv.Atoi(statusLine(a.pid, "voluntary_ctxt_switches:"))) }

func TestThreadStopsOnlyAtTheFunctionsThatMakeMarkedCalls(t *testing.T) {
	const calls = 500
	a := startShell(t, `while read command; do for i in {1..`+strconv.Itoa(calls)+`}; do $command; done; echo; done`)
	followChdir(a)
	stopsFor := func(command string) int {
		before := a.stops()
		must(a.input.Write([]byte(command + "\n")))
		a.line()
		return a.stops() - before
	}
	for range 2 {
		if n := stopsFor("test -e /"); n >= calls {
			t.Errorf("%d stops for %d other calls", n, calls)
		}
		if n := stopsFor("cd /"); n < 2*calls {
			t.Errorf("%d stops for %d marked calls", n, calls)
		}
	}
}

// The SIGTRAP of a breakpoint would end the shell.
func TestThreadAtABreakpointSurvivesBeingLentAndLetGo(t *testing.T) {
	a := startShell(t, `while ((SECONDS < 300)); do cd /; done`)
	for i := 0; i < 200 && !t.Failed(); i++ {
		party, before := followChdir(a), a.stops()
		a.until("it reaches breakpoints", func() bool { return a.stops() > before+10 })
		if i%2 == 0 {
			Do(func() {
				if p, err := StopProcess(a.pid); err == nil {
					defer p.Resume()
					a.mustExecute(p.Call)
				}
			})
		}
		party.LetGo()
		a.awaitUntraced()
		if state := statusLine(a.pid, "State:"); state == "" || state[0] == 'Z' {
			t.Fatalf("the shell has ended in round %d", i)
		}
	}
}
