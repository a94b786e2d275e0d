package ssagen

// This file handles calls of functions that have no barriers: the runtime and assembly.

import (
	"strings"

	"cmd/compile/internal/base"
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
	if callee, ok := n.Fun.(*ir.Name); ok && callee.Class == ir.PFUNC && k == callNormal && s.dgHasBarriers() {
		if !base.Flag.Std && dgIsSystemCall(callee.Sym(), "Syscall") {
			s.dgCall("dgEffect")
		}
		extents = s.dgExtents(dgWrittenArguments(callee, n))
	}

	// A large result lies where a barrier behind the call would overwrite it.
	largeResult := false
	for _, field := range n.Fun.Type().Results() {
		largeResult = largeResult || len(extents) > 0 && (returnResultAddr || !ssa.CanSSA(field.Type))
	}
	if largeResult {
		s.dgCall("dgKeepArgumentsHot")
	}
	s.dgMayWrite(extents)

	result := s.callNative(n, k, returnResultAddr, deferExtra)
	if (k == callNormal || k == callGo) && s.prevCall != nil { // nil after a call that ends its block
		if aux := s.prevCall.Aux.(*ssa.AuxCall); aux.Fn != nil {
			aux.Fn = s.dgRedirect(aux.Fn)
		}
	}
	if !largeResult {
		s.dgMayWrite(extents)
	}
	return result
}

func (s *state) dgMayWrite(extents [][]*ssa.Value) {
	for _, extent := range extents {
		if extent[1].Type.IsPtr() {
			s.dgCall("dgMayWriteThrough", extent...)
		} else {
			s.dgCall("DGMayWrite", extent...)
		}
	}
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

func dgIsSystemCall(sym *types.Sym, kind string) bool {
	return (sym.Pkg.Path == "syscall" || sym.Pkg.Path == "golang.org/x/sys/unix") && strings.Contains(sym.Name, kind) &&
		!strings.HasSuffix(sym.Name, "NoError") // those only ask, as for the number of the process
}

// dgWrittenArguments returns the arguments of a call that may be written through without a barrier.
func dgWrittenArguments(callee *ir.Name, n *ir.CallExpr) (written []ir.Node) {
	sym := callee.Sym()
	switch pkg := sym.Pkg.Path; {
	case dgIsSystemCall(sym, "RawSyscall"): // the others have a barrier inside
		for _, pointer := range n.KeepAlive {
			written = append(written, pointer)
		}
	case pkg == "internal/chacha8rand" && sym.Name == "block":
		return n.Args
	case callee.Func != nil && callee.Func.ABI == obj.ABI0 && pkg != "internal/bytealg":
		// The standard library's hashes and ciphers name their input alike.
		hashes := strings.HasPrefix(pkg, "crypto/") || strings.HasPrefix(pkg, "hash/")
		for i, arg := range n.Args {
			if name := callee.Type().Param(i).Sym; !hashes || !arg.Type().IsSlice() || name == nil || name.Name != "p" && name.Name != "src" {
				written = append(written, arg)
			}
		}
	}
	return written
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
		case t.IsPtr() && t.Elem().HasPointers(): // with its type in place of the size
			extents = append(extents, []*ssa.Value{s.expr(arg), s.reflectType(t.Elem())})
		case t.IsPtr() && (t.Elem().IsStruct() || t.Elem().IsArray()):
			extents = append(extents, []*ssa.Value{s.expr(arg), s.dgSize(t.Elem())})
		case t.IsPtr() || t.IsUnsafePtr():
			extents = append(extents, []*ssa.Value{s.expr(arg), s.constInt(word, -1)})
		}
	}
	return extents
}
