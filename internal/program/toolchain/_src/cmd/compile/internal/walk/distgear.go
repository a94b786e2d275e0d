package walk

import (
	"cmd/compile/internal/ir"
	"cmd/compile/internal/reflectdata"
)

// walkStmt tells the runtime when an assignment to a map is complete. The runtime cannot know: it
// returns the address of the element, and compiled code stores the value.
func walkStmt(n ir.Node) ir.Node {
	var target ir.Node
	switch n := n.(type) {
	case *ir.AssignStmt:
		target = n.X
	case *ir.AssignOpStmt:
		target = n.X
	}
	if target == nil || !reflectdata.DGBarriers() {
		return walkStmtNative(n)
	}

	if target.Op() != ir.OINDEXMAP {
		reflectdata.DGNoteAssignment(target)
		return walkStmtNative(n)
	}

	// Only the compiler's list of runtime functions can be called from here. This one has the
	// right signature and no other use in a woven program; ssagen redirects the call.
	return ir.NewBlockStmt(n.Pos(), []ir.Node{walkStmtNative(n), mkcallstmt("racefuncexit")})
}
