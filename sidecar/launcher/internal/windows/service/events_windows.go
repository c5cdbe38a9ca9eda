package service

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sys/windows/svc/eventlog"
)

// An eventID is the ID of an entry in the Event Log. Administrators filter by it, so it must not change. Its hundreds
// give the level. The message file, EventCreate.exe, has the IDs up to 1000.
type eventID uint32

const (
	eventStarted  eventID = 100
	eventStopped  eventID = 101
	eventPromoted eventID = 102
	eventReplaced eventID = 103

	eventRolledBack eventID = 200 // the first warning
	eventCrashed    eventID = 201
	eventSuperseded eventID = 202
	eventRecovery   eventID = 203

	eventFailed         eventID = 300 // the first error
	eventRecoveryFailed eventID = 301
)

const (
	serviceStarted = "the service has started"
	serviceStopped = "the service has stopped"
	serviceFailed  = "the service has failed"

	maxEventLength = 8000 // ReportEvent takes 31,839 characters
)

// eventIDs has the launcher's events that also go to the Event Log.
var eventIDs = map[string]eventID{
	serviceStarted: eventStarted, serviceStopped: eventStopped, serviceFailed: eventFailed,
	"promoted": eventPromoted, "rolled back": eventRolledBack, "replaced the launcher": eventReplaced,
	"restarting": eventCrashed, "the launcher has crashed": eventCrashed,
	"cannot start the app": eventFailed, "cannot restart": eventFailed,
	"the command's own program runs in place of the committed version": eventSuperseded,
	"the host's own launcher runs in place of the committed one":       eventSuperseded,
}

// events writes to the Application log. A service also runs without it.
type events struct{ log *eventlog.Log }

func registerEvents(name string) error {
	_ = eventlog.Remove(ownName(name)) // `sc delete` leaves it
	return eventlog.InstallAsEventCreate(ownName(name), eventlog.Info|eventlog.Warning|eventlog.Error)
}

func openEvents(name string) events {
	log, _ := eventlog.Open(ownName(name))
	return events{log}
}

func (e events) report(id eventID, text string) {
	text = fmt.Sprintf("%.*s", maxEventLength, strings.ReplaceAll(text, "\x00", ""))
	switch {
	case e.log == nil:
	case id >= eventFailed:
		_ = e.log.Error(uint32(id), text)
	case id >= eventRolledBack:
		_ = e.log.Warning(uint32(id), text)
	default:
		_ = e.log.Info(uint32(id), text)
	}
}

// A selector finds the entries for the Event Log in the lines of the log file.
type selector struct{ lastExit string }

// read returns 0 for a line that needs no entry. An event may follow a line that the app has not ended.
func (s *selector) read(line []byte) (eventID, string) {
	var fields map[string]string
	at := bytes.Index(line, []byte(`{"component":"launcher",`))
	if at < 0 || json.Unmarshal(line[at:], &fields) != nil {
		return 0, ""
	}
	text := fields["event"]
	id := eventIDs[text]
	switch text {
	case "exited": // after each upgrade too, so only the restart shows a crash
		s.lastExit = fields["exit"]
	case "restarting":
		text = "restarting the app, which has ended with " + s.lastExit
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if name != "component" && name != "time" && name != "event" {
			text += "\r\n" + name + ": " + fields[name]
		}
	}
	return id, text
}
