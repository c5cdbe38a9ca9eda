// Package update is the program hotupgrade-update: it brings the server of a launcher to the version behind a URL.
//
// The steps are: lock, repair, download, start, dark probes, switch, probes of the rollback window, commit, promote. A
// failure or a stop signal at any of them rolls back. The program has no state of its own. If it is killed, the
// launcher holds the upgrade as it is, and the next run reads from the launcher's status and the store what is left to
// do (plan.go).
//
// What differs between Linux and Windows is behind the interface host.
package update

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"hotupgrade.io/launcher/internal/control/client"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/protocol"
)

// A host keeps the files and the committed version for one launcher. While it is open, no other run can open it.
type host interface {
	// stage returns the path of a verified copy of content that the launcher can read.
	stage(content io.Reader, v version, name string) (string, error)
	// commit makes a staged file the one that a restarted launcher runs. The promotion follows.
	commit(s *protocol.LauncherStatus, v version, file string) error
	// uncommit returns to the serving version after a commit whose upgrade was rolled back.
	uncommit(s *protocol.LauncherStatus) error
	// committed returns the revision of the last commit, or "".
	committed() string
	// isInstalled reports whether v serves, and would serve after a restart. No upgrade is under way.
	isInstalled(s *protocol.LauncherStatus, v version) bool
	// prune removes what earlier runs left, except for the files with these digests.
	prune(keep []string)
	close()
}

// An updater carries out one update.
type updater struct {
	Options
	want     version
	host     host
	call     commander
	probe    func(s *protocol.LauncherStatus, generation int) error
	progress func(format string, args ...any)

	status *protocol.LauncherStatus // the last one that arrived
	id     string                   // of this run's upgrade; "" before it has one
	from   string                   // the revision that served before
}

// update opens the host, and runs the steps. It reports whether it changed the version.
func (u *updater) update(ctx context.Context) (changed bool, err error) {
	pid, err := launcherPID(u.socket)
	if err != nil {
		return false, err
	}
	if u.host, err = openHost(u.socket, pid); err != nil {
		return false, err
	}
	defer u.host.close()
	if u.sums != nil {
		if u.want.digest, err = u.source.digestFrom(ctx, u.sums); err != nil {
			return false, err
		}
	}
	return u.steps(ctx)
}

func (u *updater) steps(ctx context.Context) (changed bool, err error) {
	if err := u.send(protocol.Command{Command: "status"}); err != nil {
		return false, err
	}
	before := u.status.Upgrade
	if err := u.repair(); err != nil {
		return false, err
	}
	u.from = revisionBefore(u.status, u.id)
	u.host.prune(append(digestsInUse(u.status), u.want.digest))
	if u.id == "" && u.host.isInstalled(u.status, u.want) {
		return before != nil && !before.State.Final(), nil // a repair may have brought it
	}
	if err := checkMode(u.status); err != nil {
		return false, err
	}
	if err := checkNotRejected(u.status, u.want); err != nil && !u.retry {
		return false, err
	}
	if err = u.upgrade(ctx); err != nil {
		err = u.rollBack(explain(ctx, err))
	}
	if u.send(protocol.Command{Command: "status"}) == nil {
		u.host.prune(digestsInUse(u.status))
	}
	return err == nil, err
}

// repair ends or takes over the upgrade of a run that was killed.
func (u *updater) repair() error {
	plan, err := planRepair(u.status, u.want, u.host.committed())
	if plan == noRepair {
		return err
	}
	left := *u.status.Upgrade
	u.progress("an earlier run left its upgrade to revision %s %s", left.Revision, left.State)
	switch plan {
	case resume:
		u.id = left.ID
		return nil
	case promoteFirst:
		return u.send(protocol.Command{Command: "promote", Upgrade: left.ID})
	case rollBackFirst:
		return u.send(protocol.Command{Command: "rollback", Upgrade: left.ID, Message: "its update was killed, and another one follows"})
	}
	return storeFailure(u.host.uncommit(u.status))
}

