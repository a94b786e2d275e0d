package ssagen

// This file tells the runtime what a call of assembly may write. runtime/distgear_unseen.go explains
// what the runtime does with that.

import (
	"slices"
	"strings"

	"cmd/compile/internal/ir"
	"cmd/compile/internal/ssa"
	"cmd/compile/internal/staticdata"
	"cmd/compile/internal/typecheck"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
)

func (s *SymABIs) dgNoteAssembly() { staticdata.DGNoteAssembly(s.refs, typecheck.Target.Externs) }

// dgAnnounceCall emits the barriers of a direct call, if it is one of assembly. It returns what must
// be emitted after the call, or nil; that emits no call, which would overwrite results. A call through
// a function value, a method value or a linkname reaches assembly by its ABI wrapper, which makes a
// direct call.
func (s *state) dgAnnounceCall(callee *ir.Name, n *ir.CallExpr) (endCall func()) {
	sym := callee.Sym()
	isAssembly := callee.Func != nil && callee.Func.ABI == obj.ABI0 || sym.Pkg.Path == "internal/chacha8rand" && sym.Name == "block"
	isWrapper := s.curfn.ABIWrapper() && s.curfn.ABI == obj.ABIInternal
	switch {
	case !isAssembly, !s.dgHasBarriers() && !isWrapper:
		return nil
	case dgIsSystemCall(sym), sym.Pkg.Path == "internal/bytealg": // the first have a barrier inside, the others only read
		return nil
	case callee.Func != nil && callee.Func.Pragma&ir.CgoUnsafeArgs != 0 && !staticdata.DGIsStandard(sym.Pkg.Path):
		return s.dgAnnounceCallOfC(callee, n) // Go gives these the ABI of assembly
	}

	// Arguments have no side effects here and can be evaluated twice.
	verdict, isLeaf := staticdata.DGLeafOf(callee)
	arguments := dgJudgeArguments(n, &verdict)
	isStandard := staticdata.DGIsStandard(sym.Pkg.Path)
	var writes []dgWrite
	var others []ir.Node // they may lead to further memory
	if isStandard {
		writes, others = s.dgWritesOfStandard(callee, arguments)
	} else {
		writes, others = s.dgWritesOfForeign(verdict, arguments)
	}
	writes = slices.DeleteFunc(writes, func(w dgWrite) bool { return ssa.IsStackAddr(w.start) })

	if isLeaf && len(others) == 0 && len(n.KeepAlive) == 0 && len(writes) <= dgMostLeafWrites {
		if !isStandard && verdict.Written == ^uint64(0) {
			s.dgCall("dgMayWriteNamed")
		}
		if len(writes) == 0 {
			return nil
		}
		s.dgBeginLeaf(writes)
		return s.dgEndLeaf
	}

	isRange := func(w dgWrite) bool { return w.size.Op != ssa.OpConst64 || w.size.AuxInt != -1 }
	switch {
	case !isStandard && len(others)+len(n.KeepAlive) == 0 && len(writes) <= 3 && !slices.ContainsFunc(writes, isRange):
		objects := slices.Repeat([]*ssa.Value{s.constNil(s.f.Config.Types.BytePtr)}, 3)
		for i, w := range writes {
			objects[i] = w.start
		}
		s.dgCall("dgBeginArithmetic", objects...)
		return s.dgEndUnseen
	case !isStandard:
		s.dgCall("dgBeginAssembly")
		for _, pointer := range n.KeepAlive {
			s.dgCall("dgMayWriteThrough", s.expr(pointer))
		}
	case len(writes)+len(others) > 0:
		s.dgCall("DGBeginUnseen")
	default:
		return nil
	}
	for _, w := range writes {
		s.dgCall("dgMayWriteRange", w.start, w.size)
	}
	for _, arg := range others {
		if t := arg.Type(); !isStandard && !t.IsUintptr() && dgHidesAddress(t, map[*types.Type]bool{}) || !ssa.CanSSA(t) {
			s.dgCall("dgMayWriteAnywhere")
		} else {
			s.dgAnnounceValue(t, s.expr(arg))
		}
	}
	return s.dgEndUnseen
}

func (s *state) dgEndUnseen() {
	u16 := types.Types[types.TUINT16]
	depth := s.dgFieldOfG(u16, dgDepthOffset)
	s.store(u16, depth, s.newValue2(ssa.OpSub16, u16, s.rawLoad(u16, depth), s.constInt16(u16, 1)))
}

