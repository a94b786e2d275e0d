#include "textflag.h"

// dgTrapOfC does what crosscall2 does. It saves none of C's registers, because it never returns.
TEXT ·dgTrapOfC(SB),NOSPLIT|NOFRAME,$0-0
	SUB	$48, RSP
	MOVD	·DGTrapHandler(SB), R0
	MOVD	RSP, R1
	MOVD	R0, 8(R1)
	STP	(ZR, ZR), 16(R1)
	BL	runtime·load_g(SB)
	BL	runtime·cgocallback(SB)
	UNDEF
