package cli

import (
	"os"
	"path/filepath"
	"strconv"
)

const socketHelp = "`PATH`: the launcher's Unix socket"

// defaultSocket returns a per-user path, so that a single launcher outside a pod needs no --socket.
func defaultSocket(getenv func(string) string) string {
	if folder := getenv("XDG_RUNTIME_DIR"); folder != "" {
		return filepath.Join(folder, "hotupgrade.sock")
	}
	return filepath.Join(os.TempDir(), "hotupgrade-"+strconv.Itoa(os.Getuid())+".sock")
}
