// Package bpf assembles classic and extended BPF programs, and loads the extended ones into the kernel.
//
// Programs use labels, which Finish resolves. The kernel's verifier rejects an invalid program when it is loaded or
// attached, so errors show before the first packet arrives.
package bpf

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file has the bpf(2) commands that the launcher needs, and an assembler for extended BPF. See linux/bpf.h and the
// kernel's Documentation/bpf/standardization/instruction-set.rst.

// Instruction is struct bpf_insn.
type Instruction struct {
	code   uint8
	regs   uint8 // destination, source << 4
	offset int16
	value  int32
}

// These are opcodes of extended BPF. Those that have a method of Extended are not exported.
const (
	Add       = unix.BPF_ALU64 | unix.BPF_ADD | unix.BPF_K
	Multiply  = unix.BPF_ALU64 | unix.BPF_MUL | unix.BPF_K
	And       = unix.BPF_ALU64 | unix.BPF_AND | unix.BPF_K
	Or        = unix.BPF_ALU64 | unix.BPF_OR | unix.BPF_K
	Shift     = unix.BPF_ALU64 | unix.BPF_RSH | unix.BPF_K
	Load      = unix.BPF_LDX | unix.BPF_MEM | unix.BPF_W
	StoreZero = unix.BPF_ST | unix.BPF_MEM | unix.BPF_W
	Exit      = unix.BPF_JMP | unix.BPF_EXIT
	Jump      = unix.BPF_JMP | unix.BPF_JA
	Equal     = unix.BPF_JMP | unix.BPF_JEQ
	Unequal   = unix.BPF_JMP | unix.BPF_JNE
	AtLeast   = unix.BPF_JMP | unix.BPF_JGE

	move       = unix.BPF_ALU64 | unix.BPF_MOV
	store      = unix.BPF_STX | unix.BPF_MEM | unix.BPF_W
	loadMap    = unix.BPF_LD | unix.BPF_DW | unix.BPF_IMM // two instructions
	callHelper = unix.BPF_JMP | unix.BPF_CALL
)

// A program can call these helper functions of the kernel; see bpf-helpers(7).
const (
	HelperLookup = 1
	HelperUpdate = 2
	HelperRandom = 7
)

// Frame is the frame pointer register. The stack lies below it.
const Frame = 10

// Extended assembles an extended BPF program. Finish resolves the jumps to labels.
type Extended struct {
	code   []Instruction
	labels map[string]int
	jumps  map[int]string
}

// NewExtended returns an empty program.
func NewExtended() *Extended {
	return &Extended{labels: map[string]int{}, jumps: map[int]string{}}
}

// Op adds one instruction.
func (e *Extended) Op(code, to, from uint8, offset int16, value int32) {
	e.code = append(e.code, Instruction{code, to | from<<4, offset, value})
}

// Label names the next instruction.
func (e *Extended) Label(name string) { e.labels[name] = e.Here() }

// Here returns the index of the next instruction.
func (e *Extended) Here() int { return len(e.code) }

// Jump jumps to the label if the comparison of two registers, or of a register and a constant, is true.
func (e *Extended) Jump(code, to, from uint8, value int32, label string) {
	e.jumps[len(e.code)] = label
	e.Op(code, to, from, 0, value)
}

// Move copies a register.
func (e *Extended) Move(to, from uint8) { e.Op(move|unix.BPF_X, to, from, 0, 0) }

// Set puts a number into a register.
func (e *Extended) Set(to uint8, value int32) { e.Op(move|unix.BPF_K, to, 0, 0, value) }

// Stack loads the address of a stack offset into a register.
func (e *Extended) Stack(to uint8, offset int32) { e.Move(to, Frame); e.Op(Add, to, 0, 0, offset) }

// Packet reads from the packet into register 0, using a classic BPF opcode.
func (e *Extended) Packet(code uint16, at uint32) { e.Op(uint8(code), 0, 0, 0, int32(at)) }

// Save writes a register to the stack.
func (e *Extended) Save(from uint8, offset int16) { e.Op(store, Frame, from, offset, 0) }

// Put stores register from at the address in register at.
func (e *Extended) Put(at, from uint8) { e.Op(store, at, from, 0, 0) }

