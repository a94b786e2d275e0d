package check

// This file finds the debts that fall due when a client hangs up, or when a piece of work ends: deferred calls, and
// removals behind a wait or within it.

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/duties"
)

// addDeferred adds the debt of a deferred call that undoes something. At the end of a client's stay, any change but a tally counts.
func (f *debtFinder) addDeferred(deferred *ast.DeferStmt) {
	change := f.toUndo[deferred.Call]
	if change == nil && f.toChange[deferred.Call] != nil && (f.setsBack(deferred) || !f.isTally(f.changes[f.toChange[deferred.Call]]) && f.isFollowedByStay(deferred)) {
		change = f.toChange[deferred.Call]
	}
	if change == nil {
		change = f.restorationBy(deferred)
	}
	if change == nil || !f.isOfRequest(deferred) || f.isWithinSection(deferred, change) {
		return
	}
	if !f.concernsSubject(deferred, change) && !f.endsWorkOfLibrary(deferred) {
		return
	}

	// A removal says most, and is what earlier releases named the finding after.
	isRemoval := func(n ast.Node) bool {
		return f.changes[n] != nil && f.isRemoval(n) && f.state.isSubject(f.changes[n].variable)
	}
	if nearest := f.descend(deferred.Call, 2*maxChain, isRemoval); nearest != nil {
		change = nearest.end()
	}

	v := f.changes[change].variable
	d := &debt{
		at: deferred, code: "deferred-removal", names: []string{f.nameOf(v)}, variable: v, hint: deferred.Call,
		marks: []mark{{duties.Defer, deferred}}, variables: f.variablesChangedBy(f.undoes, deferred.Call),
		what: fmt.Sprintf("if its copy is killed, this deferred call does not run, and %s keeps what it would remove (%s)", f.nameOf(v), f.where(change)),
		why:  "a deferred call changes " + f.describeChange(change),
	}
	if len(d.variables) == 0 && (f.setsBack(deferred) || f.restorationBy(deferred) != nil) {
		d.variables = []*types.Var{v}
	}
	if literal, ok := ast.Unparen(deferred.Call.Fun).(*ast.FuncLit); ok {
		if d.hint, _ = f.toUndo.first(literal.Body); d.hint == nil {
			d.hint, _ = f.toChange.first(literal.Body)
		} else if i := slices.IndexFunc(direct(literal.Body), isRemoval); i >= 0 {
			d.hint = direct(literal.Body)[i]
		}

		switch f.conditionOf(d.hint) {
		case onPanic:
			return
		case onError:
			d.marks, d.otherwise = nil, "let it depend on a flag that success sets, and list it in inherit"
			d.what += "; an heir would not see the error that it asks for"
		}
	}
	f.debts = append(f.debts, d)
}

func (f *debtFinder) isFollowedByStay(node ast.Node) bool {
	return slices.ContainsFunc(f.following(node), func(s ast.Stmt) bool { return f.descend(s, maxChain, f.servesClient) != nil })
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
		return ok && negation.Op == token.SUB || f.info.Types[e].Value != nil && !f.isTally(change)
	}
	passesConstant := func(node ast.Node) bool {
		call, ok := node.(*ast.CallExpr)
		return ok && f.toChange[call] == change.node && slices.ContainsFunc(call.Args, isConstant)
	}
	isOtherChange := func(node ast.Node) bool {
		other := f.changes[f.toChange[node]]
		return other != nil && other.variable == change.variable && !is[*ast.DeferStmt](f.parents[node])
	}
	return slices.ContainsFunc(slices.Collect(ast.Preorder(deferred)), passesConstant) && slices.ContainsFunc(direct(f.enclosingBody(deferred)), isOtherChange)
}

// restorationBy returns the change by which a deferred call gives back what its function has taken before some work, or nil.
// That is a slot of a count, an element of a pool, or the value that a constant has replaced.
func (f *debtFinder) restorationBy(deferred *ast.DeferStmt) ast.Node {
	if f.toChange[deferred.Call] == nil || !slices.ContainsFunc(f.following(deferred), func(s ast.Stmt) bool { return f.toBlock.endFrom(s) != nil }) {
		return nil
	}

	isTaken := map[*types.Var]bool{}
	for _, statement := range f.preludeOf(chain{deferred}) {
		for _, node := range f.nodesNear(statement, maxChain-1) {
			if a := f.changes[node]; a != nil && f.undoes(a) {
				isTaken[a.variable] = true
			}
		}
	}
	toChange := f.descend(deferred.Call, maxChain-1, func(n ast.Node) bool { return f.changes[n] != nil && isTaken[f.changes[n].variable] })
	if toChange == nil {
		return nil
	}
	return toChange.end()
}

