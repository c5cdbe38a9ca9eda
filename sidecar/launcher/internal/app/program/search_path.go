package program

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hotupgrade.io/launcher/internal/app/spawn"
	"hotupgrade.io/launcher/internal/image/pathtext"
	"hotupgrade.io/launcher/internal/kernel/environ"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/protocol"
)

// An entrypoint script or a supervisor starts the program by its name. It finds the new file because that file's folder
// comes first in PATH.

const maxScript = 1 << 20 // bytes that are searched for the name

// isStartedByName reports whether the new file of a compiled program must be found through PATH. That includes a word of
// the command that the entrypoint script tests, as in `[ "$1" = redis-server ]`: a path would take another branch.
func isStartedByName(command []string, p protocol.Program, env []string) bool {
	name := p.Replaces
	if filepath.Base(p.File) != name || command[0] == name || slices.ContainsFunc(command, usesArtifactVariable) {
		return false
	}
	// Any other file in that folder would be found too, and is not verified.
	beside, _ := os.ReadDir(filepath.Dir(p.File))
	if len(beside) != 1 || startOf(spawn.LookPath(name, env), 4) != "\x7fELF" {
		return false
	}
	return !slices.Contains(command, name) || testsName(startOf(spawn.LookPath(command[0], env), maxScript), name)
}

func testsName(script, name string) bool {
	if !strings.HasPrefix(script, "#!") || pathtext.SetsSearchPath(script) {
		return false
	}
	return slices.ContainsFunc(strings.Split(script, "\n"), func(line string) bool {
		words := pathtext.Words(line)
		return slices.Contains(words, "$1") && slices.Contains(words, name)
	})
}

// startOf returns "" if it cannot read the file.
func startOf(path string, size int64) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	start, _ := io.ReadAll(io.LimitReader(file, size))
	return string(start)
}

func searchPrefix(p protocol.Program) string { return filepath.Dir(p.File) + ":" }

// CheckRuns returns an error if the new file had to be found through PATH, and was not. A script may set its own PATH. env is
// that of the Executable, and pids returns its processes.
func (s Spec) CheckRuns(env []string, pids func() []int) error {
	if s.Program == nil {
		return nil
	}
	path, isByName := strings.CutPrefix(environ.Get(env, "PATH"), searchPrefix(*s.Program))
	if !isByName {
		return nil
	}
	all, original := pids(), spawn.LookPath(s.Program.Replaces, []string{"PATH=" + path})
	runs := func(file string) bool {
		return slices.ContainsFunc(all, func(pid int) bool { return procfs.Runs(pid, file) })
	}
	if runs(original) || !runs(s.Program.File) {
		return fmt.Errorf("cannot see that %s started the new %s: it must find that through PATH, and the launcher must be "+
			"allowed to inspect it; in a pod, scope Image needs neither", s.Argv[0], s.Program.Replaces)
	}
	return nil
}
