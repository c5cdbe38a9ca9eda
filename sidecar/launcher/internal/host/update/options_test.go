package update

import (
	"strings"
	"testing"
)

func TestWrongOptionsAreRefusedWithoutSecrets(t *testing.T) {
	const probe, file = " --probe http://127.0.0.1/health", " https://files.test/shop?secret"
	sum := " --sha256 " + digestA
	for line, want := range map[string]string{
		sum + probe:                   "there are 0 arguments",
		sum + probe + file + file:     "there are 2 arguments",
		probe + file:                  "either --sha256",
		sum + file:                    "--probe must name",
		"--sha256 abc" + probe + file: "64 hexadecimal digits",
		sum + probe + " ftp://secret@files.test/":               "begin with http://",
		sum + probe + " http://files.test/shop":                 "with a token",
		sum + probe + file + " --webhook secret":                "the webhook must be",
		sum + probe + file + " --expect UP":                     "PATH=VALUE",
		sum + probe + file + " --max-mib 0":                     "--max-mib is 0",
		sum + probe + file + " --probe-period 0s":               "more than 0s",
		sum + probe + file + " --failure-threshold 0":           "1 or more",
		"--sha256-url http://files.test/?secret" + probe + file: "must begin with https://",
	} {
		_, err := Parse(strings.Fields(line), func(name string) string { return map[string]string{tokenVariable: "secret"}[name] })
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q and no secret", line, err, want)
		}
	}
}
