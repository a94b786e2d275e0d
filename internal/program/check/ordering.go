package check

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

const (
	groupAdd  = "sync.(*WaitGroup).Add"
	groupDone = "sync.(*WaitGroup).Done"
	groupWait = "sync.(*WaitGroup).Wait"
)

// checkAwaited reports a goroutine that its starter sleeps for, or that main does not wait for.
func (c *checker) checkAwaited(s start) {
	const wait = "wait for the goroutine with a sync.WaitGroup or a channel"

	if c.executes(s.body, isEndless) { // works in the background: the program does not wait for it
		return
	}
	if loop := c.enclosingLoop(s.node); loop != nil && c.executes(loop, c.waits) {
		return
	}

	var pause ast.Node
	for _, statement := range c.following(s.node) {
		if e, ok := statement.(*ast.ExprStmt); ok && c.pauses(e.X) {
			if slices.ContainsFunc(s.body.List, c.endsProgram) { // the pause is not meant to end
				return
			}
			pause = e.X
			continue
		}
		if c.executes(statement, c.waits) || is[*ast.BranchStmt](statement) {
			return
		}
		if pause == nil {
			continue
		}

		if effect := c.expectedEffect(statement, s); effect != "" {
			c.report(pause, rule{Luck, "sleep-for-order", wait}, "%s does not ensure that the goroutine of line %d has %s before line %d",
				c.calleeName(pause), c.line(s.node), effect, c.line(statement))
			return
		}
	}

	switch {
	case !c.mainEndsAfter(s) || !c.executes(s.body, c.hasOutput):
	case pause != nil:
		c.report(pause, rule{Luck, "sleep-for-order", wait}, "%s does not ensure that the goroutine of line %d has finished when main returns",
			c.calleeName(pause), c.line(s.node))
	default:
		c.report(s.node, rule{Luck, "main-does-not-wait", wait}, "main may return before this goroutine has written its output")
	}
}

func isEndless(node ast.Node) bool {
	loop, ok := node.(*ast.ForStmt)
	return ok && loop.Cond == nil
}

func (c *checker) endsProgram(statement ast.Stmt) bool {
	e, ok := statement.(*ast.ExprStmt)
	return ok && c.isCall(e.X, "panic", "os.Exit", "log.Fatal", "log.Fatalf", "log.Fatalln")
}

func (c *checker) hasOutput(node ast.Node) bool {
	return c.prints(node) || hasPrefix(c.calleeName(node), "os.WriteFile", "os.(*File).Write", "fmt.Fprint")
}

// expectedEffect describes what a statement expects a goroutine to have done, or returns "".
func (c *checker) expectedEffect(statement ast.Stmt, s start) (effect string) {
	// The starter may hold back a goroutine that waits, or be about to release a lock that it needs.
	if c.executes(s.body, c.waits) || c.holdsLock(s.node) {
		return ""
	}

	changed := c.changes(s.body)
	c.executes(statement, func(node ast.Node) bool {
		v := c.variable(node)
		if changed[v] && (v.IsField() || v.Kind() == types.PackageVar || declaredIn(v, c.parents[c.enclosingBody(s.node)])) {
			effect = "changed " + v.Name()
		}
		return effect != ""
	})

	if effect == "" && c.executes(statement, c.prints) && c.executes(s.body, c.prints) {
		return "printed"
	}
	return effect
}

// holdsLock reports whether the function around node has locked more often than unlocked before it.
func (c *checker) holdsLock(node ast.Node) bool {
	held := 0
	for _, n := range direct(c.enclosingBody(node)) {
		switch {
		case n.Pos() >= node.Pos() || is[*ast.DeferStmt](c.parents[n]):
		case c.isCall(n, "sync.(*Mutex).Lock", "sync.(*RWMutex).Lock", "sync.(*RWMutex).RLock"):
			held++
		case c.isCall(n, "sync.(*Mutex).Unlock", "sync.(*RWMutex).Unlock", "sync.(*RWMutex).RUnlock"):
			held--
		}
	}
	return held > 0
}

