package launcher

import (
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/artifact"
	"hotupgrade.io/launcher/internal/libraries"
	"hotupgrade.io/launcher/internal/procfs"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockopt"
)

// runSpec is what a process generation runs, kept so that a crashed one can be started again.
type runSpec struct {
	argv     []string
	program  *protocol.Program // nil: the command's own file
	env      []string
	revision string
	version  string
	handoff  protocol.Handoff
}

// generation is one run of the app. The launcher's lock guards its fields, but options'.
type generation struct {
	number    int
	spec      runSpec
	image     image
	pid       int
	first     int // the process that was started; never changed
	state     protocol.ProcessState
	weight    int
	startAt   time.Time
	forkedAt  uint64 // the same by the kernel's clock
	listenAt  time.Time
	exit      string
	status    unix.WaitStatus
	begun     chan struct{} // closed once the app's exec succeeded, or failed with startError
	gone      chan struct{} // closed once its first process is reaped
	stopped   bool          // it drains, or was killed
	dumps     bool          // it crashed, and its core file is being written
	flowsOver bool          // its UDP flows go to others from here on
	longTurns bool          // it takes long turns
	untraced  string        // why its threads may not be traced; never changed
	reaped    bool          // status is how it ended, and that is not handled yet
	killedAt  time.Time
	quitAt    time.Time   // when a SIGQUIT was passed on to it, of which it may end
	groups    []int       // the process groups of its mains; in mode signal successors may share them
	self      selfStarted // what only mode signal knows of it
	drain     drainage
	asked     stopRequest
	unseenAt  *group  // where it listened by a call that was not trapped; nil: not known
	drainMS   float64 // how long its drain took, once it ended

	connections int     // established, when it was measured last
	cpu         float64 // seconds, likewise
	accepted    float64 // its part of the connections that came, accepted.go

	startError   error
	listener     int         // where its trapped calls come from; guarded by carrying
	answered     atomic.Bool // somebody is there whose calls are answered
	successor    int         // the process that is to be the main one: MAINPID
	says         string      // its STATUS
	ready        bool        // it said READY=1
	reloadsUntil time.Time   // RELOADING=1, and no READY=1 since
	patience     time.Time   // no time-out of it before: EXTEND_TIMEOUT_USEC
	watchdog     watchdog
	store        fdStore
	notices      *noticeSocket // nil: none
	options      sockopt.Recorder
	pidFiles     []pidFile
	holders      procfs.Holders // of the sockets that it binds; for who answers its trapped calls
	bindsUDP     bool           // it got a UDP slot from this launcher; likewise
	offers       offers
}

func (g *generation) alive() bool { return g.state != protocol.ProcessExited }

// up says whether it listens, and was not told to stop.
func (g *generation) up() bool {
	return g.state == protocol.ProcessListening || g.state == protocol.ProcessServing || g.state == protocol.ProcessWarm
}

// pids are the processes of this generation, zombies left out.
func (g *generation) pids() []int { return g.family(procfs.Processes()) }

// family are its processes in the table, without those of a main that it started as its successor.
func (g *generation) family(table []procfs.Stat) []int {
	if g.pid == 0 {
		return nil
	}
	return slices.DeleteFunc(procfs.Family(table, g.pid), g.self.heirsOf(table))
}

// resolve opens and hashes the program and lays it over the command.
func (r runSpec) resolve() (image, error) {
	if r.program == nil {
		return image{argv: r.argv, env: r.env}.located(), nil
	}
	r.env = withVariables(r.program, r.env)
	if isFolder(r.program) {
		return r.resolveFolder()
	}
	file, err := openProgram(r.program, r.env)
	if err != nil {
		return image{}, err
	}
	i, err := replaceWord(r.argv, *r.program, file)
	if err != nil {
		_ = file.Close()
		return image{}, err
	}
	i.env = append(i.env, r.env...)
	return i.located(), nil
}

// openProgram opens a file whose digest is right, and whose libraries are those of its own image. env: as of runSpec.
func openProgram(p *protocol.Program, env []string) (*os.File, error) {
	libraryPath := valueOf("LD_LIBRARY_PATH", appEnvironment(os.Environ(), env))
	if err := libraries.Check(p.File, libraryPath, p.Libraries); err != nil {
		return nil, err
	}
	return artifact.OpenVerified(p.File, p.SHA256)
}

// describeExit says how a process ended, as a person would.
func describeExit(status unix.WaitStatus) string {
	switch {
	case status.Signaled():
		return "signal " + protocol.SignalName(status.Signal())
	default:
		return fmt.Sprintf("exit status %d", status.ExitStatus())
	}
}

// exitCode is what the launcher exits with in the app's place: its status, or 128 and the signal.
func exitCode(status unix.WaitStatus) int {
	if status.Signaled() {
		return 128 + int(status.Signal())
	}
	return status.ExitStatus()
}

// signalAll sends a signal to every process of the generation, the newest too.
func (g *generation) signalAll(signal unix.Signal) {
	for _, pid := range g.pids() {
		_ = unix.Kill(pid, signal)
	}
}

// kill ends what is left of a generation.
func (g *generation) kill(why string) {
	if g.alive() {
		log("killed", "generation", g.number, "why", why)
		g.stopped, g.killedAt = true, time.Now()
		g.signalAll(unix.SIGKILL)
	}
}

// tell sends a signal to the main process, as a kubelet would to PID 1.
func (g *generation) tell(signal unix.Signal) {
	switch {
	case !g.alive() || g.pid == 0:
	case g.self.handle != nil:
		g.self.handle.signal(signal)
	default:
		_ = unix.Kill(g.main(), signal)
	}
}

// main is the process that signals go to: the one that the app named as its next main, while that lives.
func (g *generation) main() int {
	if g.successor != 0 && slices.Contains(g.pids(), g.successor) {
		return g.successor
	}
	return g.pid
}

func closeFile(f *os.File) {
	if f != nil {
		_ = f.Close()
	}
}
