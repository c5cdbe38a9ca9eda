package update

import (
	"cmp"
	"context"
	"time"

	"hotupgrade.io/launcher/internal/protocol"
)

// longestWait bounds one command "wait", and so the time until a stop signal is noticed.
const longestWait = 250 * time.Millisecond

// prove probes the new process, gives it all users, and probes it during the rollback window.
func (u *updater) prove(ctx context.Context) error {
	if u.current().State == protocol.UpgradeListening {
		u.progress("process generation %d listens; probing it", u.current().Generation)
		ready := protocol.BoundedSeconds(u.current().ReadyTimeoutSeconds, protocol.MaxTime)
		if err := u.watch(ctx, protocol.UpgradeListening, ready, u.health.beforeFlip, "before the flip"); err != nil {
			return err
		}
	}
	if u.current().State == protocol.UpgradeListening {
		if err := u.send(protocol.Command{Command: "weight", Upgrade: u.id, Weight: new(100)}); err != nil {
			return err
		}
	}
	if u.current().State == protocol.UpgradeFlipped {
		u.progress("process generation %d serves; probing it for %v", u.current().Generation, u.health.window)
	}
	return u.watch(ctx, protocol.UpgradeFlipped, u.health.window, u.health.afterFlip, "in the rollback window")
}

// watch probes until judge decides, while the upgrade stays in the given state. A promotion by somebody else ends it early.
func (u *updater) watch(ctx context.Context, state protocol.UpgradeState, length time.Duration, judge func(streak, bool) verdict, when string) error {
	var probes streak
	var next time.Time
	for end := time.Now().Add(length); u.current().State == state; {
		if now := time.Now(); !now.Before(next) {
			problem := u.probe(u.status, u.current().Generation)
			probes, next = probes.after(problem == nil), now.Add(u.health.period)
			switch judge(probes, !now.Before(end)) {
			case passed:
				return ctx.Err()
			case failed:
				return fail(reasonProbe, "%s, %s: %v", when, u.health.url.WithoutQuery(), problem)
			}
		}
		if err := u.awaitChange(ctx, time.Until(next)); err != nil {
			return err
		}
	}
	if u.current().State == protocol.UpgradePromoted {
		return nil
	}
	return endOf(u.current())
}

// awaitChange updates the status when it changes, or after the timeout.
func (u *updater) awaitChange(ctx context.Context, timeout time.Duration) error {
	seconds := min(max(timeout, 0), longestWait).Seconds()
	return cmp.Or(ctx.Err(), u.send(protocol.Command{Command: "wait", After: u.status.Sequence, Timeout: &seconds}))
}
