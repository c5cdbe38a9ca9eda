package launcher

import (
	"testing"
	"time"
)

func TestRejectedVersionMovesConnectionsInTheTimeThatIsLeftOfItsTwoSeconds(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		untilEmpty time.Duration
		hasUDP     bool
		want       time.Duration
	}{
		{100 * ms, false, 700 * ms},
		{100 * ms, true, 300 * ms},
		{500 * ms, false, 300 * ms},
		{500 * ms, true, 0},
	} {
		if got := rejectedResponseTime(c.untilEmpty, c.hasUDP); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
