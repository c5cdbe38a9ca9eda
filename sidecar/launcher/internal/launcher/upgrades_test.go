package launcher

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"hotupgrade.io/launcher/internal/artifact"
	"hotupgrade.io/launcher/internal/procfs"
	"hotupgrade.io/launcher/internal/protocol"
)

// held is a launcher with so many versions that are held beside the one that serves, dark and listening.
func held(t *testing.T, versions int) *world {
	t.Helper()
	unheard(t)
	w := newWorld(modelAddress(t), true, nil)
	t.Cleanup(w.close)
	w.do("process 1 binds and listens")
	for i := range versions {
		w.do("start")
		w.do(fmt.Sprintf("process %d binds and listens", i+2))
	}
	return w
}

func (w *world) weighs(t *testing.T, id string, weight int) {
	t.Helper()
	if refused := w.l.Do(protocol.Command{Command: "weight", Upgrade: id, Weight: &weight}); refused != nil {
		t.Fatal(refused)
	}
}

// weights are those of the process generations, oldest first.
func (w *world) weights() (all []int) {
	for _, g := range w.l.gens {
		all = append(all, g.weight)
	}
	return all
}

func TestNoVersionIsStartedBesideOneThatIsFlippedWhileTheFileIsHashed(t *testing.T) {
	w := held(t, 1)
	path := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(path, nil, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, 512<<20); err != nil { // takes many times what the flip takes
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	sum, err := artifact.Digest(file)
	if err != nil {
		t.Fatal(err)
	}
	answer := make(chan *protocol.LauncherError, 1)
	go func() {
		answer <- w.l.Do(protocol.Command{Command: "start", Upgrade: "late", Hold: true, Program: &protocol.Program{File: path, SHA256: sum}})
	}()
	for len(answer) == 0 && w.l.starts.TryLock() { // it has not begun
		w.l.starts.Unlock()
		time.Sleep(time.Millisecond)
	}
	w.weighs(t, "1", 100)
	if refused := <-answer; refused == nil || refused.Code != protocol.CodeBusy {
		t.Errorf("%v; want refused, for it would go back to a process that may be taken back", refused)
	}
}

func TestVersionWithTheFewestUsersGoesFirstWhereMemoryRunsOut(t *testing.T) {
	w := held(t, 2)
	w.weighs(t, "2", 30)
	one, two := w.l.upgrades.named("1"), w.l.upgrades.named("2")
	w.l.outOfMemory(two, 95, 100)
	w.l.outOfMemory(one, 95, 100)
	w.l.outOfMemory(two, 95, 100) // what the first had is not free yet
	if one.state != protocol.UpgradeRolledBack || two.state != protocol.UpgradeShifted {
		t.Errorf("the one without users is %s, the one with users %s", one.state, two.state)
	}
	w.l.gens[1].status = 9
	w.l.ended(w.l.gens[1])
	if w.l.outOfMemory(two, 95, 100); two.state != protocol.UpgradeRolledBack {
		t.Errorf("it was not enough, and the other is %s", two.state)
	}
}

func TestHeldVersionIsPromotedWhereAnotherHasAllUsersAndTheOldOneEnded(t *testing.T) {
	w := held(t, 2)
	w.weighs(t, "1", 100)
	w.l.gens[0].status = 9
	w.l.ended(w.l.gens[0])
	if refused := w.l.Do(protocol.Command{Command: "promote", Upgrade: "2"}); refused != nil {
		t.Fatal(refused)
	}
	if got := fmt.Sprint(w.weights()); got != "[0 0 100]" || w.l.upgrades.named("1").state != protocol.UpgradeRolledBack {
		t.Errorf("weights %s, the other upgrade is %s", got, w.l.upgrades.named("1").state)
	}
}

func TestVersionThatIsTakenBackEndsNoBackOff(t *testing.T) {
	w := held(t, 2)
	w.weighs(t, "1", 30)
	w.l.gens[0].status = 9
	w.l.ended(w.l.gens[0])
	w.l.Do(protocol.Command{Command: "rollback", Upgrade: "2"})
	if timers := slices.Sorted(maps.Keys(w.timers)); len(timers) != 2 { // the old one's start, and the other's end
		t.Errorf("%q", timers)
	}
}

// One that is started again has no weight where those that are held have all of it.
func TestProcessThatServesIsTheFirstOnItsOwnPortWithoutWeight(t *testing.T) {
	w := held(t, 0)
	g := w.l.serving
	g.weight, g.state = 0, protocol.ProcessStarting
	other := modelAddress(t)
	if _, err := w.l.bind(g, other, nil, procfs.Descriptor{}); err != nil {
		t.Fatal(err)
	}
	s := w.l.groups[other].slots[0]
	if _, err := w.l.listen(g, s.inode, 64); err != nil {
		t.Fatal(err)
	}
	if order := w.l.groups[other].order; len(order) != 1 || order[0] != s {
		t.Errorf("%d slots, and connections wait on one that nobody has", len(order))
	}
}
