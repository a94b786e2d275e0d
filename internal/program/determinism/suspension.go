package determinism

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"

	"golang.org/x/tools/go/cfg"
)

// maxBlocks bounds the search after one call, since the number of paths may be exponential.
const maxBlocks = 2000

// fatal lists the calls that end the process or the handler's goroutine.
const fatal = "panic os.Exit log.Fatal* log.Panic* log.Logger.Fatal* log.Logger.Panic*"

// checkSuspension follows each waiting call of a function on the assumption that it returns ErrSuspended, as all later
// ones then do. Going on is harmless in itself. It is a slip only on a path that never ends, has an effect, or crashes.
func (c *checker) checkSuspension(s *summary, fn ast.Node) {
	if !s.Waits {
		return
	}

	graph := cfg.New(bodyOf(fn), func(call *ast.CallExpr) bool {
		return !matches(c.calleeName(call), fatal+" testing.common.Fatal* testing.common.FailNow")
	})
	spins := map[ast.Node]bool{}
	for _, block := range graph.Blocks {
		for i, n := range block.Nodes {
			wait := c.waitIn(n)
			if wait == nil || !block.Live {
				continue
			}

			search := &pathSearch{checker: c, start: n, budget: maxBlocks}
			p := &path{values: map[*types.Var]value{}, changed: map[*types.Var]bool{}, tested: map[*types.Var]bool{}, visits: map[*cfg.Block]int{}}
			search.follow(block, i, p)

			// One finding for a loop is enough: a return after any of its calls ends it.
			loop := c.innermostLoop(n)
			if search.outcome == "" || search.outcome == spinning && spins[loop] {
				continue
			}
			spins[loop] = spins[loop] || search.outcome == spinning
			c.report(s, wait, slip{
				Code: codeSuspended, What: "if " + types.ExprString(wait.Fun) + " returns ErrSuspended, " + search.outcome,
				Do: "return the error, at least if errors.Is(err, distgear.ErrSuspended)",
			})
		}
	}
}

const spinning = "the loop never ends, because all later calls fail too"

func (c *checker) innermostLoop(n ast.Node) ast.Node {
	for outer := range c.ancestors(n) {
		if is[*ast.ForStmt](outer) {
			return outer
		}
	}
	return nil
}

// waitIn returns the first waiting call that a node of the graph makes, or nil.
func (c *checker) waitIn(n ast.Node) *ast.CallExpr {
	if is[*ast.GoStmt](n) || is[*ast.DeferStmt](n) {
		return nil
	}
	for n := range ownNodes(n) {
		if call, ok := n.(*ast.CallExpr); ok && c.isWait(call) {
			return call
		}
	}
	return nil
}

// isWait reports whether a call returns the error of a suspension. A function without an error, or one that
// only starts a goroutine, has dealt with it.
func (c *checker) isWait(call *ast.CallExpr) bool {
	signature, ok := c.typeOf(call.Fun).Underlying().(*types.Signature)
	return ok && mayFail(signature) && c.summarizeCall(call).Waits
}

// A pathSearch looks for a harmful path from one waiting call.
type pathSearch struct {
	*checker
	start   ast.Node
	budget  int
	outcome string // what the harmful path does; empty if none was found
}

// A path is the state of the function on one way from the waiting call.
type path struct {
	values  map[*types.Var]value // what is known of variables
	changed map[*types.Var]bool  // those that got an unknown value, perhaps another each time
	tested  map[*types.Var]bool  // those on which the way has depended
	visits  map[*cfg.Block]int

	hasBegun      bool // it has passed the waiting call
	callsClosures bool // so any variable may have changed
}

func (p *path) clone() *path {
	clone := *p
	clone.values, clone.changed, clone.tested, clone.visits = maps.Clone(p.values), maps.Clone(p.changed), maps.Clone(p.tested), maps.Clone(p.visits)
	return &clone
}

// repeats reports whether the next round of a loop would take the same path, since nothing that decides it has changed.
func (p *path) repeats() bool {
	return !slices.ContainsFunc(slices.Collect(maps.Keys(p.tested)), func(v *types.Var) bool { return p.changed[v] || p.callsClosures })
}

// follow walks from a node of a block along all paths that are possible after a suspension.
func (s *pathSearch) follow(block *cfg.Block, from int, p *path) {
	p.visits[block]++
	if s.budget--; s.budget < 0 || s.outcome != "" || p.visits[block] > 2 {
		return
	}

	for _, n := range block.Nodes[from:] {
		if n == s.start && p.hasBegun {
			if p.repeats() {
				s.outcome = spinning
			}
			return
		}
		if !s.execute(n, p) {
			return
		}
		p.hasBegun = true
	}

	for _, next := range s.successors(block, p) {
		s.follow(next, 0, p.clone())
	}
}

