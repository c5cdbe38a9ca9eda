//go:build race

package forkexec

// raceDetector reports whether the binary was built with -race. The race detector tracks each thread, and would mistake
// the child for the thread that forked it.
const raceDetector = true