// mainEndsAfter reports whether s is in main, which has no deferred call or lock to wait with.
func (c *checker) mainEndsAfter(s start) bool {
	body := c.enclosingBody(s.node)
	if !is[*ast.FuncDecl](c.parents[body]) || fullName(c.declaration(body)) != "main.main" || c.holdsLock(s.node) {
		return false
	}
	return !slices.ContainsFunc(direct(body), func(node ast.Node) bool {
		return is[*ast.DeferStmt](node) && c.executes(node, c.waits)
	})
}

// checkAddInside reports a goroutine that adds itself to a WaitGroup.
func (c *checker) checkAddInside(s start) {
	isAdd := func(node ast.Node) bool { return c.isCall(node, groupAdd) }
	nodes := direct(s.body)

	// A goroutine that is counted already may add more, and any goroutine may count its children.
	if !is[*ast.GoStmt](s.node) || slices.ContainsFunc(direct(c.enclosingBody(s.node)), isAdd) ||
		slices.ContainsFunc(nodes, func(node ast.Node) bool { return is[*ast.GoStmt](node) }) {
		return
	}

	for _, node := range nodes {
		add, ok := node.(*ast.CallExpr)
		if !ok || !isAdd(add) {
			if c.acquires(node) {
				return
			}
			continue
		}

		group := c.changedVariable(add.Fun)
		if group != nil && !declaredIn(group, s.body) && c.executes(s.body, func(node ast.Node) bool {
			done, ok := node.(*ast.CallExpr)
			return ok && c.isCall(done, groupDone) && c.changedVariable(done.Fun) == group
		}) {
			c.report(add, rule{Luck, "add-inside", "call Add before the go statement, or use WaitGroup.Go"},
				"%s is called by the goroutine that it counts: Wait may return before the goroutine has begun", types.ExprString(add.Fun))
		}
	}
}

// checkEarlyDone reports a Done that is followed by output or a change, and by no other signal, or
// by a send on a channel that is closed after the Wait.
func (c *checker) checkEarlyDone(done *ast.CallExpr) {
	if !c.isCall(done, groupDone) {
		return
	}
	body := c.enclosingBody(done)
	if slices.ContainsFunc(c.starts, func(s start) bool { return s.body == body && !is[*ast.GoStmt](s.node) }) {
		return // its own group waits for the whole function
	}
	if !slices.ContainsFunc(c.starts, func(s start) bool { return s.body == body }) {
		return // its caller may signal again
	}

	early := rule{Luck, "early-done", "make Done the last thing that the goroutine does: defer it first"}
	later := c.statementsAfterCall(done)
	if send, closing := c.sendThatWaitCloses(done, later); send != nil {
		c.report(done, early, "Wait may return, and line %d close %s, before line %d has sent on it",
			c.line(closing), types.ExprString(send.Chan), c.line(send))
		return
	}
	if slices.ContainsFunc(later, func(s ast.Stmt) bool { return c.executes(s, c.synchronises) }) {
		return
	}

	for _, statement := range later {
		if c.executes(statement, c.prints) {
			c.report(done, early, "Wait may return before line %d has printed", c.line(statement))
			return
		}
		if target := c.sharedTarget(statement, c.parents[body]); target != nil {
			c.report(done, early, "Wait may return before line %d has changed %s", c.line(target), types.ExprString(target))
			return
		}
	}
}

// sendThatWaitCloses returns a send among later, and a close of its channel that waits for nothing
// but the group of done.
func (c *checker) sendThatWaitCloses(done *ast.CallExpr, later []ast.Stmt) (*ast.SendStmt, ast.Node) {
	for _, closing := range c.closesAfterWait(done) {
		for _, statement := range later {
			send, ok := statement.(*ast.SendStmt)
			if ok && c.changedVariable(send.Chan) != nil && c.changedVariable(send.Chan) == c.changedVariable(closing.Args[0]) {
				return send, closing
			}
		}
	}
	return nil, nil
}

