package listeners

import (
	"slices"
	"testing"

	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/steer"
)

func TestFlowsStayWithOwnerUntilDrained(t *testing.T) {
	g := udpGroup(t, "127.0.0.1", false, 100, 0)
	old, live := g.slots[0].owner, g.slots[1].owner
	set := newTestSet(t, g)
	begun := udpClients(t, g, 50)
	sendFromEach(t, g, begun)
	old.Weight, live.Weight = 0, 100
	if err := set.SteerLocked(); err != nil {
		t.Fatal(err)
	}
	if got := sendFromEach(t, g, begun); countOf(got, 0) != 50 {
		t.Errorf("after the flip: old owner kept %d flows, want 50", countOf(got, 0))
	}
	if got := sendFromEach(t, g, udpClients(t, g, 50)); countOf(got, 1) != 50 {
		t.Errorf("after the flip: new owner got %d new flows, want 50", countOf(got, 1))
	}
	if _, withFlows := set.QueuesLocked(old); len(withFlows) != 1 || !withFlows.Empty() {
		t.Errorf("got %d queues with flows, want 1 that is empty", len(withFlows))
	}
	old.FlowsEnded = true
	set.SteerOrLogLocked()
	if got := sendFromEach(t, g, begun); countOf(got, 1) != 50 {
		t.Errorf("after the drain: new owner got %d flows, want 50", countOf(got, 1))
	}
}

func TestIdleFlowsMoveDuringDrain(t *testing.T) {
	g := udpGroup(t, "127.0.0.1", false, 100, 0)
	old, live := g.slots[0].owner, g.slots[1].owner
	set := newTestSet(t, g)
	active, idle := udpClients(t, g, 30), udpClients(t, g, 20)
	sendFromEach(t, g, append(slices.Clone(active), idle...))
	old.Weight, live.Weight = 0, 100
	old.State = protocol.ProcessDraining
	flows := set.WatchFlowsLocked(old, 0)
	if got := sendFromEach(t, g, active); countOf(got, 0) != 30 {
		t.Errorf("during the drain: old owner kept %d flows, want 30", countOf(got, 0))
	}
	if flows.Ended() {
		t.Error("Ended = true with 30 active flows")
	}
	if got := sendFromEach(t, g, idle); countOf(got, 1) != 20 {
		t.Errorf("new owner got %d idle flows, want 20", countOf(got, 1))
	}
	if got := sendFromEach(t, g, active); countOf(got, 0) != 30 {
		t.Errorf("after a sweep: old owner kept %d flows, want 30", countOf(got, 0))
	}
	if flows.Ended() {
		t.Error("Ended = true although 30 flows were active since the last sweep")
	}
	if !flows.Ended() {
		t.Error("Ended = false although all flows were idle")
	}
	if got := sendFromEach(t, g, active); countOf(got, 1) != 30 {
		t.Errorf("after the last sweep: new owner got %d flows, want 30", countOf(got, 1))
	}
}

func TestFlowsStayWhenTheirTableGrowsDuringDrain(t *testing.T) {
	g := udpGroup(t, "127.0.0.1", true, 100, 0)
	table, err := steer.NewFlowTable(steer.SmallTable)
	if err != nil {
		t.Fatal(err)
	}
	g.transport.(*udp).flows = table
	set, old := newTestSet(t, g), g.slots[0].owner
	set.SteerOrLogLocked()
	begun := udpClients(t, g, 40)
	sendFromEach(t, g, begun[:4])
	set.growFlowTables()
	if table.Size() != steer.SmallTable {
		t.Errorf("with 4 flows, the table has room for %d", table.Size())
	}
	sendFromEach(t, g, begun)
	old.Weight, old.State, g.slots[1].owner.Weight = 0, protocol.ProcessDraining, 100
	flows := set.WatchFlowsLocked(old, 0)
	set.growFlowTables()
	if table.Size() != steer.FullTable {
		t.Errorf("with 40 flows, the table has room for %d", table.Size())
	}
	if got := sendFromEach(t, g, begun); countOf(got, 0) != 40 || flows.Ended() {
		t.Errorf("old owner kept %d flows, want 40 that have not ended", countOf(got, 0))
	}
}
