package programs

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

// checkSpinning reports a loop without synchronisation that only another goroutine can end.
func (c *checker) checkSpinning(loop *ast.ForStmt) {
	watched := c.exitVariables(loop)
	if len(watched) == 0 || len(c.Starts) == 0 || c.Executes(loop, c.Synchronises) {
		return
	}

	changed := c.Changes(loop)
	changesThroughPointer := c.Executes(loop, func(node ast.Node) bool {
		return slices.ContainsFunc(c.Targets(node), func(target ast.Expr) bool { return source.Is[*ast.StarExpr](target) })
	})
	if changesThroughPointer || slices.ContainsFunc(watched, func(v *types.Var) bool { return changed[v] || source.DeclaredIn(v, loop) }) {
		return
	}

	for _, v := range watched {
		if slices.ContainsFunc(c.Writes[v], func(write ast.Node) bool { return c.EnclosingBody(write) != c.EnclosingBody(loop) }) {
			c.Report(loop, finding.Luck.Rule("spin", "use a channel, an atomic variable or a lock"),
				"this loop waits for %s to change, without synchronisation: it may never see the change of another process", v.Name())
			return
		}
	}
}

// exitVariables returns the variables and fields that decide when a loop ends, or nil if a call has
// a part in the decision.
func (c *checker) exitVariables(loop *ast.ForStmt) (variables []*types.Var) {
	var conditions []ast.Node
	if loop.Cond != nil {
		conditions = source.Direct(loop.Cond)
	}
	for _, node := range source.Direct(loop.Body) {
		if !source.IsJump(node) {
			continue
		}
		test, ok := c.Parents[c.Parents[node]].(*ast.IfStmt)
		if !ok || c.Parents[test] != loop.Body {
			return nil
		}
		conditions = append(conditions, source.Direct(test.Cond)...)
	}

	for _, node := range conditions {
		if source.Is[*ast.CallExpr](node) && !c.IsCall(node, "len") {
			return nil
		}
		if v := c.Variable(node); v != nil {
			variables = append(variables, v)
		}
	}
	return variables
}

// checkUnlockedWrites reports a variable that the goroutines of s change at the same time as each
// other, or as those of a later go statement in the same function.
func (c *checker) checkUnlockedWrites(s source.Start) {
	writes := c.unlockedWrites(s)
	if len(writes) == 0 {
		return
	}

	var rivals []ast.Expr
	for _, other := range c.startedAlongside(s) {
		rivals = append(rivals, c.unlockedWrites(other)...)
	}
	loop := c.EnclosingLoop(s.Node)
	repeated := loop != nil && !c.isSelective(s.Node, loop) && !c.Executes(loop, c.Acquires)

	reported := map[string]bool{}
	for _, write := range writes {
		root, name := c.RootVariable(write), types.ExprString(write)
		contested := repeated && !source.DeclaredIn(root, loop) || slices.ContainsFunc(rivals, func(rival ast.Expr) bool {
			return c.RootVariable(rival) == root && types.ExprString(rival) == name
		})
		if contested && !reported[name] {
			reported[name] = true
			c.Report(write, finding.Luck.Rule("unlocked-write", "guard it with a sync.Mutex, or give each goroutine its own and combine them afterwards"),
				"several goroutines change %s without a lock: changes in different processes overwrite each other", name)
		}
	}
}

// startedAlongside returns the go statements that follow s before its function waits for anything.
func (c *checker) startedAlongside(s source.Start) (others []source.Start) {
	for _, statement := range c.Following(s.Node) {
		if c.Executes(statement, c.Acquires) {
			break
		}
		for _, other := range c.Starts {
			if source.Contains(statement, other.Node) && other.Body != nil && c.EnclosingBody(other.Node) == c.EnclosingBody(s.Node) {
				others = append(others, other)
			}
		}
	}
	return others
}

// unlockedWrites returns the captured and package variables, with their fields, that a goroutine
// changes before it does anything that could serve as a lock.
func (c *checker) unlockedWrites(s source.Start) (writes []ast.Expr) {
	for _, node := range source.Direct(s.Body) {
		if c.mayLock(node, s) {
			break
		}

		for _, target := range c.Targets(node) {
			if entry, ok := target.(*ast.IndexExpr); ok && source.Is[*types.Map](c.TypeOf(entry.X).Underlying()) {
				target = entry.X
			}
			if c.isFixedPlace(target, c.Parents[s.Body]) && !c.isSelective(node, s.Body) && !c.Executes(node, c.Acquires) {
				writes = append(writes, target)
			}
		}
	}
	return writes
}

// mayLock reports whether node may keep the other goroutines out of the code that follows it.
func (c *checker) mayLock(node ast.Node, s source.Start) bool {
	switch node := node.(type) {
	case *ast.CallExpr:
		return !source.Is[*ast.DeferStmt](c.Parents[node]) && c.Executes(node, c.Acquires)
	case *ast.RangeStmt:
		// Workers that take jobs from one channel run at the same time, unless they pass a turn on.
		takesJobs := c.isFixedPlace(node.X, c.Parents[s.Body]) && !c.Executes(node.Body, c.Synchronises)
		return c.UsesChannel(node) && !takesJobs
	}
	return c.UsesChannel(node)
}

// isFixedPlace reports whether e is a variable from outside function, or a field of one. Elements
// of slices do not count: each goroutine usually has its own.
func (c *checker) isFixedPlace(e ast.Expr, function ast.Node) bool {
	for step := e; step != nil; step = source.Operand(step) {
		if source.Is[*ast.IndexExpr](step) || source.Is[*ast.SliceExpr](step) {
			return false
		}
	}
	root := c.RootVariable(e)
	return root != nil && !source.DeclaredIn(root, function)
}

// isSelective reports whether a condition within outer may choose one goroutine alone to execute
// node, as in `if id == 0`. Counting, and comparing with the variable itself, suggest that none does.
func (c *checker) isSelective(node, outer ast.Node) bool {
	for _, n := range source.Direct(outer) {
		if n.Pos() < node.Pos() && source.IsJump(n) && !c.accumulates(node, nil) {
			return true
		}
		if !source.Contains(n, node) {
			continue
		}

		switch n := n.(type) {
		case *ast.CaseClause:
			return true
		case *ast.IfStmt:
			test, ok := n.Cond.(*ast.BinaryExpr)
			if ok && test.Op == token.EQL && source.Is[*ast.Ident](test.X) || !c.accumulates(node, n.Cond) {
				return true
			}
		}
	}
	return false
}

// accumulates reports whether a statement, or the condition that guards it, reads what it changes.
func (c *checker) accumulates(statement ast.Node, condition ast.Expr) bool {
	assignment, ok := statement.(*ast.AssignStmt)
	if !ok || assignment.Tok != token.ASSIGN {
		return ok || source.Is[*ast.IncDecStmt](statement)
	}

	read := source.Direct(assignment.Rhs[0])
	if condition != nil {
		read = append(read, source.Direct(condition)...)
	}
	v := c.ChangedVariable(assignment.Lhs[0])
	return v != nil && slices.ContainsFunc(read, func(node ast.Node) bool { return c.Variable(node) == v })
}
