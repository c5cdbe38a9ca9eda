package libraries

import (
	"debug/elf"
	"os"
	"path/filepath"
	"strings"
)

const maxIncludeDepth = 5 // depth of configuration files that include each other

// triplets name the folders that Debian's ld.so searches besides the usual ones.
var triplets = map[elf.Machine]string{elf.EM_X86_64: "x86_64-linux-gnu", elf.EM_AARCH64: "aarch64-linux-gnu"}

// systemFolders returns the folders that are searched for every program. For glibc these are the folders in
// ld.so.conf(5), which ldconfig indexes, and the built-in ones. musl has its own configuration file.
func systemFolders(program *object) []string {
	name := strings.TrimSuffix(filepath.Base(program.interpreter), ".so.1")
	if strings.HasPrefix(name, "ld-musl-") {
		if raw, err := os.ReadFile("/etc/" + name + ".path"); err == nil {
			return strings.FieldsFunc(string(raw), func(r rune) bool { return r == ':' || r == '\n' })
		}
		return []string{"/lib", "/usr/local/lib", "/usr/lib"}
	}
	folders := configured("/etc/ld.so.conf", maxIncludeDepth)
	if triplet := triplets[program.machine]; triplet != "" {
		folders = append(folders, "/lib/"+triplet, "/usr/lib/"+triplet)
	}
	return append(folders, "/lib64", "/usr/lib64", "/lib", "/usr/lib")
}

func configured(name string, depth int) (folders []string) {
	raw, err := os.ReadFile(name)
	if err != nil || depth == 0 {
		return nil
	}
	for line := range strings.Lines(string(raw)) {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		switch {
		case len(words) == 0 || words[0] == "hwcap":
		case words[0] != "include":
			folders = append(folders, words[0])
		default:
			for _, pattern := range words[1:] {
				if !filepath.IsAbs(pattern) {
					pattern = filepath.Join(filepath.Dir(name), pattern)
				}
				included, _ := filepath.Glob(pattern)
				for _, file := range included {
					folders = append(folders, configured(file, depth-1)...)
				}
			}
		}
	}
	return folders
}
