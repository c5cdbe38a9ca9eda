package main

import (
	"bytes"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// mostMebibytes bounds /grow, in case that the container has no memory limit.
const mostMebibytes = 512

var (
	hung      atomic.Bool
	listeners sync.Map // its keys are the open listeners
	grown     [][]byte
)

// handleIncidents adds the requests with which a test makes the server fail.
func handleIncidents() {
	http.HandleFunc("/exit", func(_ http.ResponseWriter, r *http.Request) {
		exit(must(strconv.Atoi(r.URL.RawQuery)), "exits")
	})
	http.HandleFunc("/grow", func(http.ResponseWriter, *http.Request) {
		record("grows")
		for range mostMebibytes {
			grown = append(grown, bytes.Repeat([]byte{1}, 1<<20))
		}
	})
	http.HandleFunc("/hang", func(_ http.ResponseWriter, r *http.Request) {
		record("hangs")
		hung.Store(true)
		if r.URL.RawQuery == "closed" { // a probe of kind tcpSocket notices nothing else
			for listener := range listeners.Range {
				_ = listener.(net.Listener).Close()
			}
		}
	})
	http.HandleFunc("/variables", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "v%s SETTING=%s PASSWORD=%s", version, os.Getenv("SETTING"), os.Getenv("PASSWORD"))
	})
}

func unlessHung(w http.ResponseWriter, r *http.Request) {
	waitIfHung()
	http.DefaultServeMux.ServeHTTP(w, r)
}

func waitIfHung() {
	if hung.Load() {
		time.Sleep(time.Hour)
	}
}

// awaitDependency ends the first FAILED_STARTS starts of version 1, as a server does whose dependency is late.
func awaitDependency() {
	count, _ := strconv.Atoi(os.Getenv("FAILED_STARTS"))
	for try := range count {
		if version == "1" && os.Mkdir(filepath.Join(folder, fmt.Sprint("waited-", try)), 0o777) == nil {
			// Repeated quick exits without a use of the network are the launcher's sign of a program that must be process 1.
			if try > 0 {
				_, _ = net.Dial("tcp", "127.0.0.1:1")
			}
			time.Sleep(step)
			exit(1, "gives-up")
		}
	}
}

func exit(status int, action string) {
	record(action)
	if err := os.WriteFile("/dev/termination-log", fmt.Appendf(nil, "v%s %s", version, action), 0o666); err != nil {
		log.Print(err)
	}
	os.Exit(status)
}

// get is a probe of kind exec.
func get(url string) {
	if answer := must(http.Get(url)); answer.StatusCode != http.StatusOK {
		log.Fatal(answer.Status)
	}
}
