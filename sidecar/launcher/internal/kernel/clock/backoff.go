package clock

import "time"

// The back-off is that of the kubelet's CrashLoopBackOff.
const (
	minBackoff   = 10 * time.Second // before the second restart; doubles with each further one
	maxBackoff   = 5 * time.Minute
	backoffReset = 10 * time.Minute // of running without a crash
)

// Backoff computes the delay of a restart.
type Backoff struct{ Crashes int }

// Next counts a crash after the given running time, and returns the delay. The first restart has none.
func (b *Backoff) Next(ran time.Duration) time.Duration {
	if ran >= backoffReset {
		b.Crashes = 0
	}
	b.Crashes++
	if b.Crashes == 1 {
		return 0
	}
	return min(minBackoff<<min(b.Crashes-2, 10), maxBackoff)
}
