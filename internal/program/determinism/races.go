package determinism

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

const (
	useFirst = "use Run.First, which records the winner"
	useSlots = "store each result at the index of its input, or sort the results"
)

// A goroutine is code that a function runs concurrently.
type goroutine struct {
	start ast.Node // the go statement, or the call that starts it
	code  ast.Node // the function literal, or else the expression that it runs

	isBranch bool // of Run.First, whose caller waits for it
}

// goroutinesOf returns the goroutines that a function starts by go, by a method such as errgroup.Group.Go, or by Run.First.
func (c *checker) goroutinesOf(fn ast.Node) (gs []goroutine) {
	add := func(start ast.Node, function, code ast.Expr, isBranch bool) {
		targets, before := c.callees(function), len(gs)
		for _, to := range targets {
			if to.lit != nil && c.isNear(to.lit, start) {
				gs = append(gs, goroutine{start, to.lit, isBranch})
			}
		}

		// A wrapper around a literal is no second goroutine.
		if len(targets) > 0 && len(gs) == before {
			gs = append(gs, goroutine{start, code, isBranch})
		}
	}

	for n := range ownNodes(bodyOf(fn)) {
		switch n := n.(type) {
		case *ast.GoStmt:
			add(n, n.Call.Fun, n.Call, false)
		case *ast.CallExpr:
			callee := c.function(n.Fun)
			if isFirst := fullName(callee) == Library+".Run.First"; isFirst || callee != nil && matches(callee.Name(), "Go TryGo") {
				for _, arg := range n.Args {
					add(n, arg, arg, isFirst)
				}
			}
		}
	}
	return gs
}

// checkRaces reports values that depend on which goroutine comes first.
func (c *checker) checkRaces(s *summary, fn ast.Node) {
	gs := c.goroutinesOf(fn)
	c.checkConcurrentDraws(s, gs)
	for _, g := range gs {
		c.checkSharedVariables(s, g, gs)
		c.checkListener(s, fn, g)
	}

	for n := range ownNodes(bodyOf(fn)) {
		switch n := n.(type) {
		case *ast.SelectStmt:
			if c.isRacingSelect(n) {
				c.report(s, n, slip{Code: codeRace, What: "select may take another case when the run resumes", Do: useFirst + "; for signals, Run.Receive takes several names"})
			}
		case *ast.UnaryExpr:
			if n.Op == token.ARROW {
				c.checkReceive(s, n, n.X, gs)
			}
		case *ast.RangeStmt:
			c.checkReceive(s, n, n.X, gs)
		}
	}
}

// isRacingSelect reports whether a select has several ways to go. The end of a context counts as none, and
// neither does the default of a send, which offers a value that the receiver is judged for.
func (c *checker) isRacingSelect(n *ast.SelectStmt) bool {
	var sends, receives, defaults int
	for _, clause := range n.Body.List {
		switch comm := clause.(*ast.CommClause).Comm; {
		case comm == nil:
			defaults++
		case is[*ast.SendStmt](comm):
			sends++
		case !slices.ContainsFunc(slices.Collect(ast.Preorder(comm)), func(n ast.Node) bool { return c.calleeName(n) == "context.Context.Done" }):
			receives++
		}
	}
	return sends+receives > 1 || receives == 1 && defaults == 1
}

// checkReceive reports a receive from a channel that several goroutines send to, if the order of their values matters.
func (c *checker) checkReceive(s *summary, receive ast.Node, channel ast.Expr, gs []goroutine) {
	v := c.variable(channel)
	t, ok := c.typeOf(channel).Underlying().(*types.Chan)
	if !ok || !isLocal(v) || !c.hasSeveralSenders(v, gs) {
		return
	}
	for outer := range c.ancestors(receive) {
		if choice, ok := outer.(*ast.SelectStmt); ok && c.isRacingSelect(choice) {
			return
		}
	}

	loop := c.enclosingLoop(receive, v)
	if is[*ast.RangeStmt](receive) {
		loop = receive
	}
	if loop != nil {
		c.checkCollection(s, receive, loop)
		return
	}

	// Errors and bare notifications do not race if the function takes them all.
	fields, isStruct := t.Elem().Underlying().(*types.Struct)
	isBare := isError(t.Elem()) || isStruct && fields.NumFields() == 0 || is[*ast.ExprStmt](c.parents[receive])
	if isBare && c.waitsForAll(receive, v) || c.isSummed(receive.(ast.Expr)) {
		return
	}
	c.report(s, receive, slip{Code: codeRace, What: "several goroutines send to " + v.Name() + ", and another may come first when the run resumes", Do: useFirst})
}