// endsWorkOfLibrary reports whether another module's deferred call ends a request that the module handles itself, or
// work that may block. What it takes back is then a mark of that work, such as the lock of a file during an upload.
func (f *debtFinder) endsWorkOfLibrary(deferred *ast.DeferStmt) bool {
	mayBlock := func(s ast.Stmt) bool { return f.toBlock.endFrom(s) != nil }
	return f.servers[f.packageOf(f.declaration(deferred)).modulePath()] || slices.ContainsFunc(f.following(deferred), mayBlock)
}

// concernsSubject leaves out what another module does to its own data, such as the bookkeeping of an iterator.
func (f *debtFinder) concernsSubject(statement, change ast.Node) bool {
	return f.state.isSubject(f.declaration(statement)) || f.state.isSubject(f.changes[change].variable)
}

// isWithinSection reports whether a deferred call relies on a lock that its goroutine holds, and so is stored with what it undoes.
func (f *debtFinder) isWithinSection(deferred *ast.DeferStmt, change ast.Node) bool {
	isUnlock := func(s ast.Stmt) bool { return is[*ast.DeferStmt](s) && f.isCall(s.(*ast.DeferStmt).Call, unlocks...) }
	holdsLock := f.situations[deferred.Call].writing > 0 || slices.ContainsFunc(f.earlier(deferred), isUnlock)
	if f.changes[change].operation != writes {
		return holdsLock && !slices.ContainsFunc(f.following(deferred), func(s ast.Stmt) bool { return f.toBlock.endFrom(s) != nil })
	}
	return holdsLock && !slices.ContainsFunc(f.nodesNear(deferred.Call, maxChain), func(n ast.Node) bool { return f.isCall(n, locks...) })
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
	onError // of the function that has deferred it
)

func (f *debtFinder) conditionOf(change ast.Node) condition {
	for n := range f.enclosing(change) {
		branch, ok := n.(*ast.IfStmt)
		if !ok || !contains(branch.Body, change) || branch.Else != nil {
			continue
		}
		test, ok := branch.Cond.(*ast.BinaryExpr)
		if !ok || test.Op != token.NEQ || !f.info.Types[test.Y].IsNil() {
			continue
		}

		v := f.variable(test.X)
		if f.isCall(test.X, "recover") || slices.ContainsFunc(f.values[v], func(e ast.Expr) bool { return f.isCall(e, "recover") }) {
			return onPanic
		}
		if v != nil && !v.IsField() && typeName(v.Type()) == "error" && !declaredIn(v, f.enclosingBody(change)) {
			return onError
		}
	}
	return always
}

// addHangUp adds the debt of a function that undoes something behind its last wait, or when that wait ends.
func (f *debtFinder) addHangUp(body *ast.BlockStmt) {
	if f.toUndo.endFrom(body) == nil && f.toChange.endFrom(body) == nil {
		return
	}

	for _, statement := range slices.Backward(body.List) {
		for is[*ast.LabeledStmt](statement) {
			statement = statement.(*ast.LabeledStmt).Stmt
		}
		if is[*ast.DeferStmt](statement) || is[*ast.GoStmt](statement) || f.toBlock.endFrom(statement) == nil {
			continue
		}

		// What may block behind the stay of a client is a part of its clean-up.
		if toStay := f.descend(statement, maxChain, f.servesClient); toStay != nil {
			f.addWait(statement, toStay, true)
			return
		}
		isLast := !slices.ContainsFunc(f.earlier(statement), func(s ast.Stmt) bool { return f.descend(s, maxChain, f.servesClient) != nil })
		if toWait := f.chainToWait(statement); isLast && f.addWait(statement, toWait, false) {
			return
		}
	}
}

// chainToWait returns the chain to the place at which a statement waits longest, as far as the source tells.
func (f *debtFinder) chainToWait(statement ast.Node) chain {
	isWaitingLoop := func(n ast.Node) bool { return f.isEndless(n) && f.toBlock.endFrom(n) != nil }
	for _, wanted := range []func(ast.Node) bool{f.servesClient, isWaitingLoop, f.blocks} {
		if found := f.descend(statement, maxChain, wanted); found != nil {
			return found
		}
	}
	return chain{statement}
}

