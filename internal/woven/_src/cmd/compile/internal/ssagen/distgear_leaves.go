package ssagen

// This file uses the assembler's verdicts, to announce less and to do so without a call. A leaf is
// assembly that runs no other code; runtime/distgear_leaves.go explains its barrier.

import (
	"math/bits"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/ssa"
	"cmd/compile/internal/staticdata"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
)

// A dgArgument is an argument of assembly, with what the assembler has found out about it.
type dgArgument struct {
	ir.Node
	isWritten bool // assembly may store through it
	isCount   bool // it is a slice, on whose length the bound of the stores depends
}

// dgJudgeArguments applies the verdict to the arguments. It takes the bound out of the verdict unless
// all that the assembler took for lengths are lengths.
func dgJudgeArguments(n *ir.CallExpr, verdict *staticdata.DGLeaf) (arguments []dgArgument) {
	var offset int64
	counts := verdict.Counts
	for i, node := range n.Args {
		t := n.Fun.Type().Param(i).Type
		offset = types.RoundUp(offset, t.Alignment())
		first, last := offset/8, (offset+t.Size()-1)/8
		offset += t.Size()

		a := dgArgument{Node: node}
		if t.IsSlice() {
			last = first // its length and capacity are no addresses
			if a.isCount = t.Elem().Size() > 0 && counts>>(first+1)&1 != 0; a.isCount {
				counts &^= 1 << (first + 1)
			}
		}
		for word := first; word <= last && !a.isWritten; word++ {
			a.isWritten = verdict.Written>>min(word, 63)&1 != 0
		}
		arguments = append(arguments, a)
	}

	// Otherwise the proof is void, also of which argument is the base of a store.
	if bits.OnesCount64(counts) > 0 {
		verdict.Extra = 0
		for i := range arguments {
			arguments[i].isWritten = true
		}
	}
	return arguments
}

// dgBound returns the most bytes that a leaf writes behind an argument.
func (s *state) dgBound(verdict staticdata.DGLeaf, arguments []dgArgument) *ssa.Value {
	word := types.Types[types.TUINTPTR]
	count := s.constInt(word, 0)
	for _, a := range arguments {
		if a.isCount {
			length := s.newValue1(ssa.OpSliceLen, types.Types[types.TINT], s.expr(a.Node))
			count = s.newValue3(ssa.OpCondSelect, word, length, count, s.newValue2(ssa.OpLess64U, types.Types[types.TBOOL], count, length))
		}
	}
	return s.newValue2(ssa.OpAdd64, word, s.newValue2(ssa.OpMul64, word, count, s.constInt(word, verdict.PerCount)), s.constInt(word, verdict.Extra))
}

// A dgWrite is memory without pointers that assembly may write. A size of -1 stands for the object.
type dgWrite struct{ start, size *ssa.Value }

// dgBeginLeaf emits
//
//	g.dg.leafWrites, g.dg.leafCount = writes, len(writes)
//	if dgCards[card of any start] != dgPrivate {
//		dgAnnounceLeaf()
//	}
func (s *state) dgBeginLeaf(writes []dgWrite) {
	u8, u32, word := types.Types[types.TUINT8], types.Types[types.TUINT32], types.Types[types.TUINTPTR]
	bytePointer := s.f.Config.Types.BytePtr

	starts := make([]*ssa.Value, len(writes))
	for i, w := range writes {
		starts[i] = s.newValue2(ssa.OpConvert, word, w.start, s.mem())
		s.store(word, s.dgFieldOfG(word, dgLeafOffset+16*int64(i)), starts[i])
		s.store(word, s.dgFieldOfG(word, dgLeafOffset+16*int64(i)+8), w.size)
	}
	s.store(u8, s.dgFieldOfG(u8, dgLeafCountOffset), s.constInt8(u8, int8(len(writes))))

	// The cards are read after the stores, so a cool-down that the test misses finds the writes.
	cards := s.entryNewValue1A(ssa.OpAddr, bytePointer, base.PkgLinksym("runtime", "dgCards", obj.ABI0), s.sb)
	states := s.constInt8(u8, 0)
	for _, start := range starts {
		card := s.newValue2(ssa.OpRsh32Ux64, u32, s.newValue1(ssa.OpTrunc64to32, u32, start), s.constInt64(types.Types[types.TUINT64], dgCardShift))
		state := s.rawLoad(u8, s.newValue2(ssa.OpAddPtr, bytePointer, cards, s.newValue1(ssa.OpZeroExt32to64, word, card)))
		states = s.newValue2(ssa.OpOr8, u8, states, state)
	}
	s.dgRarely(s.newValue2(ssa.OpNeq8, types.Types[types.TBOOL], states, s.constInt8(u8, 0)), func() { s.dgCall("dgAnnounceLeaf") })
}

// dgEndLeaf ends what dgBeginLeaf has begun.
func (s *state) dgEndLeaf() {
	u8 := types.Types[types.TUINT8]
	s.store(u8, s.dgFieldOfG(u8, dgLeafCountOffset), s.constInt8(u8, 0))
}

func (s *state) dgFieldOfG(t *types.Type, offset int64) *ssa.Value {
	return s.newValue1I(ssa.OpOffPtr, types.NewPtr(t), offset, s.newValue1(ssa.OpGetG, s.f.Config.Types.BytePtr, s.mem()))
}
