package asm

// This file has each function judged while the assembler lists its symbols for the compiler, which
// reads the verdicts in staticdata/distgear_leaves.go. Only amd64 is judged.

import (
	"fmt"
	"io"
	"strings"

	"cmd/asm/internal/lex"
	"cmd/internal/obj"
	"cmd/internal/sys"
)

// dgText is a part of Parser: the function that it is reading.
type dgText struct {
	symbol    string // empty if the function is not judged
	frameSize int64
	lines     []DGLine
}

// ParseSymABIs also judges the last function of the file.
func (p *Parser) ParseSymABIs(w io.Writer) bool {
	ok := p.ParseSymABIsNative(w)
	p.dgEndText(w)
	return ok
}

// dgCollect adds a line to the function.
func (p *Parser) dgCollect(w io.Writer, word string, operands [][]lex.Token) {
	line := DGLine{Labels: p.pendingLabels, Word: word}
	for _, operand := range operands {
		var text strings.Builder
		for _, token := range operand {
			text.WriteString(token.String())
		}
		line.Operands = append(line.Operands, text.String())
	}

	switch word {
	case "DATA", "GLOBL", "FUNCDATA", "PCDATA", "PCALIGN": // no instructions
	case "TEXT":
		p.dgEndText(w)
		if len(operands) < 2 || p.arch.Family != sys.AMD64 {
			return
		}

		// A size that is not understood counts as 0, which only makes the verdict stricter.
		frame, _, _ := strings.Cut(strings.TrimPrefix(line.Operands[len(operands)-1], "$"), "-")
		p.dg.frameSize, _ = dgParseNumber(frame)
		p.start(operands[0])
		if symbol, abi, ok := p.funcAddress(); ok && abi == obj.ABI0 {
			p.dg.symbol = symbol
		}
	default:
		p.dg.lines, p.pendingLabels = append(p.dg.lines, line), nil
	}
}

func (p *Parser) dgEndText(w io.Writer) {
	if text := p.dg; text.symbol != "" && !lex.DGMayDiffer {
		if v, isLeaf := DGJudge(text.frameSize, text.lines); isLeaf {
			fmt.Fprintf(w, "ref distgear:leaf:%x,%x,%d,%d;%s ABI0\n", v.Written, v.Counts, v.PerCount, v.Extra, text.symbol)
		}
	}
	p.dg, p.pendingLabels = dgText{}, nil
}
