package servers

// This file finds the debts of deferred calls.

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/duties"
)

// addDeferred adds the debt of a deferred call that undoes something. At the end of a client's stay, any change but a tally counts.
func (f *debtFinder) addDeferred(deferred *ast.DeferStmt) {
	change := f.changeOwedBy(deferred)
	if change == nil || !f.isOfRequest(deferred) || f.isWithinSection(deferred, change) {
		return
	}
	if !f.concernsSubject(deferred, change) && !f.endsWorkOfLibrary(deferred) {
		return
	}

	// A removal says most, and is what earlier releases named the finding after.
	if nearest := f.descend(deferred.Call, 2*maxChain, f.removesFromSubject); nearest != nil {
		change = nearest.end()
	}

	v := f.changes[change].variable
	d := debt{
		at: deferred, code: "deferred-removal", names: []string{f.nameOf(v)}, variable: v,
		marks: []mark{{duties.Defer, deferred}}, variables: f.variablesChangedBy(f.undoes, deferred.Call),
		what: fmt.Sprintf("if its copy is killed, this deferred call does not run, and %s keeps what it would remove (%s)", f.nameOf(v), f.Where(change)),
		why:  "a deferred call changes " + f.describeChange(change),
	}
	if len(d.variables) == 0 && (f.setsBack(deferred) || f.reversalBy(deferred) != nil) {
		d.variables = []*types.Var{v}
	}

	// An heir has seen no panic, so what follows only a panic is no debt.
	hints := f.hintsOfDeferred(deferred)
	if d.hint = hints[always]; d.hint != nil {
		f.debts = append(f.debts, &d)
	}
	if rollback := d; hints[onError] != nil {
		rollback.marks, rollback.otherwise = nil, "let it depend on a flag that success sets, and list it in inherit"
		rollback.what += "; a successor would not see the error that it asks for"
		f.debts = append(f.debts, &rollback)
	}
}

// changeOwedBy returns the change that makes a deferred call a debt, or nil.
func (f *debtFinder) changeOwedBy(deferred *ast.DeferStmt) ast.Node {
	switch change := f.toChange[deferred.Call]; {
	case f.toUndo[deferred.Call] != nil || change == nil:
		return f.toUndo[deferred.Call]
	case f.setsBack(deferred) || !f.isTally(f.changes[change]) && f.isFollowedByStay(deferred):
		return change
	}
	return f.reversalBy(deferred)
}

func (f *debtFinder) removesFromSubject(node ast.Node) bool {
	return f.changes[node] != nil && f.isRemoval(node) && f.state.isSubject(f.changes[node].variable)
}

// codeOf returns the body of a deferred literal, or else the deferred call.
func codeOf(deferred *ast.DeferStmt) ast.Node {
	if literal, ok := ast.Unparen(deferred.Call.Fun).(*ast.FuncLit); ok {
		return literal.Body
	}
	return deferred.Call
}

// hintsOfDeferred returns, for each condition under which a deferred call pays its debt, the node that tells that best.
func (f *debtFinder) hintsOfDeferred(deferred *ast.DeferStmt) map[condition]ast.Node {
	code, toDebt := codeOf(deferred), f.toUndo
	if toDebt[deferred.Call] == nil {
		toDebt = f.toChange
	}
	if code == deferred.Call {
		return map[condition]ast.Node{f.conditionOfCallees(deferred.Call, toDebt): code}
	}

	hints := map[condition]ast.Node{}
	for _, node := range source.Direct(code) {
		if toDebt[node] == nil {
			continue
		}
		when := f.conditionOf(node)
		if call, ok := node.(*ast.CallExpr); ok && when == always {
			when = f.conditionOfCallees(call, toDebt)
		}
		if hints[when] == nil || f.removesFromSubject(node) && !f.removesFromSubject(hints[when]) {
			hints[when] = node
		}
	}
	return hints
}

func (f *debtFinder) isFollowedByStay(node ast.Node) bool {
	return slices.ContainsFunc(f.Following(node), func(s ast.Stmt) bool { return f.descend(s, maxChain, f.servesClient) != nil })
}

// setsBack reports whether a deferred call passes a constant to a setter, such as setBusy(false) or add(-1), whose
// variable its function changes elsewhere too.
func (f *debtFinder) setsBack(deferred *ast.DeferStmt) bool {
	change := f.changes[f.toChange[deferred.Call]]
	if change == nil {
		return false
	}

	// Only a negative amount takes back what was added to a number.
	isConstant := func(e ast.Expr) bool {
		negation, ok := e.(*ast.UnaryExpr)
		return ok && negation.Op == token.SUB || f.Info.Types[e].Value != nil && !f.isTally(change)
	}
	passesConstant := func(node ast.Node) bool {
		call, ok := node.(*ast.CallExpr)
		return ok && f.toChange[call] == change.node && slices.ContainsFunc(call.Args, isConstant)
	}
	isOtherChange := func(node ast.Node) bool {
		other := f.changes[f.toChange[node]]
		return other != nil && other.variable == change.variable && !source.Is[*ast.DeferStmt](f.Parents[node])
	}
	return slices.ContainsFunc(slices.Collect(ast.Preorder(deferred)), passesConstant) && slices.ContainsFunc(source.Direct(f.EnclosingBody(deferred)), isOtherChange)
}

