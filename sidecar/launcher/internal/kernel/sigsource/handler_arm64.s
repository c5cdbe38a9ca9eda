#include "textflag.h"

// The signal number is in R0, and the siginfo_t is in R1. A signal comes from the kernel if si_code (offset 8) is
// positive, or if si_pid (offset 16) is this process, which is how the kernel reports the process's own actions. The
// handler passes those signals to the previous handler, if any, with a tail call. The kernel restores all registers
// afterwards.
TEXT ·handler(SB), NOSPLIT|NOFRAME, $0-0
	MOVW 8(R1), R3
	CMPW $0, R3
	BGT  pass
	MOVW 16(R1), R3
	MOVW ·ownPID(SB), R4
	CMPW R3, R4
	BEQ  pass
	SUB  $16, RSP
	MOVW R0, (RSP)
	MOVW ·pipeFD(SB), R0
	MOVD RSP, R1
	MOVD $1, R2
	MOVD $64, R8 // write(2)
	SVC
	ADD  $16, RSP
	RET

pass:
	MOVD $·previous(SB), R3
	MOVWU R0, R4
	MOVD (R3)(R4<<3), R3
	CBZ  R3, done
	JMP  (R3)

done:
	RET

TEXT ·restorer(SB), NOSPLIT|NOFRAME, $0-0
	MOVD $139, R8 // rt_sigreturn(2)
	SVC
	BRK

TEXT ·handlerAt(SB), NOSPLIT, $0-8
	MOVD $·handler(SB), R0
	MOVD R0, ret+0(FP)
	RET

TEXT ·restorerAt(SB), NOSPLIT, $0-8
	MOVD $·restorer(SB), R0
	MOVD R0, ret+0(FP)
	RET
