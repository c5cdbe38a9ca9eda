package ptrace

import (
	"debug/elf"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/procfs"
)

// Go's package net takes the address of each client from accept(2), and does not ask for it again. So an ordinary server in Go needs no
// Peers. That package also calls getpeername(2) for outgoing connections, so only the callers show whether a program is ordinary.

const goPeerFunction = "syscall.Getpeername"

var (
	goOwnPackages = []string{"net.", "syscall.", "runtime."}
	goFileConn    = []string{"net.FileConn", "net.fileConn"} // with these, package net asks about any socket

	peerAskers sync.Map // a bool, by fileVersion
)

// MayAskForPeers reports whether a process may call getpeername(2) for a connection that it has accepted. In doubt it says yes.
// It takes about a millisecond for each megabyte of a program in Go, once.
func MayAskForPeers(pid int) bool {
	entry, _ := procfs.EntryPoint(pid)
	code := procfs.CodeOf(pid)
	at := slices.IndexFunc(code, func(part procfs.Code) bool { return entry-part.Start < part.End-part.Start })
	if at < 0 {
		return true
	}
	program, err := procfs.OpenProgram(pid)
	if err != nil || fileAsks(program, func(parsed *elf.File) bool { return !isGo(parsed) || goAsks(pid, parsed, entry-parsed.Entry, code[at]) }) {
		return true
	}
	return slices.ContainsFunc(slices.Delete(code, at, at+1), func(library procfs.Code) bool {
		if isCLibrary(path.Base(library.Path)) {
			return false
		}
		if _, found := partOf(pid, library); !found {
			return true
		}
		file, err := os.Open(library.Path)
		return err != nil || fileAsks(file, func(*elf.File) bool { return len(searchCode(pid, library, unix.SYS_GETPEERNAME).offsets) > 0 })
	})
}

// fileAsks reports whether the file's own code asks, or it imports the function of the C library. It closes the file.
func fileAsks(file *os.File, codeAsks func(*elf.File) bool) bool {
	defer file.Close()
	var stat unix.Stat_t
	if unix.Fstat(int(file.Fd()), &stat) != nil {
		return true
	}
	if asks, known := peerAskers.Load(versionOf(stat)); known {
		return asks.(bool)
	}
	parsed, err := elf.NewFile(file)
	asks := err != nil || parsed.Class != elf.ELFCLASS64 || codeAsks(parsed)
	if !asks {
		symbols, _ := parsed.DynamicSymbols()
		asks = slices.ContainsFunc(symbols, func(s elf.Symbol) bool { return s.Name == "getpeername" })
	}
	peerAskers.Store(versionOf(stat), asks)
	return asks
}

// goAsks reports whether code outside of goOwnPackages calls goPeerFunction, or makes the call by its number. The linker keeps the
// wrapper of golang.org/x/sys/unix, and that of a static C library, only if something uses it.
func goAsks(pid int, program *elf.File, shift uint64, code procfs.Code) (asks bool) {
	module, found := goModuleOf(pid, program, shift)
	names, isWhole := offsetsOfNames(module.names, append([]string{goPeerFunction}, goFileConn...))
	if !found || !isWhole || slices.ContainsFunc(goFileConn, func(name string) bool { _, has := names[name]; return has }) {
		return true
	}
	withCode(pid, code, func(search codeSearch) {
		sites := search.sitesOf(unix.SYS_GETPEERNAME)
		places, isPartial := sites.offsets, sites.isPartial
		if name, has := names[goPeerFunction]; has {
			for _, offset := range offsetsOfFunctions(module.functions, module.records, []uint32{name}) {
				callers, isWhole := search.callersOf(module.firstAddress + offset)
				places, isPartial = append(places, callers...), isPartial || !isWhole
			}
		}
		asks = isPartial || slices.ContainsFunc(places, func(offset uint64) bool {
			name := module.nameAt(code.Start + offset)
			return !slices.ContainsFunc(goOwnPackages, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		})
	})
	return asks
}

// callersOf returns the offsets of the calls of a function.
func (c codeSearch) callersOf(function uint64) (offsets []uint64, isWhole bool) {
	for at := uint64(0); at < c.size; at += partBytes {
		runtime.Gosched() // as in sitesOf
		part := c.part(at, partBytes+marginBytes)
		if part == nil {
			return nil, false
		}
		for _, i := range callsIn(part, function-c.address-at) {
			offsets = append(offsets, at+uint64(i))
		}
	}
	return offsets, true
}
