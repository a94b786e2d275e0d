package check

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// checkSpinning reports a loop without synchronisation that only another goroutine can end.
func (c *checker) checkSpinning(loop *ast.ForStmt) {
	watched := c.exitVariables(loop)
	if len(watched) == 0 || len(c.starts) == 0 || c.executes(loop, c.synchronises) {
		return
	}

	changed := c.changes(loop)
	changesThroughPointer := c.executes(loop, func(node ast.Node) bool {
		return slices.ContainsFunc(c.targets(node), func(target ast.Expr) bool { return is[*ast.StarExpr](target) })
	})
	if changesThroughPointer || slices.ContainsFunc(watched, func(v *types.Var) bool { return changed[v] || declaredIn(v, loop) }) {
		return
	}

	for _, v := range watched {
		if slices.ContainsFunc(c.writes[v], func(write ast.Node) bool { return c.enclosingBody(write) != c.enclosingBody(loop) }) {
			c.report(loop, rule{Luck, "spin", "use a channel, an atomic variable or a lock"},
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
		conditions = direct(loop.Cond)
	}
	for _, node := range direct(loop.Body) {
		if !isJump(node) {
			continue
		}
		test, ok := c.parents[c.parents[node]].(*ast.IfStmt)
		if !ok || c.parents[test] != loop.Body {
			return nil
		}
		conditions = append(conditions, direct(test.Cond)...)
	}

	for _, node := range conditions {
		if is[*ast.CallExpr](node) && !c.isCall(node, "len") {
			return nil
		}
		if v := c.variable(node); v != nil {
			variables = append(variables, v)
		}
	}
	return variables
}

// checkUnlockedWrites reports a variable that the goroutines of s change at the same time as each
// other, or as those of a later go statement in the same function.
func (c *checker) checkUnlockedWrites(s start) {
	writes := c.unlockedWrites(s)
	if len(writes) == 0 {
		return
	}

	var rivals []ast.Expr
	for _, other := range c.startedAlongside(s) {
		rivals = append(rivals, c.unlockedWrites(other)...)
	}
	loop := c.enclosingLoop(s.node)
	repeated := loop != nil && !c.isSelective(s.node, loop) && !c.executes(loop, c.acquires)

	reported := map[string]bool{}
	for _, write := range writes {
		root, name := c.rootVariable(write), types.ExprString(write)
		contested := repeated && !declaredIn(root, loop) || slices.ContainsFunc(rivals, func(rival ast.Expr) bool {
			return c.rootVariable(rival) == root && types.ExprString(rival) == name
		})
		if contested && !reported[name] {
			reported[name] = true
			c.report(write, rule{Luck, "unlocked-write", "guard it with a sync.Mutex, or give each goroutine its own and combine them afterwards"},
				"several goroutines change %s without a lock: changes in different processes overwrite each other", name)
		}
	}
}

// startedAlongside returns the go statements that follow s before its function waits for anything.
func (c *checker) startedAlongside(s start) (others []start) {
	for _, statement := range c.following(s.node) {
		if c.executes(statement, c.acquires) {
			break
		}
		for _, other := range c.starts {
			if contains(statement, other.node) && other.body != nil && c.enclosingBody(other.node) == c.enclosingBody(s.node) {
				others = append(others, other)
			}
		}
	}
	return others
}

// unlockedWrites returns the captured and package variables, with their fields, that a goroutine
// changes before it does anything that could serve as a lock.
func (c *checker) unlockedWrites(s start) (writes []ast.Expr) {
	for _, node := range direct(s.body) {
		if c.mayLock(node, s) {
			break
		}

		for _, target := range c.targets(node) {
			if entry, ok := target.(*ast.IndexExpr); ok && is[*types.Map](c.typeOf(entry.X).Underlying()) {
				target = entry.X
			}
			if c.isFixedPlace(target, c.parents[s.body]) && !c.isSelective(node, s.body) && !c.executes(node, c.acquires) {
				writes = append(writes, target)
			}
		}
	}
	return writes
}

// mayLock reports whether node may keep the other goroutines out of the code that follows it.
func (c *checker) mayLock(node ast.Node, s start) bool {
	switch node := node.(type) {
	case *ast.CallExpr:
		return !is[*ast.DeferStmt](c.parents[node]) && c.executes(node, c.acquires)
	case *ast.RangeStmt:
		// Workers that take jobs from one channel run at the same time, unless they pass a turn on.
		takesJobs := c.isFixedPlace(node.X, c.parents[s.body]) && !c.executes(node.Body, c.synchronises)
		return c.usesChannel(node) && !takesJobs
	}
	return c.usesChannel(node)
}

// isFixedPlace reports whether e is a variable from outside function, or a field of one. Elements
// of slices do not count: each goroutine usually has its own.
func (c *checker) isFixedPlace(e ast.Expr, function ast.Node) bool {
	for step := e; step != nil; step = operand(step) {
		if is[*ast.IndexExpr](step) || is[*ast.SliceExpr](step) {
			return false
		}
	}
	root := c.rootVariable(e)
	return root != nil && !declaredIn(root, function)
}

// isSelective reports whether a condition within outer may choose one goroutine alone to execute
// node, as in `if id == 0`. Counting, and comparing with the variable itself, suggest that none does.
func (c *checker) isSelective(node, outer ast.Node) bool {
	for _, n := range direct(outer) {
		if n.Pos() < node.Pos() && isJump(n) && !c.accumulates(node, nil) {
			return true
		}
		if !contains(n, node) {
			continue
		}

		switch n := n.(type) {
		case *ast.CaseClause:
			return true
		case *ast.IfStmt:
			test, ok := n.Cond.(*ast.BinaryExpr)
			if ok && test.Op == token.EQL && is[*ast.Ident](test.X) || !c.accumulates(node, n.Cond) {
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
		return ok || is[*ast.IncDecStmt](statement)
	}

	read := direct(assignment.Rhs[0])
	if condition != nil {
		read = append(read, direct(condition)...)
	}
	v := c.changedVariable(assignment.Lhs[0])
	return v != nil && slices.ContainsFunc(read, func(node ast.Node) bool { return c.variable(node) == v })
}
