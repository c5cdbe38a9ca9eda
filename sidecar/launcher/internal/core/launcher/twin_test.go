package launcher

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/core/listeners"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/protocol"
)

func TestEveryInterleavingOfTwoLaunchersKeepsTheInvariants(t *testing.T) {
	discardLog(t)
	budgets := []budget{{moves: 1, kills: 1}, {moves: 1, crashes: 1}}
	if *deep {
		budgets = []budget{
			{moves: 1, kills: 1, retires: true}, {moves: 1, crashes: 1, retires: true},
			{moves: 1, crashes: 1, kills: 1}, {moves: 1, crashes: 1, races: 1},
		}
	}
	for _, b := range budgets {
		for serves, move := range map[protocol.Role]string{
			protocol.RoleApp: "move to the twin", protocol.RoleTwin: "move to the app",
		} {
			t.Run(fmt.Sprintf("%s %+v", move, b), func(t *testing.T) {
				t.Parallel()
				address, store := freeAddress(t), t.TempDir()
				begin := func(dry bool) world { return newPod(address, store, serves, b, dry) }
				runSearch(begin, []string{move}).wantNoViolation(t)
			})
		}
	}
}

// withDarkMove returns a pod in the middle of upgrade "1", whose new process listens and has no weight.
func withDarkMove(t *testing.T, from protocol.Role) (p *pod, giver, taker *container) {
	t.Helper()
	discardLog(t)
	p = newPod(freeAddress(t), t.TempDir(), from, budget{moves: 1}, false)
	t.Cleanup(p.close)
	giver, taker = p.app, p.twin
	if from == protocol.RoleTwin {
		giver, taker = taker, giver
	}
	p.do("move to the " + string(taker.role))
	p.do(fmt.Sprintf("%s: process %d binds and listens", taker.role, taker.lastUpgrade().New.Number))
	return p, giver, taker
}

// When the old process closes its listener, the kernel gives its clients to any socket that still listens.
func TestDarkProcessGetsNoClientsWhenThePodIsDeleted(t *testing.T) {
	for _, first := range []protocol.Role{protocol.RoleApp, protocol.RoleTwin} {
		t.Run("the "+string(first)+" stops first", func(t *testing.T) {
			p, giver, taker := withDarkMove(t, protocol.RoleApp)
			listenerIn := func(c *container) int { // the copy that the process has
				fd, err := unix.FcntlInt(uintptr(c.slotOf(c.processes()[0]).fd), unix.F_DUPFD_CLOEXEC, 0)
				must(err)
				t.Cleanup(func() { _ = unix.Close(fd) })
				return fd
			}
			old, dark := listenerIn(giver), listenerIn(taker)
			order := []*container{giver, taker}
			if first == taker.role {
				order = []*container{taker, giver}
			}
			for _, c := range order {
				c.run(c.l.locked(func() { c.l.stopLocked(unix.SIGTERM) }))
				p.settle()
			}
			if !listeners.IsListening(old) || listeners.IsListening(dark) {
				t.Errorf("the old process listens: %v, the dark one: %v; want only the old one",
					listeners.IsListening(old), listeners.IsListening(dark))
			}
		})
	}
}

func TestReturnWaitsForItsReadyTimeoutAfterTheGiverHasEnded(t *testing.T) {
	for from, waits := range map[protocol.Role]time.Duration{
		protocol.RoleApp: 5 * time.Second, protocol.RoleTwin: protocol.DefaultHandoff.Ready,
	} {
		p, giver, taker := withDarkMove(t, from)
		giver.end()
		p.settle()
		stateAfter := func(d time.Duration) protocol.UpgradeState {
			p.time.pass(d)
			p.settle()
			return taker.lastUpgrade().State
		}
		if at, after := stateAfter(waits-time.Millisecond), stateAfter(time.Second); at != protocol.UpgradeListening ||
			after != protocol.UpgradeRolledBack {
			t.Errorf("the move to the %s is %s after %v, and then %s; want listening, and then rolled back", taker.role,
				at, waits, after)
		}
	}
}

// In a return the new process has the first slot. The taker learns of the crash before the giver has freed the other
// one.
func TestClientsWaitOnTheSlotOfACrashedProcessOfTheGiver(t *testing.T) {
	_, giver, taker := withDarkMove(t, protocol.RoleTwin)
	giver.run(func() { giver.kill(giver.processes()[0]) })
	taker.proceed()
	taker.wantAllClientsAt(t, taker.lastUpgrade().Old)
}

func TestOnlyATakerWithoutWeightExitsWhenTheLinkTimesOut(t *testing.T) {
	for command, exits := range map[string]bool{
		"weight 0 of 1": true, "rollback 1": true, "weight 50 of 1": false, "weight 100 of 1": false,
		"promote 1": false,
	} {
		p, giver, taker := withDarkMove(t, protocol.RoleApp)
		p.do("twin: " + command)
		giver.run(func() { giver.kill(giver.processes()[0]) }) // it requests a turn
		giver.link.stalled()
		taker.link.stalled()
		if giver.killed || taker.killed != exits {
			t.Errorf("after %s the giver has exited: %v, the taker: %v; want false, %v", command, giver.killed,
				taker.killed, exits)
		}
		if err := p.check(); err != nil {
			t.Errorf("after %s: %v", command, err)
		}
	}
}

// The taker handles no message before the end of the test, as if its container were frozen.
func TestCrashIsHandledWhileTheTakerIsFrozen(t *testing.T) {
	p, giver, taker := withDarkMove(t, protocol.RoleApp)
	old, sequence := giver.processes()[0], giver.l.sequence
	before := giver.slotOf(old)
	giver.run(func() { giver.kill(old) })
	if giver.waits() || old.Alive() || giver.l.sequence == sequence {
		t.Fatalf("the giver waits: %t, and its process is %s; want that it has reported the exit", giver.waits(),
			old.State)
	}
	if now := giver.slotOf(old); now == nil || *now != *before {
		t.Errorf("11: the giver has changed the slot %+v to %+v without a turn", before, now)
	}
	giver.run(giver.timers[restartTimer])
	delete(giver.timers, restartTimer)
	if len(giver.processes()) != 1 {
		t.Error("the giver has not restarted its process")
	}
	if err := p.check(); err != nil {
		t.Error(err)
	}
	taker.wantAllClientsAt(t, taker.lastUpgrade().Old)
}

func TestCrashIsHandledWhileABindWaitsForAFrozenTaker(t *testing.T) {
	for _, takerEnds := range []bool{false, true} {
		p, giver, taker := withDarkMove(t, protocol.RoleApp)
		old, address := giver.processes()[0], freeAddress(t)
		var err error
		giver.run(func() { _, err = giver.l.sockets.Borrower(&old.Owner).Bind(address, nil, procfs.Descriptor{}) })
		if !giver.waits() || !giver.l.mu.mutex.TryLock() {
			t.Fatalf("the bind waits: %t; want that it waits without the lock", giver.waits())
		}
		giver.l.mu.mutex.Unlock()
		giver.kill(old)
		if old.Alive() {
			t.Errorf("the process is %s, want exited", old.State)
		}
		if takerEnds {
			taker.end()
		}
		p.settle()
		if giver.waits() || err == nil || giver.slotOf(old) != nil {
			t.Errorf("the bind waits: %t, and has returned %v; want an error, and no slot for the exited process",
				giver.waits(), err)
		}
		if err := p.check(); err != nil {
			t.Errorf("the taker ends: %t: %v", takerEnds, err)
		}
	}
}
