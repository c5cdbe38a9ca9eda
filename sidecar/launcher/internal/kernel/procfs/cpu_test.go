package procfs

import "testing"

func TestCPUTicksSkipsCommandName(t *testing.T) {
	for stat, want := range map[string]int64{
		"7 (a) R 1) S 1 7 7 0 -1 4194304 100 200 0 0 11 22 33 44 20 0 1 0 1 2 3": 110,
		"7 (short) S 1 7 7": 0,
		"":                  0,
	} {
		if got := cpuTicks([]byte(stat)); got != want {
			t.Errorf("cpuTicks(%q) = %d, want %d", stat, got, want)
		}
	}
}