// successors returns the blocks that the path may go on with. In doubt it returns none.
func (s *pathSearch) successors(block *cfg.Block, p *path) []*cfg.Block {
	if len(block.Succs) < 2 {
		return block.Succs
	}

	if block.Kind == cfg.KindRangeLoop {
		// A range ends. The path passes its body once, which a range around the waiting call has done already.
		if isFirstVisit := p.visits[block] == 1; isFirstVisit == contains(block.Stmt, s.start.Pos()) {
			return block.Succs[1:]
		}
		return block.Succs[:1]
	}

	if len(block.Nodes) == 0 {
		return nil
	}
	condition, ok := block.Nodes[len(block.Nodes)-1].(ast.Expr)
	if !ok {
		return nil
	}

	var v value
	switch parent := s.parents[condition].(type) {
	case *ast.IfStmt, *ast.ForStmt:
		v = s.evaluate(condition, p)
	case *ast.CaseClause:
		choice, ok := s.parents[s.parents[parent]].(*ast.SwitchStmt)
		if !ok {
			return nil
		}
		if v = s.evaluate(condition, p); choice.Tag != nil {
			v = compare(s.evaluate(choice.Tag, p), token.EQL, v)
		}
	default:
		return nil
	}

	switch {
	case v.is(true):
		return block.Succs[:1]
	case v.is(false):
		return block.Succs[1:]
	case v.kind == unknown:
		return block.Succs
	}
	return nil
}

// execute applies a node to the path, and reports whether the path goes on.
func (s *pathSearch) execute(n ast.Node, p *path) bool {
	if is[*ast.DeferStmt](n) {
		return true
	}

	for inner := range ownNodes(n) {
		switch name := s.calleeName(inner); {
		case p.hasBegun && s.effects[inner]:
			s.outcome = "the handler proceeds to the effect at " + s.place(inner.Pos()) + " too early"
			return false
		case matches(name, fatal):
			// Only a crash on the error is certain. Another may guard against what cannot happen.
			if p.hasBegun && s.mentionsSuspension(inner, p) {
				s.outcome = "the handler calls " + name + " at " + s.place(inner.Pos())
			}
			return false
		}
		if !s.noteChanges(inner, p) {
			return false
		}
	}

	// All values are computed before any is assigned, and what they are computed from may decide the path.
	assigned := map[*types.Var]value{}
	for target, source := range assignments(n) {
		v, result := s.root(target), value{kind: unknown}
		if v == nil {
			continue
		}

		assignment, ok := n.(*ast.AssignStmt)
		if s.variable(target) == v && (!ok || assignment.Tok == token.ASSIGN || assignment.Tok == token.DEFINE) {
			result = s.evaluateAs(v.Type(), source, p)
		}
		assigned[v] = result
	}
	if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Values) == 0 {
		for _, name := range spec.Names {
			assigned[s.variable(name)] = zeroOf(s.typeOf(name))
		}
	}
	for v, result := range assigned {
		p.assign(v, result)
	}
	return !is[*ast.ReturnStmt](n)
}

func (p *path) assign(v *types.Var, result value) {
	if result.kind == unknown || result.kind == doubtful {
		delete(p.values, v)
		p.changed[v] = true
		if result.kind == unknown {
			return
		}
	}

	// A variable that was tested while its value was unknown may decide otherwise in the next round.
	p.values[v], p.changed[v] = result, p.changed[v] || p.tested[v]
}

// noteChanges notes the variables that a node may change other than by assignment. It returns false if the node
// hands the error to a function that may end the handler, such as must(err).
func (s *pathSearch) noteChanges(n ast.Node, p *path) bool {
	var changed ast.Expr
	switch n := n.(type) {
	case *ast.IncDecStmt:
		changed = n.X
	case *ast.UnaryExpr:
		if call, ok := s.parents[n].(*ast.CallExpr); n.Op == token.AND && (!ok || !s.isWait(call) && s.calleeName(call) != "errors.As") {
			changed = n.X
		}
	case *ast.CallExpr:
		if s.isWait(n) || s.isInstrument(n) || matches(s.calleeName(n), "errors.* fmt.* append len") || s.info.Types[n.Fun].IsType() {
			return true
		}
		fn := s.function(n.Fun)
		if (fn == nil || fn.Pkg() != nil && s.isInModule(fn.Pkg())) && slices.ContainsFunc(n.Args, func(arg ast.Expr) bool { return s.mentionsSuspension(arg, p) }) {
			return false
		}

		p.callsClosures = p.callsClosures || isLocal(s.variable(n.Fun))
		if changed = receiverOf(n); s.calleeName(n) == "delete" {
			changed = n.Args[0]
		}
		if changed != nil && isError(s.typeOf(changed)) {
			return true
		}
	}

	if v := s.root(changed); v != nil {
		p.assign(v, value{kind: unknown})
	}
	return true
}

// mentionsSuspension reports whether a node uses the error of a waiting call.
func (s *pathSearch) mentionsSuspension(n ast.Node, p *path) bool {
	for inner := range ownNodes(n) {
		if name, ok := inner.(*ast.Ident); ok && p.values[s.variable(name)].kind == suspension {
			return true
		}
	}
	return s.waitIn(n) != nil
}
