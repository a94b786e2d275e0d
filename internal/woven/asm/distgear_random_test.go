package asm

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// Whatever a random function writes, with whatever arguments, lies within its verdict.
func TestJudge_CoversEveryStore(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	functions := testkit.Sized(6000, 30_000)
	var narrowed, bounded, boundedLoops int

	for range functions {
		f := drawFunction(random)
		verdict, isLeaf := DGJudge(frameBytes, f.lines())
		if !isLeaf {
			t.Fatalf("%v: it is no leaf", f)
		}
		if verdict.Written == DGAnything {
			continue
		}

		mostStores := 0
		for range 8 {
			arguments := drawArguments(random)
			stores, err := checkStores(random, f, arguments, verdict)
			if err != nil {
				t.Fatalf("%v\nwith the arguments %#x %v\nand its verdict is %+v", f, arguments, err, verdict)
			}
			mostStores = max(mostStores, stores)
		}

		switch {
		case mostStores == 0:
		case verdict.Extra == 0:
			narrowed++
		case mostStores < 8:
			bounded++
		default:
			boundedLoops++
		}
	}

	// An analysis that proved nothing would pass all of the above.
	t.Logf("of %d functions, %d store without a bound, %d a few times within one, and %d often", functions, narrowed, bounded, boundedLoops)
	if min(narrowed, bounded, boundedLoops) < functions/12 {
		t.Error("too few verdicts were put to the test")
	}
}

// The words of the arguments, by what they hold.
var (
	pointerWords = []argument{0, 3, 6, 8}
	lengthWords  = []argument{1, 4}
	numberWords  = []argument{2, 5, 7}
)

// objectReach is the distance from a pointer within which a store belongs to its object. Objects lie
// at random addresses, so no arithmetic leads from one to another by chance.
const objectReach = 1 << 16

// hiddenObject is the address of an object to which only memory and the caller's registers point.
const hiddenObject = 0x6d3a_91c4_7000

func drawArguments(random *rand.Rand) (arguments [argumentCount]uint64) {
	for word := range arguments {
		arguments[word] = random.Uint64N(oneOf[uint64](random, 2, 5, 20, 70))
	}
	for _, word := range pointerWords {
		arguments[word] = uint64(word+1)<<43 + random.Uint64N(1<<42)
	}
	return arguments
}

// checkStores runs a function. It returns the number of its stores, and an error for the first that the
// verdict does not cover.
func checkStores(random *rand.Rand, f function, arguments [argumentCount]uint64, verdict DGVerdict) (stores int, err error) {
	m := &machine{zero: random.IntN(2) == 0, sign: random.IntN(2) == 0, vector: hiddenObject}
	m.load = func() uint64 { return oneOf(random, hiddenObject, arguments[random.IntN(argumentCount)]) }
	m.store = func(address, size uint64) {
		if stores++; err == nil && !covers(verdict, &arguments, address, size) {
			err = fmt.Errorf("writes %d bytes at %#x", size, address)
		}
	}

	for r := range m.registers {
		m.registers[r] = m.load()
	}
	for offset := 0; offset < argumentsAt; offset += 8 {
		binary.LittleEndian.PutUint64(m.stack[offset:], m.load())
	}
	for word, value := range arguments {
		binary.LittleEndian.PutUint64(m.stack[argumentsAt+8*word:], value)
	}

	m.run(f, 500)
	return stores, err
}