// restOf returns the statements behind one at the top level of its function.
func (x *index) restOf(statement ast.Node) (rest []ast.Node) {
	for _, s := range x.enclosingBody(statement).(*ast.BlockStmt).List {
		if s.Pos() >= statement.End() {
			rest = append(rest, s)
		}
	}
	return rest
}

// topLevelStatement returns the statement of a function's own list that contains node, without its labels.
func (x *index) topLevelStatement(node ast.Node) ast.Node {
	body := x.enclosingBody(node)
	for n := range x.enclosing(node) {
		if n != body && !is[*ast.LabeledStmt](n) {
			node = n
		}
	}
	return node
}

// addWait reports whether a statement that waits has a debt. If isStay is not set, the statement may be any work that
// takes a while, and counts only between a registration and its removal.
func (f *debtFinder) addWait(statement ast.Stmt, toWait chain, isStay bool) bool {
	rest := slices.DeleteFunc(f.restOf(statement), func(s ast.Node) bool { return is[*ast.DeferStmt](s) })
	via, change := f.toUndo.first(rest...)
	if change == nil && isStay {
		if via, change = f.toChange.first(rest...); change != nil && f.isTally(f.changes[change]) {
			change = nil
		}
	}
	inner := f.undosWithin(statement, toWait[0])
	if change == nil && len(inner) > 0 {
		via, change = inner[0], f.toUndo[inner[0]]
	}
	if change == nil || !f.concernsSubject(statement, change) || f.situations[toWait[0]].writing > 0 && !isStay {
		return false
	}

	cleanUp := slices.Concat(rest, inner)
	d := &debt{at: statement, code: "ghost-entries", hint: f.hintOfWait(toWait[0]), variables: f.variablesChangedBy(f.undoes, cleanUp...)}
	mayBeStay := isStay || f.endsAtHangUp(toWait.end()) || f.waitsForHelpers(statement)
	if !mayBeStay && !f.isWork(statement, toWait.end(), via) {
		return false
	}
	if !isStay && !f.isBetweenPair(statement, cleanUp, mayBeStay) {
		return false
	}

	// No entry can mean the sleeper of a wait group, and to skip its sleep would let something expire early.
	isOfGroup := func(call *ast.CallExpr) bool { return f.isCall(call, groupStarters...) }
	if !mayBeStay && f.waitsForClock(toWait.end()) && slices.ContainsFunc(f.runners[f.functionAround(statement)], isOfGroup) {
		return false
	}

	v := f.changes[change].variable
	for _, table := range f.storedVariables() {
		if b := f.bindingOf(table); b != nil && !b.isNested && f.looksAfter(d, table) {
			d.names = append(d.names, f.nameOf(table))
		}
	}
	if len(d.names) == 0 {
		d.names = []string{f.nameOf(v)}
	}
	d.why = "what follows this wait changes " + f.describeChange(change)
	d.what = fmt.Sprintf("if its copy is killed while this statement waits, %s keeps what the end of the wait would remove (%s)", f.nameOf(v), f.where(via))
	d.otherwise, d.marks = "make that change in a deferred call, and list it in inherit", f.marksOfWait(statement, toWait, len(inner) > 0, mayBeStay)
	f.debts = append(f.debts, d)
	return true
}

// isWork reports whether a statement waits for more than a write, and the removal behind it is made however it ends. If an
// error skips the removal, the program lives with what a death leaves.
func (f *debtFinder) isWork(statement, wait, removal ast.Node) bool {
	skipsRemoval := func(n ast.Node) bool {
		return is[*ast.ReturnStmt](n) && statement.Pos() < n.Pos() && n.End() <= removal.Pos()
	}
	return (f.blocks(wait) || loopBody(wait) != nil) && !f.writesSocket(wait) && !slices.ContainsFunc(direct(f.enclosingBody(statement)), skipsRemoval)
}

