package asm

import (
	"strings"
	"testing"
)

// linesOf reads instructions that are separated by semicolons.
func linesOf(text string) (lines []DGLine) {
	for instruction := range strings.SplitSeq(text, ";") {
		var line DGLine
		if label, rest, ok := strings.Cut(instruction, ":"); ok {
			line.Labels, instruction = []string{strings.TrimSpace(label)}, rest
		}
		fields := strings.Fields(strings.ReplaceAll(instruction, ",", " "))
		line.Word, line.Operands = fields[0], fields[1:]
		lines = append(lines, line)
	}
	return lines
}

// The functions below take two slices, x and y.
const (
	load       = "MOVQ x_base+0(FP), SI; MOVQ y_base+24(FP), DI; MOVQ y_len+32(FP), CX;"
	x, y, yLen = DGWords(1), DGWords(1 << 3), DGWords(1 << 4)
)

func TestJudge_FindsWhatIsWritten(t *testing.T) {
	for text, want := range map[string]DGWords{
		"MOVQ (SI), AX; CMPQ AX, (DI); MULQ (SI); MOVQ AX, ret+48(FP)": 0,
		"MOVQ AX, 8(SP); MOVUPS (SI), X0":                              0,
		"ADDQ $1, (DI)":                                                y,
		"VMOVDQU32 Z0, K1, (SI)":                                       x,
		"MOVQ SI, DI; MOVB AL, -1(DI)":                                 x,
		"JE on; MOVQ SI, DI; on: MOVB AL, (DI)":                        x | y,
		"CMOVQEQ SI, DI; MOVB AL, (DI)":                                x | y,
		"top: MOVB AL, (DI); MOVQ SI, DI; JNE top":                     x | y,
		"SUBQ SI, DI; MOVB AL, (SI)(DI*1)":                             x | y,

		"MOVQ (SI), DI; MOVB AL, (DI)":                              DGAnything,
		"MOVQ SI, X0; MOVQ X0, DI; MOVB AL, (DI)":                   DGAnything,
		"MOVQ SI, (SP); MOVQ (SP), DI; MOVB AL, (DI)":               DGAnything,
		"MOVQ SI, y_base+24(FP); MOVQ y_base+24(FP), DI; INCB (DI)": DGAnything,
		"MOVQ SI, 56(SP)":                       DGAnything,
		"XCHGQ SI, DI; MOVB AL, (DI)":           DGAnything,
		"MOVB AL, (SI)(DI)":                     DGAnything,
		"MOVB AL, .named+8(SB)":                 DGAnything,
		"MOVQ $.named(SB), DI; MOVB AL, (DI)":   DGAnything,
		"REP; STOSB":                            DGAnything,
		"MASKMOVOU X0, X1":                      DGAnything,
		"VPSCATTERDD Z0, K1, (DI)(Z1*4)":        DGAnything,
		"JEQ 2(PC); MOVQ SI, DI; MOVB AL, (DI)": DGAnything,
		"MOVQ DI, DX; MULXQ CX, DI, AX; MOVB AL, (DI); MOVB AL, (DX)": DGAnything,
	} {
		if got, isLeaf := DGJudge(16, linesOf(load+text+"; RET")); !isLeaf || got.Written != want {
			t.Errorf("%s: writes %x, want %x; leaf is %t", text, got.Written, want, isLeaf)
		}
	}
}

func TestJudge_RefusesWhatRunsOtherCode(t *testing.T) {
	for _, text := range []string{"CALL .f(SB); RET", "JMP .f(SB)", "JMP AX", "RET .f(SB)", "BYTE $0x90; RET", "INCQ AX"} {
		if _, isLeaf := DGJudge(0, linesOf(text)); isLeaf {
			t.Errorf("%s counts as a leaf", text)
		}
	}
}

func TestJudge_BoundsOnlyWhatItCanProve(t *testing.T) {
	const store = "top: MOVQ AX, (DI); ADDQ $8, DI;"
	bounded := func(perCount, extra int64) DGVerdict { return DGVerdict{y, yLen, perCount, extra} }
	unbounded := DGVerdict{Written: y}

	for text, want := range map[string]DGVerdict{
		"TESTQ CX, CX; JZ end;" + store + "DECQ CX; JNZ top": bounded(8, 8),
		"SHRQ $2, CX; JZ end;" + store + "DECQ CX; JNZ top":  bounded(2, 8),
		store + "SUBQ $2, CX; JG top":                        bounded(4, 8),
		"VMOVDQU Y0, 64(DI)(CX*4)":                           bounded(4, 96),

		"XORL BX, BX; top: MOVQ AX, (DI)(BX*8); INCQ BX; CMPQ BX, CX; JL top": bounded(8, 8),

		store + "DECQ CX; JNZ top":                                    unbounded, // the length may be 0
		"TESTQ CX, CX; JZ end;" + store + "SUBQ $2, CX; JNZ top":      unbounded, // it may be odd
		"TESTQ CX, CX; INCQ AX; JZ end;" + store + "DECQ CX; JNZ top": unbounded,
		"TESTQ CX, CX; JNZ end;" + store + "DECQ CX; JNZ top":         unbounded,
		"SHRQ $0, CX; JZ end;" + store + "DECQ CX; JNZ top":           unbounded,
		store + "SHLQ $1, CX; DECQ CX; JG top":                        unbounded,
		store + "JE top; DECQ CX; JG top":                             unbounded,
		store + "CMPB (SI), $0; JNE top":                              unbounded,
		"JMP in;" + store + "in: DECQ CX; JG top":                     unbounded,
		"MOVQ y_cap+40(FP), CX;" + store + "DECQ CX; JG top":          unbounded,
		"top: MOVQ AX, (DI); SUBQ $8, DI; DECQ CX; JG top":            unbounded,
		"MOVQ AX, -8(DI)":           unbounded,
		"MOVQ AX, const_offset(DI)": unbounded,
	} {
		if got, _ := DGJudge(0, linesOf(load+text+"; end: RET")); got != want {
			t.Errorf("%s: the verdict is %+v, want %+v", text, got, want)
		}
	}
}

// A pointer whose name ends in _len passes for a length, and the number that is added to it for the pointer.
// The verdict must then have the word among its Counts: that is how the compiler finds the proof void.
func TestJudge_ReportsEachWordThatItTookForALength(t *testing.T) {
	const (
		misnamed    = "MOVQ out_len+0(FP), DI; MOVQ offset+8(FP), BX;"
		out, offset = DGWords(1), DGWords(1 << 1)
	)
	for text, want := range map[string]DGVerdict{
		"MOVB AL, (DI)(BX*1)":        {offset, out, 1, 8},
		"ADDQ BX, DI; MOVB AL, (DI)": {offset, out, 1, 8},
		"MOVB AL, (DI)":              {Written: out},
		"MOVB AL, (DI)(BX*8)":        {Written: out | offset},
	} {
		if got, _ := DGJudge(0, linesOf(misnamed+text+"; RET")); got != want {
			t.Errorf("%s: the verdict is %+v, want %+v", text, got, want)
		}
	}
}
