package sdnotify

import "time"

// A WatchdogTimer expects a message of the app at an interval, from its first READY=1 on; see sd_watchdog_enabled(3).
type WatchdogTimer struct {
	Interval time.Duration // 0: no watchdog
	Expired  func()        // may also be called just after a Reset, so it must check IsDue
	KillAt   time.Time     // when an app that was aborted gets SIGKILL

	due   time.Time // zero while it is stopped
	timer *time.Timer
}

// Reset starts the interval again.
func (w *WatchdogTimer) Reset() {
	if w.Interval > 0 {
		w.due = time.Now().Add(w.Interval)
		w.Resume()
	}
}

// Resume starts the timer for the current due time, if there is one.
func (w *WatchdogTimer) Resume() {
	switch {
	case w.due.IsZero():
	case w.timer == nil:
		w.timer = time.AfterFunc(time.Until(w.due), w.Expired)
	default:
		w.timer.Reset(time.Until(w.due))
	}
}

// SetInterval changes the interval, and starts it again if the timer runs.
func (w *WatchdogTimer) SetInterval(interval time.Duration) {
	running := !w.due.IsZero()
	w.Stop()
	w.Interval = interval
	if running {
		w.Reset()
	}
}

// Stop stops the timer until the next Reset.
func (w *WatchdogTimer) Stop() {
	if w.timer != nil {
		w.timer.Stop()
	}
	w.timer, w.due = nil, time.Time{}
}

// IsDue reports whether the app has missed its interval.
func (w *WatchdogTimer) IsDue() bool { return !w.due.IsZero() && !time.Now().Before(w.due) }