// closesAfterWait returns the calls of close that follow a Wait for the group of done, with no other
// wait between. It searches the declaration around done.
func (c *checker) closesAfterWait(done *ast.CallExpr) (closes []*ast.CallExpr) {
	var declaration ast.Node = done
	for !is[*ast.FuncDecl](declaration) && c.parents[declaration] != nil {
		declaration = c.parents[declaration]
	}

	for node := range ast.Preorder(declaration) {
		wait, ok := node.(*ast.CallExpr)
		if !ok || !c.isCall(wait, groupWait) || c.changedVariable(wait.Fun) != c.changedVariable(done.Fun) {
			continue
		}
		for _, statement := range c.following(wait) {
			if e, ok := statement.(*ast.ExprStmt); ok && c.isCall(e.X, "close") {
				closes = append(closes, ast.Unparen(e.X).(*ast.CallExpr))
			} else if c.executes(statement, c.waits) {
				break
			}
		}
	}
	return closes
}

// statementsAfterCall returns what a function executes after a call, deferred calls included.
func (c *checker) statementsAfterCall(call *ast.CallExpr) (later []ast.Stmt) {
	if !is[*ast.DeferStmt](c.parents[call]) {
		later = c.following(call)
	}
	if loop := c.enclosingLoop(call); loop != nil { // a Done for each round says nothing about the rest
		return slices.DeleteFunc(later, func(s ast.Stmt) bool { return s.Pos() >= loop.End() })
	}

	for _, node := range direct(c.enclosingBody(call)) {
		if deferred, ok := node.(*ast.DeferStmt); ok && deferred.End() < call.Pos() {
			later = append(later, deferred)
		}
	}
	return later
}

// sharedTarget returns the first thing that statement changes outside function, or nil.
func (c *checker) sharedTarget(statement ast.Stmt, function ast.Node) ast.Expr {
	for node := range ast.Preorder(statement) {
		for _, target := range c.targets(node) {
			root := c.rootVariable(target)
			if root == nil {
				continue
			}

			t := root.Type().Underlying()
			throughParameter := (root.Kind() == types.ParamVar || root.Kind() == types.RecvVar) && !is[*ast.Ident](target) &&
				(is[*types.Pointer](t) || is[*types.Slice](t) || is[*types.Map](t))
			if throughParameter || !declaredIn(root, function) {
				return target
			}
		}
	}
	return nil
}

// checkCondWait reports a Cond.Wait that no loop repeats.
func (c *checker) checkCondWait(wait *ast.CallExpr) {
	if !c.isCall(wait, "sync.(*Cond).Wait") || c.enclosingLoop(wait) != nil {
		return
	}

	// A goto may be the loop. A barrier, whose last caller wakes the others, needs none.
	body := c.enclosingBody(wait)
	if slices.ContainsFunc(direct(body), func(node ast.Node) bool {
		jump, ok := node.(*ast.BranchStmt)
		return ok && jump.Tok == token.GOTO || c.isCall(node, "sync.(*Cond).Broadcast") && c.areAlternatives(node, wait)
	}) {
		return
	}

	// A function that is called with the lock held may leave the loop to its callers.
	locks := c.holdsLock(wait) || c.executes(body, func(node ast.Node) bool { return c.isCall(node, "sync.Locker.Lock") })
	if !locks && !slices.ContainsFunc(c.calls[c.declaration(wait)], func(call *ast.CallExpr) bool { return c.enclosingLoop(call) == nil }) {
		return
	}

	c.report(wait, rule{Luck, "wait-without-loop", "wait in a loop that tests the condition: for !ready { cond.Wait() }"},
		"%s is not in a loop: the signal may come before it, or the condition be false again after it", types.ExprString(wait.Fun))
}

// areAlternatives reports whether neither of two nodes in a function runs after the other.
func (c *checker) areAlternatives(a, b ast.Node) bool {
	return !slices.ContainsFunc(slices.Concat(c.following(a), c.following(b)), func(s ast.Stmt) bool {
		return contains(s, a) || contains(s, b)
	})
}
