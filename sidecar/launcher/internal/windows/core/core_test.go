package core

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/protocol"
)

// These tests run with the fake time of synctest.

type fakeProcess struct {
	system            *fakeSystem
	version           Version
	listening, exited chan struct{}
	listen, exit      func()
	stoppedAt         time.Time
	connections       int
}

func (p *fakeProcess) Listening() <-chan struct{} { return p.listening }
func (p *fakeProcess) Wait() (uint32, string)     { <-p.exited; return 3, "exit status 3" }
func (p *fakeProcess) Kill()                      { p.exit() }

func (p *fakeProcess) Status() protocol.ProcessGeneration {
	return protocol.ProcessGeneration{Connections: p.connections}
}

// Stop is ignored by a process with connections.
func (p *fakeProcess) Stop(string) error {
	p.system.mu.Lock()
	defer p.system.mu.Unlock()
	p.stoppedAt = time.Now()
	if p.system.old == p || p.system.current == p {
		p.system.t.Errorf("%s is stopped while it gets connections", p.version.Revision)
	}
	if p.connections == 0 {
		p.exit()
	}
	return nil
}

type fakeSystem struct {
	t            *testing.T
	mu           sync.Mutex
	processes    []*fakeProcess
	old, current Process
	weight       int
	committed    string
	commitErr    error
}

func (s *fakeSystem) Check(protocol.Handoff) error     { return nil }
func (s *fakeSystem) Stage(v Version) (Version, error) { return v, nil }

func (s *fakeSystem) Start(v Version) (Process, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := &fakeProcess{system: s, version: v, listening: make(chan struct{}), exited: make(chan struct{})}
	p.listen, p.exit = sync.OnceFunc(func() { close(p.listening) }), sync.OnceFunc(func() { close(p.exited) })
	s.processes = append(s.processes, p)
	return p, nil
}

func (s *fakeSystem) Steer(old, current Process, weight int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.old, s.current, s.weight = old, current, weight
	if old != nil && old.(*fakeProcess).version.Revision != s.committed {
		s.t.Errorf("%s serves, and %s is committed", old.(*fakeProcess).version.Revision, s.committed)
	}
}

func (s *fakeSystem) Commit(v Version) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.commitErr == nil {
		s.committed = v.Revision
	}
	return s.commitErr
}

func (s *fakeSystem) Prune(inUse []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.processes {
		if !clock.IsClosed(p.exited) && !slices.Contains(inUse, p.version.Program.SHA256) {
			s.t.Errorf("%s is removed while it runs", p.version.Revision)
		}
	}
}

type world struct {
	*fakeSystem
	*Launcher
}

// inWorld runs the test with a launcher whose first process listens. All processes must have exited after Stop.
func inWorld(t *testing.T, test func(t *testing.T, w world)) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeSystem{t: t, committed: "v1"}
		l, err := Start(Options{Handoff: protocol.DefaultHandoff, OnExit: config.RestartAlways}, s, Version{Revision: "v1"})
		if err != nil {
			t.Fatal(err)
		}
		w := world{s, l}
		w.last().listen()
		synctest.Wait()
		test(t, w)
		l.EndLameDuck()
		l.Stop()
		time.Sleep(time.Hour)
		if slices.ContainsFunc(s.processes, func(p *fakeProcess) bool { return !clock.IsClosed(p.exited) }) {
			t.Error("a process runs after the stop")
		}
	})
}

func (w world) last() *fakeProcess {
	synctest.Wait()
	return w.processes[len(w.processes)-1]
}

func (w world) do(c protocol.Command) *protocol.LauncherError {
	defer synctest.Wait()
	return w.Handle(c).Error
}

func (w world) begin(id string, c protocol.Command) {
	c.Command, c.Upgrade, c.Revision, c.Program = "start", id, id, &protocol.Program{File: id, SHA256: id}
	_ = w.do(c)
}

func (w world) flip(id string, c protocol.Command) {
	w.begin(id, c)
	w.last().listen()
	synctest.Wait()
	w.setWeight(id, 100)
}

func (w world) setWeight(id string, weight int) {
	_ = w.do(protocol.Command{Command: "weight", Upgrade: id, Weight: &weight})
}

