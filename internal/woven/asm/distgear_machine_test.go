package asm

// This file is a small amd64, on which the tests run what the analysis has judged. It shares no code
// with the analysis: an instruction is a structure here, and the analysis gets its text.

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"strings"
)

type register int

const (
	ax register = iota
	bx
	cx
	dx
	si
	di
	r8
	registerCount
)

// The stack has the frame, the caller's BP, the return address and the arguments, in that order.
const (
	frameBytes    = 16
	argumentsAt   = frameBytes + 16
	argumentCount = 9
	stackAddress  = 0x7ff0_0000_0000
)

// An operand is one of these types, or a register.
type (
	constant int64
	vector   int // its bytes
	argument int // the number of a word
	slot     int // an offset from the processor's SP
	local    int // an offset from the top of the frame
	memory   struct {
		offset      int64
		base, index register
		scale       int64 // 0 without an index
	}
)

// The arguments are two slices, a pointer, a number, and a pointer that is named like a length.
var argumentNames = [argumentCount]string{"x_base", "x_len", "x_cap", "y_base", "y_len", "y_cap", "p", "n", "out_len"}

func (r register) String() string { return [...]string{"AX", "BX", "CX", "DX", "SI", "DI", "R8"}[r] }
func (c constant) String() string { return fmt.Sprint("$", int64(c)) }
func (v vector) String() string   { return map[vector]string{16: "X0", 32: "Y0", 64: "Z0"}[v] }
func (a argument) String() string { return fmt.Sprintf("%s+%d(FP)", argumentNames[a], 8*int(a)) }
func (s slot) String() string     { return fmt.Sprintf("%d(SP)", int(s)) }
func (l local) String() string    { return fmt.Sprintf("spill%+d(SP)", int(l)) }

func (m memory) String() string {
	text := fmt.Sprintf("(%v)", m.base)
	switch {
	case m.offset > 8 && m.offset%8 == 0: // as a macro writes it
		text = fmt.Sprintf("(%d*8+8)", m.offset/8-1) + text
	case m.offset != 0:
		text = fmt.Sprint(m.offset) + text
	}
	if m.scale != 0 {
		text += fmt.Sprintf("(%v*%d)", m.index, m.scale)
	}
	return text
}

// An instruction that jumps has no operands.
type instruction struct {
	word     string
	operands []fmt.Stringer
	target   int
}

type function []instruction

func (f function) lines() []DGLine {
	lines := make([]DGLine, len(f))
	for i, in := range f {
		lines[i].Word = in.word
		for _, o := range in.operands {
			lines[i].Operands = append(lines[i].Operands, o.String())
		}
		if in.word[0] == 'J' {
			lines[i].Operands = []string{fmt.Sprint("at", in.target)}
			lines[in.target].Labels = lines[i].Operands
		}
	}
	return lines
}

// String returns the text that linesOf reads.
func (f function) String() string {
	var texts []string
	for _, line := range f.lines() {
		texts = append(texts, strings.Join(append(line.Labels, line.Word), ": ")+" "+strings.Join(line.Operands, ", "))
	}
	return strings.Join(texts, "; ")
}

type machine struct {
	registers                   [registerCount]uint64
	vector                      uint64 // the lowest word of X0
	zero, sign, overflow, carry bool
	stack                       [argumentsAt + 8*argumentCount]byte

	// Memory outside the stack is not kept, because other goroutines may change it at any time.
	load  func() uint64
	store func(address, size uint64)
}

// run executes a function until it returns, but no more than so many instructions.
func (m *machine) run(f function, fuel int) {
	for next := 0; fuel > 0 && f[next].word != "RET"; fuel-- {
		in := &f[next]
		next++
		switch {
		case in.word[0] == 'J':
			if m.holds(in.word[1:]) {
				next = in.target
			}
		case in.word == "REP":
			if m.registers[cx] == 0 {
				next++
				continue
			}
			m.execute(&f[next])
			m.registers[cx]--
			next--
		default:
			m.execute(in)
		}
	}
}

func (m *machine) holds(condition string) bool {
	less := m.sign != m.overflow
	switch condition {
	case "MP":
		return true
	case "E", "EQ", "Z":
		return m.zero
	case "NE", "NZ":
		return !m.zero
	case "L", "LT":
		return less
	case "LE":
		return less || m.zero
	case "G", "GT":
		return !less && !m.zero
	case "GE":
		return !less
	case "CS":
		return m.carry
	case "CC":
		return !m.carry
	case "HI":
		return !m.carry && !m.zero
	}
	panic("unknown condition " + condition)
}

