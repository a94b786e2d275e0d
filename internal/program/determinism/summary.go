package determinism

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
)

// runsOnce lists the functions whose argument runs once in a process. Such code initializes, and belongs to no run.
const runsOnce = "sync.Once.Do sync.OnceFunc sync.OnceValue sync.OnceValues"

// A behavior is what a call of a function does, with all that it calls.
type behavior struct {
	Slips []slip
	Waits bool // it makes a call that may return ErrSuspended
	Draws bool // it calls Run.Now or Run.Rand
}

func (b behavior) isEmpty() bool { return len(b.Slips) == 0 && !b.Waits && !b.Draws }

// A summary describes a function of the analyzed package.
type summary struct {
	behavior
	calledParams map[*types.Var]bool // its own, or those of the functions around it
}

func (s *summary) add(found slip) {
	if !slices.Contains(s.Slips, found) {
		s.Slips = append(s.Slips, found)
	}
}

func (s *summary) addParam(param *types.Var) {
	if s.calledParams == nil {
		s.calledParams = map[*types.Var]bool{}
	}
	s.calledParams[param] = true
}

func (s *summary) merge(other *summary) {
	for _, found := range other.Slips {
		s.add(found)
	}
	for param := range other.calledParams {
		s.addParam(param)
	}
	s.Waits, s.Draws = s.Waits || other.Waits, s.Draws || other.Draws
}

// summarize returns the summary of a declared function or a literal. A recursive call gets what is known so far.
func (c *checker) summarize(fn ast.Node) *summary {
	if s := c.summaries[fn]; s != nil {
		return s
	}
	s := &summary{}
	c.summaries[fn] = s

	// A literal counts only where it is called or passed on, so the Do of an action that a handler builds does not.
	for n := range ownNodes(bodyOf(fn)) {
		if call, ok := n.(*ast.CallExpr); ok {
			s.merge(c.summarizeCall(call))
		}
		c.checkVariables(s, n)
	}

	if !c.isDependency {
		c.checkRaces(s, fn)
		c.checkOrder(s, fn)
		c.checkSuspension(s, fn)
	}
	return s
}

// summarizeCall returns what a call does, with the functions that it is given, but without the calls in its operands.
func (c *checker) summarizeCall(call *ast.CallExpr) *summary {
	s := &summary{}
	if c.info.Types[call.Fun].IsType() || is[*types.Builtin](c.object(call.Fun)) || matches(c.calleeName(call), runsOnce) {
		return s
	}
	if field := c.variable(call.Fun); field != nil && field.IsField() && field.Pkg().Path() == Library && matches(field.Name(), "Do Undo") {
		c.report(s, call, slip{Code: codeEffect, What: "a direct call of Action." + field.Name() + " is not a step, and " + repeated, Do: "use Action.Run"})
		return s
	}

	targets := c.callees(call.Fun)
	if !c.isInstrument(call) {
		for _, to := range targets {
			c.addCallee(s, call, to)
		}
	}

	for i, arg := range call.Args {
		if holdsFunc(c.typeOf(arg)) && !slices.ContainsFunc(targets, func(to callee) bool { return !c.callsArgument(to, i) }) {
			for _, to := range c.callees(arg) {
				c.addCallee(s, arg, to)
			}
		}
	}
	return s
}

// callsArgument reports whether a function calls its argument i, or only keeps it. It assumes a call
// where the source is unknown, as with sort.Slice and errgroup.Group.Go.
func (c *checker) callsArgument(to callee, i int) bool {
	if fn := c.source(to); fn != nil {
		signature := c.signature(fn)
		i = paramIndex(signature, i)
		return i >= 0 && c.summarize(fn).calledParams[signature.Params().At(i)]
	}
	if f := c.factOf(to.fn); f != nil && !to.isResult {
		return slices.Contains(f.CalledParams, paramIndex(to.fn.Signature(), i))
	}
	return true
}

