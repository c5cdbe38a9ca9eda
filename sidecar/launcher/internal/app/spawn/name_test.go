package spawn

import "testing"

func TestPadTo(t *testing.T) {
	for _, c := range [][3]string{
		{"/proc/self/fd/3", "/usr/local/bin/server", "/proc/self/fd///////3"},
		{"/app/server", "/proc/self/fd/3", "/app/////server"},
		{"./server", "/proc/self/fd/3", "./" + "///////server"},
		{"/proc/self/fd/3", "/server", "/proc/self/fd/3"},
		{"server", "/proc/self/fd/3", "server"},
	} {
		if got := padTo(c[0], c[1]); got != c[2] {
			t.Errorf("padTo(%q, %q) = %q, want %q", c[0], c[1], got, c[2])
		}
	}
}
