#include "textflag.h"

// The signal number is in DI, and the siginfo_t is in SI. A signal comes from the kernel if si_code (offset 8) is
// positive, or if si_pid (offset 16) is this process, which is how the kernel reports the process's own actions. The
// handler passes those signals to the previous handler, if any, with a tail call. The kernel restores all registers
// afterwards.
TEXT ·handler(SB), NOSPLIT|NOFRAME, $0-0
	MOVL 8(SI), AX
	TESTL AX, AX
	JGT  pass
	MOVL 16(SI), AX
	CMPL AX, ·ownPID(SB)
	JEQ  pass
	SUBQ $16, SP
	MOVL DI, 0(SP)
	MOVL ·pipeFD(SB), DI
	MOVQ SP, SI
	MOVL $1, DX
	MOVL $1, AX // write(2)
	SYSCALL
	ADDQ $16, SP
	RET

pass:
	MOVL DI, CX
	LEAQ ·previous(SB), AX
	MOVQ (AX)(CX*8), AX
	TESTQ AX, AX
	JEQ  done
	JMP  AX

done:
	RET

TEXT ·restorer(SB), NOSPLIT|NOFRAME, $0-0
	MOVL $15, AX // rt_sigreturn(2)
	SYSCALL
	INT  $3

TEXT ·handlerAt(SB), NOSPLIT, $0-8
	MOVQ $·handler(SB), AX
	MOVQ AX, ret+0(FP)
	RET

TEXT ·restorerAt(SB), NOSPLIT, $0-8
	MOVQ $·restorer(SB), AX
	MOVQ AX, ret+0(FP)
	RET
