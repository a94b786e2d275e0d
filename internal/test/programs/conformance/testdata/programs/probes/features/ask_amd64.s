#include "textflag.h"

TEXT ·hasAES(SB), NOSPLIT, $0-1
	MOVL  $1, AX
	CPUID
	BTL   $25, CX
	SETCS ret+0(FP)
	RET
