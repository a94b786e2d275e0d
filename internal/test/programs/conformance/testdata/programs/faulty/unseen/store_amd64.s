#include "textflag.h"

TEXT ·store(SB), NOSPLIT, $0-16
	MOVQ address+0(FP), AX
	MOVQ value+8(FP), BX
	MOVQ BX, (AX)
	RET
