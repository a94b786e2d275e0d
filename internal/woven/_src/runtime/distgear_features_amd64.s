#include "textflag.h"

// dgCPUID is CPUID with the features that dgShown hides. It changes the same registers.
TEXT runtime·dgCPUID(SB), NOSPLIT|NOFRAME, $0
	PUSHFQ
	PUSHQ	SI
	PUSHQ	DI
	MOVL	AX, SI
	MOVL	CX, DI
	CPUID

	CMPL	SI, $1
	JNE	leaf7
	ANDL	runtime·dgShown+0(SB), CX
leaf7:
	CMPL	SI, $7
	JNE	extended
	CMPL	DI, $0
	JNE	subleaf1
	ANDL	runtime·dgShown+4(SB), BX
	ANDL	runtime·dgShown+8(SB), CX
	ANDL	runtime·dgShown+12(SB), DX
subleaf1:
	CMPL	DI, $1
	JNE	extended
	ANDL	runtime·dgShown+16(SB), AX
	ANDL	runtime·dgShown+20(SB), DX
extended:
	CMPL	SI, $0x80000001
	JNE	done
	ANDL	runtime·dgShown+24(SB), CX
	ANDL	runtime·dgShown+28(SB), DX
done:
	POPQ	DI
	POPQ	SI
	POPFQ
	RET

// func dgRawCPUID(leaf, subleaf uint32) (a, b, c, d uint32)
TEXT runtime·dgRawCPUID(SB), NOSPLIT, $0-24
	MOVL	leaf+0(FP), AX
	MOVL	subleaf+4(FP), CX
	CPUID
	MOVL	AX, a+8(FP)
	MOVL	BX, b+12(FP)
	MOVL	CX, c+16(FP)
	MOVL	DX, d+20(FP)
	RET

// func dgXCR0() uint32
TEXT runtime·dgXCR0(SB), NOSPLIT, $0-4
	XORL	CX, CX
	XGETBV
	MOVL	AX, ret+0(FP)
	RET
