#include "textflag.h"

TEXT ·store(SB), NOSPLIT, $0-16
	MOVD address+0(FP), R0
	MOVD value+8(FP), R1
	MOVD R1, (R0)
	RET
