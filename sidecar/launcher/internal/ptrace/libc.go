package ptrace

import (
	"debug/elf"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/procfs"
)

// This file finds the functions of the C library with which a process makes its system calls.

// A functionFinder remembers what it has read of each file, because a script runs the same few programs hundreds of times.
type functionFinder struct {
	usesLibrary map[fileVersion]bool
	offsets     map[string][]uint64 // of the functions in a library
}

type fileVersion struct {
	device, inode uint64
	changed       unix.Timespec
}

// find returns the addresses of the functions, whose names must be the same at each call. It returns nil if the process may make
// their system calls in another way.
func (f *functionFinder) find(pid int, names []string) (addresses []uint64) {
	if f.offsets == nil {
		f.usesLibrary, f.offsets = map[fileVersion]bool{}, map[string][]uint64{}
	}
	if !f.programUsesLibrary(pid) {
		return nil
	}
	for _, code := range procfs.CodeOf(pid) {
		if !isCLibrary(path.Base(code.Path)) {
			continue
		}
		for _, offset := range f.offsetsIn(pid, code, names) {
			if offset >= code.Offset && offset-code.Offset < code.End-code.Start {
				addresses = append(addresses, code.Start+offset-code.Offset)
			}
		}
	}
	if len(addresses) != len(names) {
		return nil
	}
	return addresses
}

func isCLibrary(name string) bool {
	return name == "libc.so.6" || strings.HasPrefix(name, "ld-musl-") && strings.HasSuffix(name, ".so.1")
}

func (f *functionFinder) programUsesLibrary(pid int) bool {
	file, err := procfs.OpenProgram(pid)
	if err != nil {
		return false
	}
	defer file.Close()
	var stat unix.Stat_t
	if unix.Fstat(int(file.Fd()), &stat) != nil {
		return false
	}
	version := fileVersion{stat.Dev, stat.Ino, stat.Ctim}
	uses, known := f.usesLibrary[version]
	if !known {
		uses = usesLibrary(file)
		f.usesLibrary[version] = uses
	}
	return uses
}

// usesLibrary is false for a static program, and for one in Go: its runtime makes system calls itself, also if it has a C library.
// Without sections, a file does not show its language.
func usesLibrary(file *os.File) bool {
	program, err := elf.NewFile(file)
	return err == nil && program.Class == elf.ELFCLASS64 && program.Section(".interp") != nil &&
		!slices.ContainsFunc(program.Sections, func(s *elf.Section) bool { return s.Name == ".go.buildinfo" || s.Name == ".gopclntab" })
}

func (f *functionFinder) offsetsIn(pid int, library procfs.Code, names []string) []uint64 {
	offsets, known := f.offsets[library.File]
	if !known && !procfs.InOtherNamespace(uint32(pid), "mnt") { // there, the path may mean another file
		offsets = readOffsets(library.Path, names)
		f.offsets[library.File] = offsets
	}
	return offsets
}

// readOffsets returns where the code of each function is in the file.
func readOffsets(library string, names []string) (offsets []uint64) {
	file, err := elf.Open(library)
	if err != nil {
		return nil
	}
	defer file.Close()
	symbols, _ := file.DynamicSymbols()
	for _, s := range symbols {
		if elf.ST_TYPE(s.Info) != elf.STT_FUNC || s.Section == elf.SHN_UNDEF || !slices.Contains(names, s.Name) {
			continue
		}
		for _, part := range file.Progs {
			if part.Type == elf.PT_LOAD && s.Value >= part.Vaddr && s.Value-part.Vaddr < part.Filesz {
				offsets = append(offsets, part.Off+s.Value-part.Vaddr)
			}
		}
	}
	return offsets
}