func (w world) expect(t *testing.T, want string) {
	t.Helper()
	synctest.Wait()
	s := w.status()
	got := fmt.Sprint(s.Upgrade.State, s.Upgrade.Reason)
	for _, g := range s.Generations {
		got += fmt.Sprintf(", %s %s %d", g.Revision, g.State, g.Weight)
	}
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWindowStartsAgainWithEachFlip(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		w.flip("v2", protocol.Command{AutoPromote: true})
		time.Sleep(50 * time.Second)
		w.setWeight("v2", 30)
		time.Sleep(time.Hour)
		w.expect(t, "shifted, v1 serving 70, v2 serving 30")
		w.setWeight("v2", 100)
		time.Sleep(59 * time.Second)
		w.expect(t, "flipped, v1 warm 0, v2 serving 100")
		time.Sleep(2 * time.Second)
		w.expect(t, "promoted, v1 exited 0, v2 serving 100")
	})
}

func TestVersionThatCannotBeCommittedIsRolledBack(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		w.commitErr = errors.New("the disk is full")
		w.flip("v2", protocol.Command{})
		if w.do(protocol.Command{Command: "promote", Upgrade: "v2"}) == nil {
			t.Error("promote succeeded")
		}
		w.expect(t, "rolledBackResourceShortage, v1 serving 100, v2 draining 0")
	})
}

func TestOnlyTheOldVersionGetsItsLameDuckTime(t *testing.T) {
	for command, want := range map[string]time.Duration{"promote": settleTime + time.Hour, "rollback": settleTime} {
		inWorld(t, func(t *testing.T, w world) {
			hour := time.Hour.Seconds()
			w.flip("v2", protocol.Command{Handoff: protocol.LauncherHandoff{LameDuckSeconds: &hour}})
			drained, began := w.processes[map[string]int{"promote": 0, "rollback": 1}[command]], time.Now()
			drained.connections = 2
			_ = w.do(protocol.Command{Command: command, Upgrade: "v2"})
			<-drained.exited // killed, because it ignores the stop signal
			if got := drained.stoppedAt.Sub(began); got != want {
				t.Errorf("%s: stopped after %v, want %v", command, got, want)
			}
		})
	}
}

func TestRepeatedStartChangesNothingAndAnotherIsRefused(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		w.begin("v2", protocol.Command{})
		w.begin("v2", protocol.Command{})
		if refused := w.do(protocol.Command{Command: "start", Upgrade: "v3"}); refused == nil || refused.Code != protocol.CodeBusy {
			t.Errorf("got %v, want Busy", refused)
		}
		w.expect(t, "starting, v1 serving 100, v2 starting 0")
	})
}

func TestUpgradeFixesAnAppThatWaitsForItsRestart(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		w.last().exit()
		w.last().exit()
		synctest.Wait()
		w.flip("v2", protocol.Command{})
		_ = w.do(protocol.Command{Command: "promote", Upgrade: "v2"})
		time.Sleep(time.Hour)
		w.expect(t, "promoted, v1 exited 0, v1 exited 0, v2 serving 100")
	})
}

// The fake system checks the rules in the package comment.
func TestRandomHistoriesEndWithTheCommittedVersionServing(t *testing.T) {
	for seed := range uint64(200) {
		inWorld(t, func(t *testing.T, w world) {
			random, id := rand.New(rand.NewPCG(seed, 0)), ""
			for step := range 30 {
				process := w.last()
				if random.IntN(3) == 0 {
					process = w.processes[random.IntN(len(w.processes))]
				}
				if u := w.status().Upgrade; u != nil {
					id = u.ID
				}
				[]func(){
					func() { w.begin(fmt.Sprint("v", step+2), protocol.Command{AutoPromote: step%2 == 0}) },
					func() { w.setWeight(id, 50*random.IntN(3)) },
					func() { _ = w.do(protocol.Command{Command: "promote", Upgrade: id}) },
					func() { _ = w.do(protocol.Command{Command: "rollback", Upgrade: id}) },
					func() { time.Sleep(time.Duration(random.IntN(90)) * time.Second) },
					process.listen, process.listen, process.exit,
				}[random.IntN(8)]()
			}
			synctest.Wait()
			if u := w.status().Upgrade; u != nil {
				_ = w.do(protocol.Command{Command: "rollback", Upgrade: u.ID})
			}
			time.Sleep(time.Hour)
			synctest.Wait()
			running := slices.DeleteFunc(slices.Clone(w.processes), func(p *fakeProcess) bool { return clock.IsClosed(p.exited) })
			if len(running) != 1 {
				t.Fatalf("seed %d: %d processes run", seed, len(running))
			}
			running[0].listen()
			synctest.Wait()
			if w.old != running[0] || w.weight != 0 {
				t.Errorf("seed %d: the process that runs gets no connections", seed)
			}
		})
	}
}
