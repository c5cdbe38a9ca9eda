package launcher

import (
	"bufio"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// fullPipe has a reader that stalls.
func fullPipe(t *testing.T) (reader *os.File, writer int) {
	t.Helper()
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC|unix.O_NONBLOCK); err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{4096, 1} {
		for text := []byte(strings.Repeat("\n", size)); ; {
			if _, err := unix.Write(ends[1], text); err != nil {
				break
			}
		}
	}
	reader = os.NewFile(uintptr(ends[0]), "reader")
	t.Cleanup(func() { _, _ = reader.Close(), unix.Close(ends[1]) })
	return reader, ends[1]
}

func TestLogThatNobodyReadsIsBoundedAndSaysWhatIsMissing(t *testing.T) {
	reader, writer := fullPipe(t)
	u, line := unwritten{to: writer}, strings.Repeat("x", 1<<10)
	// In one call, so that the writer cannot count the dropped lines in two parts.
	u.add(slices.Repeat([]string{line}, maxUnwritten/len(line)+7)...)
	u.flush(time.Millisecond) // it comes back
	if left := u.left(); len(left) != maxUnwritten/len(line)+1 {
		t.Errorf("%d lines are left", len(left))
	}
	read := 0
	for lines := bufio.NewScanner(reader); lines.Scan(); {
		var missing map[string]string
		switch {
		case lines.Text() == line:
			read++
		case lines.Text() != "":
			if err := json.Unmarshal(lines.Bytes(), &missing); err != nil || missing["count"] != "7" {
				t.Errorf("%v, %v", missing, err)
			}
		}
		if read == maxUnwritten/len(line) {
			return
		}
	}
	t.Errorf("%d lines were written", read)
}
