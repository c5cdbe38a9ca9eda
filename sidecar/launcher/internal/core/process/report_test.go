package process

import (
	"testing"

	"hotupgrade.io/launcher/internal/protocol"
)

func TestAcceptedConnectionsAreDividedByWeight(t *testing.T) {
	table, opens := newTestTable(), int64(1000)
	table.Accepted.Read = func() (int64, bool) { return opens, true }
	one, two := newTestGeneration(1, 0, protocol.ProcessServing, 0), newTestGeneration(2, 0, protocol.ProcessServing, 0)
	table.All = []*Generation{one, two}
	// step lets connections arrive, and then changes the weights.
	step := func(arrived int64, first, second int) {
		opens += arrived
		one.Weight, two.Weight = first, second
		table.UpdateSharesLocked(func(g *Generation) int { return g.Weight })
	}
	step(0, 100, 0)
	step(7, 90, 10)  // 7 to the first
	step(20, 50, 50) // 18 and 2
	step(5, 0, 100)  // 2.5 to each
	step(4, 0, 0)    // 4 to the second
	step(5, 0, 100)
	step(6, 0, 0) // 6 to the second, and the 5 that were queued while neither had weight
	if first, second := 7+18+2.5, 2+2.5+4+5+6; one.accepted != first || two.accepted != second {
		t.Errorf("got %v and %v, want %v and %v", one.accepted, two.accepted, first, second)
	}
	two.State = protocol.ProcessStarting // after a crash
	step(0, 50, 50)
	step(8, 0, 0) // all to the one that listens
	if want := 7 + 18 + 2.5 + 8; one.accepted != want {
		t.Errorf("while the second one starts: the first got %v, want %v", one.accepted, want)
	}
}
