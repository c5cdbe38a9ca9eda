package update

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"runtime"
	"slices"
	"testing"

	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/protocol"
)

// A world is a launcher and a store in memory. At first, version A serves and is committed.
type world struct {
	old, new string // digests
	upgrade  *protocol.UpgradeStatus
	record   string
	sick     string            // the digest whose probes fail after the switch
	before   func(step string) // is called ahead of each command and each change of the store
	steps    []string
}

func newWorld() *world { return &world{old: digestA, record: digestA} }

func (w *world) step(name string) {
	if w.before != nil {
		w.before(name)
	}
	w.steps = append(w.steps, name)
}

func (w *world) serves() string {
	if w.upgrade != nil && w.upgrade.State == protocol.UpgradeFlipped {
		return w.new
	}
	return w.old
}

func (w *world) call(c protocol.Command) (*protocol.LauncherStatus, error) {
	w.step(c.Command)
	var refused *protocol.LauncherError
	switch u := w.upgrade; c.Command {
	case "start":
		if u != nil && !u.State.Final() {
			return nil, protocol.Refusal(protocol.CodeBusy, "busy")
		}
		w.new, w.upgrade = c.Program.SHA256, &protocol.UpgradeStatus{ID: c.Upgrade, Revision: c.Revision, State: protocol.UpgradeStarting}
	case "wait":
		u.State = u.State.Listens()
	case "weight":
		u.State, refused = u.State.Weighted(*c.Weight)
	case "promote":
		if u.State, refused = u.State.Promoted(); refused == nil {
			w.old = w.new
		}
	case "rollback":
		if !u.State.Final() {
			u.Reason, u.Message = c.Reason, c.Message
		}
		u.State, refused = u.State.RolledBack()
	}
	if refused != nil {
		return nil, refused
	}
	s := &protocol.LauncherStatus{Revision: store.Revision(w.serves())}
	if w.upgrade != nil {
		s.Upgrade = new(*w.upgrade)
	}
	return s, nil
}

func (w *world) crash() {
	w.upgrade.State, w.upgrade.Reason = protocol.UpgradeRolledBack, protocol.RollbackExited
}

func (w *world) stage(io.Reader, version, string) (string, error) { w.step("stage"); return "", nil }
func (w *world) committed() string                                { return store.Revision(w.record) }
func (w *world) prune([]string)                                   {}
func (w *world) close()                                           {}

func (w *world) commit(_ *protocol.LauncherStatus, v version, _ string) error {
	w.step("commit")
	w.record = v.digest
	return nil
}

func (w *world) uncommit(*protocol.LauncherStatus) error {
	w.step("uncommit")
	w.record = w.old
	return nil
}

func (w *world) isInstalled(_ *protocol.LauncherStatus, v version) bool {
	return w.serves() == v.digest && w.record == v.digest
}

// run returns the reason of a failure, "" for a success, or "killed" if w.before ended the goroutine.
func (w *world) run(ctx context.Context, digest string, retry bool) (reason string) {
	u := &updater{want: version{digest: digest}, host: w, call: w.call, progress: func(string, ...any) {}}
	u.source, u.health, u.retry = source{url: &url.URL{}}, health{successes: 2, failures: 3}, retry
	u.probe = func(*protocol.LauncherStatus, int) error {
		if w.serves() == w.sick {
			return errors.New("DOWN")
		}
		return nil
	}
	done := make(chan struct{})
	reason, w.steps = "killed", nil
	go func() {
		defer close(done)
		_, err := u.steps(ctx)
		reason = ""
		if err != nil {
			reason = explain(ctx, err).reason
		}
	}()
	<-done
	w.before = nil
	return reason
}

func (w *world) expect(t *testing.T, what, got, want, digest string) {
	t.Helper()
	if got != want || w.serves() != digest || w.record != digest || w.upgrade != nil && !w.upgrade.State.Final() {
		t.Errorf("%s: got %q after %v, %.1s serves, %.1s is committed, %+v; want %q and %.1s", what, got, w.steps, w.serves(), w.record, w.upgrade, want, digest)
	}
}

// atEachStep runs an update to B once for each of its steps, and calls event ahead of that step.
func atEachStep(event func(w *world, cancel func()), check func(w *world, step, reason string, isLate bool)) {
	whole := newWorld()
	whole.run(context.Background(), digestB, false)
	for at, step := range whole.steps {
		w := newWorld()
		ctx, cancel := context.WithCancel(context.Background())
		w.before = func(string) {
			if len(w.steps) == at {
				event(w, cancel)
			}
		}
		check(w, fmt.Sprint(at, " ", step), w.run(ctx, digestB, false), at >= slices.Index(whole.steps, "commit"))
		cancel()
	}
}

func TestNextRunReachesItsVersionAfterAKillAtAnyStep(t *testing.T) {
	for _, next := range []string{digestA, digestB, digestC} {
		atEachStep(func(*world, func()) { runtime.Goexit() }, func(w *world, step, _ string, _ bool) {
			hadStarted := w.upgrade != nil
			w.expect(t, step, w.run(context.Background(), next, false), "", next)
			if next == digestB && hadStarted && slices.Contains(w.steps, "start") {
				t.Errorf("%s: the version was started twice", step)
			}
		})
	}
}

func TestStopSignalRollsBackUntilTheCommit(t *testing.T) {
	atEachStep(func(_ *world, cancel func()) { cancel() }, func(w *world, step, reason string, isLate bool) {
		if isLate {
			w.expect(t, step, reason, "", digestB)
			return
		}
		w.expect(t, step, reason, reasonInterrupted, digestA)
		w.expect(t, step, w.run(context.Background(), digestB, false), "", digestB)
	})
}

func TestCrashAtAnyStepLeavesTheOldVersionCommitted(t *testing.T) {
	for _, isKilled := range []bool{false, true} {
		atEachStep(func(w *world, _ func()) {
			if w.upgrade != nil && !w.upgrade.State.Final() {
				w.crash()
				if isKilled {
					runtime.Goexit()
				}
			}
		}, func(w *world, step, reason string, _ bool) {
			switch {
			case w.upgrade.State != protocol.UpgradeRolledBack:
			case isKilled:
				w.expect(t, step, w.run(context.Background(), digestB, false), reasonRejected, digestA)
			default:
				w.expect(t, step, reason, string(protocol.RollbackExited), digestA)
			}
		})
	}
}

func TestRejectedVersionNeedsRetry(t *testing.T) {
	w := newWorld()
	w.sick = digestB
	w.expect(t, "sick", w.run(context.Background(), digestB, false), reasonProbe, digestA)
	w.sick = ""
	w.expect(t, "again", w.run(context.Background(), digestB, false), reasonRejected, digestA)
	w.expect(t, "retry", w.run(context.Background(), digestB, true), "", digestB)
}

func TestUpgradeOfSomebodyElseIsLeftAlone(t *testing.T) {
	w := newWorld()
	w.upgrade = &protocol.UpgradeStatus{ID: "cli-1", State: protocol.UpgradeListening}
	if got := w.run(context.Background(), digestB, false); got != reasonBusy || len(w.steps) != 1 {
		t.Errorf("got %q after %v", got, w.steps)
	}
}
