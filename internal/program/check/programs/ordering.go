package programs

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

// checkAwaited reports a goroutine that its starter sleeps for, or that main does not wait for.
func (c *checker) checkAwaited(s source.Start) {
	const wait = "wait for the goroutine with a sync.WaitGroup or a channel"

	if c.Executes(s.Body, isEndless) { // works in the background: the program does not wait for it
		return
	}
	if loop := c.EnclosingLoop(s.Node); loop != nil && c.Executes(loop, c.Waits) {
		return
	}

	var pause ast.Node
	for _, statement := range c.Following(s.Node) {
		if e, ok := statement.(*ast.ExprStmt); ok && c.Pauses(e.X) {
			if slices.ContainsFunc(s.Body.List, c.endsProgram) { // the pause is not meant to end
				return
			}
			pause = e.X
			continue
		}
		if c.Executes(statement, c.Waits) || source.Is[*ast.BranchStmt](statement) {
			return
		}
		if pause == nil {
			continue
		}

		if effect := c.expectedEffect(statement, s); effect != "" {
			c.Report(pause, finding.Luck.Rule("sleep-for-order", wait), "%s does not ensure that the goroutine of line %d has %s before line %d",
				c.CalleeName(pause), c.Line(s.Node), effect, c.Line(statement))
			return
		}
	}

	switch {
	case !c.mainEndsAfter(s) || !c.Executes(s.Body, c.hasOutput):
	case pause != nil:
		c.Report(pause, finding.Luck.Rule("sleep-for-order", wait), "%s does not ensure that the goroutine of line %d has finished when main returns",
			c.CalleeName(pause), c.Line(s.Node))
	default:
		c.Report(s.Node, finding.Luck.Rule("main-does-not-wait", wait), "main may return before this goroutine has written its output")
	}
}

func isEndless(node ast.Node) bool {
	loop, ok := node.(*ast.ForStmt)
	return ok && loop.Cond == nil
}

func (c *checker) endsProgram(statement ast.Stmt) bool {
	e, ok := statement.(*ast.ExprStmt)
	return ok && c.IsCall(e.X, "panic", "os.Exit", "log.Fatal", "log.Fatalf", "log.Fatalln")
}

func (c *checker) hasOutput(node ast.Node) bool {
	return c.Prints(node) || source.HasPrefix(c.CalleeName(node), "os.WriteFile", "os.(*File).Write", "fmt.Fprint")
}

// expectedEffect describes what a statement expects a goroutine to have done, or returns "".
func (c *checker) expectedEffect(statement ast.Stmt, s source.Start) (effect string) {
	// The starter may hold back a goroutine that waits, or be about to release a lock that it needs.
	if c.Executes(s.Body, c.Waits) || c.holdsLock(s.Node) {
		return ""
	}

	changed := c.Changes(s.Body)
	c.Executes(statement, func(node ast.Node) bool {
		v := c.Variable(node)
		if changed[v] && (v.IsField() || v.Kind() == types.PackageVar || source.DeclaredIn(v, c.Parents[c.EnclosingBody(s.Node)])) {
			effect = "changed " + v.Name()
		}
		return effect != ""
	})

	if effect == "" && c.Executes(statement, c.Prints) && c.Executes(s.Body, c.Prints) {
		return "printed"
	}
	return effect
}

// holdsLock reports whether the function around node has locked more often than unlocked before it.
func (c *checker) holdsLock(node ast.Node) bool {
	held := 0
	for _, n := range source.Direct(c.EnclosingBody(node)) {
		switch {
		case n.Pos() >= node.Pos() || source.Is[*ast.DeferStmt](c.Parents[n]):
		case c.IsCall(n, "sync.(*Mutex).Lock", "sync.(*RWMutex).Lock", "sync.(*RWMutex).RLock"):
			held++
		case c.IsCall(n, "sync.(*Mutex).Unlock", "sync.(*RWMutex).Unlock", "sync.(*RWMutex).RUnlock"):
			held--
		}
	}
	return held > 0
}

