package launcher

import (
	"reflect"
	"slices"
	"testing"
)

// What a noun has is saved for the launcher that takes this one's place, or is known not to be. Whoever
// adds a field decides, and writes it down here.
func TestEveryFieldIsSavedOrKnownNotToBe(t *testing.T) {
	for _, c := range []struct {
		noun           any
		saved, without []string
	}{
		{
			Launcher{},
			[]string{"traps", "untraced", "mode", "why", "base", "baseWord", "super", "sequence", "groups", "gens", "serving", "upgrades",
				"leftHelpers", "restarts", "numbers", "tally", "backoff", "restartAt", "commands", "handover"},
			[]string{"config", "index", "host", "manager", "exit", "starts", "mu", "changed", "wake", "hangups", "storedHangups", "arrivals", "rester", "looked", "orphansUntil", "orphansWait", "undecided", "lossUntil", "replacedUntil", "replacing", "commandsFD", "unwritten", "resteer", // made anew
				"vanished", "trials", // made anew, and over: a trial holds starts
				"stopping", "told", "deputy"}, // refused
		},
		{
			generation{},
			[]string{"number", "spec", "image", "pid", "first", "state", "weight", "startAt", "listenAt", "exit", "status", "stopped", "flowsOver", "longTurns", "untraced", "reaped",
				"drain", "drainMS", "cpu", "accepted", "listener", "successor", "says", "ready", "patience", "reloadsUntil", "watchdog", "store", "notices", "options", "self", "groups", "forkedAt", "pidFiles"},
			[]string{"begun", "gone", "connections", "startError", // begun is over, or refused; connections are measured anew
				"offers", "holders", "quitAt", "killedAt", "answered", "asked", "dumps", "unseenAt", // for a moment
				"bindsUDP"}, // known again at the next bind
		},
		{selfStarted{}, []string{"epoch", "heirs", "handle", "retiredAt"}, []string{"handleFD", "programFD"}},
		{signalMode{}, []string{"notices", "named"}, []string{"profile", "pidFile", "word", "link", // by the options
			"attempt", "moves"}}, // waited for, or refused
		{programFile{}, []string{"target", "id", "script", "file"}, nil},
		{drainage{}, []string{"as", "began", "quiet", "told"}, nil},
		{watchdog{}, []string{"interval", "due", "killAt"}, []string{"timer", "bark"}},
		{slot{}, []string{"number", "fd", "inode", "owner", "place", "listening", "member", "picked", "binder", "turn", "closedAt", "own", "marked"},
			[]string{"waits", "boundAt", "listenedAt", "replaced", "missedAt", "unseen", "probed"}},
		{group{}, []string{"address", "transport", "slots", "order", "spills"}, []string{"opened", "unsteered", "connects"}},
		{
			upgrade{},
			[]string{"id", "state", "old", "new", "spec", "began", "flippedAt", "autoPromote", "held", "used", "oomKills", "reason", "message", "listenMS", "flipMS", "rollbackMS"},
			[]string{"stopTimer"},
		},
	} {
		kind := reflect.TypeOf(c.noun)
		known := append(slices.Clone(c.saved), c.without...)
		for i := range kind.NumField() {
			if name := kind.Field(i).Name; !slices.Contains(known, name) {
				t.Errorf("%s.%s is neither saved for the next launcher (state*.go) nor known not to be", kind.Name(), name)
			}
		}
		for _, name := range known {
			if _, there := kind.FieldByName(name); !there {
				t.Errorf("%s has no %s any more", kind.Name(), name)
			}
		}
	}
}