func (m *machine) execute(in *instruction) {
	if len(in.operands) == 0 {
		m.executeString(in.word)
		return
	}

	first, last := in.operands[0], in.operands[len(in.operands)-1]
	a, b := m.read(first), m.read(last)
	switch in.word {
	case "MOVQ":
		m.write(last, a, 8)
	case "MOVL":
		m.write(last, uint64(uint32(a)), 4)
	case "MOVB":
		m.write(last, a, 1)
	case "MOVBQZX":
		m.write(last, uint64(uint8(a)), 8)
	case "MOVLQSX":
		m.write(last, uint64(int32(a)), 8)
	case "MOVOU", "VMOVDQU", "VMOVDQU64":
		m.write(last, a, uint64(first.(vector)))
	case "LEAQ":
		m.write(last, m.address(first), 8)
	case "XCHGQ":
		m.write(last, a, 8)
		m.write(first, b, 8)
	case "CMOVQEQ", "CMOVQNE", "CMOVQLT", "CMOVQGT":
		if m.holds(in.word[len("CMOVQ"):]) {
			m.write(last, a, 8)
		}
	case "CMPQ":
		m.subtract(a, b)
	case "TESTQ":
		m.logical(a & b)
	case "MULQ":
		m.registers[dx], m.registers[ax] = bits.Mul64(m.registers[ax], a)
	case "MULXQ":
		high, low := bits.Mul64(m.registers[dx], a)
		m.write(in.operands[1], low, 8)
		m.write(last, high, 8)
	case "XORL":
		m.write(last, m.logical(uint64(uint32(a^b))), 4)
	case "ADDL":
		m.write(last, m.add(a<<32, b<<32)>>32, 4)
	default:
		m.write(last, m.compute(in.word, a, b), 8)
	}
}

// compute returns the new value of the last operand, which has been b, and sets the flags.
func (m *machine) compute(word string, a, b uint64) (result uint64) {
	carry := m.carry
	switch word {
	case "ADDQ":
		return m.add(b, a)
	case "SUBQ":
		return m.subtract(b, a)
	case "NEGQ":
		return m.subtract(0, b)
	case "INCQ":
		result = m.add(b, 1)
		m.carry = carry
		return result
	case "DECQ":
		result = m.subtract(b, 1)
		m.carry = carry
		return result
	case "ANDQ":
		return m.logical(a & b)
	case "ORQ":
		return m.logical(a | b)
	case "XORQ":
		return m.logical(a ^ b)
	case "NOTQ":
		return ^b
	case "IMULQ":
		return a * b
	case "SHLQ":
		result, carry = b<<(a%64), b>>(64-a%64)&1 != 0
	case "SHRQ":
		result, carry = b>>(a%64), b>>(a%64-1)&1 != 0
	case "SARQ":
		result, carry = uint64(int64(b)>>(a%64)), b>>(a%64-1)&1 != 0
	default:
		panic("unknown instruction " + word)
	}

	if a%64 != 0 { // a shift by 0 leaves the flags
		m.logical(result)
		m.carry = carry
	}
	return result
}

func (m *machine) executeString(word string) {
	size := map[byte]uint64{'B': 1, 'Q': 8}[word[4]]
	value := m.registers[ax]
	if strings.HasPrefix(word, "MOVS") {
		value = m.read(memory{base: si})
		m.registers[si] += size
	}
	m.write(memory{base: di}, value, size)
	m.registers[di] += size
}

func (m *machine) logical(result uint64) uint64 {
	m.zero, m.sign, m.overflow, m.carry = result == 0, int64(result) < 0, false, false
	return result
}

func (m *machine) add(a, b uint64) uint64 {
	sum := m.logical(a + b)
	m.carry, m.overflow = sum < a, int64((a^sum)&(b^sum)) < 0
	return sum
}

func (m *machine) subtract(a, b uint64) uint64 {
	difference := m.logical(a - b)
	m.carry, m.overflow = a < b, int64((a^b)&(a^difference)) < 0
	return difference
}

func (m *machine) address(o fmt.Stringer) uint64 {
	switch o := o.(type) {
	case argument:
		return stackAddress + argumentsAt + 8*uint64(o)
	case slot:
		return stackAddress + uint64(o)
	case local:
		return stackAddress + frameBytes + uint64(o)
	}
	at := o.(memory)
	return m.registers[at.base] + m.registers[at.index]*uint64(at.scale) + uint64(at.offset)
}

// onStack returns the stack from an address on, or nil if that is no address of a word in it.
func (m *machine) onStack(address uint64) []byte {
	if offset := address - stackAddress; offset <= uint64(len(m.stack)-8) {
		return m.stack[offset:]
	}
	return nil
}

func (m *machine) read(o fmt.Stringer) uint64 {
	switch o := o.(type) {
	case constant:
		return uint64(o)
	case register:
		return m.registers[o]
	case vector:
		return m.vector
	}
	if stack := m.onStack(m.address(o)); stack != nil {
		return binary.LittleEndian.Uint64(stack)
	}
	return m.load()
}

func (m *machine) write(o fmt.Stringer, value, size uint64) {
	switch o := o.(type) {
	case register:
		if size == 1 {
			value = m.registers[o]&^0xff | value&0xff
		}
		m.registers[o] = value
		return
	case vector:
		m.vector = value
		return
	}

	address := m.address(o)
	stack := m.onStack(address)
	if stack == nil {
		m.store(address, size)
		return
	}
	for i := range min(int(size), len(stack)) {
		stack[i] = byte(value >> (i % 8 * 8))
	}
}
