#include "textflag.h"

// FILL fills CX bytes at DI, and FILL_SLICE the slice whose header is at SI.
#define FILL MOVB $1, AX; REP; STOSB
#define FILL_SLICE MOVQ (SI), DI; MOVQ 8(SI), CX; FILL

TEXT ·fill(SB), NOSPLIT, $0-24
	MOVQ b_base+0(FP), DI
	MOVQ b_len+8(FP), CX
	FILL
	RET

TEXT ·fillAndReturn(SB), NOSPLIT, $0-88
	MOVQ b_base+0(FP), DI
	MOVQ b_len+8(FP), CX
	FILL
	MOVQ $0, ret_0+24(FP)
	RET

TEXT ·fillCapacity(SB), NOSPLIT, $0-24
	MOVQ b_base+0(FP), DI
	MOVQ b_cap+16(FP), CX
	FILL
	RET

TEXT ·fillRow(SB), NOSPLIT, $0-16
	MOVQ first+0(FP), DI
	MOVQ size+8(FP), CX
	FILL
	RET

TEXT ·fillAt(SB), NOSPLIT, $0-16
	MOVQ address+0(FP), DI
	MOVQ size+8(FP), CX
	FILL
	RET

TEXT ·fillOrder(SB), NOSPLIT, $0-8
	MOVQ o+0(FP), SI
	MOVQ (SI), SI
	FILL_SLICE
	RET

TEXT ·fillUntyped(SB), NOSPLIT, $0-8
	MOVQ order+0(FP), SI
	MOVQ (SI), SI
	FILL_SLICE
	RET

TEXT ·fillInterface(SB), NOSPLIT, $0-16
	MOVQ job_data+8(FP), SI
	FILL_SLICE
	RET

TEXT ·fillHidden(SB), NOSPLIT, $0-8
	MOVQ h+0(FP), SI
	FILL_SLICE
	RET

TEXT ·fillEach(SB), NOSPLIT, $0-24
	MOVQ parts_base+0(FP), SI
	MOVQ parts_len+8(FP), BX
next:
	FILL_SLICE
	ADDQ $24, SI
	DECQ BX
	JNE  next
	RET

TEXT ·fillLast(SB), NOSPLIT, $0-8
	MOVQ list+0(FP), BX
next:
	LEAQ  8(BX), SI
	MOVQ  (BX), BX
	TESTQ BX, BX
	JNE   next
	FILL_SLICE
	RET

TEXT ·setNamed(SB), NOSPLIT, $0-1
	MOVB value+0(FP), AX
	MOVB AX, ·named+3000(SB)
	RET

// The assembler understands the following. It finds a bound for the first two, and none for the third.
TEXT ·fillWords(SB), NOSPLIT, $0-48
	MOVQ  pattern_base+0(FP), SI
	MOVQ  b_base+24(FP), DI
	MOVQ  b_len+32(FP), CX
	MOVQ  (SI), AX
	XORQ  BX, BX
	SHRQ  $3, CX
	JZ    done
next:
	MOVQ  AX, (DI)(BX*8)
	INCQ  BX
	DECQ  CX
	JNZ   next
done:
	RET

// fillBeyond writes 64 bytes for each element of another slice, whatever the length of b is.
TEXT ·fillBeyond(SB), NOSPLIT, $0-48
	MOVQ    b_base+0(FP), DI
	MOVQ    rounds_len+32(FP), CX
	PCMPEQB X0, X0
next:
	MOVOU   X0, (DI)
	MOVOU   X0, 16(DI)
	MOVOU   X0, 32(DI)
	MOVOU   X0, 48(DI)
	ADDQ    $64, DI
	DECQ    CX
	JG      next
	RET

TEXT ·fillBackwards(SB), NOSPLIT, $0-32
	MOVQ b_base+0(FP), DI
	MOVQ size+24(FP), CX
next:
	MOVB $1, -1(DI)(CX*1)
	DECQ CX
	JNZ  next
	RET

// The assembler takes out_len for a length, and so offset for the pointer. The compiler knows better.
TEXT ·fillMisnamed(SB), NOSPLIT, $0-40
	MOVQ out_len+0(FP), DI
	MOVQ offset+8(FP), BX
	MOVQ rounds_len+24(FP), CX
next:
	MOVB $1, (DI)(BX*1)
	INCQ BX
	DECQ CX
	JG   next
	RET
