package update

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"hotupgrade.io/launcher/internal/control/client"
	"hotupgrade.io/launcher/internal/protocol"
)

const maxAnswer = 1 << 20 // bytes

// health is the check of a new process. Its rules and defaults are those of spec.health in a pod; see
// api/hotupgrade_api/health.py.
type health struct {
	url                 client.ProbeURL
	expected            map[string]string // values in the JSON of the body, by dotted path
	period, timeout     time.Duration
	successes, failures int // in a row
	window              time.Duration
}

var defaultHealth = health{period: time.Second, timeout: time.Second, successes: 2, failures: 3}

func (h *health) addExpectation(text string) error {
	if h.expected == nil {
		h.expected = map[string]string{}
	}
	if text == "none" {
		return nil
	}
	path, value, found := strings.Cut(text, "=")
	if !found || path == "" {
		return errors.New("PATH=VALUE, such as db.ready=true, or none is right")
	}
	h.expected[path] = value
	return nil
}

// probe asks one process generation, whatever its weight is. It returns nil if that is healthy.
func (h health) probe(s *protocol.LauncherStatus, generation int) error {
	var bodyBytes int64
	if len(h.expected) > 0 {
		bodyBytes = maxAnswer
	}
	response, err := h.url.Get(s, generation, h.timeout, bodyBytes)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("gave no answer within %v", h.timeout)
	case err != nil:
		return err
	}
	return evaluate(h.expected, response.Code, response.Body)
}

// evaluate returns nil if the answer is healthy: a status from 200 to 399, and the expected values in its JSON.
func evaluate(expected map[string]string, code int, body []byte) error {
	if code < 200 || code > 399 {
		return fmt.Errorf("answered %d, expected 200 to 399", code)
	}
	var document any
	if len(expected) > 0 && json.Unmarshal(body, &document) != nil {
		return errors.New("answered no JSON")
	}
	for _, path := range slices.Sorted(maps.Keys(expected)) {
		value := document
		for name := range strings.SplitSeq(path, ".") {
			object, _ := value.(map[string]any)
			value = object[name]
		}
		if !matches(value, expected[path]) {
			shown, _ := json.Marshal(value) // it was JSON before
			return fmt.Errorf("%s is %.100s, expected %s", path, shown, expected[path])
		}
	}
	return nil
}

// matches compares a JSON value with a text of the command line, which has no type.
func matches(value any, text string) bool {
	switch value.(type) {
	case bool, float64:
		var wanted any
		return json.Unmarshal([]byte(text), &wanted) == nil && value == wanted
	}
	return value == text
}

// A streak is the number of probes in a row that were healthy, or the negative number of those that failed.
type streak int

func (s streak) after(healthy bool) streak {
	if healthy {
		return max(s, 0) + 1
	}
	return min(s, 0) - 1
}

// A verdict is what follows from the probes so far.
type verdict int

const (
	undecided verdict = iota
	passed
	failed
)

// beforeFlip judges the dark probes. A process may be unhealthy until the ready timeout is over.
func (h health) beforeFlip(s streak, isOver bool) verdict {
	switch {
	case int(s) >= h.successes:
		return passed
	case isOver && s < 0:
		return failed
	}
	return undecided
}

// afterFlip judges the probes of the rollback window. It ends only with a healthy probe.
func (h health) afterFlip(s streak, isOver bool) verdict {
	switch {
	case int(-s) >= h.failures:
		return failed
	case isOver && s > 0:
		return passed
	}
	return undecided
}
