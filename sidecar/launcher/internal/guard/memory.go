// Package guard watches for two dangers while two versions run side by side: the container's memory limit, and a crashed
// process that still holds its sockets.
package guard

import (
	"errors"
	"fmt"
	"time"

	"hotupgrade.io/launcher/internal/footprint"
)

const (
	memoryInterval = 10 * time.Millisecond
	// maxMemoryPercent leaves a margin below the limit, at which cgroup v2 kills the whole container.
	maxMemoryPercent = 95
)

// ErrNoHeadroom is the error of Headroom.Check.
var ErrNoHeadroom = errors.New("no memory for a second process")

// Memory is what the two processes of an upgrade share, in bytes: usually the container's cgroup.
type Memory interface {
	Used() int64
	Limit() int64 // 0: none
}

// Headroom has the figures, in bytes, that decide whether a second process is started. The serving process is the best
// estimate of its size. The operator's preflight check uses the same rule.
type Headroom struct {
	Limit   int64 // of the container; 0: none
	Used    int64 // by the container
	Process int64 // resident in the serving process generation
}

// Check returns an error if a second process would reach the level at which WatchMemory ends one.
func (h Headroom) Check() error {
	room := max(0, h.Limit*maxMemoryPercent/100-h.Used)
	needed := min(h.Process, h.Used) // forked workers share pages, and each of them counts those
	if h.Limit <= 0 || needed <= room {
		return nil
	}
	return fmt.Errorf("%w: below %d %% of the container's %d MiB there are %d MiB, and the first one takes %d MiB; raise the limit, or have it tried by --ignore-memory",
		ErrNoHeadroom, maxMemoryPercent, h.Limit>>20, room>>20, needed>>20)
}

// WatchMemory calls full whenever the container is close to its memory limit. It returns when cancel is closed or active
// returns false.
func WatchMemory(container Memory, cancel <-chan struct{}, active func() bool, full func(message string)) {
	if container.Limit() <= 0 {
		return
	}
	// Near the limit the kernel evicts the launcher's code, and the app would use up the rest while it is read again.
	defer footprint.LockProgram()()
	tick := time.NewTicker(memoryInterval)
	defer tick.Stop()
	for active() {
		select {
		case <-cancel:
			return
		case <-tick.C:
		}
		if used, limit := container.Used(), container.Limit(); isFull(used, limit) {
			full(fmt.Sprintf("old and new process together used %d MiB of the container's %d MiB", used>>20, limit>>20))
		}
	}
}

func isFull(used, limit int64) bool { return limit > 0 && used*100 >= limit*maxMemoryPercent }
