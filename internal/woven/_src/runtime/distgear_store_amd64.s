#include "textflag.h"

// dgBeforeStore keeps all registers but the flags. It passes systemstack a closure that lies in its
// frame, and has the goroutine and the caller's pc. The vector registers are saved on the system
// stack, because the goroutine's may have little room.
TEXT runtime·dgBeforeStore<ABIInternal>(SB), NOSPLIT, $136-0
	MOVQ	AX, 32(SP)
	MOVQ	BX, 40(SP)
	MOVQ	CX, 48(SP)
	MOVQ	DX, 56(SP)
	MOVQ	SI, 64(SP)
	MOVQ	DI, 72(SP)
	MOVQ	R8, 80(SP)
	MOVQ	R9, 88(SP)
	MOVQ	R10, 96(SP)
	MOVQ	R11, 104(SP)
	MOVQ	R12, 112(SP)
	MOVQ	R13, 120(SP)
	MOVQ	R15, 128(SP)

	LEAQ	announceStore<>(SB), AX
	MOVQ	AX, 8(SP)
	MOVQ	R14, 16(SP)
	MOVQ	8(BP), AX
	MOVQ	AX, 24(SP)
	LEAQ	8(SP), AX
	MOVQ	AX, 0(SP)
	CALL	runtime·systemstack(SB)

	MOVQ	16(SP), R14
	MOVQ	32(SP), AX
	MOVQ	40(SP), BX
	MOVQ	48(SP), CX
	MOVQ	56(SP), DX
	MOVQ	64(SP), SI
	MOVQ	72(SP), DI
	MOVQ	80(SP), R8
	MOVQ	88(SP), R9
	MOVQ	96(SP), R10
	MOVQ	104(SP), R11
	MOVQ	112(SP), R12
	MOVQ	120(SP), R13
	MOVQ	128(SP), R15
	RET

// announceStore is the code of that closure, which is in DX.
TEXT announceStore<>(SB), NOSPLIT, $256-0
	MOVUPS	X0, 16(SP)
	MOVUPS	X1, 32(SP)
	MOVUPS	X2, 48(SP)
	MOVUPS	X3, 64(SP)
	MOVUPS	X4, 80(SP)
	MOVUPS	X5, 96(SP)
	MOVUPS	X6, 112(SP)
	MOVUPS	X7, 128(SP)
	MOVUPS	X8, 144(SP)
	MOVUPS	X9, 160(SP)
	MOVUPS	X10, 176(SP)
	MOVUPS	X11, 192(SP)
	MOVUPS	X12, 208(SP)
	MOVUPS	X13, 224(SP)
	MOVUPS	X14, 240(SP)

	XORPS	X15, X15
	MOVQ	8(DX), AX
	MOVQ	16(DX), BX
	CALL	runtime·dgAnnounceStore<ABIInternal>(SB)

	MOVUPS	16(SP), X0
	MOVUPS	32(SP), X1
	MOVUPS	48(SP), X2
	MOVUPS	64(SP), X3
	MOVUPS	80(SP), X4
	MOVUPS	96(SP), X5
	MOVUPS	112(SP), X6
	MOVUPS	128(SP), X7
	MOVUPS	144(SP), X8
	MOVUPS	160(SP), X9
	MOVUPS	176(SP), X10
	MOVUPS	192(SP), X11
	MOVUPS	208(SP), X12
	MOVUPS	224(SP), X13
	MOVUPS	240(SP), X14
	RET
