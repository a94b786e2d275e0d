package asm

// This file finds the instructions whose effect differs between the processes of a woven program.

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"cmd/asm/internal/lex"
	"cmd/internal/obj"
)

// dgRewrite makes CPUID report only the features that all processors of the run have. Libraries
// ask the processor with assembly of their own, so there is no other place that they all pass.
func (p *Parser) dgRewrite(op obj.As, word string, operands [][]lex.Token) (obj.As, string, [][]lex.Token) {
	if word != "CPUID" || p.pkgPrefix == "runtime" {
		return op, word, operands
	}
	return obj.ACALL, "CALL", [][]lex.Token{lex.Tokenize("runtime·dgCPUID(SB)")}
}

// dgNote reports an instruction that no barrier can cover. It does so as a reference to a symbol,
// since those are what the compiler learns of a package's assembly.
func (p *Parser) dgNote(w io.Writer, word string, operands [][]lex.Token) {
	switch {
	case dgIsAtomic(word, operands):
		fmt.Fprintln(w, "ref distgear:atomic ABI0")
	case word == "SYSCALL" || word == "SVC":
		fmt.Fprintln(w, "ref distgear:syscall ABI0")
	}
}

func dgIsAtomic(word string, operands [][]lex.Token) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(word, prefix) }
	if hasPrefix("XCHG") { // atomic without a prefix, if an operand is in memory
		return slices.ContainsFunc(operands, func(operand []lex.Token) bool {
			n := len(operand)
			return n >= 3 && operand[n-1].ScanToken == ')' && operand[n-2].String() != "SP"
		})
	}

	onARM := []string{"LDAXR", "LDXR", "LDAXP", "LDXP", "LDAR", "STLR", "CAS", "SWP", "LDADD", "LDCLR", "LDEOR", "LDOR"}
	return word == "LOCK" || slices.ContainsFunc(onARM, hasPrefix)
}
