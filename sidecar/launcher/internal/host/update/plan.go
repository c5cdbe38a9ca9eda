package update

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/protocol"
)

// idPrefix begins the ID of each upgrade that this program starts.
const idPrefix = "update-"

// A version is a file in one place of the command.
type version struct{ digest, replaces string }

func (v version) revision() string { return store.Revision(v.digest) }

// idPrefix lets a later run recognize an upgrade to the same version.
func (v version) idPrefix() string {
	sum := sha256.Sum256([]byte(v.digest + v.replaces))
	return fmt.Sprintf("%s%x-", idPrefix, sum[:6])
}

// A repair deals with the upgrade of an earlier run that was killed.
type repair int

const (
	noRepair     repair = iota
	resume              // it leads to the wanted version
	promoteFirst        // it has passed its window, and is committed
	rollBackFirst
	uncommit // it was rolled back between its commit and its promotion
)

// planRepair looks at the launcher's upgrades. No other run is alive, because this one has the lock. committed is the
// revision that this program committed last, or "".
func planRepair(s *protocol.LauncherStatus, want version, committed string) (repair, error) {
	for _, u := range s.Upgrades() {
		if !u.State.Final() && !strings.HasPrefix(u.ID, idPrefix) {
			return noRepair, fail(reasonBusy, "upgrade %q, to process generation %d, is under way; promote or rollback ends it", u.ID, u.Generation)
		}
	}
	switch u := s.Upgrade; {
	case u == nil || !strings.HasPrefix(u.ID, idPrefix):
	case u.State == protocol.UpgradeRolledBack && u.Revision == committed && s.Revision != committed:
		return uncommit, nil
	case u.State.Final():
	case u.State == protocol.UpgradeFlipped && u.Revision == committed:
		return promoteFirst, nil
	case strings.HasPrefix(u.ID, want.idPrefix()):
		return resume, nil
	default:
		return rollBackFirst, nil
	}
	return noRepair, nil
}

// checkMode refuses a launcher that cannot start a process which clients do not reach.
func checkMode(s *protocol.LauncherStatus) error {
	switch {
	case !s.Mode.HandsOver() || s.HotCapable != nil && !*s.HotCapable:
		return fail(reasonNotHotCapable, "cannot upgrade hot: %s", s.Reason)
	case s.Mode == protocol.ModeSignal:
		return fail(reasonNotHotCapable, "in mode signal a new process cannot be probed before it gets users; `hotupgrade-launcher upgrade` works there")
	}
	return nil
}

// faults are the reasons for a rollback that another try would have, too.
var faults = []protocol.RollbackReason{protocol.RollbackExited, protocol.RollbackNotReady, protocol.RollbackProbeFailed, protocol.RollbackOutOfMemory}

// checkNotRejected keeps a timer from giving clients a bad version again and again. A version is rejected if it failed
// in the last upgrade, or if somebody rolled that back; the rollbacks of this program have a message.
func checkNotRejected(s *protocol.LauncherStatus, want version) error {
	u := s.Upgrade
	if u == nil || u.State != protocol.UpgradeRolledBack || !strings.HasPrefix(u.ID, want.idPrefix()) {
		return nil
	}
	if slices.Contains(faults, u.Reason) || u.Reason == protocol.RollbackRequested && u.Message == "" {
		return fail(reasonRejected, "revision %s was rolled back before (%v); --retry tries it again", u.Revision, endOf(*u))
	}
	return nil
}

// endOf returns why an upgrade is not in the state that this program left it in.
func endOf(u protocol.UpgradeStatus) error {
	switch u.State {
	case protocol.UpgradeRolledBack:
		return fail(string(u.Reason), "%s", cmp.Or(u.Message, "by the command rollback"))
	case "":
		return fail(reasonLauncher, "cannot tell how the upgrade ended: the launcher was restarted, or another one began since")
	}
	return fail(reasonBusy, "another command changed the weight of the new process")
}

// serving returns the process generation that has all traffic, or the zero value.
func serving(s *protocol.LauncherStatus) protocol.ProcessGeneration {
	for _, g := range s.Generations {
		if g.State == protocol.ProcessServing && g.Weight == 100 {
			return g
		}
	}
	return protocol.ProcessGeneration{}
}

// digestsInUse returns the files that run, or that the launcher may start again.
func digestsInUse(s *protocol.LauncherStatus) (digests []string) {
	for _, g := range s.Generations {
		isFallback := slices.ContainsFunc(s.Upgrades(), func(u protocol.UpgradeStatus) bool { return !u.State.Final() && u.Replaces == g.Number })
		if g.State != protocol.ProcessExited || g.Revision == s.Revision || isFallback {
			digests = append(digests, g.SHA256)
		}
	}
	return digests
}

// revisionBefore returns the revision that the upgrade with this ID replaces, or without such an upgrade the serving
// one.
func revisionBefore(s *protocol.LauncherStatus, id string) string {
	for _, g := range s.Generations {
		if g.Number == s.UpgradeByID(id).Replaces {
			return g.Revision
		}
	}
	return s.Revision
}
