package launcher

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hotupgrade.io/launcher/internal/artifact"
	"hotupgrade.io/launcher/internal/libraries"
	"hotupgrade.io/launcher/internal/pathtext"
	"hotupgrade.io/launcher/internal/procfs"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/workcopy"
)

// movedFolder is a folder of the container that another one stands for.
type movedFolder struct{ from, to string }

// resolveFolder verifies a program that is a folder, and has the command use it: the folder's path is replaced in the
// words, in the environment and in the working directory.
func (r runSpec) resolveFolder() (image, error) {
	moved := movedFolder{filepath.Clean(r.program.Replaces), r.program.File}
	if !filepath.IsAbs(moved.from) || moved.from == "/" {
		return image{}, fmt.Errorf("cannot replace %q by the folder %s: it must be the absolute path of a folder, such as /app", r.program.Replaces, moved.to)
	}
	if err := artifact.VerifyFolder(moved.to, r.program.SHA256); err != nil {
		return image{}, err
	}
	mounts, err := procfs.MountPoints()
	if err == nil {
		err = moved.leadsTo(mounts)
	}
	if err == nil && r.program.Writable {
		moved.to, err = workcopy.Of(moved.to, moved.from)
	}
	if err != nil {
		return image{}, err
	}
	folder, _ := os.Getwd() // where there is none, the program starts where the launcher is
	i, err := moved.replace(r.argv, appEnvironment(os.Environ(), r.env), folder)
	if err != nil {
		return image{}, err
	}
	i.sha256 = strings.ToLower(r.program.SHA256)
	i.env = override(r.env, i.env)
	i = i.located()
	return i, i.checkRunner(r.program.Libraries)
}

// checkRunner compares the program that runs the folder, and its libraries, with those of the folder's own image. They were
// not replaced.
func (i image) checkRunner(own map[string]string) error {
	if len(own) == 0 {
		return nil
	}
	env := appEnvironment(os.Environ(), i.env)
	program, err := libraries.Runner(i.argv[0], func(name string) string { return lookPath(name, env) })
	if err != nil {
		return fmt.Errorf("cannot compare the program with that of the folder's image: %w", err)
	}
	return libraries.CheckRunner(program, valueOf("LD_LIBRARY_PATH", env), own)
}

// replace lays the new folder over the old one. It is an error if nothing names the old one: the old program would run.
func (m movedFolder) replace(command, env []string, folder string) (image, error) {
	i := image{argv: slices.Clone(command), env: []string{artifactVariable + "=" + m.to}}
	for at, word := range i.argv {
		i.argv[at] = m.in(word)
	}
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		if now := m.in(value); now != value && name != "PWD" && name != artifactVariable {
			i.env = append(i.env, name+"="+now)
		}
	}
	if now := m.in(folder); now != folder {
		i.dir = now
		i.env = append(i.env, "PWD="+now)
	}
	if slices.Equal(i.argv, command) && len(i.env) == 1 && !slices.ContainsFunc(command, usesArtifact) {
		return i, fmt.Errorf("cannot replace %s: neither the command %q nor its environment or working directory names it", m.from, command)
	}
	return i, nil
}

// in replaces the folder wherever a text names it or a path below it.
func (m movedFolder) in(text string) string { return pathtext.Replace(text, m.from, m.to) }

// leadsTo says whether the volumes that are mounted below the old folder are found below the new one, too. The agent links
// them there: the app's container may not write to the store.
func (m movedFolder) leadsTo(mounts []string) error {
	from, err := filepath.EvalSymlinks(m.from)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot replace %s: %w", m.from, err)
	}
	for _, mount := range mounts {
		below, found := strings.CutPrefix(mount, from+"/")
		if !found {
			continue
		}
		volume, err := os.Stat(mount)
		if err != nil {
			continue // hidden by another one, or not for the app
		}
		if linked, err := os.Stat(filepath.Join(m.to, below)); err != nil || !os.SameFile(volume, linked) {
			return fmt.Errorf("cannot replace %s: a volume is mounted at %s, and the new folder has no link to it at %s", m.from, mount, below)
		}
	}
	return nil
}

// isFolder says whether the program is a folder.
func isFolder(p *protocol.Program) bool { return p != nil && artifact.IsFolder(p.File) }
