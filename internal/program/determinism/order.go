package determinism

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// checkOrder reports what depends on the order of a map. One step for each key does not: the journal finds a step by its input.
func (c *checker) checkOrder(s *summary, fn ast.Node) {
	for n := range ownNodes(bodyOf(fn)) {
		loop, ok := n.(*ast.RangeStmt)
		if !ok || !c.hasMapOrder(loop.X, map[*types.Var]bool{}) {
			continue
		}

		const sortKeys = "range over slices.Sorted(maps.Keys(m))"
		for _, draw := range c.drawsIn(loop.Body) {
			c.report(s, draw, drawSlip(codeOrder, draw, "within a range over a map", sortKeys))
		}

		for n := range ownNodes(loop.Body) {
			for target, value := range assignments(n) {
				v := c.variable(target)
				if isLocal(v) && !contains(loop, v.Pos()) && c.extendsInOrder(n, target, value) && c.isInput(v) {
					c.report(s, n, slip{Code: codeOrder, What: v.Name() + " has the order of a map and is the input of a step, which then differs when the run resumes", Do: sortKeys})
				}
			}
		}
	}
}

// hasMapOrder reports whether a range over e is sure to have the order of a map.
func (c *checker) hasMapOrder(e ast.Expr, seen map[*types.Var]bool) bool {
	if is[*types.Map](c.typeOf(e).Underlying()) || matches(c.calleeName(e), "maps.Keys maps.Values maps.All") {
		return true
	}

	v := c.variable(e)
	if !isLocal(v) || seen[v] || len(c.values[v]) != 1 {
		return false
	}
	seen[v] = true
	return matches(typeName(v.Type()), "iter.*") && c.hasMapOrder(c.values[v][0], seen)
}

// isInput reports whether a variable goes into the input of a step or a raise, whole or joined.
func (c *checker) isInput(v *types.Var) bool { return slices.ContainsFunc(c.uses[v], c.reachesInput) }

func (c *checker) reachesInput(use *ast.Ident) bool {
	for outer := range c.ancestors(use) {
		switch outer := outer.(type) {
		case *ast.CompositeLit, *ast.KeyValueExpr, *ast.UnaryExpr:
		case *ast.CallExpr:
			if fn := c.function(outer.Fun); fn != nil && fn.Pkg() != nil && fn.Pkg().Path() == Library {
				return !outer.Ellipsis.IsValid() && matches(localName(fn), "Action.Run Action.Step Event.Run Event.Step Event.RaiseFrom")
			}
			if !matches(c.calleeName(outer), "strings.Join fmt.Sprint*") {
				return false
			}
		default:
			// Only variables that are declared later are followed, so the search ends.
			for target, value := range assignments(outer) {
				if next := c.variable(target); isLocal(next) && next.Pos() > c.variable(use).Pos() && contains(value, use.Pos()) {
					return c.isInput(next)
				}
			}
			return false
		}
	}
	return false
}

// checkConcurrentDraws reports Run.Now and Run.Rand in goroutines. Branches of Run.First race only with each other.
func (c *checker) checkConcurrentDraws(s *summary, gs []goroutine) {
	for _, g := range gs {
		hasRival := slices.ContainsFunc(gs, func(other goroutine) bool { return other != g && other.start == g.start && len(c.drawsOf(other)) > 0 })
		if g.isBranch && !hasRival {
			continue
		}
		for _, draw := range c.drawsOf(g) {
			c.report(s, draw, drawSlip(codeRace, draw, "in a goroutine", "draw the value before the goroutines start"))
		}
	}
}

func (c *checker) drawsOf(g goroutine) []ast.Expr {
	switch code := g.code.(type) {
	case *ast.FuncLit:
		return c.drawsIn(code.Body)
	case *ast.CallExpr:
		if c.summarizeCall(code).Draws { // its arguments are evaluated before the goroutine starts
			return []ast.Expr{code}
		}
	case ast.Expr:
		var s summary
		for _, to := range c.callees(code) {
			c.addCallee(&s, code, to)
		}
		if s.Draws {
			return []ast.Expr{code}
		}
	}
	return nil
}

// drawsIn returns the calls in a block that take a value from Run.Now or Run.Rand.
func (c *checker) drawsIn(block *ast.BlockStmt) (draws []ast.Expr) {
	for n := range ownNodes(block) {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			continue
		}

		generator := c.variable(receiverOf(call))
		isFromRun := isLocal(generator) && !contains(block, generator.Pos()) &&
			slices.ContainsFunc(c.values[generator], func(e ast.Expr) bool { return c.calleeName(e) == Library+".Run.Rand" })
		if isFromRun || c.summarizeCall(call).Draws {
			draws = append(draws, call)
		}
	}
	return draws
}

func drawSlip(code string, draw ast.Expr, where, do string) slip {
	if call, ok := draw.(*ast.CallExpr); ok {
		draw = call.Fun
	}
	return slip{
		Code: code, Do: do,
		What: types.ExprString(draw) + " draws " + where + ", but Run.Now and Run.Rand repeat their values only in the order of the calls",
	}
}

// extendsInOrder reports whether an assignment appends to a slice or a string whose order matters.
func (c *checker) extendsInOrder(n ast.Node, target, value ast.Expr) bool {
	assignment, ok := n.(*ast.AssignStmt)
	extends := c.calleeName(value) == "append" || ok && assignment.Tok == token.ADD_ASSIGN && isString(c.typeOf(target))
	return extends && !is[*ast.IndexExpr](target) && c.orderMatters(target)
}

// orderMatters reports whether the collection that target belongs to is never sorted, and is used for more than its
// length, a log or a loop. A loop over it may well make one step for each element, which is right in any order.
func (c *checker) orderMatters(target ast.Expr) bool {
	v := c.holder(target)
	if v == nil {
		return false
	}
	if list, ok := v.Type().Underlying().(*types.Slice); ok && isError(list.Elem()) || is[*types.Map](v.Type().Underlying()) {
		return false
	}

	matters := v.Kind() == types.ResultVar || v.IsField()
	for _, use := range c.uses[v] {
		var operand ast.Expr = use
		if selector, ok := c.parents[use].(*ast.SelectorExpr); ok && selector.Sel == use {
			operand = selector
		}

		for outer := range c.ancestors(operand) {
			if matches(c.calleeName(outer), "sort.* slices.Sort*") {
				return false
			}
		}
		parent := c.parents[operand]
		isNeutral := is[*ast.RangeStmt](parent) || matches(c.calleeName(parent), "len append slices.Contains* slices.Min* slices.Max*")
		matters = matters || !isNeutral && !c.isOnlyLogged(operand, map[*types.Var]bool{})
	}
	return matters
}
