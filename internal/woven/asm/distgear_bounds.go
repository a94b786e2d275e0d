package asm

// This file proves how far behind its arguments a function stores. Without that, a function that
// adds to one row of a matrix may write the whole matrix, and every commit must compare all of it.
//
// The proof goes through the function once, from top to bottom, with a range for each register. It
// covers functions whose loops have no branch inside, and count a register up or down.

import (
	"math/bits"
	"slices"
	"strings"
)

const (
	// dgUnit is the denominator of dgRange.perCount.
	dgUnit = 1 << 10

	// dgMostPerCount keeps all values below 1<<60, so that no arithmetic of the function overflows.
	dgMostPerCount = 1 << 11 * dgUnit
)

// A dgRange holds the values from base + low to base + perCount×n/dgUnit + high, where n is the
// greatest count among the arguments. The zero value is the range of which nothing is known.
type dgRange struct {
	known               bool
	base                DGWords // one word, or none for 0
	low, high, perCount int64   // high and perCount are not negative
}

type dgRanges [dgRegisterCount]dgRange

func dgNewRange(base DGWords, low, high, perCount int64) dgRange {
	if max(low, -low, high) > dgLargest || perCount > dgMostPerCount {
		return dgRange{}
	}
	return dgRange{known: true, base: base, low: low, high: max(high, 0), perCount: perCount}
}

func dgExactly(n int64) dgRange { return dgNewRange(0, n, n, 0) }

func (r dgRange) isNumber() bool { return r.known && r.base == 0 }

func (r dgRange) plus(other dgRange) dgRange {
	if !r.known || !other.known || r.base != 0 && other.base != 0 {
		return dgRange{}
	}
	return dgNewRange(r.base|other.base, r.low+other.low, r.high+other.high, r.perCount+other.perCount)
}

func (r dgRange) plusConstant(n int64) dgRange {
	if !r.known {
		return r
	}
	return dgNewRange(r.base, r.low+n, r.high+n, r.perCount)
}

// times multiplies by a positive factor.
func (r dgRange) times(factor int64) dgRange {
	switch {
	case factor == 1:
		return r
	case !r.isNumber() || factor < 1:
		return dgRange{}
	}
	return dgNewRange(0, r.low*factor, r.high*factor, r.perCount*factor)
}

// over divides by a positive divisor. The upper end is rounded up.
func (r dgRange) over(divisor int64) dgRange {
	if !r.isNumber() || r.low < 0 {
		return dgRange{}
	}
	return dgNewRange(0, r.low/divisor, (r.high+divisor-1)/divisor, (r.perCount+divisor-1)/divisor)
}

func (r dgRange) or(other dgRange) dgRange {
	if !r.known || !other.known || r.base != other.base {
		return dgRange{}
	}
	return dgNewRange(r.base, min(r.low, other.low), max(r.high, other.high), max(r.perCount, other.perCount))
}

// A dgProof is the state of boundStores.
type dgProof struct {
	*dgFunction
	before  []*dgRanges // of each step that has been reached
	verdict DGVerdict
}

// boundStores reports whether it has found a bound for all stores.
func (f *dgFunction) boundStores() (DGVerdict, bool) {
	p := &dgProof{dgFunction: f, before: make([]*dgRanges, len(f.steps))}
	p.before[0] = &dgRanges{}

	loopEnds := map[int]int{}
	for i, step := range f.steps {
		if (step.effect == dgBranches || step.effect == dgJumps) && step.target <= i {
			loopEnds[step.target] = i
		}
	}

	for i := range f.steps {
		// A loop is checked even if nothing leads to its top, because a jump may lead into it.
		end, isLoop := loopEnds[i]
		if isLoop && !f.isSimpleLoop(i, end) {
			return DGVerdict{}, false
		}
		if p.before[i] == nil {
			continue
		}

		ranges := *p.before[i]
		if isLoop {
			ranges = dgInEveryRound(f.steps[i:end+1], ranges)
		}
		if !p.noteStore(&f.steps[i], &ranges) {
			return DGVerdict{}, false
		}
		p.followRanges(&f.steps[i], &ranges)
		p.passOn(i, ranges)
	}
	return p.verdict, true
}

