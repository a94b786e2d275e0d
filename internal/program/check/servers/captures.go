package servers

// This file judges what the closures of inherited statements capture. All of it is stored with them.

import (
	"go/ast"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/duties"
)

// A capture is an object of start-up that a closure reaches and uses, and that is not a part of the state. The heir would
// get a stored copy of the dead copy's, with channels that nobody serves and clients that do not work.
type capture struct {
	listing
	variable *types.Var // the captured variable, or the field that leads to the object
	value    ast.Expr   // a mention of it
}

// capturedBy returns the first mention of each local variable that the closure of a mark captures.
func (f *debtFinder) capturedBy(m mark) (mentions []ast.Expr) {
	code := []ast.Node{m.node}
	switch m.kind {
	case duties.With:
		return nil
	case duties.After, duties.From:
		code = f.judge(m).code
	}

	isSeen := map[*types.Var]bool{}
	for i := 0; i < len(code); i++ {
		ast.Inspect(code[i], func(node ast.Node) bool {
			if call, ok := node.(*ast.CallExpr); ok && i == 0 && f.isEvaluatedAtOnce(m, call) {
				return false
			}
			v := f.Variable(node)
			if !source.Is[*ast.Ident](node) || !source.IsLocal(v) || isSeen[v] || slices.ContainsFunc(code, func(n ast.Node) bool { return source.DeclaredIn(v, n) }) {
				return true
			}
			isSeen[v], mentions = true, append(mentions, node.(ast.Expr))

			// A local function brings along what it has captured.
			if values := f.Values[v]; len(values) == 1 && source.Is[*ast.FuncLit](values[0]) {
				code = append(slices.Clip(code), values[0])
			}
			return true
		})
	}
	return mentions
}

// isEvaluatedAtOnce reports whether a call is an argument of a marked statement, and gives a plain value to its closure.
func (f *debtFinder) isEvaluatedAtOnce(m mark, call *ast.CallExpr) bool {
	return !m.kind.IsPosition() && call != m.node && f.EnclosingBody(call) == f.EnclosingBody(m.node) && source.Is[*types.Basic](f.TypeOf(call).Underlying())
}

// capturesOf returns the objects of start-up that a listed closure needs.
func (f *debtFinder) capturesOf(l listing) (captures []capture) {
	uses := map[*types.Var]ast.Expr{}
	for _, node := range f.nodesRunBy(f.judge(l.mark).code...) {
		if v := f.Variable(node); v != nil && v.IsField() && source.Is[*ast.SelectorExpr](node) && uses[v] == nil {
			uses[v] = node.(ast.Expr)
		}
	}

	visited := map[*types.Struct]bool{}
	var visit func(v *types.Var, value ast.Expr)
	visit = func(v *types.Var, value ast.Expr) {
		for _, fields := range f.structsIn(v, v.Type()) {
			all := slices.Collect(fields.Fields())
			if visited[fields] || len(all) == 0 || slices.ContainsFunc(all, func(field *types.Var) bool { return f.state.parts[field.Origin()] != nil }) {
				continue
			}
			visited[fields] = true

			needsItsOwn := func(field *types.Var) bool { return uses[field.Origin()] != nil && f.worksInOneProcess(field.Origin()) }
			if f.lasts(all[0].Origin()) && slices.ContainsFunc(all, needsItsOwn) && (source.IsLocal(v) || f.state.isSubject(all[0])) && !f.pointsToPackageVariable(value) {
				captures = append(captures, capture{l, v, value})
				continue
			}
			for _, field := range all {
				if use := uses[field.Origin()]; use != nil {
					visit(field.Origin(), use)
				}
			}
		}
	}

	for _, mention := range f.capturedBy(l.mark) {
		v := f.Variable(mention)
		if f.isStructOfProgram(v.Type()) || types.IsInterface(v.Type()) && !f.isMachinery(v.Type()) {
			visit(v, mention)
		} else if f.isOfStartUp(mention) && f.worksInOneProcess(v) {
			captures = append(captures, capture{l, v, mention})
		}
	}
	return captures
}

// worksInOneProcess reports whether a stored copy of v would not do what the heir's own does. Loggers and metrics only report.
func (f *debtFinder) worksInOneProcess(v *types.Var) bool {
	t := v.Type()
	named, _ := source.Pointee(t).(*types.Named)
	switch {
	case source.IsPlainInterface(t) || source.HasPrefix(typeName(t), "log.", "log/slog.", "sync.WaitGroup") || named != nil && f.isInstrument(named.Obj()):
		return false
	case source.Is[*types.Chan](t.Underlying()):
		return len(f.sends[v]) > 0
	case source.HasPrefix(typeName(t), "sync.Mutex", "sync.RWMutex"):
		return true
	case source.Is[*types.Signature](t.Underlying()):
		return false
	}
	return f.isMachinery(t) || slices.ContainsFunc(f.mutationsOf(v), func(m mutation) bool { return m.isSure && m.stage == whileServing })
}

