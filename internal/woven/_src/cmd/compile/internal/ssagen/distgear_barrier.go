package ssagen

// This file puts a barrier at every write to memory that another process may have a copy of.
// runtime/distgear_barrier.go explains the barrier.

import (
	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/reflectdata"
	"cmd/compile/internal/ssa"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
)

// The runtime has the same constants.
const (
	dgCardShift   = 9
	dgSmallWrite  = 64
	dgCardOffset  = 56 // of g.dg.card
	dgLevelOffset = 60 // of g.dg.level
	dgDepthOffset = 62 // of g.dg.unseenDepth
)

func dgRuntimeFunc(name string) *obj.LSym { return base.PkgLinksym("runtime", name, obj.ABIInternal) }

// dgHasBarriers reports whether the function gets barriers. Those of the standard library that
// must not grow the stack, as between fork and exec, get none.
func (s *state) dgHasBarriers() bool {
	return reflectdata.DGBarriers() && !s.curfn.ABIWrapper() && !(base.Flag.Std && s.curfn.Pragma&(ir.Nosplit|ir.Norace) != 0)
}

func (s *state) dgNeedsBarrier(t *types.Type, address *ssa.Value) bool {
	object := dgObjectOf(address)
	return s.dgHasBarriers() && t.Size() > 0 && !ssa.IsStackAddr(object) && !s.dgIsFresh(object)
}

// dgObjectOf returns the pointer from which an address was computed.
func dgObjectOf(address *ssa.Value) *ssa.Value {
	for {
		switch address.Op {
		case ssa.OpOffPtr, ssa.OpAddPtr, ssa.OpPtrIndex, ssa.OpCopy, ssa.OpNilCheck:
			address = address.Args[0]
		default:
			return address
		}
	}
}

// dgIsFresh reports whether the object was allocated just now and only written to since, so that
// nothing else can point to it.
func (s *state) dgIsFresh(object *ssa.Value) bool {
	if object.Op != ssa.OpSelectN {
		return false
	}
	allocation := object.Args[0]
	if aux, ok := allocation.Aux.(*ssa.AuxCall); !ok || aux.Fn != ir.Syms.Newobject {
		return false
	}

	memory := s.mem()
	for range 100 {
		switch memory.Op {
		case ssa.OpSelectN:
			return memory.Args[0] == allocation
		case ssa.OpStore, ssa.OpZero, ssa.OpMove:
			if written := dgObjectOf(memory.Args[0]); written != object && !ssa.IsStackAddr(written) {
				return false
			}
		case ssa.OpVarDef:
		default:
			return false
		}
		memory = memory.MemoryArg()
	}
	return false
}

// dgBeforeStore emits the barrier for a value that fits into registers:
//
//	g.dg.card = uint32(address) >> dgCardShift
//	if dgCards[g.dg.card] > g.dg.level {
//		dgBeforeStore(address, size)
//	}
func (s *state) dgBeforeStore(t *types.Type, address *ssa.Value) {
	if !s.dgNeedsBarrier(t, address) {
		return
	}
	u8, u32, word := types.Types[types.TUINT8], types.Types[types.TUINT32], types.Types[types.TUINTPTR]
	bytePointer := s.f.Config.Types.BytePtr

	number := s.newValue2(ssa.OpConvert, word, address, s.mem())
	card := s.newValue2(ssa.OpRsh32Ux64, u32, s.newValue1(ssa.OpTrunc64to32, u32, number), s.constInt64(types.Types[types.TUINT64], dgCardShift))
	g := s.newValue1(ssa.OpGetG, bytePointer, s.mem())
	s.store(u32, s.newValue1I(ssa.OpOffPtr, s.f.Config.Types.UInt32Ptr, dgCardOffset, g), card)

	cards := s.entryNewValue1A(ssa.OpAddr, bytePointer, base.PkgLinksym("runtime", "dgCards", obj.ABI0), s.sb)
	cardState := s.rawLoad(u8, s.newValue2(ssa.OpAddPtr, bytePointer, cards, s.newValue1(ssa.OpZeroExt32to64, word, card)))
	level := s.rawLoad(u8, s.newValue1I(ssa.OpOffPtr, bytePointer, dgLevelOffset, g))
	exceeds := s.newValue2(ssa.OpLess8U, types.Types[types.TBOOL], level, cardState)

	slow, done := s.f.NewBlock(ssa.BlockPlain), s.f.NewBlock(ssa.BlockPlain)
	test := s.endBlock()
	test.Kind, test.Likely = ssa.BlockIf, ssa.BranchUnlikely
	test.SetControl(exceeds)
	test.AddEdgeTo(slow)
	test.AddEdgeTo(done)

	s.startBlock(slow)
	s.dgCall("dgBeforeStore", address, s.dgSize(t))
	s.endBlock().AddEdgeTo(done)
	s.startBlock(done)
}

func (s *state) dgSize(t *types.Type) *ssa.Value {
	return s.constInt(types.Types[types.TUINTPTR], t.Size())
}

// dgCall calls the runtime without hiding the results of the last call from the statements after it.
func (s *state) dgCall(name string, args ...*ssa.Value) {
	last := s.prevCall
	s.rtcall(dgRuntimeFunc(name), true, nil, args...)
	s.prevCall = last
}

// dgStore stores a part of a slice's header, for an append in place.
func (s *state) dgStore(t *types.Type, address, value *ssa.Value) {
	s.dgBeforeStore(t, address)
	s.store(t, address, value)
}

// dgAround emits a write of any size with its barriers.
func (s *state) dgAround(t *types.Type, address *ssa.Value, write func()) {
	if t.Size() <= dgSmallWrite || !s.dgNeedsBarrier(t, address) {
		s.dgBeforeStore(t, address)
		write()
		return
	}
	s.dgCall("dgBeforeRange", address, s.dgSize(t))
	write()
	s.dgCall("DGAfterRange", address, s.dgSize(t))
}

func (s *state) zero(t *types.Type, dst *ssa.Value) {
	s.dgAround(t, dst, func() { s.zeroNative(t, dst) })
}

func (s *state) moveWhichMayOverlap(t *types.Type, dst, src *ssa.Value, mayOverlap bool) {
	// The barrier's call would overwrite the result of another call.
	if op := dgObjectOf(src).Op; (op == ssa.OpSelectNAddr || op == ssa.OpSP) && s.dgNeedsBarrier(t, dst) {
		_, saved := s.temp(s.peekPos(), t)
		s.moveWhichMayOverlapNative(t, saved, src, false)
		src = saved
	}
	s.dgAround(t, dst, func() { s.moveWhichMayOverlapNative(t, dst, src, mayOverlap) })
}
