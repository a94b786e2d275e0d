#include "textflag.h"

// dgBeforeStore keeps all registers but R16, R17, R27, R30 and the flags. It passes systemstack a
// closure that lies in its frame, and has the goroutine and the caller's pc. The vector registers are
// saved on the system stack, because the goroutine's may have little room.
TEXT runtime·dgBeforeStore<ABIInternal>(SB), NOSPLIT, $224-0
	STP	(R0, R1), 40(RSP)
	STP	(R2, R3), 56(RSP)
	STP	(R4, R5), 72(RSP)
	STP	(R6, R7), 88(RSP)
	STP	(R8, R9), 104(RSP)
	STP	(R10, R11), 120(RSP)
	STP	(R12, R13), 136(RSP)
	STP	(R14, R15), 152(RSP)
	STP	(R19, R20), 168(RSP)
	STP	(R21, R22), 184(RSP)
	STP	(R23, R24), 200(RSP)
	STP	(R25, R26), 216(RSP)

	MOVD	$announceStore<>(SB), R0
	MOVD	R0, 16(RSP)
	MOVD	g, 24(RSP)
	MOVD	R30, 32(RSP)
	ADD	$16, RSP, R0
	MOVD	R0, 8(RSP)
	CALL	runtime·systemstack(SB)

	LDP	40(RSP), (R0, R1)
	LDP	56(RSP), (R2, R3)
	LDP	72(RSP), (R4, R5)
	LDP	88(RSP), (R6, R7)
	LDP	104(RSP), (R8, R9)
	LDP	120(RSP), (R10, R11)
	LDP	136(RSP), (R12, R13)
	LDP	152(RSP), (R14, R15)
	LDP	168(RSP), (R19, R20)
	LDP	184(RSP), (R21, R22)
	LDP	200(RSP), (R23, R24)
	LDP	216(RSP), (R25, R26)
	RET

// announceStore is the code of that closure, which is in R26.
TEXT announceStore<>(SB), NOSPLIT, $536-0
	FSTPQ	(F0, F1), 32(RSP)
	FSTPQ	(F2, F3), 64(RSP)
	FSTPQ	(F4, F5), 96(RSP)
	FSTPQ	(F6, F7), 128(RSP)
	FSTPQ	(F8, F9), 160(RSP)
	FSTPQ	(F10, F11), 192(RSP)
	FSTPQ	(F12, F13), 224(RSP)
	FSTPQ	(F14, F15), 256(RSP)
	FSTPQ	(F16, F17), 288(RSP)
	FSTPQ	(F18, F19), 320(RSP)
	FSTPQ	(F20, F21), 352(RSP)
	FSTPQ	(F22, F23), 384(RSP)
	FSTPQ	(F24, F25), 416(RSP)
	FSTPQ	(F26, F27), 448(RSP)
	FSTPQ	(F28, F29), 480(RSP)
	FSTPQ	(F30, F31), 512(RSP)

	MOVD	8(R26), R0
	MOVD	16(R26), R1
	CALL	runtime·dgAnnounceStore<ABIInternal>(SB)

	FLDPQ	32(RSP), (F0, F1)
	FLDPQ	64(RSP), (F2, F3)
	FLDPQ	96(RSP), (F4, F5)
	FLDPQ	128(RSP), (F6, F7)
	FLDPQ	160(RSP), (F8, F9)
	FLDPQ	192(RSP), (F10, F11)
	FLDPQ	224(RSP), (F12, F13)
	FLDPQ	256(RSP), (F14, F15)
	FLDPQ	288(RSP), (F16, F17)
	FLDPQ	320(RSP), (F18, F19)
	FLDPQ	352(RSP), (F20, F21)
	FLDPQ	384(RSP), (F22, F23)
	FLDPQ	416(RSP), (F24, F25)
	FLDPQ	448(RSP), (F26, F27)
	FLDPQ	480(RSP), (F28, F29)
	FLDPQ	512(RSP), (F30, F31)
	RET
