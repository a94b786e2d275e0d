package asm

// This file turns lines of assembly into steps, which say what they read and what they write.

import (
	"slices"
	"strconv"
	"strings"
)

// A dgFunction is assembly in which every instruction is understood.
type dgFunction struct {
	steps       []dgStep
	overwritten DGWords // the words of the arguments and results that the function stores to
}

type dgStep struct {
	word     string
	operands []dgOperand
	effect   dgEffect
	target   int  // the step to which a jump leads
	isTarget bool // a jump leads to this step
}

// dgEffect says what a step changes apart from the flags. Its destination is the last operand.
type dgEffect int

const (
	dgReads      dgEffect = iota // nothing
	dgReplaces                   // the destination gets the value of the first operand
	dgAddresses                  // the destination gets the address of the first operand
	dgCombines                   // the destination gets a value that depends on all operands
	dgScrambles                  // the destination gets any value
	dgMultiplies                 // AX, DX and all register operands get any value
	dgBranches
	dgJumps
	dgReturns
)

type dgOperandKind int

const (
	dgOther dgOperandKind = iota // SP, a label, or the address of a symbol
	dgConstant
	dgRegister
	dgVector // also a mask register
	dgArgument
	dgLocal
	dgMemory
)

// Two values that are no number of a register.
const (
	dgAbsent    = -1
	dgUntracked = -2 // such as SB, or a vector of indices
)

const (
	dgAX, dgDX      = 0, 2
	dgRegisterCount = 16

	// dgLargest limits the constants that count as known, so that no sum of them overflows.
	dgLargest = 1 << 30
)

type dgOperand struct {
	kind        dgOperandKind
	base, index int // registers. A register operand is its own base
	scale       int64
	number      int64 // the constant, the displacement, or the bytes of a vector
	isExact     bool  // number is known. The constants of go_asm.h are not, when the verdict is made
	name        string
}

// dgIsLeaf reports whether a function runs only its own instructions.
func dgIsLeaf(lines []DGLine) bool {
	var labels []string
	for _, line := range lines {
		labels = append(labels, line.Labels...)
	}

	for _, line := range lines {
		switch word := line.Word; {
		case dgIsAmong(word, "CALL LCALL LJMP BYTE WORD LONG QUAD INT SYSCALL SYSENTER XBEGIN"), word == "RET" && len(line.Operands) > 0:
			return false
		case word[0] == 'J':
			if len(line.Operands) == 0 {
				return false
			}
			if target := line.Operands[len(line.Operands)-1]; !slices.Contains(labels, target) && !strings.HasSuffix(target, "(PC)") {
				return false
			}
		}
	}

	// Otherwise the function goes on with the one that the linker puts behind it.
	return len(lines) > 0 && dgIsAmong(lines[len(lines)-1].Word, "RET JMP UNDEF")
}

func dgIsAmong(word, words string) bool { return strings.Contains(" "+words+" ", " "+word+" ") }

func dgDecode(frameSize int64, lines []DGLine) (f *dgFunction, understood bool) {
	f = &dgFunction{steps: make([]dgStep, len(lines))}
	labelled := map[string]int{}
	for i, line := range lines {
		for _, label := range line.Labels {
			labelled[label] = i
		}
	}

	for i, line := range lines {
		step := &f.steps[i]
		step.word = line.Word
		for _, text := range line.Operands {
			step.operands = append(step.operands, dgParseOperand(text))
		}
		if step.effect, understood = step.classify(); !understood {
			return nil, false
		}

		if step.effect == dgBranches || step.effect == dgJumps {
			if step.target, understood = labelled[line.Operands[len(line.Operands)-1]]; !understood {
				return nil, false
			}
			f.steps[step.target].isTarget = true
		}
		if step.hasDestination() && !f.noteDestination(step, frameSize) {
			return nil, false
		}
	}
	return f, true
}

