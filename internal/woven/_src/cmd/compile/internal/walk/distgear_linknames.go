package walk

// This file looks at what a function takes from the standard library by linkname.

import (
	"slices"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/staticdata"
	"cmd/compile/internal/typecheck"
)

// dgJudgeLinknames completes the assignments to maps that it understands, and notes as unseen what
// else the function uses without a verdict.
func dgJudgeLinknames(fn *ir.Func) {
	if base.Flag.Std {
		return
	}

	var assignments []*ir.CallExpr
	ir.VisitList(fn.Body, func(n ir.Node) {
		if name, ok := n.(*ir.Name); ok {
			// Only cgo's own functions may have this pragma, and their callers announce the call.
			target, verdict := staticdata.DGJudge(name)
			if isOfCgo := target == "runtime.cgocall" && fn.Pragma&ir.CgoUnsafeArgs != 0; verdict == staticdata.DGUnknown && !isOfCgo {
				staticdata.DGNoteUnseen(fn.LSym, name.Sym().Pkg.Path, "uses "+target+" by linkname")
			}
		} else if call := dgAssignmentIn(n); call == n {
			assignments = append(assignments, call)
		}
	})
	if len(assignments) == 0 {
		return
	}

	completed := dgCompleteAssignments(fn)
	for _, call := range assignments {
		if callee := call.Fun.(*ir.Name).Sym(); !slices.Contains(completed, call) {
			staticdata.DGNoteUnseen(fn.LSym, callee.Pkg.Path, "calls "+callee.Linkname+" by linkname, and stores the element later")
		}
	}
}

// dgCompleteAssignments ends the change of a map behind the store of the element, as walkAssign
// does, and returns the calls for which it has done so. It knows two forms:
//
//	*(*T)(mapassign(t, m, key)) = value
//
//	p := mapassign(t, m, key)
//	typedmemmove(t, p, value) // or a store through p, which has no other use
func dgCompleteAssignments(fn *ir.Func) (completed []*ir.CallExpr) {
	ir.CurFunc = fn
	complete := func(call *ir.CallExpr, store *ir.Node) {
		end := typecheck.Call((*store).Pos(), typecheck.LookupRuntime("racefuncexit"), nil, false)
		*store = ir.NewBlockStmt((*store).Pos(), []ir.Node{*store, end})
		completed = append(completed, call)
	}

	for _, list := range dgStatementLists(fn) {
		for i, statement := range list {
			if call := dgAssignmentIn(dgStoreTarget(statement)); call != nil {
				complete(call, &list[i])
				continue
			}

			as, ok := statement.(*ir.AssignStmt)
			if !ok || i+1 == len(list) || len(list[i+1].Init()) > 0 {
				continue
			}
			place, isName := as.X.(*ir.Name)
			if call := dgAssignmentIn(as.Y); call != nil && isName && dgStoreTarget(list[i+1]) == place && dgIsUsedOnce(fn, place) {
				complete(call, &list[i+1])
			}
		}
	}
	return completed
}

func dgStatementLists(fn *ir.Func) []ir.Nodes {
	lists := []ir.Nodes{fn.Body}
	ir.VisitList(fn.Body, func(n ir.Node) {
		switch n := n.(type) {
		case *ir.BlockStmt:
			lists = append(lists, n.List)
		case *ir.IfStmt:
			lists = append(lists, n.Body, n.Else)
		case *ir.ForStmt:
			lists = append(lists, n.Body)
		case *ir.RangeStmt:
			lists = append(lists, n.Body)
		case *ir.CaseClause:
			lists = append(lists, n.Body)
		case *ir.InlinedCallExpr:
			lists = append(lists, n.Body)
		}
	})
	return lists
}

func dgWithoutConversions(n ir.Node) ir.Node {
	for n != nil && n.Op() == ir.OCONVNOP {
		n = n.(*ir.ConvExpr).X
	}
	return n
}

// dgCallee returns the call in n and the name that it calls, if n is a direct call.
func dgCallee(n ir.Node) (*ir.CallExpr, *ir.Name) {
	if call, ok := dgWithoutConversions(n).(*ir.CallExpr); ok && call.Op() == ir.OCALLFUNC {
		if name, ok := call.Fun.(*ir.Name); ok && name.Class == ir.PFUNC {
			return call, name
		}
	}
	return nil, nil
}

// dgAssignmentIn returns the call of a variant of mapassign that n is, or nil.
func dgAssignmentIn(n ir.Node) *ir.CallExpr {
	if call, callee := dgCallee(n); call != nil {
		if _, verdict := staticdata.DGJudge(callee); verdict == staticdata.DGAssigns {
			return call
		}
	}
	return nil
}

// dgStoreTarget returns the pointer through which a statement stores a value that needs no
// computing, or nil. Computing might wait for another map while this one changes.
func dgStoreTarget(statement ir.Node) ir.Node {
	if as, ok := statement.(*ir.AssignStmt); ok && as.X.Op() == ir.ODEREF && dgIsAtHand(as.Y) {
		return dgWithoutConversions(as.X.(*ir.StarExpr).X)
	}

	call, callee := dgCallee(statement)
	if call == nil || len(call.Args) != 3 || !dgIsAtHand(call.Args...) {
		return nil
	}
	if target := callee.Sym().Linkname; target != "runtime.typedmemmove" && target != "reflect.typedmemmove" {
		return nil
	}
	return dgWithoutConversions(call.Args[1])
}

func dgIsAtHand(values ...ir.Node) bool {
	computes := func(n ir.Node) bool {
		switch n.Op() {
		case ir.ONAME, ir.OLITERAL, ir.ONIL, ir.OCONVNOP, ir.OCONV, ir.ODOT, ir.ODOTPTR, ir.ODEREF, ir.OADDR, ir.OINDEX:
			return false
		}
		return true
	}
	return !slices.ContainsFunc(values, func(value ir.Node) bool { return value != nil && ir.Any(value, computes) })
}

// dgIsUsedOnce reports whether a local variable occurs only in one assignment and one other place.
func dgIsUsedOnce(fn *ir.Func, variable *ir.Name) bool {
	occurrences := 0
	ir.VisitList(fn.Body, func(n ir.Node) {
		switch n := n.(type) {
		case *ir.Decl:
			if n.X == variable {
				occurrences--
			}
		case *ir.ClosureExpr:
			if slices.ContainsFunc(n.Func.ClosureVars, func(captured *ir.Name) bool { return captured.Canonical() == variable }) {
				occurrences++
			}
		case *ir.Name:
			if n == variable {
				occurrences++
			}
		}
	})
	return variable.Class == ir.PAUTO && !variable.Addrtaken() && occurrences == 2
}
