#include "textflag.h"

// dgTrapOfC does what crosscall2 does. It saves none of C's registers, because it never returns.
TEXT ·dgTrapOfC(SB),NOSPLIT|NOFRAME,$0-0
	ADJSP	$24
	MOVQ	·DGTrapHandler(SB), AX
	MOVQ	SP, BX
	MOVQ	AX, 0(BX)
	MOVQ	$0, 8(BX)
	MOVQ	$0, 16(BX)
	CALL	runtime·cgocallback(SB)
	UNDEF
