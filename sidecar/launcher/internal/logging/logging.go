// Package logging writes the launcher's events to standard error as lines of JSON.
//
// Its functions never block: the reader of a container's log may stall, and callers hold locks.
package logging

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// FlushTimeout is the longest time that Flush waits.
const FlushTimeout = time.Second

// Default receives all events.
var Default = &Writer{FD: 2}

// Event logs an event. The pairs are names and values, in turn.
func Event(event string, pairs ...any) { Default.Add(format(time.Now(), event, pairs)) }

// Flush waits until all events are written. Call it before the process exits or executes another program.
func Flush() { Default.Flush(FlushTimeout) }

// Milliseconds returns a duration in the unit of the log and the status.
func Milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// format returns the line of an event. A value may come from the app and contain any byte, so all are quoted.
func format(at time.Time, event string, pairs []any) string {
	var line strings.Builder
	fmt.Fprintf(&line, `{"component":"launcher","time":%q,"event":%s`, at.UTC().Format(time.RFC3339Nano), quote(event))
	for i := 0; i+1 < len(pairs); i += 2 {
		fmt.Fprintf(&line, ",%s:%s", quote(pairs[i]), quote(pairs[i+1]))
	}
	line.WriteByte('}')
	return line.String()
}

func quote(value any) []byte {
	text, _ := json.Marshal(fmt.Sprint(value)) // cannot fail for a string
	return text
}

// maxPendingBytes bounds the memory that a stalled reader can cost.
const maxPendingBytes = 64 << 10

// A Writer writes lines to a descriptor in the background.
type Writer struct {
	FD int

	mu      sync.Mutex
	lines   []string // the first one is being written
	bytes   int
	dropped int
	done    chan struct{} // closed when all lines are written; nil if there are none
}

// Add queues lines. If the queue is full, it drops and counts them.
func (w *Writer) Add(lines ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, line := range lines {
		if w.bytes+len(line) > maxPendingBytes {
			w.dropped++
			continue
		}
		w.lines, w.bytes = append(w.lines, line), w.bytes+len(line)
	}
	if w.done == nil && len(w.lines) > 0 {
		w.done = make(chan struct{})
		go w.writeQueue()
	}
}

// Pending returns the lines that are not written yet.
func (w *Writer) Pending() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	pending := slices.Clone(w.lines)
	if w.dropped > 0 {
		pending = append(pending, w.droppedLineLocked())
	}
	return pending
}

// Flush waits until all lines are written, or the timeout expires.
func (w *Writer) Flush(timeout time.Duration) {
	w.mu.Lock()
	done := w.done
	w.mu.Unlock()
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-time.After(timeout):
	}
}

// writeQueue returns when the queue is empty, so an idle launcher has no goroutine for its log.
func (w *Writer) writeQueue() {
	for line, more := w.next(false); more; line, more = w.next(true) {
		writeAll(w.FD, []byte(line+"\n"))
	}
}

// next returns the line to write next. If written is set, it first removes the previous one.
func (w *Writer) next(written bool) (line string, more bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if written {
		w.bytes -= len(w.lines[0])
		w.lines = w.lines[1:]
	}
	if w.dropped > 0 {
		w.lines = slices.Insert(w.lines, 0, w.droppedLineLocked())
		w.bytes += len(w.lines[0])
		w.dropped = 0
	}
	if len(w.lines) == 0 {
		close(w.done)
		w.lines, w.done = nil, nil
		return "", false
	}
	return w.lines[0], true
}

func (w *Writer) droppedLineLocked() string {
	return format(time.Now(), "log lines dropped", []any{"count", w.dropped, "why", "nobody read them in time"})
}