// isOfStartUp reports whether only start-up makes the value of e, and the state does not have it.
func (f *debtFinder) isOfStartUp(e ast.Expr) bool {
	holders := f.holdersOf(e)
	return !slices.ContainsFunc(holders, func(v *types.Var) bool {
		return f.state.shares(v) || f.state.parts[v] != nil || v.Kind() == types.PackageVar
	}) &&
		f.lasts(holders[len(holders)-1]) && !slices.ContainsFunc(f.makersOf(e), func(maker ast.Expr) bool { return f.phaseOf(maker) == serving })
}

// pointsToPackageVariable reports whether e may be the address of a package-level variable, which means each copy's own.
func (f *debtFinder) pointsToPackageVariable(e ast.Expr) bool {
	return slices.ContainsFunc(f.holdersOf(e), func(v *types.Var) bool { return v.Kind() == types.PackageVar && !isReference(v.Type()) })
}

// rootOfCapture returns the variable that, as a root, would give the heir its own object, or nil.
func (f *debtFinder) rootOfCapture(c capture) *types.Var {
	candidates := slices.DeleteFunc(f.holdersOf(c.value), func(v *types.Var) bool {
		isState := f.isStructOfProgram(v.Type()) && !f.isMachinery(v.Type()) || !f.isMachinery(v.Type()) || source.HasPrefix(typeName(v.Type()), "sync.")
		isSame := types.Identical(source.Pointee(v.Type()), source.Pointee(c.variable.Type())) || types.IsInterface(c.variable.Type())
		return v.IsField() || !isState || !isSame || v.Kind() != types.PackageVar && v.Kind() != types.LocalVar && f.resultOf[v] == nil || !f.isSoundRoot(v)
	})
	if len(candidates) == 0 {
		return nil
	}
	return slices.MinFunc(candidates, func(a, b *types.Var) int { return f.awkwardness(a) - f.awkwardness(b) })
}

// privateKeeperOf returns the variable or field outside the state in which the program keeps a listed timer, or nil. A
// successor would not find the timer there, and so could not stop it.
func (f *debtFinder) privateKeeperOf(m mark) *types.Var {
	if !f.IsCall(m.node, "time.AfterFunc") {
		return nil
	}
	if keeper := f.lastingKeeperOf(m.node.(*ast.CallExpr)); keeper != nil && !f.state.shares(keeper) && f.lasts(keeper) {
		return keeper
	}
	return nil
}

func (c *copyChecker) checkCaptures() {
	f := c.debtFinder()
	for _, l := range c.listings {
		if keeper := f.privateKeeperOf(l.mark); keeper != nil {
			c.ReportNamed(l.node, c.nameOf(keeper), finding.Lost.Rule("private-capture", c.howToShare(keeper)),
				"each copy has its own %s, so no other copy can stop this timer: it would fire although the program has stopped or replaced it", c.nameOf(keeper))
		}
		for _, found := range f.capturesOf(l) {
			remedy := "let the closure reach it through a root, or through a package-level variable"
			if root := f.rootOfCapture(found); root != nil {
				remedy = "add " + c.nameOf(root) + " to roots"
			}
			c.ReportNamed(l.node, c.nameOf(found.variable), finding.Lost.Rule("private-capture", remedy),
				"this inherited work uses %s (%s), which start-up has made outside the roots: a successor would get a stored copy of it, and not its own",
				c.nameOf(found.variable), c.Where(found.value))
		}
	}
}

// capturesConnection reports whether the closure of a mark has a connection of another module, or such a module's value for
// a request. Only the successor of one active copy can use those.
func (f *debtFinder) capturesConnection(m mark) bool {
	return slices.ContainsFunc(f.capturedBy(m), func(mention ast.Expr) bool {
		t := f.TypeOf(mention)
		named, ok := source.Pointee(t).(*types.Named)
		isOfFramework := ok && !f.IsStandard(named.Obj()) && !f.state.isSubject(named.Obj()) && nameOfContext.fits(named.Obj().Name())
		return isOfFramework || f.tieOf(t, map[types.Type]bool{}) == toSocket && (!ok || !f.IsStandard(named.Obj()))
	})
}
