package intercept

import (
	"testing"
	"time"
)

func TestOnlyFrequentConnectsKeepTheLauncherAtTheListenerAndOnlyForATurn(t *testing.T) {
	var b burst
	now := time.Unix(1, 0)
	for i, c := range []struct{ after, want time.Duration }{
		{0, 0}, {burstTurn, 0}, {burstTurn / 2, burstTurn}, {burstTurn / 2, burstTurn / 2}, {burstTurn / 2, 0},
		{burstTurn / 2, burstTurn}, {time.Second, 0},
	} {
		now = now.Add(c.after)
		b.record(now)
		if got := b.patience(now); got != c.want {
			t.Errorf("connect %d: waits %v, want %v", i, got, c.want)
		}
	}
}
