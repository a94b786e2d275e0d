package ssagen

// This file puts a check wherever the program follows a pointer to an object that may be hollow, and a
// call wherever it exposes an address or converts an opaque pointer of C.

import (
	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/reflectdata"
	"cmd/compile/internal/ssa"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
	"cmd/internal/src"
)

func (s *state) exprPtr(n ir.Node, bounded bool, pos src.XPos) *ssa.Value {
	p := s.exprPtrNative(n, bounded, pos)
	if reflectdata.DGPointsToLinked(n.Type()) {
		s.dgFollow(p)
	}
	return p
}

func (s *state) exprCheckPtr(n ir.Node, checkPtrOK bool) *ssa.Value {
	v := s.exprCheckPtrNative(n, checkPtrOK)
	if reflectdata.DGIsNotedConversion(n) && !dgPointsIntoSlice(v) {
		s.dgFollow(v)
	}
	if reflectdata.DGIsExposure(n) {
		s.dgCall("DGExposeAddress", v)
	}
	if reflectdata.DGIsOpaqueConversion(n) {
		s.dgCall("dgConvertOpaque", v)
	}
	return v
}

// dgPointsIntoSlice recognises how codecs read several bytes at once. No slice leads into a hollow
// object, or indexing it would need a check too.
func dgPointsIntoSlice(p *ssa.Value) bool {
	op := ssa.DGObjectOf(p).Op
	return op == ssa.OpSlicePtr || op == ssa.OpSlicePtrUnchecked || op == ssa.OpStringPtr
}

// dgFollow emits
//
//	if dgAnyHollow {
//		dgFollow(p)
//	}
func (s *state) dgFollow(p *ssa.Value) {
	if !s.dgHasBarriers() || ssa.DGIsPrivate(p, s.mem()) {
		return
	}
	flag := s.entryNewValue1A(ssa.OpAddr, s.f.Config.Types.BytePtr, base.PkgLinksym("runtime", "dgAnyHollow", obj.ABI0), s.sb)
	s.dgRarely(s.rawLoad(types.Types[types.TBOOL], flag), func() { s.dgCall("dgFollow", p) })
}
