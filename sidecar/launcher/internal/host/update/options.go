package update

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os"
	"strings"

	"hotupgrade.io/launcher/internal/control/cli"
	"hotupgrade.io/launcher/internal/control/client"
	"hotupgrade.io/launcher/internal/host/notify"
	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/protocol"
)

const (
	tokenVariable = "HOTUPGRADE_TOKEN"
	largestMiB    = 1 << 20 // of --max-mib
)

// Options holds the parsed command line.
type Options struct {
	socket   string
	source   source
	digest   string   // "": sums has it
	sums     *url.URL // a file in the format of sha256sum
	replaces string
	handoff  protocol.LauncherHandoff
	health   health
	retry    bool
	audit    string          // "": only the standard output
	webhook  *notify.Webhook // nil: none
}

// texts holds the options that are checked after parsing, because package flag repeats a wrong value, and it may be
// secret.
type texts struct{ sums, tokenFile, webhook, probe string }

// Parse reads the command line. Its errors repeat no URL that may have a secret.
func Parse(args []string, getenv func(string) string) (Options, error) {
	o, t := Options{source: defaultSource, health: defaultHealth}, texts{}
	words, err := cli.ParseMixed(o.newFlags(&t, getenv), args)
	if err != nil {
		return o, err
	}
	if err := cmp.Or(o.setSource(words, t, getenv), o.setHealth(t.probe), o.setWebhook(cmp.Or(t.webhook, getenv(notify.Variable)))); err != nil {
		return o, fmt.Errorf("cannot update: %w", err)
	}
	return o, nil
}

func (o *Options) newFlags(t *texts, getenv func(string) string) *flag.FlagSet {
	flags := cli.NewFlags("update")
	cli.SocketFlag(flags, &o.socket, getenv)
	cli.HandoffFlags(flags, &o.handoff)
	flags.Lookup("rollback-window").Usage = "`TIME`: how long the new process is probed after the flip (default " + protocol.DefaultHandoff.Window.String() + ")"
	flags.StringVar(&o.digest, "sha256", "", "`HEX`: the digest that the file must have")
	flags.StringVar(&t.sums, "sha256-url", "", "`URL`: where that digest is, in the format of sha256sum")
	flags.StringVar(&o.replaces, "replace", "", "`WORD`: put the file in the place of this word of the command, such as a jar")
	flags.StringVar(&t.tokenFile, "token-file", "", "`FILE`: has a bearer token for the download (or "+tokenVariable+" is one)")
	flags.Int64Var(&o.source.maxMiB, "max-mib", o.source.maxMiB, "`N`: the greatest size of the file, in MiB")
	flags.StringVar(&t.probe, "probe", "", "`URL`: the server's health check, such as http://127.0.0.1:8080/health")
	flags.Func("expect", "`PATH=VALUE`: in the JSON of a healthy answer; may be given several times; none accepts every body (default status=UP)", o.health.addExpectation)
	flags.IntVar(&o.health.successes, "success-threshold", o.health.successes, "`N`: healthy probes in a row before the flip")
	flags.IntVar(&o.health.failures, "failure-threshold", o.health.failures, "`N`: failed probes in a row after the flip that roll it back")
	flags.BoolVar(&o.retry, "retry", false, "try a version again that was rolled back last")
	flags.StringVar(&o.audit, "audit", "", "`FILE`: append the audit line to it, too")
	flags.StringVar(&t.webhook, "webhook", "", "`URL`: gets the audit line by POST ("+notify.Variable+")")
	cli.DurationFlag(flags, &o.source.timeout, "download-timeout", "for the whole download")
	cli.DurationFlag(flags, &o.source.stall, "stall-timeout", "without a byte, after which the download fails")
	cli.DurationFlag(flags, &o.health.period, "probe-period", "between two probes")
	cli.DurationFlag(flags, &o.health.timeout, "probe-timeout", "after which a probe has failed")
	return flags
}

func (o *Options) setSource(words []string, t texts, getenv func(string) string) (err error) {
	switch {
	case len(words) != 1:
		return fmt.Errorf("there are %d arguments; one is right, the URL of the new program", len(words))
	case (o.digest == "") == (t.sums == ""):
		return errors.New("either --sha256 HEX or --sha256-url URL must say which digest the file has")
	case o.source.maxMiB < 1 || o.source.maxMiB > largestMiB:
		return fmt.Errorf("--max-mib is %d: must be 1 to %d", o.source.maxMiB, largestMiB)
	case o.source.timeout == 0 || o.source.stall == 0:
		return errors.New("--download-timeout and --stall-timeout must be more than 0s")
	}
	if o.source.url, err = parseURL("the program's URL", words[0]); err != nil {
		return err
	}
	if err := o.setDigest(t.sums); err != nil {
		return err
	}
	return o.setToken(t.tokenFile, getenv(tokenVariable))
}

func (o *Options) setDigest(sums string) (err error) {
	if sums == "" {
		if err := store.CheckDigest(o.digest); err != nil {
			return fmt.Errorf("--sha256 %w", err)
		}
		o.digest = strings.ToLower(o.digest)
		return nil
	}
	if o.sums, err = parseURL("--sha256-url", sums); err == nil && !isProtected(o.sums) {
		return errors.New("--sha256-url must begin with https://, because whoever can change the digest can run any program")
	}
	return err
}

func (o *Options) setToken(file, token string) error {
	if file != "" {
		raw, err := os.ReadFile(file)
		if err != nil {
			return fmt.Errorf("--token-file: %w", err)
		}
		token = string(raw)
	}
	o.source.token = strings.TrimSpace(token)
	switch {
	case file != "" && o.source.token == "" || strings.ContainsAny(o.source.token, "\r\n"):
		return errors.New("the token must be one line of text")
	case o.source.token != "" && !isProtected(o.source.url):
		return errors.New("with a token, the program's URL must begin with https://")
	}
	return nil
}

func (o *Options) setHealth(probe string) (err error) {
	switch h := o.health; {
	case probe == "":
		return errors.New("--probe must name the server's health check, such as http://127.0.0.1:8080/health")
	case h.period == 0 || h.timeout == 0:
		return errors.New("--probe-period and --probe-timeout must be more than 0s")
	case h.successes < 1 || h.failures < 1:
		return errors.New("--success-threshold and --failure-threshold must be 1 or more")
	case h.expected == nil:
		o.health.expected = map[string]string{"status": "UP"}
	}
	o.health.window = protocol.DefaultHandoff.Over(o.handoff).Window
	o.health.url, err = client.ParseProbe(probe)
	return err
}

func (o *Options) setWebhook(text string) error {
	if text == "" {
		return nil
	}
	webhook, err := notify.Parse(text)
	o.webhook = &webhook
	return err
}
