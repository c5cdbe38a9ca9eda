package ptrace

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestCallRegistersRepeatLastInstruction(t *testing.T) {
	saved := unix.PtraceRegs{Pc: 0x1004, Sp: 7, Pstate: 1<<30 | 1<<10}
	saved.Regs[5], saved.Regs[8], saved.Regs[30] = 9, 200, 8
	got := callRegisters(saved, 0x1000, 21, []uintptr{1, 2, 3, 4, 5})
	want := unix.PtraceRegs{Pc: 0x1000, Sp: 7, Pstate: 1 << 30}
	copy(want.Regs[:], []uint64{1, 2, 3, 4, 5, 9})
	want.Regs[8], want.Regs[30] = 21, 8
	if got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	want.Regs[0] = 42
	if callResult(want) != 42 {
		t.Error("the result is not in x0")
	}
}
