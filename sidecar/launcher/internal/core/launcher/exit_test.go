package launcher

import "testing"

func TestWeightOfAnExitedProcessIsWithdrawnIfAnotherHasWeight(t *testing.T) {
	m := withHeldUpgrades(t, 1)
	m.setWeight(t, "1", 50)
	exited, last := m.generation(1), m.generation(2)
	m.l.mu.Lock()
	defer m.l.mu.Unlock()
	m.l.withdrawWeightLocked(exited)
	if exited.Weight != 0 {
		t.Errorf("got weight %d, want 0", exited.Weight)
	}
	m.wantAllClientsAt(t, last)
	m.l.withdrawWeightLocked(last)
	if last.Weight != 50 {
		t.Errorf("got weight %d for the last process with weight, want 50", last.Weight)
	}
}
