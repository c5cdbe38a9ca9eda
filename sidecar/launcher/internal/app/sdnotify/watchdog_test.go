package sdnotify

import (
	"testing"
	"time"
)

func TestWatchdogIsDueOnlyAfterItsInterval(t *testing.T) {
	w := WatchdogTimer{Interval: time.Hour, Expired: func() {}}
	if w.IsDue() {
		t.Error("due before the first Reset")
	}
	w.Reset()
	if w.IsDue() {
		t.Error("due right after Reset")
	}
	w.due = time.Now()
	if !w.IsDue() {
		t.Error("not due at the end of the interval")
	}
	w.Reset()
	if w.IsDue() {
		t.Error("due although Reset followed the expiry")
	}
	w.due = time.Now()
	w.Stop()
	if w.IsDue() {
		t.Error("due after Stop")
	}
}

func TestWatchdogRunsOnlyWithIntervalAndAfterReset(t *testing.T) {
	w := WatchdogTimer{Expired: func() { t.Error("Expired was called") }}
	w.Reset()
	if w.timer != nil {
		t.Error("the timer runs without an interval")
	}
	w.SetInterval(time.Hour)
	if w.timer != nil {
		t.Error("the timer runs before the first Reset")
	}
	w.Reset()
	w.SetInterval(0)
	if w.timer != nil {
		t.Error("the timer still runs after SetInterval(0)")
	}
}