// classify finds the effect of an instruction, and reports whether it is known.
func (s *dgStep) classify() (dgEffect, bool) {
	word, count := s.word, len(s.operands)
	hasKind := func(kind dgOperandKind) bool {
		return slices.ContainsFunc(s.operands, func(o dgOperand) bool { return o.kind == kind })
	}
	isSized := func(stems string) bool {
		return strings.Contains("BWLQ", word[len(word)-1:]) && dgIsAmong(word[:len(word)-1], stems)
	}

	switch {
	case word == "RET", word == "UNDEF":
		return dgReturns, true
	case word == "JMP":
		return dgJumps, true
	case word[0] == 'J':
		return dgBranches, true
	case dgIsAmong(word, "NOP VZEROUPPER VZEROALL CLC STC CMC SFENCE LFENCE MFENCE PAUSE"), strings.HasPrefix(word, "PREFETCH"):
		return dgReads, true
	case count == 0:
		return 0, false

	case hasKind(dgVector):
		// A vector instruction writes its last operand. The exceptions write CX, or the memory at DI.
		implicit := strings.Contains(word, "STRI") || strings.Contains(word, "MASKMOV") && !hasKind(dgMemory)
		if dgIsAmong(word, "CMPPS CMPPD CMPSS CMPSD") { // these end with a constant, and write a vector
			return dgReads, true
		}
		return dgScrambles, !implicit

	case isSized("CMP TEST BT"):
		return dgReads, true
	case isSized("MULX"):
		return dgMultiplies, count == 3 && s.operands[1].kind == dgRegister && s.operands[2].kind == dgRegister
	case isSized("MUL IMUL DIV IDIV") && count == 1:
		return dgMultiplies, true
	case dgIsAmong(word, "LEAQ LEAL"):
		return dgAddresses, count == 2
	case dgIsAmong(word, "MOVQ MOVL MOVBLZX MOVBQZX MOVWLZX MOVWQZX MOVLQZX MOVBLSX MOVBQSX MOVWLSX MOVWQSX MOVLQSX"):
		return dgReplaces, count == 2
	case isSized("MOV ADD SUB ADC SBB ADCX ADOX IMUL IMUL3 NEG NOT INC DEC AND ANDN OR XOR SHL SHR SAL SAR ROL ROR"),
		isSized("SHLX SHRX SARX RORX BZHI BEXTR PDEP PEXT BSF BSR TZCNT LZCNT POPCNT BSWAP CRC32"),
		strings.HasPrefix(word, "CMOV"), strings.HasPrefix(word, "SET"):
		return dgCombines, true
	}
	return 0, false
}

func (s *dgStep) hasDestination() bool { return dgReplaces <= s.effect && s.effect <= dgScrambles }

func (s *dgStep) destination() dgOperand { return s.operands[len(s.operands)-1] }

// width returns the most bytes that the step may store.
func (s *dgStep) width() int64 {
	width := int64(8)
	for _, o := range s.operands {
		if o.kind == dgVector {
			width = max(width, o.number)
		}
	}
	return width
}

// noteDestination records a store to the arguments, and reports whether the destination is understood.
func (f *dgFunction) noteDestination(s *dgStep, frameSize int64) bool {
	switch to := s.destination(); to.kind {
	case dgRegister, dgVector, dgMemory:
		return true
	case dgArgument:
		f.overwritten |= to.words(s.width())
		return true
	case dgLocal:
		// With a name, the offset counts from the top of the frame. The return address lies above that,
		// and then the arguments, which must not change unnoticed.
		if to.name != "" {
			frameSize = 0
		}
		return to.number+s.width() <= frameSize+8
	default:
		return false
	}
}

// words returns the words of the arguments that an access touches.
func (o dgOperand) words(width int64) (words DGWords) {
	first, last := o.number/8, (o.number+width-1)/8
	if last >= 63 {
		return DGAnything
	}
	for word := first; word <= last; word++ {
		words |= 1 << word
	}
	return words
}

