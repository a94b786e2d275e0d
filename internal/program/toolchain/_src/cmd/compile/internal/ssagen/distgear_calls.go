package ssagen

// This file handles calls of functions that have no barriers: the runtime and assembly.

import (
	"strings"

	"cmd/compile/internal/ir"
	"cmd/compile/internal/reflectdata"
	"cmd/compile/internal/ssa"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
)

// dgIsAtomic reports whether sym is an atomic operation, which must not become an instruction.
func dgIsAtomic(sym *types.Sym) bool {
	return sym != nil && sym.Pkg != nil && sym.Pkg.Path == "sync/atomic"
}

func (s *state) call(n *ir.CallExpr, k callKind, returnResultAddr bool, deferExtra ir.Expr) *ssa.Value {
	if !reflectdata.DGBarriers() {
		return s.callNative(n, k, returnResultAddr, deferExtra)
	}

	var extents [][]*ssa.Value
	if k == callNormal && s.dgHasBarriers() && dgCallsAssembly(n) {
		extents = s.dgExtents(n.Args)
	}
	for _, extent := range extents {
		s.dgCall("DGMayWrite", extent...)
	}

	result := s.callNative(n, k, returnResultAddr, deferExtra)
	if k == callNormal || k == callGo {
		if aux := s.prevCall.Aux.(*ssa.AuxCall); aux.Fn != nil {
			aux.Fn = s.dgRedirect(aux.Fn)
		}
	}

	// A large result lies where another call would overwrite it.
	for _, field := range n.Fun.Type().Results() {
		if len(extents) > 0 && (returnResultAddr || !ssa.CanSSA(field.Type)) {
			return result
		}
	}
	for _, extent := range extents {
		s.dgCall("DGMayWrite", extent...)
	}
	return result
}

// dgRedirect returns the function to call in place of callee. A variant that a later release adds
// is redirected too, and the linker then names it as missing.
func (s *state) dgRedirect(callee *obj.LSym) *obj.LSym {
	name, ok := strings.CutPrefix(callee.Name, "runtime.")
	if !ok {
		return callee
	}

	switch name {
	case "racefuncexit":
		return dgRuntimeFunc("dgEndMapChange")
	case "newproc", "mapclear":
		return dgRuntimeFunc("dg_" + name)
	case "memmove", "slicecopy", "typedslicecopy", "memclrNoHeapPointers", "memclrHasPointers":
		if s.dgHasBarriers() {
			return dgRuntimeFunc("dg_" + name)
		}
	}
	if strings.HasPrefix(name, "mapassign") || strings.HasPrefix(name, "mapdelete") {
		return dgRuntimeFunc("dg_" + name)
	}
	return callee
}

func dgCallsAssembly(n *ir.CallExpr) bool {
	name, ok := n.Fun.(*ir.Name)
	return ok && name.Class == ir.PFUNC && name.Func != nil && name.Func.ABI == obj.ABI0
}

// dgExtents returns an address and a size for each argument that assembly may write through. A
// pointer to a number is often the start of a buffer: its size is the greatest, which the runtime
// takes for the whole object. Arguments have no side effects here and can be evaluated twice.
func (s *state) dgExtents(args []ir.Node) (extents [][]*ssa.Value) {
	word := types.Types[types.TUINTPTR]
	for _, arg := range args {
		switch t := arg.Type(); {
		case t.IsSlice():
			slice := s.expr(arg)
			length := s.newValue1(ssa.OpSliceLen, types.Types[types.TINT], slice)
			start := s.newValue1(ssa.OpSlicePtr, s.f.Config.Types.BytePtr, slice)
			extents = append(extents, []*ssa.Value{start, s.newValue2(ssa.OpMul64, word, length, s.dgSize(t.Elem()))})
		case t.IsPtr() && (t.Elem().IsStruct() || t.Elem().IsArray()):
			extents = append(extents, []*ssa.Value{s.expr(arg), s.dgSize(t.Elem())})
		case t.IsPtr() || t.IsUnsafePtr():
			extents = append(extents, []*ssa.Value{s.expr(arg), s.constInt(word, -1)})
		}
	}
	return extents
}
