package process

import (
	"cmp"
	"time"

	"hotupgrade.io/launcher/internal/kernel/procfs"
)

const (
	// startResolution is the least time between two measurements. So a fast start is not delayed by any.
	startResolution = 250 * time.Millisecond
	// longestStart is how long after its first listener another one still belongs to the start. A JVM opens its ports for
	// debuggers and metrics long before that of the app.
	longestStart = 3 * time.Minute
)

// MeasureStartLocked records the processor time that a process generation has needed to start. Call it when that is ready, and
// for each later listener.
func (t *Table) MeasureStartLocked(g *Generation) {
	if g.Remote || time.Since(g.ListenedAt) > longestStart {
		return
	}
	if time.Since(cmp.Or(g.startMeasuredAt, g.StartedAt)) < startResolution {
		g.startCPU = cmp.Or(g.startCPU, new(float64))
		return
	}
	seconds := time.Since(g.StartedAt).Seconds() // if /proc hides the app, it may have been busy all the time
	if pids := g.PIDsIn(t.List()); len(pids) > 0 {
		seconds = procfs.CPUSeconds(pids)
	}
	g.startCPU, g.startMeasuredAt = &seconds, time.Now()
}