// reversalBy returns the change by which a deferred call takes back one that its request has made before some work, or nil.
func (f *debtFinder) reversalBy(deferred *ast.DeferStmt) ast.Node {
	if !f.isFollowedByBlock(deferred) {
		return nil
	}
	if reversal := f.reversalAmong(f.stepsIn(f.leadUpTo(deferred)...), f.stepsIn(codeOf(deferred))); reversal != nil {
		return reversal.node
	}
	return nil
}

func (f *debtFinder) isFollowedByBlock(node ast.Node) bool {
	return slices.ContainsFunc(f.Following(node), func(s ast.Stmt) bool { return f.toBlock.endFrom(s) != nil })
}

// endsWorkOfLibrary reports whether another module's deferred call ends a request that the module handles itself, or
// work that may block. What it takes back is then a mark of that work, such as the lock of a file during an upload.
func (f *debtFinder) endsWorkOfLibrary(deferred *ast.DeferStmt) bool {
	return f.servers[f.PackageOf(f.Declaration(deferred)).ModulePath()] || f.isFollowedByBlock(deferred)
}

// concernsSubject leaves out what another module does to its own data, such as the bookkeeping of an iterator.
func (f *debtFinder) concernsSubject(statement, change ast.Node) bool {
	return f.state.isSubject(f.Declaration(statement)) || f.state.isSubject(f.changes[change].variable)
}

// isWithinSection reports whether a deferred call relies on a lock that its goroutine holds, and so is stored with what it undoes.
func (f *debtFinder) isWithinSection(deferred *ast.DeferStmt, change ast.Node) bool {
	isUnlock := func(s ast.Stmt) bool {
		return source.Is[*ast.DeferStmt](s) && f.IsCall(s.(*ast.DeferStmt).Call, unlocks...)
	}
	holdsLock := f.situations[deferred.Call].writing > 0 || slices.ContainsFunc(f.earlier(deferred), isUnlock)
	if f.changes[change].operation != writes {
		return holdsLock && !f.isFollowedByBlock(deferred)
	}
	return holdsLock && !slices.ContainsFunc(f.nodesNear(deferred.Call, maxChain), func(n ast.Node) bool { return f.IsCall(n, locks...) })
}

var (
	locks   = []string{"sync.(*Mutex).Lock", "sync.(*RWMutex).Lock", "sync.Locker.Lock"}
	unlocks = []string{"sync.(*Mutex).Unlock", "sync.(*RWMutex).Unlock", "sync.Locker.Unlock"}
)

// A condition says when a deferred literal makes its change.
type condition int8

const (
	always condition = iota
	onPanic
	onError // depending on the error of the function that has deferred it
)

// conditionOf returns the condition of a change within a deferred function.
func (f *debtFinder) conditionOf(change ast.Node) condition {
	asksForError := func(branch *ast.IfStmt) bool { return slices.ContainsFunc(source.Direct(branch.Cond), f.isOuterError) }
	releases := func(code ast.Stmt) bool { return code != nil && len(f.variablesChangedBy(f.releases, code)) > 0 }

	for n := range f.Enclosing(change) {
		switch branch, ok := n.(*ast.IfStmt); {
		case !ok || change.Pos() < branch.Body.Pos():
		case branch.Else == nil && f.asksForPanic(branch):
			return onPanic
		case asksForError(branch) && (!releases(branch.Body) || !releases(branch.Else)):
			return onError
		}
	}

	for _, statement := range f.earlier(change) {
		if guard, ok := statement.(*ast.IfStmt); ok && asksForError(guard) && hasReturn(guard.Body) && !releases(guard) {
			return onError
		}
	}
	return always
}

// conditionOfCallees returns onError if a call passes on the error that its function ends with, and its callees pay a
// debt only depending on that.
func (f *debtFinder) conditionOfCallees(call *ast.CallExpr, toDebt trail) condition {
	passesError := slices.ContainsFunc(call.Args, func(arg ast.Expr) bool {
		if source.Is[*ast.DeferStmt](f.Parents[call]) {
			return source.Is[*types.Pointer](f.TypeOf(arg)) && typeName(f.TypeOf(arg)) == "error" // a plain error is evaluated at once
		}
		return f.isOuterError(arg)
	})
	paysAlways := func(callee *source.Function) bool {
		return slices.ContainsFunc(source.Direct(callee.Body), func(n ast.Node) bool { return toDebt[n] != nil && f.conditionOf(n) != onError })
	}

	if passesError && len(f.Callees[call]) > 0 && !slices.ContainsFunc(f.Callees[call], paysAlways) {
		return onError
	}
	return always
}

// isOuterError reports whether node names an error that its function has from outside: a parameter, or a captured variable.
func (s *server) isOuterError(node ast.Node) bool {
	v := s.Variable(node)
	return source.IsLocal(v) && typeName(v.Type()) == "error" && !source.DeclaredIn(v, s.EnclosingBody(node))
}

// asksForPanic reports whether a branch is taken only if recover has returned something.
func (s *server) asksForPanic(branch *ast.IfStmt) bool {
	test, ok := branch.Cond.(*ast.BinaryExpr)
	if !ok || test.Op != token.NEQ || !s.Info.Types[test.Y].IsNil() {
		return false
	}
	return slices.ContainsFunc(append([]ast.Expr{test.X}, s.Values[s.Variable(test.X)]...), func(e ast.Expr) bool { return s.IsCall(e, "recover") })
}
