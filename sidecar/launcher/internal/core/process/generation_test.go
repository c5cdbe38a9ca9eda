package process

import (
	"slices"
	"testing"

	"hotupgrade.io/launcher/internal/core/listeners"
	"hotupgrade.io/launcher/internal/kernel/procfs"
)

func TestPIDsExcludeSuccessor(t *testing.T) {
	table := []procfs.Stat{
		{PID: 10, Parent: 1, Group: 10}, {PID: 11, Parent: 10, Group: 10},
		{PID: 20, Parent: 10, Group: 10}, {PID: 21, Parent: 20, Group: 10},
	}
	old := &Generation{Owner: listeners.Owner{PID: 10}, Lineage: Lineage{Successors: []int{20}}}
	if got := old.PIDsIn(table); !slices.Equal(slices.Sorted(slices.Values(got)), []int{10, 11}) {
		t.Errorf("got %v, want 10 and 11", got)
	}
	if got := (&Generation{}).PIDsIn(table); got != nil {
		t.Errorf("without a main process: got %v, want none", got)
	}
}
