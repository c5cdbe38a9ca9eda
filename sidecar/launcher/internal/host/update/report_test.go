package update

import (
	"context"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
)

func TestWebhookGetsTheAuditLineOfAFailure(t *testing.T) {
	folder, posted := t.TempDir(), make(chan string, 1)
	webhook := sourceOf(t, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		posted <- string(body) + "\n"
	}).url.String()
	for audit, reason := range map[string]string{filepath.Join(folder, "audit"): reasonLauncher, folder: reasonAudit} {
		o, err := Parse([]string{
			"--socket", filepath.Join(folder, "missing"), "--probe", "http://127.0.0.1:1/", "--sha256", digestA,
			"--audit", audit, "--webhook", webhook, webhook,
		}, func(string) string { return "" })
		if err != nil {
			t.Fatal(err)
		}
		var output strings.Builder
		code := Run(context.Background(), o, &output, io.Discard)
		if line := output.String(); code != 1 || !strings.Contains(line, `"reason":"`+reason) || len(posted) == 0 || <-posted != line {
			t.Errorf("got %d and %s; want 1, %s, and the same line at the webhook", code, line, reason)
		}
	}
}