// addCallee adds to s what happens when the code at site calls a function.
func (c *checker) addCallee(s *summary, site ast.Expr, to callee) {
	if to.param != nil {
		s.addParam(to.param)
		return
	}

	if fn := c.source(to); fn != nil {
		inner := c.summarize(fn)
		if hasRun(c.signature(fn)) || to.lit != nil && c.isNear(to.lit, site) {
			s.merge(inner)
			return
		}

		s.merge(&summary{calledParams: inner.calledParams})
		name := types.ExprString(site)
		if call, ok := site.(*ast.CallExpr); ok {
			name = types.ExprString(call.Fun)
		}
		c.addIndirect(s, site, name, inner.behavior, false)
		return
	}

	if !to.isResult && c.addKnownCall(s, site, to.fn) {
		return
	}
	if f := c.factOf(to.fn); f != nil && to.isResult {
		c.addIndirect(s, site, shortName(to.fn), f.Result, true)
	} else if f != nil {
		c.addIndirect(s, site, shortName(to.fn), f.Behavior, hasRun(to.fn.Signature()))
	}
}

// isNear reports whether a literal and its call stand in the same function, or the literal in a function with a Run.
func (c *checker) isNear(lit *ast.FuncLit, site ast.Node) bool {
	if contains(site, lit.Pos()) {
		return true
	}
	for outer := range c.ancestors(lit) {
		if bodyOf(outer) != nil && (contains(outer, site.Pos()) || hasRun(c.signature(outer))) {
			return true
		}
	}
	return false
}

// addIndirect adds the slips of a function as slips of its call. One for each code is enough to show that
// a function belongs in an action, but a function that is handler code needs all of them.
func (c *checker) addIndirect(s *summary, site ast.Expr, name string, called behavior, isHandlerCode bool) {
	s.Waits, s.Draws = s.Waits || called.Waits, s.Draws || called.Draws

	seen := map[string]bool{}
	for _, found := range called.Slips {
		// What lies beside an outside effect, such as the timeout of a request, moves into the action with it.
		isBeside := !found.Outside && slices.ContainsFunc(called.Slips, func(other slip) bool { return other.Outside })
		isLogged := found.Code == codeClock && c.returnsTime(site) && c.isOnlyLogged(site, map[*types.Var]bool{})
		if isHandlerCode || !seen[found.Code] && !isBeside && !isLogged {
			seen[found.Code], found.via = true, name
			c.report(s, site, found)
		}
	}
}

// report adds a slip at a node, unless a comment accepts it.
func (c *checker) report(s *summary, at ast.Node, found slip) {
	if found.Code == codeEffect {
		c.effects[at] = true
	}
	if c.isAccepted(at.Pos(), found.Code) || c.isDependency && !found.Outside {
		return
	}

	found.pos = at.Pos()
	if found.Origin == "" {
		found.Origin = c.place(at.Pos())
	}
	s.add(found)
}

func (c *checker) place(pos token.Pos) string {
	p := c.pass.Fset.Position(pos)
	return fmt.Sprintf("%s:%d", filepath.Base(p.Filename), p.Line)
}

// checkVariables reports changes of package-level variables, and the use of crypto/rand.Reader.
func (c *checker) checkVariables(s *summary, n ast.Node) {
	var changed []ast.Expr
	switch n := n.(type) {
	case *ast.AssignStmt:
		changed = n.Lhs
	case *ast.IncDecStmt:
		changed = []ast.Expr{n.X}
	case *ast.SendStmt:
		changed = []ast.Expr{n.Chan}
	case *ast.SelectorExpr:
		if v := c.variable(n); isPackageVar(v) && v.Pkg().Path() == "crypto/rand" {
			c.report(s, n, randomSlip("rand.Reader"))
		}
	case *ast.CallExpr:
		name := c.calleeName(n)
		switch receiver := receiverOf(n); {
		case matches(name, "delete clear"):
			changed = n.Args[:1]
		case receiver == nil || is[*types.PkgName](c.object(receiver)):
		case matches(name, "sync.Map.Store sync.Map.LoadOr* sync.Map.LoadAnd* sync.Map.Delete sync.Map.Swap sync.Map.Compare* sync.Map.Clear"):
			changed = []ast.Expr{receiver}
		case matches(name, "sync/atomic.*") && c.function(n.Fun).Name() != "Load" && !is[*ast.ExprStmt](c.parents[n]) && !is[*ast.DeferStmt](c.parents[n]):
			// An atomic change whose result is dropped is a metric.
			changed = []ast.Expr{receiver}
		}
	}

	for _, target := range changed {
		if v := c.root(target); isPackageVar(v) && !c.isInstrumentType(v.Type()) {
			c.report(s, n, slip{
				Code: codeEffect, What: "the change of the package variable " + v.Name() + " " + repeated + ", on whichever node has it",
				Do: "keep the value in a local variable, or change it in an action",
			})
		}
	}
}
