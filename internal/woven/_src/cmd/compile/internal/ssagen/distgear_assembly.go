package ssagen

// This file tells the runtime what a call of assembly may write. runtime/distgear_unseen.go explains
// what the runtime does with that.

import (
	"strings"

	"cmd/compile/internal/ir"
	"cmd/compile/internal/reflectdata"
	"cmd/compile/internal/ssa"
	"cmd/compile/internal/staticdata"
	"cmd/compile/internal/typecheck"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
)

func (s *SymABIs) dgNoteAssembly() { staticdata.DGNoteAssembly(s.refs, typecheck.Target.Externs) }

// dgAnnounceCall emits the barriers of a direct call, if it is one of assembly, and reports whether
// dgEndCall must follow. A call through a function value, a method value or a linkname reaches
// assembly by its ABI wrapper, which makes a direct call.
func (s *state) dgAnnounceCall(callee *ir.Name, n *ir.CallExpr) bool {
	sym := callee.Sym()
	isAssembly := callee.Func != nil && callee.Func.ABI == obj.ABI0 || sym.Pkg.Path == "internal/chacha8rand" && sym.Name == "block"
	isWrapper := s.curfn.ABIWrapper() && s.curfn.ABI == obj.ABIInternal
	switch {
	case !isAssembly, !s.dgHasBarriers() && !isWrapper:
		return false
	case dgIsSystemCall(sym), sym.Pkg.Path == "internal/bytealg": // the first have a barrier inside, the others only read
		return false
	case staticdata.DGIsStandard(sym.Pkg.Path):
		return s.dgAnnounceStandard(callee, n)
	}

	// Arguments have no side effects here and can be evaluated twice.
	s.dgCall("dgBeginAssembly")
	for _, pointer := range n.KeepAlive {
		s.dgCall("dgMayWriteThrough", s.expr(pointer))
	}
	for _, arg := range n.Args {
		switch t := arg.Type(); {
		case !t.IsUintptr() && dgHidesAddress(t, map[*types.Type]bool{}), t.HasPointers() && !ssa.CanSSA(t):
			s.dgCall("dgMayWriteAnywhere")
		case t.HasPointers() || t.IsUintptr():
			s.dgAnnounceValue(t, s.expr(arg))
		}
	}
	return true
}

// dgEndCall ends what dgAnnounceCall has begun. It emits no call, which would overwrite results.
func (s *state) dgEndCall() {
	u16 := types.Types[types.TUINT16]
	g := s.newValue1(ssa.OpGetG, s.f.Config.Types.BytePtr, s.mem())
	depth := s.newValue1I(ssa.OpOffPtr, types.NewPtr(u16), dgDepthOffset, g)
	s.store(u16, depth, s.newValue2(ssa.OpSub16, u16, s.rawLoad(u16, depth), s.constInt16(u16, 1)))
}

// dgAnnounceValue assumes the worst of others' assembly: a pointer may be the start of a row, a
// slice may be written up to its capacity, and every pointer behind them may be followed.
func (s *state) dgAnnounceValue(t *types.Type, value *ssa.Value) {
	pointer, word := s.f.Config.Types.BytePtr, types.Types[types.TUINTPTR]
	switch {
	case t.IsUintptr():
		s.dgCall("dgMayWriteAt", value)
	case t.IsSlice() && t.Elem().HasPointers():
		s.dgCall("dgMayWriteThrough", s.newValue1(ssa.OpSlicePtr, pointer, value))
	case t.IsSlice():
		start := s.newValue1(ssa.OpSlicePtr, pointer, value)
		s.dgCall("dgMayWriteSlice", start, s.dgSliceBytes(ssa.OpSliceLen, t, value), s.dgSliceBytes(ssa.OpSliceCap, t, value))
	case t.IsPtr() && !t.Elem().HasPointers():
		s.dgCall("DGMayWrite", value, s.constInt(word, -1))
	case t.IsPtr(), t.IsUnsafePtr():
		s.dgCall("dgMayWriteThrough", value)
	case t.IsInterface():
		s.dgCall("dgMayWriteThrough", s.newValue1(ssa.OpIData, pointer, value))
	case t.IsStruct():
		for i, field := range t.Fields() {
			if field.Type.HasPointers() {
				s.dgAnnounceValue(field.Type, s.newValue1I(ssa.OpStructSelect, field.Type, int64(i), value))
			}
		}
	case t.IsArray() && t.NumElem() > 0:
		s.dgAnnounceValue(t.Elem(), s.newValue1I(ssa.OpArraySelect, t.Elem(), 0, value)) // a longer one is not a value
	}
}

