package procfs

import (
	"errors"
	"os"
	"os/exec"
	"testing"
)

func TestLayoutChangesWithEachExec(t *testing.T) {
	own := LayoutOf(os.Getpid())
	if own == (Layout{}) || own.Stack == 0 || own.Arguments <= own.Stack || own.Environment <= own.Arguments {
		t.Errorf("implausible layout: %+v", own)
	}
	child := exec.Command("sh", "-c", "echo; read line")
	_, inErr := child.StdinPipe()
	output, outErr := child.StdoutPipe()
	if err := errors.Join(inErr, outErr, child.Start()); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = child.Process.Kill(), child.Wait() }()
	_, _ = output.Read(make([]byte, 1)) // Start returns before execve(2) has made the layout
	if other := LayoutOf(child.Process.Pid); other == (Layout{}) || other == own {
		t.Errorf("a process that executed another program has %+v, this one %+v", other, own)
	}
	if gone := LayoutOf(-1); gone != (Layout{}) {
		t.Errorf("a missing process has the layout %+v", gone)
	}
}
