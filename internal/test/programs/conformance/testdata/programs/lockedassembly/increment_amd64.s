#include "textflag.h"

TEXT ·increment(SB), NOSPLIT, $0-8
	MOVQ counter+0(FP), AX
	LOCK
	INCQ (AX)
	RET
