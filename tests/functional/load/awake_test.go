package main

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"
)

// atIdle counts this process's threads at SCHED_IDLE; proc_pid_stat(5), the 41st field.
func atIdle(t *testing.T) int {
	t.Helper()
	stats, err := filepath.Glob("/proc/self/task/*/stat")
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	for _, path := range stats {
		text, err := os.ReadFile(path)
		if err != nil {
			continue // it ended
		}
		_, behind, _ := strings.Cut(string(text), ") ")
		if fields := strings.Fields(behind); len(fields) > 38 && fields[38] == "5" {
			count++
		}
	}
	return count
}

func TestEachProcessorIsKeptAwakeByAThreadThatLetsOthersGoFirst(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would wait for threads that a busy machine does not run
	asked, end := context.WithCancel(context.Background())
	defer end()
	await := func(want int) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); atIdle(t) != want; time.Sleep(50 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("%d threads at SCHED_IDLE, not %d", atIdle(t), want)
			}
		}
	}
	keepAwake(asked)
	await(runtime.NumCPU())
	end()
	await(0)
}
