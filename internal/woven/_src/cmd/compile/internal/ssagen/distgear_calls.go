package ssagen

// This file handles calls of functions that have no barriers.

import (
	"strings"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/reflectdata"
	"cmd/compile/internal/ssa"
	"cmd/compile/internal/staticdata"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
)

func (s *state) call(n *ir.CallExpr, k callKind, returnResultAddr bool, deferExtra ir.Expr) *ssa.Value {
	if !reflectdata.DGBarriers() {
		return s.callNative(n, k, returnResultAddr, deferExtra)
	}

	if next, noted := reflectdata.DGNextReceives.LoadAndDelete(n); noted && k == callNormal {
		s.dgCall("dgSendBeforeReceive", s.expr(n.Args[0]), s.expr(n.Args[1]), s.expr(next.(ir.Node)))
		return nil
	}

	if k == callNormal && !base.Flag.Std && s.dgHasBarriers() {
		s.dgBeforeKernel(n)
	}

	var endCall func()
	if callee, ok := n.Fun.(*ir.Name); ok && callee.Class == ir.PFUNC && k == callNormal {
		s.dgBeforeHash(callee, n)
		endCall = s.dgAnnounceCall(callee, n)
	}

	result := s.callNative(n, k, returnResultAddr, deferExtra)
	if (k == callNormal || k == callGo) && s.prevCall != nil { // nil after a call that ends its block
		if aux := s.prevCall.Aux.(*ssa.AuxCall); aux.Fn != nil {
			aux.Fn = s.dgRedirect(aux.Fn)
		}
	}
	if endCall != nil {
		endCall()
	}
	return result
}

// dgBeforeKernel tells the runtime of a call by which the program may use the kernel directly.
func (s *state) dgBeforeKernel(n *ir.CallExpr) {
	callee, isNamed := n.Fun.(*ir.Name)
	isNamed = isNamed && callee.Class == ir.PFUNC

	switch {
	case isNamed && dgIsSystemCall(callee.Sym()) && (callee.Sym().Name == "Syscall" || callee.Sym().Name == "Syscall6"):
		s.dgCall("dgBeforeSystemCall", s.expr(n.Args[0]), s.expr(n.Args[1]), s.expr(n.Args[2]))
	case dgMayBeSystemCall(n):
		s.dgCall("dgEffect")
	case isNamed && dgMayTakeDescriptor(callee.Sym()):
		s.dgCall("DGNoteDescriptor")
	}
}

// dgBeforeHash shows the runtime a value that the program hashes by linkname.
func (s *state) dgBeforeHash(callee *ir.Name, n *ir.CallExpr) {
	switch target, _ := staticdata.DGJudge(callee); {
	case (target == "runtime.typehash" || target == "reflect.typehash") && len(n.Args) == 3:
		s.dgCall("DGBeforeHash", s.expr(n.Args[0]), s.expr(n.Args[1]))
	case target == "runtime.nilinterhash" && len(n.Args) == 2:
		s.dgCall("dgBeforeHashOfAny", s.expr(n.Args[0]))
	}
}

// dgRedirect returns the function to call in place of callee. A variant that a later release adds
// is redirected too, and the linker then names it as missing.
func (s *state) dgRedirect(callee *obj.LSym) *obj.LSym {
	// These two enter the kernel by themselves, past all that package syscall watches.
	if name, ok := strings.CutPrefix(callee.Name, "golang.org/x/sys/unix."); ok && strings.HasSuffix(name, "SyscallNoError") {
		return base.PkgLinksym("syscall", "dg"+name, callee.ABI())
	}

	name, ok := strings.CutPrefix(callee.Name, "runtime.")
	if !ok {
		return callee
	}

	switch name {
	case "racefuncexit":
		return dgRuntimeFunc("dgEndMapChange")
	case "nanotime", "nanotime1":
		if !base.Flag.Std {
			return dgRuntimeFunc("dg_nanotime")
		}
	case "newproc", "mapclear":
		return dgRuntimeFunc("dg_" + name)
	case "memmove", "typedmemmove", "typedmemclr", "slicecopy", "typedslicecopy", "memclrNoHeapPointers", "memclrHasPointers":
		if s.dgHasBarriers() {
			return dgRuntimeFunc("dg_" + name)
		}
	}
	if strings.HasPrefix(name, "mapassign") || strings.HasPrefix(name, "mapdelete") {
		return dgRuntimeFunc("dg_" + name)
	}
	return callee
}

// dgMayTakeDescriptor reports whether a function is one of package syscall, but for methods and the likes of Getpid.
func dgMayTakeDescriptor(sym *types.Sym) bool {
	switch sym.Name {
	case "rawSyscallNoError", "Getpid", "Getenv", "Environ", "Getpagesize", "Getrlimit", "Setrlimit", "prlimit":
		return false
	}
	return sym.Pkg.Path == "syscall" && !strings.Contains(sym.Name, ".")
}

func dgIsSystemCall(sym *types.Sym) bool {
	return (sym.Pkg.Path == "syscall" || sym.Pkg.Path == "golang.org/x/sys/unix") && strings.Contains(sym.Name, "Syscall") &&
		!strings.HasSuffix(sym.Name, "NoError") // dgRedirect replaces those
}

// dgMayBeSystemCall reports whether a call may be a raw system call. A function value has no name to go by, and nor
// has assembly that jumps into package syscall, so the signature counts too.
func dgMayBeSystemCall(n *ir.CallExpr) bool {
	if callee, ok := n.Fun.(*ir.Name); ok && callee.Class == ir.PFUNC {
		name := callee.Linksym().Name // which a linkname may have changed
		if dgIsSystemCall(callee.Sym()) || strings.HasPrefix(name, "syscall.Syscall") || strings.HasPrefix(name, "syscall.RawSyscall") {
			return true
		}
		if strings.HasSuffix(name, "SyscallNoError") { // the generated wrappers only ask with it
			return !strings.Contains(base.Ctxt.InnermostPos(n.Pos()).Filename(), "zsyscall_")
		}
	}

	signature := n.Fun.Type()
	if signature.NumParams() < 4 || signature.NumResults() != 3 || signature.Result(2).Type == types.Types[types.TUINTPTR] {
		return false
	}
	for _, field := range signature.RecvParamsResults() {
		if !field.Type.IsUintptr() {
			return false
		}
	}
	return true
}
