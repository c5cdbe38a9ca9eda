package selftest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestWithAdvice(t *testing.T) {
	denied := errors.New("cannot work in transparent mode: permission denied")
	busy := fmt.Errorf("cannot install a seccomp filter with a listener: %w", unix.EBUSY)
	for _, c := range []struct {
		err  error
		yama string
		want string
	}{
		{denied, "2", "kernel.yama.ptrace_scope is 2: 0 or 1"},
		{denied, "3", "kernel.yama.ptrace_scope is 3: 0 or 1"},
		{denied, "1", ""},
		{denied, "", ""},
		{busy, "1", "a launcher, or a sandbox like it"},
	} {
		got := withAdvice(c.err, c.yama)
		if !errors.Is(got, c.err) || !strings.Contains(got.Error(), c.want) || (c.want == "") != (got == c.err) {
			t.Errorf("withAdvice(%v, %q) = %v, want the advice %q", c.err, c.yama, got, c.want)
		}
	}
	if withAdvice(nil, "3") != nil {
		t.Error("got an error for a success")
	}
}
