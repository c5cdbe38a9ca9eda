package launcher

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hotupgrade.io/launcher/internal/pathtext"
	"hotupgrade.io/launcher/internal/protocol"
)

const artifactVariable = "HOTUPGRADE_ARTIFACT"

// replaceWord lays the verified file over the word of the command that it stands for. The program
// itself is exec'd by its descriptor, argv[0] unchanged. Another word (a jar, a script) becomes the
// file's path: interpreters look at its name and neighbours; in a pod the store that it lies on is
// read-only here.
func replaceWord(command []string, program protocol.Program, file *os.File) (image, error) {
	i := image{argv: slices.Clone(command), file: file, sha256: strings.ToLower(program.SHA256)}
	i.env = []string{artifactVariable + "=" + program.File}
	switch at := slices.Index(command, program.Replaces); {
	case program.Replaces == "" || at == 0:
		i.path = verifiedPath
		return i, nil
	case at > 0:
		i.argv[at] = program.File
		return i, nil
	case slices.ContainsFunc(command, usesArtifact):
		return i, nil
	case filepath.IsAbs(program.Replaces): // within a word: sh -c "exec java -jar /app.jar"
		for at, word := range command {
			i.argv[at] = pathtext.Replace(word, program.Replaces, program.File)
		}
		if !slices.Equal(i.argv, command) {
			return i, nil
		}
	}
	return i, fmt.Errorf("cannot replace %q: the command's words are %q; replaces must be one of them, or a shell's text must use $%s",
		program.Replaces, command, artifactVariable)
}

// usesArtifact finds the variable in a shell's text, with braces and a default or without.
func usesArtifact(word string) bool {
	return strings.Contains(word, "$"+artifactVariable) || strings.Contains(word, "${"+artifactVariable)
}