// isSecondHangUp reports whether a debt is that of a goroutine which closes its client when a write fails, and another
// debt does all that too.
func (f *debtFinder) isSecondHangUp(d *debt) bool {
	isWriter := func(d *debt) bool {
		wait := f.chainToWait(d.at).end()
		return !is[*ast.DeferStmt](d.at) && f.beginsGoroutine(d.at) && loopBody(wait) != nil && !f.readsInLoop(wait) &&
			!slices.ContainsFunc(direct(wait), func(n ast.Node) bool { return f.contextOf(n) != nil })
	}
	return isWriter(d) && slices.ContainsFunc(f.debts, func(other *debt) bool {
		return !is[*ast.CallExpr](other.at) && !isWriter(other) && !slices.ContainsFunc(d.variables, func(v *types.Var) bool { return !slices.Contains(other.variables, v) })
	})
}

// beginsGoroutine reports whether a statement lies in a function that goroutines begin with.
func (f *debtFinder) beginsGoroutine(statement ast.Node) bool {
	return slices.ContainsFunc(f.runners[f.functionAround(statement)], f.startsGoroutine)
}

// undosWithin returns the calls and writes by which a statement undoes something on its way out of a wait.
func (f *debtFinder) undosWithin(statement, wait ast.Node) (undos []ast.Node) {
	for _, node := range direct(statement) {
		if f.toUndo[node] == nil || node.Pos() < wait.Pos() || contains(node, wait) || is[*ast.DeferStmt](f.parents[node]) {
			continue
		}
		isBehind := slices.ContainsFunc(f.following(wait), func(s ast.Stmt) bool { return contains(s, node) }) && f.enclosingLoop(node) == f.enclosingLoop(wait)
		isStatement := is[*ast.ExprStmt](f.parents[node]) || f.changes[node] != nil
		isOnFailure := isStatement && f.isOnExit(node, statement) && f.followsFailure(node, wait)
		if (isBehind && !contains(wait, node) || isOnFailure) && f.descend(node, maxChain, f.servesClient) == nil {
			undos = append(undos, node)
		}
	}
	return undos
}

// followsFailure reports whether a branch around node, within a wait, is the case of a select or depends on an error or
// a denial. A hang-up does not lead into the branch for a command.
func (x *index) followsFailure(node, wait ast.Node) bool {
	isFailure := func(n ast.Node) bool {
		e, isExpression := n.(ast.Expr)
		denial, isUnary := n.(*ast.UnaryExpr)
		return isExpression && typeName(x.typeOf(e)) == "error" || isUnary && denial.Op == token.NOT
	}

	for n := range x.enclosing(node) {
		var tests []ast.Expr
		switch n := n.(type) {
		case *ast.CommClause:
			return true
		case *ast.IfStmt:
			tests = []ast.Expr{n.Cond}
		case *ast.CaseClause:
			tests = n.List
		}
		if n == wait || slices.ContainsFunc(tests, func(e ast.Expr) bool { return slices.ContainsFunc(direct(e), isFailure) }) {
			return n != wait
		}
	}
	return false
}

// hintOfWait returns the read or the receive at which a wait blocks.
func (f *debtFinder) hintOfWait(wait ast.Node) ast.Node {
	for _, node := range direct(wait) {
		if f.toRead[node] != nil || f.channelOf(node) != nil || is[*ast.CallExpr](wait) {
			return node
		}
	}
	return wait
}

// isBetweenPair reports whether the clean-up behind a statement plainly takes back what the code before it has plainly added.
// throughOwners says whether a send counts for what its receiver does.
func (f *debtFinder) isBetweenPair(statement ast.Node, cleanUp []ast.Node, throughOwners bool) bool {
	changesNear := func(code ast.Node) (changes []*access) {
		for _, node := range f.nodesNear(code, maxChain-1) {
			if a := f.changes[node]; a != nil {
				changes = append(changes, a)
			}
			if end := f.changes[f.toChange[node]]; throughOwners && is[*ast.SendStmt](node) && end != nil {
				changes = append(changes, end)
			}
		}
		return changes
	}

	before := f.earlier(statement)
	for _, call := range f.runners[f.functionAround(statement)] {
		if f.startsGoroutine(call) {
			before = append(before, f.earlier(call)...)
		}
	}
	var added []*access
	for _, s := range before {
		added = append(added, changesNear(s)...)
	}

	return slices.ContainsFunc(cleanUp, func(code ast.Node) bool {
		return slices.ContainsFunc(changesNear(code), func(removal *access) bool {
			return (f.isRemoval(removal.node) || removal.operation == receives) && slices.ContainsFunc(added, func(a *access) bool {
				return a.variable == removal.variable && a.node != removal.node && !f.isRemoval(a.node)
			})
		})
	})
}

