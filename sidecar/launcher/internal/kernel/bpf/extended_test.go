package bpf

import (
	"strings"
	"testing"
)

// The verifier's log is the only way to find out what is wrong with a program.
func TestLoadErrorIncludesVerifierLog(t *testing.T) {
	e := NewExtended()
	e.Move(0, 3) // register 3 is uninitialized
	e.Op(Exit, 0, 0, 0, 0)
	if _, err := LoadFilter(e.Finish()); err == nil || !strings.Contains(err.Error(), "R3 !read_ok") {
		t.Errorf("got %v, want the verifier's log", err)
	}
}
