package update

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"strconv"
	"time"

	"hotupgrade.io/launcher/internal/control/cli"
	"hotupgrade.io/launcher/internal/host/store"
)

// A run has one of these results.
const (
	resultUpdated   = "updated"
	resultUnchanged = "unchanged"
	resultFailed    = "failed"
)

// An auditLine records one run. A webhook gets the same.
type auditLine struct {
	Time    string  `json:"time"` // of the start
	Result  string  `json:"result"`
	Reason  string  `json:"reason,omitempty"`
	Text    string  `json:"text"`
	Host    string  `json:"host"`
	User    string  `json:"user"`
	Socket  string  `json:"socket"`
	URL     string  `json:"url"`
	SHA256  string  `json:"sha256,omitempty"`
	From    string  `json:"from,omitempty"`    // the revision before
	Serving string  `json:"serving,omitempty"` // the revision afterwards, if that is known
	Seconds float64 `json:"seconds"`
}

// Run updates the server, and returns the exit code. It is 0 only if the version serves and is committed. The audit
// line goes to stdout, and messages to stderr. If ctx ends before the commit, Run rolls back.
func Run(ctx context.Context, o Options, stdout, stderr io.Writer) int {
	say := func(format string, args ...any) { fmt.Fprintf(stderr, cli.Program+": "+format+"\n", args...) }
	u := &updater{Options: o, want: version{o.digest, o.replaces}, call: commanderOf(o.socket), probe: o.health.probe, progress: say}
	began, changed := time.Now(), false
	err := appendTo(o.audit, nil) // nothing changes that cannot be recorded
	if err == nil {
		changed, err = u.update(ctx)
	}
	line := u.describe(began, time.Now())
	if err == nil {
		line.setSuccess(changed)
	} else {
		line.setFailure(explain(ctx, err))
	}
	raw, _ := json.Marshal(line) // it has only texts and a finite number
	raw = append(raw, '\n')
	_, _ = stdout.Write(raw)
	warnings := []error{appendTo(o.audit, raw)}
	if o.webhook != nil && line.isNews() {
		warnings = append(warnings, o.webhook.Post(context.WithoutCancel(ctx), line))
	}
	for _, warning := range warnings {
		if warning != nil {
			say("warning: %v", warning)
		}
	}
	say("%s", line.Text)
	if err != nil {
		return 1
	}
	return 0
}

func (u *updater) describe(began, now time.Time) auditLine {
	line := auditLine{
		Time: began.UTC().Format(time.RFC3339), Seconds: now.Sub(began).Round(time.Millisecond).Seconds(),
		User: strconv.Itoa(os.Getuid()), Socket: u.socket, URL: withoutSecrets(u.source.url), SHA256: u.want.digest, From: u.from,
	}
	line.Host, _ = os.Hostname()
	if account, err := user.Current(); err == nil {
		line.User = account.Username
	}
	if u.status != nil {
		line.Serving = serving(u.status).Revision
	}
	return line
}

func (a *auditLine) setSuccess(changed bool) {
	revision := store.Revision(a.SHA256)
	a.Result, a.Text = resultUnchanged, "unchanged: revision "+revision+" serves already"
	if changed {
		a.Result, a.Text = resultUpdated, "updated: revision "+revision+" serves and is committed"
	}
}

func (a *auditLine) setFailure(f *failure) {
	a.Result, a.Reason, a.Text = resultFailed, f.reason, f.Error()
	if a.Serving != "" && a.Serving == a.From {
		a.Text += "; the old version serves"
	}
}

// isNews is false for what a timer would report again at each run.
func (a auditLine) isNews() bool { return a.Result != resultUnchanged && a.Reason != reasonRejected }

// appendTo appends to the audit file, if there is one.
func appendTo(name string, raw []byte) error {
	if name == "" {
		return nil
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
	if err == nil {
		_, err = file.Write(raw)
		_ = file.Sync() // a pipe or a device cannot do that
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		return fail(reasonAudit, "cannot write the audit line: %v", err)
	}
	return nil
}