// Call calls a helper function. The arguments are in registers 1 to 5, and the result is in register 0.
func (e *Extended) Call(helper int32) { e.Op(callHelper, 0, 0, 0, helper) }

// LoadMap loads a reference to the map with the given descriptor into a register.
func (e *Extended) LoadMap(to uint8, descriptor int) {
	e.Op(loadMap, to, unix.BPF_PSEUDO_MAP_FD, 0, int32(descriptor))
	e.Op(0, 0, 0, 0, 0)
}

// Finish resolves the jumps and returns the program. Every label that a jump refers to must be defined.
func (e *Extended) Finish() []Instruction {
	for at, label := range e.jumps {
		e.code[at].offset = int16(e.labels[label] - at - 1)
	}
	return e.code
}

// CreateMap creates a BPF map of a kind, such as BPF_MAP_TYPE_HASH. key and value are sizes in bytes.
func CreateMap(kind, key, value, entries uint32) (int, error) {
	a := struct{ kind, key, value, entries, flags uint32 }{kind, key, value, entries, 0}
	fd, err := bpf(unix.BPF_MAP_CREATE, unsafe.Pointer(&a), unsafe.Sizeof(a))
	if err != nil {
		return -1, fmt.Errorf(
			"cannot make a table in the kernel (CAP_BPF is needed, and a profile that allows bpf): %w", err)
	}
	unix.CloseOnExec(fd)
	return fd, nil
}

// MaxEntries returns the capacity of a map, or 0 after an error.
func MaxEntries(mapFD int) uint32 {
	var info struct{ kind, id, key, value, entries, flags uint32 } // the start of struct bpf_map_info
	a := struct {
		mapFD, size uint32
		info        unsafe.Pointer
	}{uint32(mapFD), uint32(unsafe.Sizeof(info)), unsafe.Pointer(&info)}
	_, _ = bpf(unix.BPF_OBJ_GET_INFO_BY_FD, unsafe.Pointer(&a), unsafe.Sizeof(a))
	return info.entries
}

const (
	maxVerifierLog = 16 << 10
	loadTries      = 10 // a signal, such as one from the Go runtime, interrupts the verifier with EAGAIN
)

// LoadFilter loads a socket filter program. If the kernel rejects it, the error includes the verifier's log.
func LoadFilter(code []Instruction) (int, error) {
	license := []byte("Apache-2.0\x00")
	a := struct {
		kind, count             uint32
		code, license           uint64
		logLevel, logSize       uint32
		log                     uint64
		kernelVersion, progFlag uint32
	}{
		kind: unix.BPF_PROG_TYPE_SOCKET_FILTER, count: uint32(len(code)),
		code: address64(unsafe.Pointer(&code[0])), license: address64(unsafe.Pointer(&license[0])),
	}
	fd, err := bpf(unix.BPF_PROG_LOAD, unsafe.Pointer(&a), unsafe.Sizeof(a))
	for tries := 1; errors.Is(err, unix.EAGAIN) && tries < loadTries; tries++ {
		fd, err = bpf(unix.BPF_PROG_LOAD, unsafe.Pointer(&a), unsafe.Sizeof(a))
	}
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EACCES) {
		verifierLog := make([]byte, maxVerifierLog)
		a.logLevel, a.logSize, a.log = 1, maxVerifierLog, address64(unsafe.Pointer(&verifierLog[0]))
		_, err = bpf(unix.BPF_PROG_LOAD, unsafe.Pointer(&a), unsafe.Sizeof(a))
		err = fmt.Errorf("%w: %s", err, bytes.TrimRight(verifierLog, "\x00"))
	}
	runtime.KeepAlive(code)
	runtime.KeepAlive(license)
	if err != nil {
		return -1, fmt.Errorf("cannot load the program that picks a socket: %w", err)
	}
	unix.CloseOnExec(fd)
	return fd, nil
}

func address64(p unsafe.Pointer) uint64 { return uint64(uintptr(p)) }

func bpf(command int, attributes unsafe.Pointer, size uintptr) (int, error) {
	fd, _, errno := unix.Syscall(unix.SYS_BPF, uintptr(command), uintptr(attributes), size)
	if errno != 0 {
		return -1, errno
	}
	return int(fd), nil
}
