package service

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hotupgrade.io/launcher/internal/control/config"
)

func TestServiceSIDIsThatOfWindows(t *testing.T) {
	const want = "S-1-5-80-956008885-3418522649-1831038044-1853292631-2271478464"
	if sid, err := serviceSID("TrustedInstaller"); err != nil || sid.String() != want {
		t.Errorf("got %v, %v; want %s", sid, err, want)
	}
}

func TestOptionsAreMixedAndTheCommandStaysAsItIs(t *testing.T) {
	self, _ := os.Executable()
	here, _ := os.Getwd()
	words := []string{`a "b" c\`, "%PATH%", "", "--start", "never"}
	for program, workDir := range map[string]string{self: filepath.Dir(self), "cmd": here} {
		p, err := parse(append([]string{"shop", "--listen", "tcp://127.0.0.1:80", "--start=manual", "--store", "s", "--account", "localservice", "--", program}, words...))
		c := p.config
		if err != nil || p.start != "manual" || p.account.sid.String() != "S-1-5-19" || c.OnExit != config.RestartOnce || c.Socket != "shop" ||
			c.Store != filepath.Join(here, "s") || c.WorkDir != workDir || !filepath.IsAbs(c.Argv[0]) || !slices.Equal(c.Argv[1:], words) {
			t.Errorf("%s: got %+v, %v", program, p, err)
		}
	}
}

func TestWrongOptionsAreRefused(t *testing.T) {
	for line, want := range map[string]string{
		"-- cmd":                          "install NAME",
		"shop":                            "install NAME",
		`a\b -- cmd`:                      "a name of letters",
		"shop --start soon -- cmd":        "auto, delayed or manual",
		"shop --socket other -- cmd":      "the name of the service",
		"shop --drain long -- cmd":        "not a duration",
		"shop --workdir missing -- cmd":   "not a folder",
		"shop --notify-webhook x -- cmd":  "must be a URL",
		"shop --account no-such-1 -- cmd": "cannot find the account",
		"shop --password-stdin -- cmd":    "has no password",
		"shop -- missing.exe":             "cannot find the program",
	} {
		args := strings.Fields(strings.Replace(line, "-- ", "--listen tcp://127.0.0.1:80 -- ", 1))
		if _, err := parse(args); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want %q", line, err, want)
		}
	}
}

func TestFullLogIsRotatedWhileItIsRead(t *testing.T) {
	log := &logFile{path: filepath.Join(os.TempDir(), "rotated.log"), limit: 8}
	if err := log.open(); err != nil {
		t.Fatal(err)
	}
	viewer, _ := os.Open(log.path)
	copyLines(strings.NewReader("one\ntwo\nsix\nten\nend"), log, events{})
	older, _ := os.ReadFile(log.path + ".1")
	if string(older) != "six\nten\n" || log.since(0) != "end" {
		t.Errorf("got %q and %q", older, log.since(0))
	}
	_, _, _, _ = viewer.Close(), log.file.Close(), os.Remove(log.path), os.Remove(log.path+".1")
}

func TestOnlyImportantEventsReachTheEventLog(t *testing.T) {
	const begin = `{"component":"launcher","time":"now","event":`
	var s selector
	for _, c := range []struct {
		line string
		id   eventID
		text string
	}{
		{`{"event":"promoted"}`, 0, ""},
		{begin + `"exited","exit":"exit status 2"}`, 0, ""},
		{begin + `"restarting"}`, eventCrashed, "restarting the app, which has ended with exit status 2"},
		{"the app's line" + begin + `"rolled back","reason":"Exited"}`, eventRolledBack, "rolled back\r\nreason: Exited"},
	} {
		if id, text := s.read([]byte(c.line)); id != c.id || id != 0 && text != c.text {
			t.Errorf("%s: got %d, %q", c.line, id, text)
		}
	}
}
