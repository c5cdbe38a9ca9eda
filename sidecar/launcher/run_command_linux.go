package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"hotupgrade.io/launcher/internal/core/launcher"
)

const (
	bootPendingFile = "boot.pending" // in a pod's store; see api/hotupgrade_api/store_records.py
	bootPause       = 100 * time.Millisecond
)

// mainRun starts the launcher when the store has the pod's first version. Boot leaves that fetch to the agent if it
// needs a mesh's proxy, which starts beside this container.
func mainRun(args []string) int {
	if store := os.Getenv("HOTUPGRADE_STORE"); store != "" && isBootPending(store) {
		fmt.Fprintln(os.Stderr, "hotupgrade-launcher: waits until the agent has fetched the version; its log says more")
		for isBootPending(store) {
			time.Sleep(bootPause)
		}
	}
	return launcher.Main(args)
}

func isBootPending(store string) bool {
	_, err := os.Stat(filepath.Join(store, bootPendingFile))
	return err == nil
}
