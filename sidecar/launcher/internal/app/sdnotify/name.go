package sdnotify

import "strings"

// MaxName is the maximum length of a descriptor's name; see sd_listen_fds_with_names(3).
const MaxName = 255

// ValidName reports whether a descriptor may have this name; sd_notify(3), FDNAME.
func ValidName(name string) bool {
	isForbidden := func(c rune) bool { return c < ' ' || c > '~' || c == ':' }
	return name != "" && len(name) <= MaxName && !strings.ContainsFunc(name, isForbidden)
}
