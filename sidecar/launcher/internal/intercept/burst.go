package intercept

import (
	"time"

	"hotupgrade.io/launcher/internal/seccomp"
)

// A proxy may connect for each request. If the launcher waits for that call in Go's poller, the kernel wakes it on another
// processor, and then moves the app's thread there. If it waits on the listener itself, both stay where the thread is; see
// seccomp.EnableSyncWakeUp. But the launcher has one processor, and can do nothing else meanwhile.

// burstTurn is how long the launcher waits on the listener, before its other work has a turn.
const burstTurn = 2 * time.Millisecond

// A burst is a series of connects in quick succession. There is none during an upgrade, when a rollback must not wait.
type burst struct {
	lastAt    time.Time // of the last connect
	turnUntil time.Time // zero if the next wait is in the poller
}

// record notes a connect outside an upgrade.
func (b *burst) record(now time.Time) {
	if b.turnUntil.IsZero() && now.Sub(b.lastAt) < burstTurn {
		b.turnUntil = now.Add(burstTurn)
	}
	b.lastAt = now
}

// patience returns how long to wait for the next call on the listener.
func (b *burst) patience(now time.Time) time.Duration {
	if !now.Before(b.turnUntil) {
		b.turnUntil = time.Time{}
		return 0
	}
	return b.turnUntil.Sub(now)
}

// receive waits for a call during the burst's turn. If it returns true, inFlight is read-locked.
func (b *burst) receive(listener int, n *seccomp.Notification) (received bool) {
	if patience := b.patience(time.Now()); patience > 0 {
		if received, _ = receiveWithin(patience, listener, n); !received {
			b.turnUntil = time.Time{}
		}
	}
	return received
}