func (s *state) dgSliceBytes(lenOrCap ssa.Op, t *types.Type, slice *ssa.Value) *ssa.Value {
	count := s.newValue1(lenOrCap, types.Types[types.TINT], slice)
	return s.newValue2(ssa.OpMul64, types.Types[types.TUINTPTR], count, s.dgSize(t.Elem()))
}

// dgHidesAddress reports whether a value leads to a uintptr, which the runtime cannot tell from
// other numbers.
func dgHidesAddress(t *types.Type, visited map[*types.Type]bool) bool {
	if visited[t] {
		return false
	}
	visited[t] = true

	switch {
	case t.IsPtr(), t.IsSlice(), t.IsArray():
		return dgHidesAddress(t.Elem(), visited)
	case t.IsStruct():
		for _, field := range t.Fields() {
			if dgHidesAddress(field.Type, visited) {
				return true
			}
		}
	}
	return t.IsUintptr()
}

// dgAnnounceStandard relies on the types: the standard library's assembly stays within them, as
// its own tests under -verify show. Only a pointer to a number is the start of a buffer.
func (s *state) dgAnnounceStandard(callee *ir.Name, n *ir.CallExpr) (begun bool) {
	pkg := callee.Sym().Pkg.Path
	hashes := strings.HasPrefix(pkg, "crypto/") || strings.HasPrefix(pkg, "hash/")

	for i, arg := range n.Args {
		t, name := arg.Type(), callee.Type().Param(i).Sym
		isInput := hashes && t.IsSlice() && name != nil && (name.Name == "p" || name.Name == "src") // they name it alike
		if isInput || !t.IsSlice() && !t.IsPtr() && !t.IsUnsafePtr() {
			continue
		}
		if !begun {
			begun = true
			s.dgCall("DGBeginUnseen")
		}

		switch value := s.expr(arg); {
		case !t.IsUnsafePtr() && t.Elem().HasPointers():
			s.dgAnnounceValue(t, value)
		case t.IsSlice():
			s.dgCall("DGMayWrite", s.newValue1(ssa.OpSlicePtr, s.f.Config.Types.BytePtr, value), s.dgSliceBytes(ssa.OpSliceLen, t, value))
		case t.IsPtr() && (t.Elem().IsStruct() || t.Elem().IsArray()):
			s.dgCall("DGMayWrite", value, s.dgSize(t.Elem()))
		default:
			s.dgCall("DGMayWrite", value, s.constInt(types.Types[types.TUINTPTR], -1))
		}
	}
	return begun
}

// dgBeforeIntrinsic emits the barrier of a vector store, which bypasses the compiler's own stores.
// Such a method has no result, and is given a pointer to as much as it may write.
func (s *state) dgBeforeIntrinsic(n *ir.CallExpr) {
	if pkg := n.Fun.Sym().Pkg.Path; !reflectdata.DGBarriers() || pkg != "simd" && !strings.HasPrefix(pkg, "simd/") || n.Fun.Type().NumResults() > 0 {
		return
	}
	for _, arg := range n.Args {
		if t := arg.Type(); t.IsPtr() {
			s.dgBeforeStore(t.Elem(), s.expr(arg))
		}
	}
}