// mainEndsAfter reports whether s is in main, which has no deferred call or lock to wait with.
func (c *checker) mainEndsAfter(s source.Start) bool {
	body := c.EnclosingBody(s.Node)
	if !source.Is[*ast.FuncDecl](c.Parents[body]) || source.FullName(c.Declaration(body)) != "main.main" || c.holdsLock(s.Node) {
		return false
	}
	return !slices.ContainsFunc(source.Direct(body), func(node ast.Node) bool {
		return source.Is[*ast.DeferStmt](node) && c.Executes(node, c.Waits)
	})
}

// checkAddInside reports a goroutine that adds itself to a WaitGroup.
func (c *checker) checkAddInside(s source.Start) {
	isAdd := func(node ast.Node) bool { return c.IsCall(node, source.GroupAdd) }
	nodes := source.Direct(s.Body)

	// A goroutine that is counted already may add more, and any goroutine may count its children.
	if !source.Is[*ast.GoStmt](s.Node) || slices.ContainsFunc(source.Direct(c.EnclosingBody(s.Node)), isAdd) ||
		slices.ContainsFunc(nodes, func(node ast.Node) bool { return source.Is[*ast.GoStmt](node) }) {
		return
	}

	for _, node := range nodes {
		add, ok := node.(*ast.CallExpr)
		if !ok || !isAdd(add) {
			if c.Acquires(node) {
				return
			}
			continue
		}

		group := c.ChangedVariable(add.Fun)
		if group != nil && !source.DeclaredIn(group, s.Body) && c.Executes(s.Body, func(node ast.Node) bool {
			done, ok := node.(*ast.CallExpr)
			return ok && c.IsCall(done, source.GroupDone) && c.ChangedVariable(done.Fun) == group
		}) {
			c.Report(add, finding.Luck.Rule("add-inside", "call Add before the go statement, or use WaitGroup.Go"),
				"%s is called by the goroutine that it counts: Wait may return before the goroutine has begun", types.ExprString(add.Fun))
		}
	}
}