// upgrade leads from the download to the promotion. After an error, the caller rolls back.
func (u *updater) upgrade(ctx context.Context) error {
	u.progress("staging %s", withoutSecrets(u.source.url))
	content := u.source.open(ctx)
	file, err := u.host.stage(content, u.want, fileName(u.source.url, u.want.replaces))
	content.Close()
	if err != nil {
		return storeFailure(err)
	}
	if err := u.start(ctx, file); err != nil {
		return err
	}
	if err := u.prove(ctx); err != nil {
		return err
	}
	if err := u.host.commit(u.status, u.want, file); err != nil {
		return storeFailure(err)
	}
	return u.send(protocol.Command{Command: "promote", Upgrade: u.id})
}

// start returns when the new process listens, or has failed to. The launcher has the timeout for that.
func (u *updater) start(ctx context.Context, file string) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	if u.id == "" {
		u.id = u.want.idPrefix() + strconv.FormatInt(time.Now().UnixNano(), 10)
		err = u.send(protocol.Command{
			Command: "start", Upgrade: u.id, Revision: u.want.revision(), Hold: true, Handoff: u.handoff,
			Program: &protocol.Program{File: file, SHA256: u.want.digest, Replaces: u.want.replaces},
		})
	}
	for err == nil && u.current().State == protocol.UpgradeStarting {
		err = u.awaitChange(ctx, longestWait)
	}
	return err
}

// rollBack ends this run's upgrade, if there is one, and returns the best explanation of the failure.
func (u *updater) rollBack(why *failure) error {
	if u.id == "" {
		return why
	}
	reason := protocol.RollbackRequested
	if why.reason == reasonProbe {
		reason = protocol.RollbackProbeFailed
	}
	var refusal *protocol.LauncherError
	switch err := u.send(protocol.Command{Command: "rollback", Upgrade: u.id, Reason: reason, Message: why.message}); {
	case errors.As(err, &refusal) && refusal.Code == protocol.CodeNotFound: // it never began, or the launcher is a new one
		return why
	case err != nil:
		u.status = nil // what serves is unknown
		return fail(why.reason, "%s; the rollback failed: %v", why.message, err)
	}
	if ended := u.current(); ended.Reason != reason { // the launcher was first, and knows the cause
		why = explain(context.Background(), endOf(ended))
	}
	if plan, _ := planRepair(u.status, u.want, u.host.committed()); plan == uncommit {
		if err := u.host.uncommit(u.status); err != nil {
			return fail(why.reason, "%s; a restart would run the failed version: %v", why.message, err)
		}
	}
	return why
}

func (u *updater) send(command protocol.Command) error {
	status, err := u.call(command)
	if err == nil {
		u.status = status
	}
	return err
}

// current returns this run's upgrade as of the last status.
func (u *updater) current() protocol.UpgradeStatus { return u.status.UpgradeByID(u.id) }

// longestWait bounds one command "wait", and so the time until a stop signal is noticed.
const longestWait = 250 * time.Millisecond

// prove probes the new process, gives it all traffic, and probes it during the rollback window.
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

// watch probes until judge decides, while the upgrade stays in the given state. A promotion by somebody else ends it
// early.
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

// answerTimeout leaves the launcher time to copy and hash a large file.
const answerTimeout = 5 * time.Minute

// A commander sends a command to the launcher, and returns the status after it.
type commander func(protocol.Command) (*protocol.LauncherStatus, error)

// commanderOf connects for each command, because a launcher closes idle connections, and all when it replaces itself.
func commanderOf(socket string) commander {
	return func(command protocol.Command) (*protocol.LauncherStatus, error) {
		var status *protocol.LauncherStatus
		var err error
		inTime := clock.RunWithTimeout(answerTimeout, func() { // a pipe of Windows has no deadline
			status, err = client.Call(socket, command)
		})
		if !inTime {
			return nil, fmt.Errorf("the launcher did not answer the command %s within %v", command.Command, answerTimeout)
		}
		return status, err
	}
}

func launcherPID(socket string) (int, error) {
	c, err := client.Dial(socket)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	return c.LauncherPID()
}
