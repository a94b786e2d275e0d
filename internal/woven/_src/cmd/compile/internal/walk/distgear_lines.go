package walk

// This file finds the critical sections that do nothing but one Write, as those of loggers do:
//
//	mu.Lock()
//	n, err := w.Write(line)
//	mu.Unlock() // or deferred
//
// If w turns out to be a file, the runtime makes that write without taking the mutex from the other processes: see
// member/lines.go. The section becomes:
//
//	written := -1
//	if runtime.DGBeginLine(&mu) {
//		written = runtime.dgFinishLine(&mu, w, line)
//	}
//	if written < 0 { the section } else { n, err = written, nil }

import (
	"slices"

	"cmd/compile/internal/ir"
	"cmd/compile/internal/reflectdata"
	"cmd/compile/internal/typecheck"
	"cmd/compile/internal/types"
	"cmd/internal/src"
)

// A dgLineSection is such a section. Its pointers lead to the places of its statements.
type dgLineSection struct {
	lock, unlock *ir.Node
	write        *ir.Node // the call, or the assignment of its results to the compiler's temporaries

	mutex ir.Node
	call  *ir.CallExpr
}

// DGRewriteLines runs before inlining, which hides the calls of Lock and Unlock.
func DGRewriteLines() {
	if !reflectdata.DGBarriers() {
		return
	}

	for _, fn := range typecheck.Target.Funcs {
		for _, list := range dgStatementLists(fn) {
			for i := range list {
				if section := dgMatchLine(fn, list[i:]); section != nil {
					ir.WithFunc(fn, func() { section.rewrite(fn) })
				}
			}
		}
	}
}

// dgMatchLine returns the section with which a list of statements begins, or nil.
func dgMatchLine(fn *ir.Func, list ir.Nodes) *dgLineSection {
	if len(list) < 3 {
		return nil
	}
	s := &dgLineSection{lock: &list[0], mutex: dgMutexOf(list[0], "Lock")}
	if s.mutex == nil || !dgOnlyReads(s.mutex) {
		return nil
	}

	statement, unlocked := &list[1], dgMutexOf(list[2], "Unlock")
	s.unlock = &list[2]
	if deferred := dgMutexOfDefer(list[1]); deferred != nil && dgReturnsAfter(fn, list[2:]) {
		statement, unlocked = &list[2], deferred
		s.unlock = &list[1]
	} else if list[1].Op() == ir.ORETURN {
		return nil
	}

	if unlocked == nil || !dgIsSamePointer(s.mutex, unlocked) || !s.matchWrite(fn, statement) {
		return nil
	}
	return s
}

func dgIsSamePointer(a, b ir.Node) bool {
	if a.Op() == ir.OADDR && b.Op() == ir.OADDR {
		a, b = a.(*ir.AddrExpr).X, b.(*ir.AddrExpr).X
	}
	return ir.SameSafeExpr(a, b)
}

// dgMutexOf returns the receiver if a statement calls a method of sync.Mutex, and otherwise nil.
func dgMutexOf(statement ir.Node, method string) ir.Node {
	call, isCall := statement.(*ir.CallExpr)
	if !isCall || call.Op() != ir.OCALLFUNC || call.Fun.Op() != ir.OMETHEXPR || len(call.Init()) > 0 {
		return nil
	}

	callee := ir.MethodExprName(call.Fun)
	if callee == nil || callee.Sym().Pkg.Path != "sync" || callee.Sym().Name != "(*Mutex)."+method {
		return nil
	}
	if receiver := call.Args[0].Type(); !receiver.IsPtr() || receiver.Elem().Sym() != callee.Type().Recv().Type.Elem().Sym() {
		return nil // a method expression of a type that embeds the mutex
	}
	return call.Args[0]
}

// dgMutexOfDefer is dgMutexOf for a deferred Unlock. The compiler has wrapped that call in a closure.
func dgMutexOfDefer(statement ir.Node) ir.Node {
	deferred, isDefer := statement.(*ir.GoDeferStmt)
	if !isDefer || deferred.Op() != ir.ODEFER || deferred.DeferAt != nil {
		return nil
	}
	wrapper, isClosure := deferred.Call.(*ir.CallExpr).Fun.(*ir.ClosureExpr)
	if !isClosure || !wrapper.Func.Wrapper() || len(wrapper.Func.Body) != 1 {
		return nil
	}

	mutex := dgMutexOf(wrapper.Func.Body[0], "Unlock")
	captured, isName := mutex.(*ir.Name)
	if !isName {
		return nil
	}
	for _, each := range deferred.Init() {
		if as, isAssignment := each.(*ir.AssignListStmt); isAssignment && len(as.Lhs) == 1 && as.Lhs[0] == captured.Canonical() {
			return as.Rhs[0]
		}
	}
	return nil
}

// dgReturnsAfter reports whether a function returns after the first statement of a list, and uses nothing in between
// that a mutex might guard.
func dgReturnsAfter(fn *ir.Func, list ir.Nodes) bool {
	if list[0].Op() == ir.ORETURN {
		return true
	}
	if len(list) == 1 {
		return list[0] == fn.Body[len(fn.Body)-1]
	}

	last, isReturn := list[1].(*ir.ReturnStmt)
	return isReturn && len(last.Init()) == 0 && dgAreOwn(fn, last.Results)
}