// checkEarlyDone reports a Done that is followed by output or a change, and by no other signal, or
// by a send on a channel that is closed after the Wait.
func (c *checker) checkEarlyDone(done *ast.CallExpr) {
	if !c.IsCall(done, source.GroupDone) {
		return
	}
	body := c.EnclosingBody(done)
	if slices.ContainsFunc(c.Starts, func(s source.Start) bool { return s.Body == body && !source.Is[*ast.GoStmt](s.Node) }) {
		return // its own group waits for the whole function
	}
	if !slices.ContainsFunc(c.Starts, func(s source.Start) bool { return s.Body == body }) {
		return // its caller may signal again
	}

	early := finding.Luck.Rule("early-done", "make Done the last thing that the goroutine does: defer it first")
	later := c.statementsAfterCall(done)
	if send, closing := c.sendThatWaitCloses(done, later); send != nil {
		c.Report(done, early, "Wait may return, and line %d close %s, before line %d has sent on it",
			c.Line(closing), types.ExprString(send.Chan), c.Line(send))
		return
	}
	if slices.ContainsFunc(later, func(s ast.Stmt) bool { return c.Executes(s, c.Synchronises) }) {
		return
	}

	for _, statement := range later {
		if c.Executes(statement, c.Prints) {
			c.Report(done, early, "Wait may return before line %d has printed", c.Line(statement))
			return
		}
		if target := c.sharedTarget(statement, c.Parents[body]); target != nil {
			c.Report(done, early, "Wait may return before line %d has changed %s", c.Line(target), types.ExprString(target))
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
			if ok && c.ChangedVariable(send.Chan) != nil && c.ChangedVariable(send.Chan) == c.ChangedVariable(closing.Args[0]) {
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
	for !source.Is[*ast.FuncDecl](declaration) && c.Parents[declaration] != nil {
		declaration = c.Parents[declaration]
	}

	for node := range ast.Preorder(declaration) {
		wait, ok := node.(*ast.CallExpr)
		if !ok || !c.IsCall(wait, source.GroupWait) || c.ChangedVariable(wait.Fun) != c.ChangedVariable(done.Fun) {
			continue
		}
		for _, statement := range c.Following(wait) {
			if e, ok := statement.(*ast.ExprStmt); ok && c.IsCall(e.X, "close") {
				closes = append(closes, ast.Unparen(e.X).(*ast.CallExpr))
			} else if c.Executes(statement, c.Waits) {
				break
			}
		}
	}
	return closes
}

// statementsAfterCall returns what a function executes after a call, deferred calls included.
func (c *checker) statementsAfterCall(call *ast.CallExpr) (later []ast.Stmt) {
	if !source.Is[*ast.DeferStmt](c.Parents[call]) {
		later = c.Following(call)
	}
	if loop := c.EnclosingLoop(call); loop != nil { // a Done for each round says nothing about the rest
		return slices.DeleteFunc(later, func(s ast.Stmt) bool { return s.Pos() >= loop.End() })
	}

	for _, node := range source.Direct(c.EnclosingBody(call)) {
		if deferred, ok := node.(*ast.DeferStmt); ok && deferred.End() < call.Pos() {
			later = append(later, deferred)
		}
	}
	return later
}

// sharedTarget returns the first thing that statement changes outside function, or nil.
func (c *checker) sharedTarget(statement ast.Stmt, function ast.Node) ast.Expr {
	for node := range ast.Preorder(statement) {
		for _, target := range c.Targets(node) {
			root := c.RootVariable(target)
			if root == nil {
				continue
			}

			t := root.Type().Underlying()
			throughParameter := (root.Kind() == types.ParamVar || root.Kind() == types.RecvVar) && !source.Is[*ast.Ident](target) &&
				(source.Is[*types.Pointer](t) || source.Is[*types.Slice](t) || source.Is[*types.Map](t))
			if throughParameter || !source.DeclaredIn(root, function) {
				return target
			}
		}
	}
	return nil
}

// checkCondWait reports a Cond.Wait that no loop repeats.
func (c *checker) checkCondWait(wait *ast.CallExpr) {
	if !c.IsCall(wait, "sync.(*Cond).Wait") || c.EnclosingLoop(wait) != nil {
		return
	}

	// A goto may be the loop. A barrier, whose last caller wakes the others, needs none.
	body := c.EnclosingBody(wait)
	if slices.ContainsFunc(source.Direct(body), func(node ast.Node) bool {
		jump, ok := node.(*ast.BranchStmt)
		return ok && jump.Tok == token.GOTO || c.IsCall(node, "sync.(*Cond).Broadcast") && c.areAlternatives(node, wait)
	}) {
		return
	}

	// A function that is called with the lock held may leave the loop to its callers.
	locks := c.holdsLock(wait) || c.Executes(body, func(node ast.Node) bool { return c.IsCall(node, "sync.Locker.Lock") })
	if !locks && !slices.ContainsFunc(c.Calls[c.Declaration(wait)], func(call *ast.CallExpr) bool { return c.EnclosingLoop(call) == nil }) {
		return
	}

	c.Report(wait, finding.Luck.Rule("wait-without-loop", "wait in a loop that tests the condition: for !ready { cond.Wait() }"),
		"%s is not in a loop: the signal may come before it, or the condition be false again after it", types.ExprString(wait.Fun))
}

// areAlternatives reports whether neither of two nodes in a function runs after the other.
func (c *checker) areAlternatives(a, b ast.Node) bool {
	return !slices.ContainsFunc(slices.Concat(c.Following(a), c.Following(b)), func(s ast.Stmt) bool {
		return source.Contains(s, a) || source.Contains(s, b)
	})
}