func (c *checker) hasSeveralSenders(channel *types.Var, gs []goroutine) bool {
	var sends []ast.Node
	for _, use := range c.uses[channel] {
		send, isSend := c.parents[use].(*ast.SendStmt)
		if isSend && send.Chan == use || is[*ast.CallExpr](c.parents[use]) && !matches(c.calleeName(c.parents[use]), "close len cap") {
			sends = append(sends, use)
		}
	}
	return c.areConcurrent(sends, channel, gs)
}

// areConcurrent reports whether several goroutines reach some of the nodes, while they share v.
func (c *checker) areConcurrent(nodes []ast.Node, v *types.Var, gs []goroutine) bool {
	count := 0
	for _, g := range gs {
		if !slices.ContainsFunc(nodes, func(n ast.Node) bool {
			return contains(g.code, n.Pos()) || contains(g.start, n.Pos()) && is[*ast.GoStmt](g.start)
		}) {
			continue
		}

		count++
		if g.isBranch && c.enclosingLoop(g.code, v) != c.enclosingLoop(g.start, v) || !g.isBranch && c.enclosingLoop(g.start, v) != nil {
			return true
		}
	}
	return count > 1
}

// waitsForAll reports whether the function has another receive from the channel, or calls a method Wait before this one.
func (c *checker) waitsForAll(receive ast.Node, channel *types.Var) bool {
	for n := range ownNodes(bodyOf(c.enclosingFunc(receive))) {
		switch n := n.(type) {
		case *ast.UnaryExpr:
			if n != receive && n.Op == token.ARROW && c.variable(n.X) == channel {
				return true
			}
		case *ast.CallExpr:
			if fn := c.function(n.Fun); fn != nil && fn.Name() == "Wait" && n.Pos() < receive.Pos() {
				return true
			}
		}
	}
	return false
}

// isSummed reports whether e is an operand of a sum of numbers.
func (c *checker) isSummed(e ast.Expr) bool {
	sum, isSum := c.parents[e].(*ast.BinaryExpr)
	assignment, isAssignment := c.parents[e].(*ast.AssignStmt)
	return (isSum && sum.Op == token.ADD || isAssignment && assignment.Tok == token.ADD_ASSIGN) && !isString(c.typeOf(e))
}

// checkCollection reports a loop that keeps the order in which it has received values, or ends with the first good one.
func (c *checker) checkCollection(s *summary, receive, loop ast.Node) {
	var received []*types.Var
	if over, ok := receive.(*ast.RangeStmt); ok {
		received = append(received, c.variable(over.Key))
	}
	isReceived := func(e ast.Expr) bool {
		direct := !is[*ast.RangeStmt](receive) && contains(e, receive.Pos())
		return direct || slices.ContainsFunc(received, func(v *types.Var) bool { return c.mentions(e, v) })
	}
	isResult := func(e ast.Expr) bool { return isReceived(e) && !isError(c.typeOf(e)) }
	first := slip{Code: codeRace, What: "the loop takes the first result that arrives, which may be another when the run resumes", Do: useFirst}

	for n := range ownNodes(loop) {
		if ret, ok := n.(*ast.ReturnStmt); ok && slices.ContainsFunc(ret.Results, isResult) && !c.mayReturnError(ret) {
			c.report(s, ret, first)
		}

		for target, value := range assignments(n) {
			v := c.root(target)
			element, isElement := target.(*ast.IndexExpr)
			switch {
			case v == nil || !isReceived(value):
			case contains(loop, v.Pos()):
				received = append(received, v)
			case c.extendsInOrder(n, target, value), isElement && !isReceived(element.Index) && c.orderMatters(target):
				c.report(s, n, completionOrder(target))
			case !isElement && !isError(c.typeOf(target)) && c.isFollowedByBreak(n):
				c.report(s, n, first)
			}
		}
	}
}

// mayReturnError reports whether a statement returns an error other than nil.
func (c *checker) mayReturnError(ret *ast.ReturnStmt) bool {
	last := ret.Results[len(ret.Results)-1]
	return isError(c.typeOf(last)) && !c.info.Types[last].IsNil()
}

func (c *checker) isFollowedByBreak(n ast.Node) bool {
	block, ok := c.parents[n].(*ast.BlockStmt)
	if !ok {
		return false
	}
	last, ok := block.List[len(block.List)-1].(*ast.BranchStmt)
	return ok && last.Tok == token.BREAK
}