// dgWritesOfForeign sorts the arguments of others' assembly, and drops those that it only reads.
func (s *state) dgWritesOfForeign(verdict staticdata.DGLeaf, arguments []dgArgument) (writes []dgWrite, others []ir.Node) {
	pointer, word := s.f.Config.Types.BytePtr, types.Types[types.TUINTPTR]
	for _, a := range arguments {
		t := a.Type()
		hidesAddress := dgHidesAddress(t, map[*types.Type]bool{})
		isFlat := (t.IsSlice() || t.IsPtr()) && !t.Elem().HasPointers() && !hidesAddress

		switch {
		case !t.HasPointers() && !hidesAddress, !a.isWritten && (isFlat || !t.HasPointers()):
		case !a.isWritten && (t.IsPtr() || t.IsUnsafePtr()) && !hidesAddress:
			s.dgCall("dgMayReadThrough", s.expr(a.Node))
		case !isFlat:
			others = append(others, a.Node)
		case t.IsPtr():
			writes = append(writes, dgWrite{s.expr(a.Node), s.constInt(word, -1)})
		default:
			slice := s.expr(a.Node)
			size := s.dgSliceBytes(ssa.OpSliceCap, t, slice)
			if verdict.Extra > 0 {
				bound := s.dgBound(verdict, arguments)
				size = s.newValue3(ssa.OpCondSelect, word, bound, size, s.newValue2(ssa.OpLess64U, types.Types[types.TBOOL], bound, size))
			}
			writes = append(writes, dgWrite{s.newValue1(ssa.OpSlicePtr, pointer, slice), size})
		}
	}
	return writes, others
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
		s.dgCall("dgMayWriteRange", start, s.dgSliceBytes(ssa.OpSliceCap, t, value))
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

// dgWritesOfStandard relies on the types: the standard library's assembly stays within them, as
// its own tests under -verify show. Only a pointer to a number is the start of a buffer.
func (s *state) dgWritesOfStandard(callee *ir.Name, arguments []dgArgument) (writes []dgWrite, others []ir.Node) {
	pkg := callee.Sym().Pkg.Path
	hashes := strings.HasPrefix(pkg, "crypto/") || strings.HasPrefix(pkg, "hash/")

	for i, a := range arguments {
		t, name := a.Type(), callee.Type().Param(i).Sym
		isInput := hashes && t.IsSlice() && name != nil && (name.Name == "p" || name.Name == "src") // they name it alike
		if isInput || !t.IsSlice() && !t.IsPtr() && !t.IsUnsafePtr() {
			continue
		}

		switch {
		case !t.IsUnsafePtr() && t.Elem().HasPointers():
			others = append(others, a.Node)
		case !a.isWritten:
		case t.IsSlice():
			slice := s.expr(a.Node)
			writes = append(writes, dgWrite{s.newValue1(ssa.OpSlicePtr, s.f.Config.Types.BytePtr, slice), s.dgSliceBytes(ssa.OpSliceLen, t, slice)})
		case t.IsPtr() && (t.Elem().IsStruct() || t.Elem().IsArray()):
			writes = append(writes, dgWrite{s.expr(a.Node), s.dgSize(t.Elem())})
		default:
			writes = append(writes, dgWrite{s.expr(a.Node), s.constInt(types.Types[types.TUINTPTR], -1)})
		}
	}
	return writes, others
}

// intrinsicCall adds the barrier of a vector store, which bypasses the compiler's own stores. Such a
// method has no result, and is given a pointer to as much as it may write.
func (s *state) intrinsicCall(n *ir.CallExpr) *ssa.Value {
	if pkg := n.Fun.Sym().Pkg.Path; !s.dgHasBarriers() || pkg != "simd" && !strings.HasPrefix(pkg, "simd/") || n.Fun.Type().NumResults() > 0 {
		return s.intrinsicCallNative(n)
	}

	// The arguments come first, because no call may lie between a barrier and its store.
	args := s.intrinsicArgs(n)
	for i, arg := range n.Args {
		if t := arg.Type(); t.IsPtr() && t.Elem().Size() > 0 {
			s.vars[memVar] = ssa.DGNewBarrier(s.curBlock, s.peekPos(), args[i], min(t.Elem().Size(), ssa.DGSmallWrite), s.mem())
		}
	}
	result := findIntrinsic(n.Fun.Sym())(s, n, args)
	s.vars[memVar] = s.newValue1(ssa.OpDGStored, types.TypeMem, s.mem())
	return result
}
