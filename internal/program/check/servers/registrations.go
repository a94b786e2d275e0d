package servers

// This file finds the registration that a debt takes back. The two must be stored together, or a death between them leaves a ghost.

import (
	"go/ast"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/duties"
)

// A bridge says what lies between a registration and the mark of its debt.
type bridge struct {
	registration ast.Node // nil if the request makes none before the mark
	isSure       bool     // the registration adds to a collection or a count, in the function of the mark

	gap    ast.Stmt   // the first statement behind the registration that may block, or nil
	sinces []ast.Stmt // a provisional duty behind one of these closes the gap; the best comes first
	withs  []mark     // the registrations in callers
}

// earlier returns the statements before node in the blocks around it, in the order of the source. The heads of the branches
// around node count too, since a request often registers there, and tests whether that has worked.
func (s *server) earlier(node ast.Node) (before []ast.Stmt) {
	head := func(init ast.Stmt, test ast.Expr) []ast.Stmt {
		if test == nil {
			return []ast.Stmt{init}
		}
		return []ast.Stmt{init, &ast.ExprStmt{X: test}}
	}

	for n := range s.Enclosing(node) {
		var list []ast.Stmt
		switch n := n.(type) {
		case *ast.BlockStmt:
			list = n.List
		case *ast.CaseClause:
			list = n.Body
		case *ast.CommClause:
			list = append([]ast.Stmt{n.Comm}, n.Body...)
		case *ast.IfStmt:
			list = head(n.Init, n.Cond)
		case *ast.SwitchStmt:
			list = head(n.Init, n.Tag)
		}
		before = append(slices.DeleteFunc(slices.Clone(list), func(stmt ast.Stmt) bool {
			return stmt == nil || stmt.End() > node.Pos() || source.Is[*ast.CaseClause](stmt) || source.Is[*ast.CommClause](stmt)
		}), before...)
	}
	return before
}

// onTheWay returns the first node on a trail that a statement may execute if the code behind it runs, or nil.
func (t trail) onTheWay(statement ast.Node) (via ast.Node) {
	ast.Inspect(statement, func(node ast.Node) bool {
		var list []ast.Stmt
		switch node := node.(type) {
		case *ast.FuncLit, *ast.DeferStmt:
			return false
		case *ast.BlockStmt:
			list = node.List
		case *ast.CaseClause:
			list = node.Body
		}
		if via == nil && t[node] != nil {
			via = node
		}
		return via == nil && (len(list) == 0 || !source.Is[*ast.ReturnStmt](list[len(list)-1]))
	})
	return via
}

// bridgeTo returns the bridge to one of a debt's marks. Entries and counts come before flags, since a client's own fields
// are often set long before the state has the client.
func (f *debtFinder) bridgeTo(d *debt, m mark) bridge {
	isEntry := func(a *access) bool {
		return f.addsEntry(a) || f.adds(a.node) || a.operation == sends && f.isSemaphore(a.variable)
	}
	isFlag := func(a *access) bool { return a.isWrite() && !f.isRemoval(a.node) }

	for i, registers := range []func(*access) bool{isEntry, isFlag} {
		toRegistration := f.trailToChanges(func(a *access) bool { return slices.Contains(d.variables, a.variable) && registers(a) })
		if b := f.bridgeOn(toRegistration, m.node, maxChain-1); b.registration != nil {
			b.isSure = i == 0 && len(b.withs) == 0
			return b
		}
	}

	// The start of a goroutine is its own registration, if the heir only goes on from its loop.
	if m.kind == duties.From && source.Is[*ast.CallExpr](d.at) {
		b := bridge{registration: d.at, withs: []mark{{duties.With, f.topLevelStatement(d.at)}}}
		before := f.earlier(m.node)
		if i := slices.IndexFunc(before, func(s ast.Stmt) bool { return f.toBlock.onTheWay(s) != nil }); i >= 0 {
			b.gap = before[i]
		}
		return b
	}
	return bridge{}
}

// bridgeOn looks for a registration before node, and then before the calls of its function, up to some depth.
func (f *debtFinder) bridgeOn(toRegistration trail, node ast.Node, depth int) (b bridge) {
	// What comes before a loop is not made for one round of it.
	before, loop := f.earlier(node), f.EnclosingLoop(node)
	if loop != nil {
		before = slices.DeleteFunc(before, func(s ast.Stmt) bool { return !source.Contains(loop, s) })
	}

	first := slices.IndexFunc(before, func(s ast.Stmt) bool { return toRegistration.onTheWay(s) != nil })
	if first >= 0 {
		b.registration = toRegistration.onTheWay(before[first])
	} else if loop == nil && depth > 0 {
		b = f.bridgeFromCallers(toRegistration, f.FunctionAround(node), depth-1)
	}
	if b.registration == nil || b.gap != nil {
		return b
	}

	for i := first + 1; i < len(before) && b.gap == nil; i++ {
		if f.toBlock.onTheWay(before[i]) != nil && toRegistration.onTheWay(before[i]) == nil {
			b.gap, b.sinces = before[i], f.sincesAmong(before[max(first, 0):i], toRegistration)
		}
	}
	return b
}

// sincesAmong returns those of some statements behind which all have registered, and have tested whether that has worked.
func (f *debtFinder) sincesAmong(statements []ast.Stmt, toRegistration trail) []ast.Stmt {
	for i, s := range slices.Backward(statements) {
		if toRegistration.onTheWay(s) != nil || hasReturn(s) {
			return statements[i:]
		}
	}
	return statements
}

func (f *debtFinder) bridgeFromCallers(toRegistration trail, callee *source.Function, depth int) (b bridge) {
	for _, call := range f.runners[callee] {
		if !f.isOfRequest(call) || f.IsCall(call, "time.AfterFunc") {
			continue
		}
		outer := f.bridgeOn(toRegistration, call, depth)
		if outer.registration == nil {
			continue
		}

		if len(outer.withs) == 0 {
			outer.withs = []mark{{duties.With, f.topLevelStatement(outer.registration)}}
		}
		b.registration, b.withs = outer.registration, append(b.withs, outer.withs...)
		if outer.gap != nil {
			b.gap = outer.gap
		}
	}
	return b
}

// preludeOf returns what a goroutine runs before the end of a chain, without its deferred calls.
func (f *debtFinder) preludeOf(c chain) (prelude []ast.Node) {
	for _, node := range c {
		for _, s := range f.earlier(node) {
			if !source.Is[*ast.DeferStmt](s) {
				prelude = append(prelude, s)
			}
		}
	}
	return prelude
}

// leadUpTo returns what has run before node: in its own function, and in those that start that function as a goroutine.
func (f *debtFinder) leadUpTo(node ast.Node) []ast.Node {
	starts := chain{}
	for _, call := range f.runners[f.FunctionAround(node)] {
		if f.startsGoroutine(call) {
			starts = append(starts, call)
		}
	}
	return f.preludeOf(append(starts, node))
}
