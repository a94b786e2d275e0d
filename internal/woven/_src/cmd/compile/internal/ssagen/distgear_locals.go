package ssagen

// This file finds the variables in which a goroutine can keep state from one turn of its loop to the next, so that a
// copy of a server can see them change. Stack maps would not do: they know only pointers, and no names.

import (
	"fmt"
	"strings"
	"sync"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/reflectdata"
	"cmd/compile/internal/staticdata"
	"cmd/internal/src"
)

// A dgLocal identifies a variable together with the parts into which the compiler splits it.
type dgLocal struct {
	pos  src.XPos
	name string
}

func dgLocalOf(n *ir.Name) dgLocal {
	name := strings.TrimPrefix(n.Sym().Name, "&") // the address of a variable that has moved to the heap
	if !ir.IsAutoTmp(n) {
		name, _, _ = strings.Cut(name, ".")
	}
	return dgLocal{n.Pos(), name}
}

// dgLastingLocals has a map[dgLocal]bool for each *ir.Func that is being compiled and has a loop that waits.
var dgLastingLocals sync.Map

// dgFindLastingLocals notes the variables that a function uses outside its waiting loops. The others are scratch space
// of one turn, such as the value of a receive.
func dgFindLastingLocals(fn *ir.Func) {
	if base.Flag.Std || staticdata.DGIsStandard(fn.Sym().Pkg.Path) || !ir.Any(fn, dgIsWaitingLoop) {
		return
	}

	lasting := map[dgLocal]bool{}
	for _, n := range fn.Dcl {
		lasting[dgLocalOf(n)] = n.Class == ir.PPARAM
	}

	var visit func(ir.Node) bool
	visit = func(n ir.Node) bool {
		switch name, isName := n.(*ir.Name); {
		case n.Op() == ir.ODCL: // the variable of a range is declared ahead of its loop
		case dgIsWaitingLoop(n):
			for _, statement := range n.Init() {
				visit(statement)
			}
		case !isName:
			ir.DoChildren(n, visit)
		case name.Class == ir.PAUTO || name.Class == ir.PPARAM:
			// The compiler reuses its temporaries, except those that stand for a map or a struct on the stack.
			lasting[dgLocalOf(name)] = !ir.IsAutoTmp(name) || name.Addrtaken() && name.Type().IsStruct()
		}
		return false
	}
	for _, statement := range fn.Body {
		visit(statement)
	}
	dgLastingLocals.Store(fn, lasting)
}

// dgIsWaitingLoop reports whether n is a loop without a condition, or one that receives.
func dgIsWaitingLoop(n ir.Node) bool {
	loop, isLoop := n.(*ir.ForStmt)
	if !isLoop {
		return false
	}
	return loop.Cond == nil || ir.Any(loop, func(n ir.Node) bool {
		name, isName := n.(*ir.Name)
		if !isName || name.Sym().Pkg != ir.Pkgs.Runtime {
			return false
		}
		return strings.Contains(name.Sym().Name, "chanrecv") || strings.Contains(name.Sym().Name, "selectgo")
	})
}

// dgNoteLastingLocals adds the places of those variables to the package's table, once the frame is laid out.
func dgNoteLastingLocals(fn *ir.Func) {
	found, hasLoop := dgLastingLocals.LoadAndDelete(fn)
	if !hasLoop {
		return
	}

	var lines strings.Builder
	for _, n := range fn.Dcl {
		local := dgLocalOf(n)
		switch {
		case !found.(map[dgLocal]bool)[local], n.Type().Size() == 0:
			continue
		case ir.IsAutoTmp(n):
			local.name = ""
		case local.name == "", local.name == "_", local.name[0] == '~': // a dictionary, or a result without a name
			continue
		case n.Esc() == ir.EscHeap && n.Class != ir.PPARAM: // only its address has a place in the frame
			continue
		}
		fmt.Fprintf(&lines, "%d\t%d\t%s\t%s\n", n.FrameOffset(), n.Type().Size(), local.name, dgDeclarerOf(n, fn))
	}
	if lines.Len() > 0 {
		reflectdata.DGNoteLocals(fn, lines.String())
	}
}

// dgDeclarerOf returns the name of the function that declares a variable, which may have been inlined into fn.
func dgDeclarerOf(n *ir.Name, fn *ir.Func) string {
	if index := base.Ctxt.PosTable.Pos(n.Pos()).Base().InliningIndex(); index >= 0 {
		return base.Ctxt.InlTree.InlinedFunction(index).Name
	}
	if name := staticdata.DGLiteralNames[fn]; name != "" {
		return name
	}
	return fn.LSym.Name
}
