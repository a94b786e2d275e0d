#include "textflag.h"

TEXT ·increment(SB), NOSPLIT, $0-8
	MOVD counter+0(FP), R0
again:
	LDAXR (R0), R1
	ADD   $1, R1
	STLXR R1, (R0), R2
	CBNZ  R2, again
	RET
