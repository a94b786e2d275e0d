package ssagen

// This file compiles the operations of package sync/atomic. None may become a bare instruction,
// because its word may be shared: runtime/distgear_atomic.go carries them out. The frequent ones stay
// intrinsics that call the runtime directly, so their callers are inlined as they are in Go.

import (
	"strings"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/ssa"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
)

func findIntrinsic(sym *types.Sym) intrinsicBuilder {
	native := findIntrinsicNative(sym)
	if native == nil || sym.Pkg.Path != "sync/atomic" {
		return native
	}

	switch {
	case strings.HasPrefix(sym.Name, "Load"):
		return func(s *state, n *ir.CallExpr, args []*ssa.Value) *ssa.Value {
			return s.dgAtomicLoad(n, native(s, n, args), args[0])
		}
	case strings.HasPrefix(sym.Name, "Store"), strings.HasPrefix(sym.Name, "Swap"):
		return dgAtomicChange("DGSwap")
	case strings.HasPrefix(sym.Name, "CompareAndSwap"):
		return dgAtomicChange("DGCompareAndSwap")
	case strings.HasPrefix(sym.Name, "Add"):
		return dgAtomicChange("DGAdd")
	}
	return nil
}

// dgAtomicChange returns the intrinsic that calls the runtime's function for an operation.
func dgAtomicChange(operation string) intrinsicBuilder {
	return func(s *state, n *ir.CallExpr, args []*ssa.Value) *ssa.Value {
		if n.Fun.Type().NumResults() == 0 {
			s.dgAtomicCall(operation, n, args[1].Type, args...) // a store is a swap without a result
			return nil
		}
		return s.dgAtomicCall(operation, n, n.Type(), args...)
	}
}

// dgAtomicCall calls the variant of a function of the runtime that fits the word of the operation n.
func (s *state) dgAtomicCall(operation string, n *ir.CallExpr, result *types.Type, args ...*ssa.Value) *ssa.Value {
	switch word := n.Fun.Type().Param(0).Type.Elem(); {
	case word.IsUnsafePtr():
		operation += "Pointer"
	case word.Size() == 4:
		operation += "32"
	default:
		operation += "64"
	}

	last := s.prevCall // see dgCall
	results := s.rtcall(dgRuntimeFunc(operation), true, []*types.Type{result}, args...)
	s.prevCall = last
	return results[0]
}

// dgAtomicLoad completes a load whose instruction has yielded loaded:
//
//	if dgCards[card of address] != dgPrivate {
//		loaded = DGLoad(address)
//	}
//
// The test must come second. The goroutine may be preempted between the two, and an object may
// become shared meanwhile; but none becomes private while a goroutine has its address.
func (s *state) dgAtomicLoad(n *ir.CallExpr, loaded, address *ssa.Value) *ssa.Value {
	u8, u32, word := types.Types[types.TUINT8], types.Types[types.TUINT32], types.Types[types.TUINTPTR]
	bytePointer := s.f.Config.Types.BytePtr
	s.vars[n] = s.newValue1(ssa.OpCopy, n.Type(), loaded)

	number := s.newValue2(ssa.OpConvert, word, address, s.mem())
	card := s.newValue2(ssa.OpRsh32Ux64, u32, s.newValue1(ssa.OpTrunc64to32, u32, number), s.constInt64(types.Types[types.TUINT64], dgCardShift))
	cards := s.entryNewValue1A(ssa.OpAddr, bytePointer, base.PkgLinksym("runtime", "dgCards", obj.ABI0), s.sb)
	cardState := s.rawLoad(u8, s.newValue2(ssa.OpAddPtr, bytePointer, cards, s.newValue1(ssa.OpZeroExt32to64, word, card)))
	mayBeShared := s.newValue2(ssa.OpNeq8, types.Types[types.TBOOL], cardState, s.constInt8(u8, 0))

	slow, done := s.f.NewBlock(ssa.BlockPlain), s.f.NewBlock(ssa.BlockPlain)
	test := s.endBlock()
	test.Kind, test.Likely = ssa.BlockIf, ssa.BranchUnlikely
	test.SetControl(mayBeShared)
	test.AddEdgeTo(slow)
	test.AddEdgeTo(done)

	s.startBlock(slow)
	s.vars[n] = s.dgAtomicCall("DGLoad", n, n.Type(), address)
	s.endBlock().AddEdgeTo(done)
	s.startBlock(done)
	return s.variable(n, n.Type())
}

// insertPhis completes the flow of values in a function, so it shows which results are used.
func (s *state) insertPhis() {
	s.insertPhisNative()
	dgRedirectUnusedAdditions(s.f)
	dgFindLastingLocals(s.curfn)
}

// dgRedirectUnusedAdditions gives each addition whose result nothing uses to the function of the
// runtime that does not compute one. It sees through inlined wrappers that return the result.
func dgRedirectUnusedAdditions(f *ssa.Func) {
	var results []*ssa.Value
	for _, b := range f.Blocks {
		for _, v := range b.Values {
			if v.Op == ssa.OpSelectN && v.AuxInt == 0 && dgWidthOfAddition(v.Args[0]) != "" {
				results = append(results, v)
			}
		}
	}
	if len(results) == 0 {
		return
	}

	used := dgUsedValues(f)
	for _, result := range results {
		if call := result.Args[0]; !used[result.ID] {
			call.Aux.(*ssa.AuxCall).Fn = dgRuntimeFunc("DGAddOnly" + dgWidthOfAddition(call))
		}
	}
}

// dgWidthOfAddition returns "32" or "64" for the call that an atomic addition became, and else "".
func dgWidthOfAddition(call *ssa.Value) string {
	aux, ok := call.Aux.(*ssa.AuxCall)
	if !ok || call.Op != ssa.OpStaticLECall || aux.Fn == nil {
		return ""
	}
	if name := aux.Fn.Name; name == "runtime.DGAdd32" || name == "runtime.DGAdd64" {
		return strings.TrimPrefix(name, "runtime.DGAdd")
	}
	return ""
}

// dgUsedValues reports, by ID, which values are used. To be copied into an unused value is no use.
func dgUsedValues(f *ssa.Func) []bool {
	passesOn := func(v *ssa.Value) bool { return v.Op == ssa.OpCopy || v.Op == ssa.OpPhi }

	var pending []*ssa.Value
	for _, b := range f.Blocks {
		pending = append(pending, b.ControlValues()...)
		for _, v := range b.Values {
			if !passesOn(v) {
				pending = append(pending, v.Args...)
			}
		}
	}

	used := make([]bool, f.NumValues())
	for len(pending) > 0 {
		v := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		if !used[v.ID] && passesOn(v) {
			pending = append(pending, v.Args...)
		}
		used[v.ID] = true
	}
	return used
}
