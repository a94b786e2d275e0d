package walk

import (
	"slices"

	"cmd/compile/internal/ir"
	"cmd/compile/internal/reflectdata"
	"cmd/compile/internal/types"
)

// walkAssign tells the runtime when an assignment to a map is complete. The runtime cannot know: it
// returns the address of the element, and compiled code stores the value.
func walkAssign(init *ir.Nodes, n ir.Node) ir.Node {
	var target ir.Node
	switch n := n.(type) {
	case *ir.AssignStmt:
		target = n.X
	case *ir.AssignOpStmt:
		target = n.X
	}
	if target.Op() != ir.OINDEXMAP || !reflectdata.DGBarriers() {
		reflectdata.DGNoteAssignment(target)
		return walkAssignNative(init, n)
	}

	// In a tuple, Go would compute the value while the map changes. That may wait for another map.
	if as, ok := n.(*ir.AssignStmt); ok && as.Y != nil && as.Y.Op() != ir.ONAME && as.Y.Op() != ir.OAPPEND && !ir.IsConstNode(as.Y) && !ir.IsZero(as.Y) {
		init.Append(ir.TakeInit(as)...)
		as.Y = copyExpr(as.Y, as.Y.Type(), init)
	}

	assignment := walkAssignNative(init, n)
	init.Append(assignment)

	// Only the compiler's list of runtime functions can be called from here. This one has the
	// right signature and no other use in a woven program; ssagen redirects the call.
	return mkcall("racefuncexit", nil, init)
}

func dgBeforeWalk(fn *ir.Func) {
	reflectdata.DGNoteConversions(fn)
	reflectdata.DGNoteExposures(fn)
	reflectdata.DGNoteOpaqueConversions(fn)
	reflectdata.DGNoteRoots(fn)
	reflectdata.DGNoteCallees(fn)
	dgJudgeLinknames(fn)
	dgNoteThreadUser(fn)
}

func walkClosure(closure *ir.ClosureExpr, init *ir.Nodes) ir.Node {
	if closure.Esc() != ir.EscNone && closure.Func.IsClosure() {
		reflectdata.DGNoteClosure(closure)
	}
	return walkClosureNative(closure, init)
}

func walkMethodValue(method *ir.SelectorExpr, init *ir.Nodes) ir.Node {
	if method.Esc() != ir.EscNone {
		reflectdata.DGNoteMethodValue(method, methodValueWrapper(method))
	}
	return walkMethodValueNative(method, init)
}

// dgBeforeMakeMap keeps a map off the stack if its keys may be hashed by address. Such a map is filled again when
// its goroutine moves, and the runtime knows types only on the heap.
func dgBeforeMakeMap(n *ir.MakeExpr) {
	if n.Esc() == ir.EscNone && reflectdata.DGBarriers() && dgMayHashAddress(n.Type().Key()) {
		n.SetEsc(ir.EscHeap)
	}
}

func dgMayHashAddress(t *types.Type) bool {
	switch {
	case t.IsArray():
		return dgMayHashAddress(t.Elem())
	case t.IsStruct():
		return slices.ContainsFunc(t.Fields(), func(f *types.Field) bool { return dgMayHashAddress(f.Type) })
	}
	return t.HasPointers() && !t.IsString()
}