func completionOrder(target ast.Expr) slip {
	return slip{Code: codeRace, What: types.ExprString(target) + " gets the results in the order in which goroutines finish, which may differ when the run resumes", Do: useSlots}
}

// checkSharedVariables reports variables whose value depends on the order in which goroutines assign them.
func (c *checker) checkSharedVariables(s *summary, g goroutine, gs []goroutine) {
	for n := range ast.Preorder(g.code) {
		for target, value := range assignments(n) {
			v := c.variable(target)
			if !isLocal(v) || contains(g.code, v.Pos()) || isError(v.Type()) {
				continue
			}

			var writes []ast.Node
			for _, assigned := range c.values[v] {
				writes = append(writes, assigned)
			}
			switch {
			case !c.areConcurrent(writes, v, gs):
			case c.extendsInOrder(n, target, value):
				c.report(s, n, completionOrder(target))
			case c.overwrites(n, v, value):
				c.report(s, n, slip{
					Code: codeRace, What: "several goroutines set " + v.Name() + ", and another may win when the run resumes",
					Do: "give each its own variable; to take the first, " + useFirst,
				})
			}
		}
	}
}

// checkListener reports a goroutine that waits for the run and then sets a variable, which its function reads
// without waiting for the goroutine. That is how other engines listen for a cancelling signal.
func (c *checker) checkListener(s *summary, fn ast.Node, g goroutine) {
	if g.isBranch || !is[*ast.FuncLit](g.code) || !c.summarize(g.code).Waits {
		return
	}

	for n := range ownNodes(bodyOf(g.code)) {
		var set []*types.Var
		for target := range assignments(n) {
			set = append(set, c.variable(target))
		}
		if call, ok := n.(*ast.CallExpr); ok && matches(c.calleeName(call), "sync/atomic.*") && c.function(call.Fun).Name() == "Store" {
			set = append(set, c.variable(receiverOf(call)))
		}

		for _, v := range set {
			if isLocal(v) && !contains(g.code, v.Pos()) && c.readsBeforeJoining(fn, g, v) {
				c.report(s, n, slip{
					Code: codeRace, What: "a goroutine sets " + v.Name() + " while the handler reads it, and may do so at another point when the run resumes",
					Do: "wait for both in one place, with Run.ReceiveWithin or Run.First",
				})
			}
		}
	}
}

// readsBeforeJoining reports whether fn uses v after the start of g, and before anything that may wait for g.
func (c *checker) readsBeforeJoining(fn ast.Node, g goroutine, v *types.Var) bool {
	for n := range ownNodes(bodyOf(fn)) {
		e, ok := n.(ast.Expr)
		if !ok || n.Pos() < g.start.End() {
			continue
		}

		if name, ok := e.(*ast.Ident); ok && c.variable(name) == v {
			return !c.isOnlyLogged(name, map[*types.Var]bool{})
		}
		call, isCall := e.(*ast.CallExpr)
		if is[*types.Chan](c.typeOf(e).Underlying()) || isCall && c.mayJoin(call) {
			return false
		}
	}
	return false
}

// mayJoin reports whether a call may wait for goroutines: a method Wait, or a function of the program.
func (c *checker) mayJoin(call *ast.CallExpr) bool {
	fn := c.function(call.Fun)
	if fn == nil {
		return c.variable(call.Fun) != nil
	}
	return fn.Name() == "Wait" || fn.Pkg() != nil && c.isInModule(fn.Pkg()) && !hasRun(fn.Signature())
}

// overwrites reports whether an assignment gives v a value that is neither a flag, nor a sum, nor a minimum or maximum.
func (c *checker) overwrites(n ast.Node, v *types.Var, value ast.Expr) bool {
	assignment, ok := n.(*ast.AssignStmt)
	if !ok || assignment.Tok != token.ASSIGN || c.mentions(value, v) || c.constant(value) != nil && !isString(v.Type()) {
		return false
	}

	guard, ok := c.parents[c.parents[n]].(*ast.IfStmt)
	return !ok || !slices.ContainsFunc(slices.Collect(ast.Preorder(guard.Cond)), func(n ast.Node) bool {
		comparison, ok := n.(*ast.BinaryExpr)
		return ok && slices.Contains([]token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ}, comparison.Op)
	})
}

func isString(t types.Type) bool {
	basic, ok := t.Underlying().(*types.Basic)
	return ok && basic.Info()&types.IsString != 0
}
