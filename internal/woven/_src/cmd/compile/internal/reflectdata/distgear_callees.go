package reflectdata

// This file finds the method values that the build's marks have made of the callees of defer and go statements: see
// package internal/program/duties.

import (
	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
)

var (
	// calledMethods has the method for each variable with such a value. It stands for the variable in the name of the
	// duty's closure, so a build that has the closure also has the method.
	calledMethods = map[*ir.Name]string{}

	// deferredMethods has those of defer statements. A later build may lack them: see catalogue.Fact.EndsWithClient.
	deferredMethods = map[*ir.SelectorExpr]bool{}
)

// DGNoteCallees precedes the walk of a function.
func DGNoteCallees(fn *ir.Func) {
	if base.Flag.Std {
		return
	}
	ir.VisitList(fn.Body, func(n ir.Node) {
		switch n := n.(type) {
		case *ir.AssignStmt:
			noteCallee(n.X, n.Y)
		case *ir.AssignListStmt:
			if len(n.Lhs) > 0 && len(n.Rhs) > 0 {
				noteCallee(n.Lhs[0], n.Rhs[0])
			}
		}
	})
}

func noteCallee(target, value ir.Node) {
	variable, isVariable := target.(*ir.Name)
	if !isVariable || value == nil || value.Op() != ir.OMETHVALUE || variable.Sym() == nil {
		return
	}

	if name := variable.Sym().Name; name == "dgDeferred" || name == "dgStarted" {
		method := value.(*ir.SelectorExpr)
		symbol := ir.MethodSymSuffix(method.X.Type(), method.Sel, "-fm")
		calledMethods[variable], deferredMethods[method] = symbol.Pkg.Prefix+"."+symbol.Name, name == "dgDeferred"
	}
}
