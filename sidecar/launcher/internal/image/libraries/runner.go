package libraries

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	maxScriptDepth = 5   // depth of scripts that interpret each other; see execve(2)
	maxShebang     = 256 // bytes of a `#!` line that Linux reads; see execve(2)
)

// Runner returns the program that runs when the named command is started. For a script that is the interpreter, even if
// env(1) starts it. lookPath finds a name as a shell does, and returns "" if there is no such program.
func Runner(name string, lookPath func(name string) string) (string, error) {
	first := name
	for range maxScriptDepth {
		path := lookPath(name)
		if path == "" {
			return "", &fs.PathError{Op: "find", Path: name, Err: fs.ErrNotExist}
		}
		words, err := interpreter(path)
		if err != nil || len(words) == 0 {
			return path, err
		}
		name = words[0]
		if filepath.Base(name) != "env" {
			continue
		}
		isProgram := func(word string) bool { return word[0] != '-' && !strings.Contains(word, "=") }
		if at := slices.IndexFunc(words[1:], isProgram); at >= 0 {
			name = words[1+at]
		}
	}
	return "", &fs.PathError{Op: "find the interpreter of", Path: first, Err: fs.ErrInvalid}
}

// interpreter returns the words after `#!`, or nil if the file is not a script.
func interpreter(path string) ([]string, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	start, err := io.ReadAll(io.LimitReader(file, maxShebang))
	line, _, _ := strings.Cut(string(start), "\n")
	text, isScript := strings.CutPrefix(line, "#!")
	if !isScript {
		return nil, err
	}
	return strings.Fields(text), err
}

// OfRunner is like Of, but adds the sha256 of the program itself under its base name.
func OfRunner(program, libraryPath string) (map[string]string, error) {
	found, err := Of(program, libraryPath)
	if err != nil {
		return nil, err
	}
	if found == nil {
		found = map[string]string{}
	}
	found[filepath.Base(program)], err = digest(program)
	return found, err
}

// CheckRunner compares a runner and its libraries with own, their digests in the image that the scripts were copied
// from.
func CheckRunner(program, libraryPath string, own map[string]string) error {
	here, err := OfRunner(program, libraryPath)
	if err != nil {
		return err
	}
	return compare(here, own)
}
