package core

import (
	"fmt"
	"slices"
	"time"

	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/protocol"
)

// This file follows a process generation from its start to its exit.

const (
	// settleTime lets a process read the requests of its last connections. Go's server drops those that it reads after
	// its stop.
	settleTime   = 250 * time.Millisecond
	queueTimeout = time.Second      // for a process to take the connections that it was given
	unlockTime   = 10 * time.Second // Windows may keep a file locked for a moment after its process has exited
	pollInterval = 20 * time.Millisecond
)

type generation struct {
	number    int
	process   Process
	version   Version
	handoff   protocol.Handoff
	startedAt time.Time
	state     protocol.ProcessState
	exited    chan struct{}
	exit      string
	cut       int
}

func (g *generation) isAlive() bool { return g.state != protocol.ProcessExited }

// takesConnections reports whether it may get a weight.
func (g *generation) takesConnections() bool {
	return g != nil && slices.Contains([]protocol.ProcessState{protocol.ProcessListening, protocol.ProcessServing, protocol.ProcessWarm}, g.state)
}

func (g *generation) status(weight int) (s protocol.ProcessGeneration) {
	if g.isAlive() {
		s = g.process.Status()
	}
	s.Number, s.State, s.Weight, s.Exit, s.Cut = g.number, g.state, weight, g.exit, g.cut
	s.Revision, s.Version, s.SHA256 = g.version.Revision, g.version.Version, g.version.Program.SHA256
	s.StartedAt = float64(g.startedAt.UnixMilli()) / 1000
	return s
}

func (l *Launcher) addLocked(process Process, v Version, h protocol.Handoff) *generation {
	l.lastNumber++
	g := &generation{number: l.lastNumber, process: process, version: v, handoff: h, startedAt: time.Now(), state: protocol.ProcessStarting, exited: make(chan struct{})}
	l.generations = append(l.generations, g)
	logging.Event("started", "generation", g.number, "revision", v.Revision)
	go func() {
		for late := time.After(h.Ready); ; {
			select {
			case <-late:
				logging.Event("not listening", "generation", g.number, "message", fmt.Sprintf("it has run for %v%s", h.Ready, l.options.Advice))
				continue
			case <-process.Listening():
				l.listens(g)
			case <-g.exited:
			}
			return
		}
	}()
	go func() {
		code, text := process.Wait()
		l.exits(g, code, text)
	}()
	l.notifyLocked()
	return g
}

func (l *Launcher) listens(g *generation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g.state != protocol.ProcessStarting {
		return
	}
	g.state = protocol.ProcessListening
	logging.Event("listening", "generation", g.number)
	if u := l.openUpgradeLocked(); u != nil && u.new == g {
		u.cancelTimer()
		u.State, u.ListenMS = u.State.Listens(), logging.Milliseconds(time.Since(g.startedAt))
	}
	l.steerLocked()
}

// weightLocked returns the share of new connections that is meant for the process generation.
func (l *Launcher) weightLocked(g *generation) int {
	u := l.openUpgradeLocked()
	switch {
	case !g.takesConnections():
		return 0
	case u == nil:
		return 100
	case g == u.new:
		return u.weight
	}
	return 100 - u.weight
}

// steerLocked derives the states and the routing from the open upgrade.
func (l *Launcher) steerLocked() {
	var old, current Process
	weight := 0
	stateByWeight := func(g *generation, without protocol.ProcessState) Process {
		g.state = without
		if l.weightLocked(g) > 0 {
			g.state = protocol.ProcessServing
		}
		return g.process
	}
	if l.serving.takesConnections() {
		old = stateByWeight(l.serving, protocol.ProcessWarm)
	}
	if u := l.openUpgradeLocked(); u != nil && u.new.takesConnections() {
		current, weight = stateByWeight(u.new, protocol.ProcessListening), u.weight
	}
	l.system.Steer(old, current, weight)
	l.notifyLocked()
}

func (l *Launcher) exits(g *generation, code uint32, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	g.state, g.exit = protocol.ProcessExited, text
	close(g.exited)
	logging.Event("exited", "generation", g.number, "exit", text)
	u := l.openUpgradeLocked()
	switch {
	case u != nil && u.new == g:
		l.rollBackLocked(u, protocol.RollbackExited, "the new process ended before it was promoted: "+text)
	case g == l.serving:
		l.serving = nil
		l.restartLocked(code, time.Since(g.startedAt))
	}
	if exited := slices.DeleteFunc(slices.Clone(l.generations), (*generation).isAlive); len(exited) > maxExited {
		l.generations = slices.DeleteFunc(l.generations, func(each *generation) bool { return each == exited[0] })
	}
	l.steerLocked()
	l.pruneLocked()
	time.AfterFunc(unlockTime, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.pruneLocked()
	})
}

// restartLocked applies --on-exit. During an upgrade it always restarts, because the new version may be the fix.
func (l *Launcher) restartLocked(code uint32, ran time.Duration) {
	if l.stopping {
		return
	}
	delay, policy := l.backoff.Next(ran), l.options.OnExit.When(false)
	if ends := policy == config.RestartNever || policy == config.RestartOnce && (delay > 0 || code == 0); ends && l.openUpgradeLocked() == nil {
		select {
		case l.ended <- code:
		default:
		}
		return
	}
	logging.Event("restarting", "delayMs", logging.Milliseconds(delay))
	version := l.version
	time.AfterFunc(delay, func() { l.restart(version) })
}

// restart does nothing if an upgrade has brought a serving process meanwhile.
func (l *Launcher) restart(v Version) {
	defer l.prepare(v)()
	isNeeded := func() bool { return l.serving == nil && !l.stopping && l.version.Revision == v.Revision }
	l.mu.Lock()
	needed := isNeeded()
	l.mu.Unlock()
	if !needed {
		return
	}
	process, err := l.system.Start(v)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err != nil:
		logging.Event("cannot restart", "error", err.Error())
		if isNeeded() {
			l.restartLocked(1, 0)
		}
	case isNeeded():
		l.restarts++
		l.serving = l.addLocked(process, v, l.options.Handoff)
	default:
		l.drainLocked(l.addLocked(process, v, l.options.Handoff), l.options.Handoff)
	}
}

// drainLocked ends a process that gets no more connections. h has the times; the stop signal is the process's own.
func (l *Launcher) drainLocked(g *generation, h protocol.Handoff) {
	if !g.isAlive() || g.state == protocol.ProcessDraining {
		return
	}
	g.state = protocol.ProcessDraining
	l.steerLocked()
	go func() {
		var timers clock.System
		hasQueue := func(s protocol.SocketStatus) bool { return s.Queued > 0 }
		timers.Poll(g.exited, pollInterval, queueTimeout, func() bool { return !slices.ContainsFunc(g.process.Status().Sockets, hasQueue) })
		clock.Sleep(timers, g.exited, settleTime)
		timers.Poll(l.hurry, pollInterval, h.LameDuck, func() bool { return clock.IsClosed(g.exited) || g.process.Status().Connections == 0 })
		if clock.IsClosed(g.exited) {
			return
		}
		l.mu.Lock()
		g.cut = g.process.Status().Connections
		l.mu.Unlock()
		if err := g.process.Stop(g.handoff.Stop); err != nil {
			logging.Event("cannot send the stop signal", "generation", g.number, "error", err.Error())
		}
		if exited := clock.Sleep(timers, g.exited, h.Drain); !exited {
			logging.Event("killed after its drain time", "generation", g.number)
			g.process.Kill()
		}
	}()
}