// isSimpleLoop reports whether a loop is entered only at its top, and branches only at its end.
func (f *dgFunction) isSimpleLoop(top, end int) bool {
	for i := top; i < end; i++ {
		if f.steps[i].effect >= dgBranches || f.steps[i+1].isTarget {
			return false
		}
	}
	return true
}

// passOn gives the ranges after a step to the steps that may follow. The top of a loop has them already.
func (p *dgProof) passOn(i int, ranges dgRanges) {
	step := &p.steps[i]
	taken, notTaken := ranges, ranges
	if step.effect == dgBranches && i > 0 && !step.isTarget {
		if register, ok := p.steps[i-1].comparesWithZero(); ok && ranges[register].isNumber() && ranges[register].low == 0 {
			switch {
			case dgIsAmong(step.word, "JE JEQ JZ"):
				notTaken[register].low = 1
			case dgIsAmong(step.word, "JNE JNZ"):
				taken[register].low = 1
			}
		}
	}

	if (step.effect == dgBranches || step.effect == dgJumps) && step.target > i {
		p.reach(step.target, taken)
	}
	if step.effect != dgJumps && step.effect != dgReturns {
		p.reach(i+1, notTaken)
	}
}

func (p *dgProof) reach(i int, ranges dgRanges) {
	if known := p.before[i]; known != nil {
		for register := range ranges {
			ranges[register] = ranges[register].or(known[register])
		}
	}
	p.before[i] = &ranges
}

// comparesWithZero returns the register of which the zero flag tells after the step.
func (s *dgStep) comparesWithZero() (register int, ok bool) {
	if len(s.operands) == 0 {
		return 0, false
	}
	first, last := s.operands[0], s.destination()
	switch s.word {
	case "CMPQ":
		return first.base, first.kind == dgRegister && last.isConstant() && last.number == 0
	case "TESTQ":
		return first.base, first.kind == dgRegister && first == last
	case "SHRQ": // a shift by 0 leaves the flags as they were
		return last.base, last.kind == dgRegister && first.isConstant() && 0 < first.number && first.number < 64
	}
	return last.base, last.kind == dgRegister && dgIsAmong(s.word, "INCQ DECQ ADDQ SUBQ ANDQ")
}

func (o dgOperand) isConstant() bool { return o.kind == dgConstant && o.isExact }

// increment returns the constant that the step adds to a register.
func (s *dgStep) increment() (register int, by int64, ok bool) {
	if s.effect != dgCombines || s.destination().kind != dgRegister {
		return 0, 0, false
	}
	register, first := s.destination().base, s.operands[0]
	switch s.word {
	case "INCQ":
		return register, 1, true
	case "DECQ":
		return register, -1, true
	case "ADDQ":
		return register, first.number, first.isConstant()
	case "SUBQ":
		return register, -first.number, first.isConstant()
	}
	return 0, 0, false
}

// dgInEveryRound returns the ranges that hold at the top of a simple loop, given those before it.
func dgInEveryRound(loop []dgStep, ranges dgRanges) dgRanges {
	var strides [dgRegisterCount]int64 // what a round adds to each register
	var irregular [dgRegisterCount]bool
	for i := range loop {
		if register, by, ok := loop[i].increment(); ok {
			strides[register] += by
			continue
		}
		for _, register := range loop[i].changedRegisters() {
			irregular[register] = true
		}
	}
	for register, stride := range strides {
		if irregular[register] || max(stride, -stride) > dgLargest {
			ranges[register] = dgRange{}
		}
	}

	repeats := dgRepeats(loop, &ranges, &strides)
	for register, stride := range strides {
		if stride > 0 {
			ranges[register] = ranges[register].plus(repeats.times(stride))
		} else if stride < 0 {
			ranges[register] = dgRange{}
		}
	}
	return ranges
}