// covers reports whether a store keeps the promise in the comments of DGVerdict.
func covers(verdict DGVerdict, arguments *[argumentCount]uint64, address, size uint64) bool {
	if verdict.Extra == 0 {
		isIn := func(object uint64) bool { return address-object+objectReach < 2*objectReach }
		for _, word := range pointerWords {
			if isIn(arguments[word]) {
				return verdict.Written>>word&1 != 0
			}
		}
		return verdict.Written != 0 && !isIn(hiddenObject)
	}

	var count uint64
	for word, value := range arguments {
		if verdict.Counts>>word&1 != 0 {
			count = max(count, value)
		}
	}
	bound := uint64(verdict.PerCount)*count + uint64(verdict.Extra)
	for word, start := range arguments {
		if verdict.Written>>word&1 != 0 && address-start < bound && address-start+size <= bound {
			return true
		}
	}
	return false
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// A generator writes functions as people do, and then gets details wrong. Instructions that are drawn
// blindly would hardly ever have a bound, and the faults of a proof lie next to what it rightly accepts.
type generator struct {
	*rand.Rand
	function
	slips int // of a hundred choices, so many are arbitrary
}

func drawFunction(random *rand.Rand) function {
	g := &generator{Rand: random, slips: oneOf(random, 0, 3, 10)}
	g.emit("MOVQ", g.argument(pointerWords[:3]), si)
	g.emit("MOVQ", g.argument(pointerWords[:3]), di)
	g.emit("MOVQ", g.argument(lengthWords), cx)
	g.emit("MOVQ", g.argument(lengthWords), dx)
	g.emit(oneOf(random, "XORL", "XORQ"), bx, bx)

	for range g.IntN(3) {
		g.step()
	}
	for range oneOf(random, 1, 1, 2) {
		oneOf(random, g.store, g.branch, g.countDown, g.countDown, g.countUp, g.countUp)()
	}
	g.emit("RET")

	if g.slip() { // a jump to anywhere, also into a loop
		if in := &g.function[g.IntN(len(g.function))]; in.word[0] == 'J' {
			in.target = g.IntN(len(g.function))
		}
	}
	return slices.Clip(g.function)
}

func (g *generator) emit(word string, operands ...fmt.Stringer) {
	g.function = append(g.function, instruction{word: word, operands: operands})
}

func (g *generator) slip() bool { return g.IntN(100) < g.slips }

func (g *generator) word(usual ...string) string { return oneOf(g.Rand, usual...) }

func (g *generator) constant(usual ...constant) constant {
	if g.slip() {
		return oneOf[constant](g.Rand, 0, 1, -1, -8, 3, 29, 64, 1<<30, -1<<31)
	}
	return oneOf(g.Rand, usual...)
}

func (g *generator) register(usual ...register) register {
	if len(usual) == 0 || g.slip() {
		return register(g.IntN(int(registerCount)))
	}
	return oneOf(g.Rand, usual...)
}

func (g *generator) pointer() register { return g.register(di, di, si) }
func (g *generator) number() register  { return g.register(cx, cx, dx, bx) }

func (g *generator) argument(usual []argument) argument {
	if g.slip() {
		return argument(g.IntN(argumentCount))
	}
	return oneOf(g.Rand, usual...)
}

func (g *generator) memory() memory {
	at := memory{base: g.pointer(), offset: int64(g.constant(0, 0, 0, 8, 24))}
	if g.IntN(2) == 0 {
		at.index, at.scale = g.register(bx, bx, cx, dx), 1<<g.IntN(4)
	}
	return at
}

func (g *generator) jump(target int, usual ...string) {
	if len(usual) == 0 || g.slip() {
		usual = []string{"JMP", "JE", "JEQ", "JZ", "JNE", "JNZ", "JL", "JLE", "JG", "JGE", "JCS", "JCC", "JHI"}
	}
	g.function = append(g.function, instruction{word: g.word(usual...), target: target})
}

// skip emits a jump over what body emits.
func (g *generator) skip(body func(), usual ...string) {
	from := len(g.function)
	g.jump(0, usual...)
	body()
	g.function[from].target = len(g.function)
}

func (g *generator) store() {
	switch n := g.IntN(8); n {
	case 0, 1, 2:
		g.emit([]string{"MOVOU", "VMOVDQU", "VMOVDQU64"}[n], vector(16<<n), g.memory())
	case 3:
		g.emit(g.word("INCQ", "NOTQ"), g.memory())
	default:
		g.emit(g.word("MOVQ", "MOVQ", "MOVQ", "ADDQ", "MOVL", "MOVB"), ax, g.memory())
	}
}

// step emits arithmetic that the analysis can follow, or sometimes something else.
func (g *generator) step() {
	switch g.IntN(15) {
	case 0:
		g.emit(g.word("ADDQ", "SUBQ"), g.constant(1, 2, 8), g.number())
	case 1:
		g.emit(g.word("INCQ", "DECQ"), g.number())
	case 2, 3:
		g.emit(g.word("SHLQ", "SHRQ", "SHRQ"), g.constant(0, 1, 2, 3), g.number())
	case 4:
		number := g.number()
		if g.IntN(2) == 0 {
			g.emit("ADDQ", g.constant(3, -1), number)
		}
		g.emit("ANDQ", g.constant(3, 7, -2, -4), number)
	case 5:
		g.emit(g.word("MOVQ", "MOVL"), g.constant(0, 1, 5, 16, -1), g.number())
	case 6:
		g.emit(g.word("MOVQ", "ADDQ", "ANDQ"), g.number(), g.number())
	case 7:
		g.emit("ADDQ", oneOf[fmt.Stringer](g.Rand, g.number(), g.constant(8, 32), g.argument(lengthWords)), g.pointer())
	case 8:
		g.emit("LEAQ", g.memory(), g.pointer())
	case 9:
		g.emit("LEAQ", memory{int64(g.constant(0, 3, -1)), g.number(), g.number(), 1 << g.IntN(3)}, g.number())
	case 10:
		draw := oneOf(g.Rand, g.number, g.number, g.pointer)
		g.emit("CMPQ", g.number(), g.number())
		g.emit(g.word("CMOVQEQ", "CMOVQNE", "CMOVQLT", "CMOVQGT"), draw(), draw())
	case 11:
		g.emit("MOVQ", g.pointer(), g.pointer())
	default:
		g.oddStep()
	}
}

// oddStep emits what must make the analysis forget something.
func (g *generator) oddStep() {
	switch g.IntN(13) {
	case 0:
		g.emit("XCHGQ", g.register(), g.pointer())
	case 1, 2:
		place := oneOf[fmt.Stringer](g.Rand, slot(0), local(-8), g.argument(pointerWords), g.argument(lengthWords), vector(16))
		g.emit("MOVQ", g.register(si, di, ax), place)
		g.emit("MOVQ", place, g.register(si, di, cx))
	case 3: // these reach an argument by another name
		word := argument(g.IntN(argumentCount))
		if offset := 8 * int(word); word > 0 && g.IntN(3) == 0 {
			g.emit("MOVOU", vector(16), word-1)
		} else {
			g.emit("MOVQ", g.register(), oneOf[fmt.Stringer](g.Rand, slot(argumentsAt+offset), local(argumentsAt-frameBytes+offset)))
		}
		g.emit("MOVQ", word, g.register(di, cx))
	case 4:
		g.emit("LEAQ", argument(0), r8)
		g.emit("MOVQ", g.register(), memory{base: r8})
		g.emit("MOVQ", argument(0), g.pointer())
	case 5:
		if g.IntN(2) == 0 {
			g.emit("REP")
		}
		g.emit(g.word("STOSB", "STOSQ", "MOVSB", "MOVSQ"))
	case 6:
		g.emit(g.word("MOVQ", "ADDQ"), oneOf[fmt.Stringer](g.Rand, g.memory(), g.argument(numberWords), argument(8)), g.register())
	case 7:
		g.emit("MULQ", g.register())
	case 8:
		g.emit("MULXQ", g.register(), g.register(), g.register())
	case 9:
		g.emit(g.word("NEGQ", "NOTQ"), g.register())
	case 10: // the rest of the register stays
		g.emit("MOVB", g.number(), g.pointer())
	default:
		words := []string{"MOVQ", "MOVL", "MOVB", "MOVBQZX", "MOVLQSX", "ADDQ", "ADDL", "SUBQ", "IMULQ", "ORQ", "XORQ", "XORL"}
		g.emit(g.word(words...), g.register(), g.register())
	}
}

// test sets the flags by a register.
func (g *generator) test(r register) {
	switch g.IntN(6) {
	case 0, 1:
		g.emit("TESTQ", g.register(r, r, r, dx), r)
	case 2, 3:
		g.emit("CMPQ", r, g.constant(0, 0, 0, 1))
	case 4:
		g.emit(g.word("SHRQ", "SHRQ", "SARQ"), g.constant(0, 1, 2), r)
	default:
		g.emit(g.word("ANDQ", "ADDQ", "SUBQ"), g.constant(1, 7), r)
	}
}

func (g *generator) branch() {
	g.test(g.number())
	g.skip(oneOf(g.Rand, g.step, g.step, g.store))
	g.store()
}

// body emits the inside of a loop.
func (g *generator) body() {
	parts := []func(){g.store, func() { g.emit("ADDQ", g.constant(1, 8, 8, 16, 64), g.pointer()) }}
	if g.IntN(4) == 0 {
		parts = append(parts, g.step)
	}
	if g.slip() {
		parts = append(parts, oneOf(g.Rand, g.branch, g.countDown))
	}

	g.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	for _, part := range parts {
		part()
	}
}

func (g *generator) countDown() {
	counter := g.register(cx, cx, dx)
	var top int
	loop := func() {
		top = len(g.function)
		g.body()
		if g.slip() { // a round that is not counted
			g.jump(top)
		}
		if g.IntN(2) == 0 {
			g.emit("DECQ", counter)
		} else {
			g.emit("SUBQ", g.constant(1, 2, 3, 4), counter)
		}
		g.jump(top, "JNE", "JNZ", "JG", "JGT", "JGE")
	}

	switch g.IntN(10) {
	case 0, 1:
		loop()
	case 2: // the test jumps to the loop
		g.test(counter)
		g.skip(func() { g.emit("RET") }, "JNE", "JNZ")
		loop()
	case 3: // another way leads between the test and its jump
		g.test(g.number())
		g.skip(func() { g.test(counter) })
		g.skip(loop, "JZ")
	case 4: // the loop is entered behind its top
		from := len(g.function)
		g.jump(0, "JMP")
		loop()
		g.function[from].target = top + 1
	default:
		g.test(counter)
		g.skip(loop, "JE", "JEQ", "JZ")
	}
}

func (g *generator) countUp() {
	index, limit, top := g.register(bx), g.register(cx, dx), len(g.function)
	g.body()
	if g.IntN(2) == 0 {
		g.emit("INCQ", index)
	} else {
		g.emit("ADDQ", g.constant(1, 2, 3, 8), index)
	}
	g.emit("CMPQ", index, limit)
	g.jump(top, "JL", "JLT", "JLE", "JLE", "JNE")
}
