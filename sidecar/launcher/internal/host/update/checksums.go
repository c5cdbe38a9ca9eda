package update

import (
	"io"
	"path"
	"regexp"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"hotupgrade.io/launcher/internal/host/store"
)

// layouts are the entries of checksum files.
var layouts = []*regexp.Regexp{
	layout(`\\?DIGEST[ \t]+\*?FILE`),                           // sha256sum
	layout(`SHA(?:2-)?256 ?\(FILE\) ?= ?DIGEST`),               // BSD, OpenSSL
	layout(`SHA256[ -](?i:hash) \S+ (?:file )?FILE:\s+DIGEST`), // certutil
	layout(`SHA256 +DIGEST +FILE`),                             // Get-FileHash
	layout(`Hash +: DIGEST\s+Path +: FILE`),                    // Get-FileHash | Format-List
}

func layout(pattern string) *regexp.Regexp {
	parts := strings.NewReplacer("DIGEST", `(?P<digest>[[:xdigit:]]{64})`, "FILE", `(?P<file>.+?)`)
	return regexp.MustCompile(`(?m)^[ \t]*` + parts.Replace(pattern) + `[ \t\r]*$`)
}

// asText reads UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell writes.
func asText(raw io.Reader) io.Reader {
	return transform.NewReader(raw, unicode.BOMOverride(unicode.UTF8.NewDecoder()))
}

// findDigest returns the digest of the entry that fits the URL's path best. It returns "" if none has the file's name,
// or if the best ones disagree. The text may also be only a digest.
func findDigest(text, urlPath string) (found string) {
	if only := strings.Trim(text, " \t\r\n*-"); store.CheckDigest(only) == nil { // sha256sum calls its standard input "-"
		return strings.ToLower(only)
	}
	best := 0
	for _, each := range layouts {
		for _, entry := range each.FindAllStringSubmatch(text, -1) {
			digest := strings.ToLower(entry[each.SubexpIndex("digest")])
			if score := fit(entry[each.SubexpIndex("file")], urlPath); score > best {
				best, found = score, digest
			} else if score == best && digest != found {
				found = ""
			}
		}
	}
	return found
}

// fit counts two for each name that both paths end with, and one more if the file has no others.
func fit(file, urlPath string) (score int) {
	names, wanted := strings.Split(path.Clean(strings.ReplaceAll(file, `\`, "/")), "/"), strings.Split(urlPath, "/")
	for i := 1; i <= len(names); i++ {
		if i > len(wanted) || names[len(names)-i] != wanted[len(wanted)-i] {
			return score
		}
		score += 2
	}
	return score + 1
}