// dgRepeats returns how often a loop may jump back. A register that has a range changes in the loop
// only by its stride.
func dgRepeats(loop []dgStep, ranges *dgRanges, strides *[dgRegisterCount]int64) dgRange {
	if len(loop) < 2 {
		return dgRange{}
	}
	test, jump := &loop[len(loop)-2], loop[len(loop)-1].word
	upTo := func(r dgRange) dgRange { return dgNewRange(0, 0, r.high, r.perCount) }

	// A counter that falls. One that begins at 0 would pass it, and go round 1<<64 times.
	if counter, _, ok := test.increment(); ok && strides[counter] < 0 && ranges[counter].isNumber() {
		endsAtZero := dgIsAmong(jump, "JNE JNZ") && strides[counter] == -1 && ranges[counter].low >= 1
		if endsAtZero || dgIsAmong(jump, "JG JGT JGE") {
			return upTo(ranges[counter]).over(-strides[counter])
		}
	}

	// An index that rises to a limit.
	if test.word == "CMPQ" && dgIsAmong(jump, "JL JLT JLE") && !slices.ContainsFunc(test.operands, func(o dgOperand) bool { return o.kind != dgRegister }) {
		index, limit := test.operands[0].base, test.destination().base
		if strides[index] > 0 && strides[limit] == 0 && ranges[index].isNumber() && ranges[limit].isNumber() {
			if distance := ranges[limit].plusConstant(-ranges[index].low); distance.known {
				return upTo(distance).over(strides[index])
			}
		}
	}
	return dgRange{}
}

// noteStore widens the verdict by the step's store, and reports whether that has a bound.
func (p *dgProof) noteStore(s *dgStep, ranges *dgRanges) bool {
	if !s.hasDestination() || s.destination().kind != dgMemory {
		return true
	}
	address := ranges.ofAddress(s.destination())
	if !address.known || address.base == 0 || address.low < 0 {
		return false
	}

	v := &p.verdict
	v.Written |= address.base
	v.PerCount = max(v.PerCount, (address.perCount+dgUnit-1)/dgUnit)
	v.Extra = max(v.Extra, address.high+s.width())
	return true
}

func (ranges *dgRanges) ofAddress(o dgOperand) dgRange {
	if o.kind != dgMemory || !o.isExact || o.base == dgUntracked || o.index == dgUntracked {
		return dgRange{}
	}
	address := ranges[o.base].plusConstant(o.number)
	if o.index != dgAbsent {
		address = address.plus(ranges[o.index].times(o.scale))
	}
	return address
}

// followRanges applies a step to the registers.
func (p *dgProof) followRanges(s *dgStep, ranges *dgRanges) {
	var result dgRange
	if s.hasDestination() && s.destination().kind == dgRegister && s.effect != dgScrambles {
		result = p.resultOf(s, ranges)
	}
	for _, register := range s.changedRegisters() {
		ranges[register] = result
	}
}

func (p *dgProof) resultOf(s *dgStep, ranges *dgRanges) dgRange {
	first, old := s.operands[0], ranges[s.destination().base]
	if _, by, ok := s.increment(); ok {
		return old.plusConstant(by)
	}
	isShift := first.isConstant() && 0 <= first.number && first.number < 30

	switch {
	case len(s.operands) != 2:
	case s.clearsRegister():
		return dgExactly(0)
	case s.word == "MOVQ", s.word == "MOVL" && first.isConstant() && first.number >= 0:
		return p.rangeOfValue(first, ranges)
	case s.word == "LEAQ":
		return ranges.ofAddress(first)
	case s.word == "ADDQ":
		return old.plus(p.rangeOfValue(first, ranges))
	case strings.HasPrefix(s.word, "CMOVQ"):
		return old.or(p.rangeOfValue(first, ranges))
	case s.word == "SHLQ" && isShift:
		return old.times(1 << first.number)
	case s.word == "SHRQ" && isShift:
		return old.over(1 << first.number)
	case s.word == "ANDQ" && first.isConstant() && first.number >= 0:
		return dgNewRange(0, 0, first.number, 0)
	case s.word == "ANDQ" && old.isNumber() && old.low >= 0:
		return dgNewRange(0, 0, old.high, old.perCount)
	}
	return dgRange{}
}

func (p *dgProof) rangeOfValue(o dgOperand, ranges *dgRanges) dgRange {
	switch {
	case o.isConstant():
		return dgExactly(o.number)
	case o.kind == dgRegister:
		return ranges[o.base]
	case o.kind != dgArgument || bits.OnesCount64(uint64(o.words(8))) != 1 || o.words(8)&p.overwritten != 0:
		return dgRange{}
	case strings.HasSuffix(o.name, "_len"):
		// The name is only a hint. The compiler, which knows the types, checks that this is a length.
		p.verdict.Counts |= o.words(8)
		return dgNewRange(0, 0, 0, dgUnit)
	}
	return dgNewRange(o.words(8), 0, 0, 0)
}
