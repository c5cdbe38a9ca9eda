#include "textflag.h"

// The kernel preserves all registers except R0, so registers carry the arguments to the child.

// func clone(flags uintptr, top *[2]uint64, calls *Call, n, errorFD int) int
TEXT ·clone(SB), NOSPLIT, $0-48
	MOVD flags+0(FP), R0
	MOVD top+8(FP), R1
	MOVD calls+16(FP), R19
	MOVD n+24(FP), R20
	MOVD errorFD+32(FP), R21
	MOVD ZR, R2
	MOVD ZR, R3
	MOVD ZR, R4
	MOVD $220, R8 // SYS_CLONE
	SVC
	CBZ R0, child
	MOVD R0, ret+40(FP)
	RET
child:
	SUB $32, RSP
	MOVD R19, 8(RSP)
	MOVD R20, 16(RSP)
	MOVD R21, 24(RSP)
	BL ·runCalls(SB)
	BRK