func dgParseOperand(text string) dgOperand {
	if constant, ok := strings.CutPrefix(text, "$"); ok {
		number, isExact := dgParseNumber(constant)
		if !isExact && strings.Contains(constant, "(") { // it may be an address
			return dgOperand{kind: dgOther}
		}
		return dgOperand{kind: dgConstant, number: number, isExact: isExact}
	}
	if register := dgParseRegister(text); register >= 0 {
		return dgOperand{kind: dgRegister, base: register}
	}
	if len(text) >= 2 && strings.Trim(text[1:], "0123456789") == "" {
		if bytes := map[byte]int64{'K': 8, 'X': 16, 'Y': 32, 'Z': 64}[text[0]]; bytes != 0 {
			return dgOperand{kind: dgVector, number: bytes}
		}
	}
	return dgParseMemory(text)
}

// dgParseMemory parses displacement(base)(index*scale).
func dgParseMemory(text string) dgOperand {
	o := dgOperand{kind: dgMemory, index: dgAbsent}
	rest, inside := dgCutParentheses(text)
	if index, scale, ok := strings.Cut(inside, "*"); ok {
		o.index = dgParseRegister(index)
		if o.scale, ok = dgParseNumber(scale); !ok {
			o.index = dgUntracked
		}
		rest, inside = dgCutParentheses(rest)
	}
	if inside == "" {
		return dgOperand{kind: dgOther}
	}
	o.base = dgParseRegister(inside)

	// An index without a scale, as in (AX)(BX), is rare.
	if _, before := dgCutParentheses(rest); before != "" && before[0] > '9' {
		o.index = dgUntracked
	}

	// Only these two have a name before their displacement.
	inFrame := inside == "FP" || inside == "SP"
	if end := strings.IndexAny(rest+"+", "+-"); inFrame && end > 0 && rest[0] > '9' {
		o.name, rest = rest[:end], rest[end:]
	}
	if o.number, o.isExact = dgParseNumber(rest); rest == "" {
		o.isExact = true
	}

	switch {
	case !o.isExact || o.index != dgAbsent:
	case inside == "FP" && o.number >= 0:
		o.kind = dgArgument
	case inside == "SP":
		o.kind = dgLocal
	}
	return o
}

// dgCutParentheses splits "before(inside)". inside is empty if the text has another form.
func dgCutParentheses(text string) (before, inside string) {
	open := strings.LastIndex(text, "(")
	if open < 0 || !strings.HasSuffix(text, ")") {
		return text, ""
	}
	return text[:open], text[open+1 : len(text)-1]
}

// dgParseRegister returns the number of a general register, or dgUntracked.
func dgParseRegister(text string) int {
	for register, names := range [dgRegisterCount]string{
		"AX AL AH", "CX CL CH", "DX DL DH", "BX BL BH", "", "BP BPB", "SI SIB", "DI DIB",
		"R8 R8B", "R9 R9B", "R10 R10B", "R11 R11B", "R12 R12B", "R13 R13B", "R14 R14B", "R15 R15B",
	} {
		if text != "" && dgIsAmong(text, names) {
			return register
		}
	}
	return dgUntracked
}

// dgParseNumber evaluates a sum of products, which is how macros write most offsets.
func dgParseNumber(text string) (sum int64, ok bool) {
	if before, inside := dgCutParentheses(text); before == "" && inside != "" {
		text = inside
	}
	for term := range strings.SplitSeq(strings.TrimPrefix(text, "+"), "+") {
		product := int64(1)
		for factor := range strings.SplitSeq(term, "*") {
			n, err := strconv.ParseInt(factor, 0, 32)
			if product *= n; err != nil || max(product, -product) > dgLargest {
				return 0, false
			}
		}
		sum += product
	}
	return sum, max(sum, -sum) <= dgLargest
}
