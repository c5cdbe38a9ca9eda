package sdnotify

// MaxName is the maximum length of a descriptor's name; see sd_listen_fds_with_names(3).
const MaxName = 255

// ValidName reports whether a descriptor may have this name; sd_notify(3), FDNAME.
func ValidName(name string) bool {
	if name == "" || len(name) > MaxName {
		return false
	}
	for i := range len(name) {
		if c := name[i]; c < ' ' || c > '~' || c == ':' {
			return false
		}
	}
	return true
}
