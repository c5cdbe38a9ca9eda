//go:build !race

package forkexec

const raceDetector = false