// marksOfWait returns the marks with which an heir does what the end of a wait would do.
func (f *debtFinder) marksOfWait(statement ast.Stmt, toWait chain, undoesWithin, mayBeStay bool) (marks []mark) {
	// A library's function is changed least if the user's goroutine begins it anew.
	function := f.functionAround(statement)
	if starts := f.runners[function]; len(starts) == 1 && mayBeStay && !f.state.isSubject(f.declaration(statement)) && f.state.isSubject(f.declaration(starts[0])) {
		marks = f.marksOfStart(duties.Go, starts[0])
	}

	after, from := mark{duties.After, statement}, mark{duties.From, statement}
	mayRepeat := f.endsAtHangUp(toWait.end())

	// If the work stores its result, the release behind it would tell the waiters that this result is there.
	maySkip := !undoesWithin && !f.needsOutcome(statement) && (mayBeStay || f.onlyReleases(f.restOf(statement)) && !f.storesResult(statement))
	returns := slices.ContainsFunc(direct(statement), func(n ast.Node) bool { return is[*ast.ReturnStmt](n) })

	switch {
	case maySkip && mayRepeat && returns:
		return append(marks, from, after)
	case maySkip && mayRepeat:
		return append(marks, after, from)
	case maySkip:
		return append(marks, after)
	case mayRepeat:
		return append(marks, from)
	}
	return marks
}

// waitsForHelpers reports whether the function has started a goroutine that reads its client, before a statement.
func (f *debtFinder) waitsForHelpers(statement ast.Node) bool {
	for _, s := range f.earlier(statement) {
		for _, node := range direct(s) {
			if start, ok := node.(*ast.CallExpr); ok && f.startsGoroutine(start) && slices.ContainsFunc(f.runBy(start), func(helper *function) bool {
				return f.descend(helper.body, maxChain, func(n ast.Node) bool { return f.servesClient(n) || f.readsInLoop(n) || f.isCall(n, "io.Copy") }) != nil
			}) {
				return true
			}
		}
	}
	return false
}

// storesResult reports whether a statement assigns to a field of a stored type.
func (f *debtFinder) storesResult(statement ast.Stmt) bool {
	assignment, ok := statement.(*ast.AssignStmt)
	return ok && slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool { return f.isData[f.changedVariable(target)] })
}

// onlyReleases reports whether all changes of some code take something back, so that none of them reports a success.
func (f *debtFinder) onlyReleases(code []ast.Node) bool {
	return len(f.variablesChangedBy(func(a *access) bool { return !f.isRemoval(a.node) && a.operation != receives && a.operation != closes }, code...)) == 0
}

// needsOutcome reports whether what a statement leaves in variables decides about the changes behind it, as its error does.
func (f *debtFinder) needsOutcome(statement ast.Node) bool {
	isOutcome := map[*types.Var]bool{}
	learn := func(code ast.Node) {
		for _, node := range direct(code) {
			for v := range f.assignedValues(node) {
				isOutcome[v] = v != nil && !v.IsField()
			}
		}
	}
	learn(statement)

	usesOutcome := func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && f.object(call.Fun) != nil && f.object(call.Fun).Name() == "Err" {
			return true
		}
		assignment, isAssigned := f.parents[n].(*ast.AssignStmt)
		return is[*ast.Ident](n) && isOutcome[f.variable(n)] && !(isAssigned && slices.Contains(assignment.Lhs, n.(ast.Expr)))
	}
	rest := f.restOf(statement)
	for i, s := range rest {
		if !slices.ContainsFunc(direct(s), usesOutcome) {
			for v := range f.assignedValues(s) {
				isOutcome[v] = false
			}
			continue
		}

		returns := slices.ContainsFunc(direct(s), func(n ast.Node) bool { return is[*ast.ReturnStmt](n) })
		if f.toChange.endFrom(s) != nil || returns && f.toChange.endFrom(rest[i:]...) != nil {
			return true
		}
		learn(s)
	}
	return false
}

// looksAfter reports whether a debt removes the entries of a collection, marks them as gone, or serves them.
func (f *debtFinder) looksAfter(d *debt, table *types.Var) bool {
	return slices.ContainsFunc(d.variables, func(v *types.Var) bool {
		return v == table || hasField(table, v) || f.hasInEntries(table, v) && !is[*types.Chan](v.Type().Underlying()) && f.bindingOf(table) != nil && f.bindingOf(table).lingers
	})
}
