package walk

// This file keeps the runtime's code that handles a thread out of other packages. There a signal may preempt
// a goroutine that has just read g.m. It would go on in another thread, and use the state of the first.

import (
	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
)

var dgThreadUsers []*ir.Func

// dgNoteThreadUser notes a function of the runtime whose own source has an expression of type *m. Its callers
// may still be inlined: other packages get their source, in which the call is a call.
func dgNoteThreadUser(fn *ir.Func) {
	if base.Ctxt.Pkgpath == "runtime" && fn.Inl != nil && ir.Any(fn, dgIsOwnUseOfThread) {
		dgThreadUsers = append(dgThreadUsers, fn)
	}
}

func dgIsOwnUseOfThread(n ir.Node) bool {
	t := n.Type()
	isThread := t != nil && t.IsPtr() && t.Elem().Sym() != nil && t.Elem().Sym().Name == "m"
	return isThread && base.Ctxt.PosTable.Pos(n.Pos()).Base().InliningIndex() < 0
}

// DGWithholdThreadUsers leaves the bodies of the noted functions out of the export data. The package itself
// must have been compiled.
func DGWithholdThreadUsers() {
	for _, fn := range dgThreadUsers {
		fn.Inl = nil
	}
}