// dgAreOwn reports whether no other goroutine can have any of some operands.
func dgAreOwn(fn *ir.Func, operands []ir.Node) bool {
	for _, operand := range operands {
		if ir.IsBlank(operand) || operand.Op() == ir.OLITERAL || operand.Op() == ir.ONIL {
			continue
		}

		variable, isName := operand.(*ir.Name)
		if !isName || variable.Class == ir.PEXTERN || variable.IsClosureVar() || variable.Addrtaken() {
			return false
		}
		captures := func(n ir.Node) bool {
			closure, isClosure := n.(*ir.ClosureExpr)
			return isClosure && slices.ContainsFunc(closure.Func.ClosureVars, func(each *ir.Name) bool { return each.Canonical() == variable })
		}
		if ir.Any(fn, captures) {
			return false
		}
	}
	return true
}

// matchWrite reports whether a statement calls Write through an interface, and drops, returns or keeps the results.
func (s *dgLineSection) matchWrite(fn *ir.Func, statement *ir.Node) bool {
	switch n := (*statement).(type) {
	case *ir.CallExpr:
		s.write, s.call = statement, n
	case *ir.ReturnStmt:
		s.findCall(n.Results)
	case *ir.AssignListStmt:
		if n.Op() == ir.OAS2 && dgAreOwn(fn, n.Lhs) {
			s.findCall(n.Rhs)
		}
	}
	if s.call == nil || s.call.Op() != ir.OCALLINTER || len(s.call.Init()) > 0 {
		return false
	}

	method := s.call.Fun.(*ir.SelectorExpr)
	return method.Sel.Name == "Write" && types.Identical(method.Type(), reflectdata.DGSignatureOfWrite()) &&
		dgOnlyReads(method.X) && dgOnlyReads(s.call.Args[0])
}

// findCall looks for the call whose results are a pair of values. The compiler has put it before the first.
func (s *dgLineSection) findCall(values []ir.Node) {
	if len(values) != 2 || len(values[0].Init()) != 1 {
		return
	}

	place := &values[0].Init()[0]
	if as, ok := (*place).(*ir.AssignListStmt); ok && as.Op() == ir.OAS2FUNC && dgWithoutConversions(values[0]) == as.Lhs[0] && values[1] == as.Lhs[1] {
		s.write, s.call = place, as.Rhs[0].(*ir.CallExpr)
	}
}

// dgOnlyReads reports whether an expression may be evaluated twice, and does not synchronise.
func dgOnlyReads(expression ir.Node) bool {
	return !ir.Any(expression, func(n ir.Node) bool {
		switch n.Op() {
		case ir.ONAME, ir.OLITERAL, ir.OCONVNOP, ir.ODOT, ir.ODOTPTR, ir.ODEREF, ir.OADDR, ir.OSTR2BYTES:
			return len(n.Init()) > 0
		}
		return true
	})
}

func (s *dgLineSection) rewrite(fn *ir.Func) {
	pos, integer := (*s.lock).Pos(), types.Types[types.TINT]
	written := typecheck.TempAt(pos, fn, integer)
	unlessWritten := func(statement ir.Node, otherwise ...ir.Node) ir.Node {
		return typecheck.Stmt(ir.NewIfStmt(pos, ir.NewBinaryExpr(pos, ir.OLT, written, ir.NewInt(pos, 0)), []ir.Node{statement}, otherwise))
	}

	mutex := func() ir.Node { return typecheck.ConvNop(ir.DeepCopy(pos, s.mutex), types.Types[types.TUNSAFEPTR]) }
	writer := typecheck.Conv(ir.DeepCopy(pos, s.call.Fun.(*ir.SelectorExpr).X), types.Types[types.TINTER])
	begin := dgCallRuntime(pos, "DGBeginLine", types.Types[types.TBOOL], mutex())
	write := dgCallRuntime(pos, "dgFinishLine", integer, mutex(), writer, ir.DeepCopy(pos, s.call.Args[0]))
	*s.lock = typecheck.Stmt(ir.NewBlockStmt(pos, []ir.Node{
		ir.NewDecl(pos, ir.ODCL, written),
		ir.NewAssignStmt(pos, written, ir.NewInt(pos, -1)),
		ir.NewIfStmt(pos, begin, []ir.Node{ir.NewAssignStmt(pos, written, write)}, nil),
		unlessWritten(*s.lock),
	}))
	*s.unlock = unlessWritten(*s.unlock)

	results, keepsResults := (*s.write).(*ir.AssignListStmt)
	if !keepsResults {
		*s.write = unlessWritten(*s.write)
		return
	}

	// The type checker takes an assignment to a temporary for its definition, and later passes require that to have a value.
	noError := ir.NewNilExpr(pos, results.Lhs[1].Type())
	declarations := ir.TakeInit(results)
	choice := unlessWritten(results, ir.NewAssignStmt(pos, results.Lhs[0], written), ir.NewAssignStmt(pos, results.Lhs[1], noError))
	*s.write = typecheck.Stmt(ir.NewBlockStmt(pos, append(declarations, choice)))
}

// dgCallRuntime calls a function of package runtime that keeps none of its arguments.
func dgCallRuntime(pos src.XPos, name string, result *types.Type, arguments ...ir.Node) ir.Node {
	var parameters []*types.Field
	for _, argument := range arguments {
		parameter := types.NewField(src.NoXPos, nil, argument.Type())
		parameter.Note = "esc:"
		parameters = append(parameters, parameter)
	}

	signature := types.NewSignature(nil, parameters, []*types.Field{types.NewField(src.NoXPos, nil, result)})
	callee := ir.NewFunc(src.NoXPos, src.NoXPos, ir.Pkgs.Runtime.Lookup(name), signature)
	return typecheck.Call(pos, callee.Nname, arguments, false)
}
