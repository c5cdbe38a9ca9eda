// Package mountpoints checks that a container runtime can mount a pod's volumes in an image.
//
// The runtime follows links inside of the image, also dangling ones, and creates what is missing. It fails if a parent
// of a mount point is not a folder, and the kernel mounts a folder only on a folder, and a file only on a file.
package mountpoints

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
)

const maxLinks = 255 // as in runc

// Mounts lists the mount points of a container; see Mounts in api/hotupgrade_api/twin.py.
type Mounts struct {
	Files   []string `json:"files"`
	Folders []string `json:"folders"`
	WorkDir string   `json:"workDir"` // may be empty
}

type image struct {
	root    string
	mounted map[string]bool // folders, without links; the image's files below them are hidden
}

// Check returns the first reason why the container would not start. root is the image's root folder.
func Check(root string, mounts Mounts) error {
	in := image{root, map[string]bool{}}
	// The runtime mounts short paths first.
	byDepth := func(a, b string) int { return cmp.Compare(strings.Count(a, "/"), strings.Count(b, "/")) }
	for _, folder := range slices.SortedStableFunc(slices.Values(mounts.Folders), byDepth) {
		if resolved, err := in.check(folder, false); err == nil && slices.Contains(mounts.Files, resolved) {
			continue // a file: the kernel reports its path without links, and the pod's spec has one with them
		}
		resolved, err := in.check(folder, true)
		if err != nil {
			return fmt.Errorf("the pod mounts a folder at %s, and %w", folder, err)
		}
		in.mounted[resolved] = true
	}
	for _, file := range mounts.Files {
		if _, err := in.check(file, false); err != nil {
			return fmt.Errorf("the pod mounts a file at %s, and %w", file, err)
		}
	}
	if _, err := in.check(mounts.WorkDir, true); err != nil {
		return fmt.Errorf("the working directory is %s, and %w", mounts.WorkDir, err)
	}
	return nil
}

// check returns the path without links.
func (in image) check(name string, wantFolder bool) (string, error) {
	at, rest := "/", split(name)
	for links := 0; len(rest) > 0; {
		next := path.Join(at, rest[0])
		rest = rest[1:]
		info, found := in.stat(next)
		switch {
		case !found:
		case info.Mode()&fs.ModeSymlink != 0:
			target, err := os.Readlink(path.Join(in.root, next))
			links++
			if err != nil || links > maxLinks {
				return "", fmt.Errorf("the image's link %s cannot be followed", next)
			}
			if path.IsAbs(target) {
				at = "/"
			}
			rest = append(split(target), rest...)
			continue
		case !info.IsDir() && (wantFolder || len(rest) > 0):
			return "", fmt.Errorf("the image has a file at %s", next)
		}
		at = next
	}
	if info, found := in.stat(at); found && info.IsDir() && !wantFolder {
		return "", fmt.Errorf("the image has a folder at %s", at)
	}
	return at, nil
}

// stat does not find what a volume hides, or what this user may not see.
func (in image) stat(name string) (info fs.FileInfo, found bool) {
	for parent := name; parent != "/"; {
		parent = path.Dir(parent)
		if in.mounted[parent] {
			return nil, false
		}
	}
	info, err := os.Lstat(path.Join(in.root, name))
	return info, err == nil
}

func split(name string) []string {
	return strings.FieldsFunc(name, func(r rune) bool { return r == '/' })
}
