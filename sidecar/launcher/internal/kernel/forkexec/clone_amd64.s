#include "textflag.h"

// The kernel preserves all registers except AX, CX and R11, so registers carry the arguments to the child.

// func clone(flags uintptr, top *[2]uint64, calls *Call, n, errorFD int) int
TEXT ·clone(SB), NOSPLIT, $0-48
	MOVQ flags+0(FP), DI
	MOVQ top+8(FP), SI
	MOVQ calls+16(FP), R12
	MOVQ n+24(FP), R13
	MOVQ errorFD+32(FP), BX
	XORL DX, DX
	XORL R10, R10
	XORL R8, R8
	MOVL $56, AX // SYS_CLONE
	SYSCALL
	TESTQ AX, AX
	JEQ child
	MOVQ AX, ret+40(FP)
	RET
child:
	SUBQ $32, SP
	MOVQ R12, 0(SP)
	MOVQ R13, 8(SP)
	MOVQ BX, 16(SP)
	CALL ·runCalls(SB)
	INT $3
