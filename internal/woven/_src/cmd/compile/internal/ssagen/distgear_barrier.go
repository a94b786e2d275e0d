package ssagen

// This file puts barriers around each large write to memory that another process may have a copy
// of. runtime/distgear_ranges.go explains them. Small writes get theirs later, in ssa/distgear.go.

import (
	"cmd/compile/internal/base"
	"cmd/compile/internal/ssa"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
)

// The runtime has the same constants.
const (
	dgCardShift       = 9
	dgStopsOffset     = 56 // of g.dg.stopsAt
	dgLeafCountOffset = 57 // of g.dg.leafCount
	dgDepthOffset     = 58 // of g.dg.unseenDepth
	dgStoreOffset     = 64 // of g.dg.store
	dgLeafOffset      = 80 // of g.dg.leafWrites
	dgMostLeafWrites  = 4
)

func dgRuntimeFunc(name string) *obj.LSym { return base.PkgLinksym("runtime", name, obj.ABIInternal) }

func (s *state) dgHasBarriers() bool { return ssa.DGHasBarriers(s.curfn) }

func (s *state) dgIsLargeWrite(t *types.Type, address *ssa.Value) bool {
	return s.dgHasBarriers() && t.Size() > ssa.DGSmallWrite && !ssa.DGIsPrivate(address, s.mem())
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

// dgRarely emits a branch that is seldom taken.
func (s *state) dgRarely(condition *ssa.Value, emit func()) {
	slow, done := s.f.NewBlock(ssa.BlockPlain), s.f.NewBlock(ssa.BlockPlain)
	test := s.endBlock()
	test.Kind, test.Likely = ssa.BlockIf, ssa.BranchUnlikely
	test.SetControl(condition)
	test.AddEdgeTo(slow)
	test.AddEdgeTo(done)

	s.startBlock(slow)
	emit()
	s.endBlock().AddEdgeTo(done)
	s.startBlock(done)
}

// dgAround emits a write, and its barriers if it is large.
func (s *state) dgAround(t *types.Type, address *ssa.Value, write func()) {
	if !s.dgIsLargeWrite(t, address) {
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
	// For small arrays that may overlap Go would call memmove, which gets no barrier as a store does.
	if mayOverlap && s.dgHasBarriers() && t.IsArray() && t.Size() <= ssa.DGSmallWrite {
		_, saved := s.temp(s.peekPos(), t)
		s.moveWhichMayOverlapNative(t, saved, src, false)
		src, mayOverlap = saved, false
	}

	// The barrier's call would overwrite the result of another call.
	if op := ssa.DGObjectOf(src).Op; (op == ssa.OpSelectNAddr || op == ssa.OpSP) && s.dgIsLargeWrite(t, dst) {
		_, saved := s.temp(s.peekPos(), t)
		s.moveWhichMayOverlapNative(t, saved, src, false)
		src = saved
	}
	s.dgAround(t, dst, func() { s.moveWhichMayOverlapNative(t, dst, src, mayOverlap) })
}
