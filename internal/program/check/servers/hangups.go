package servers

// This file finds the debts that fall due when a client hangs up, or when a piece of work ends, and that are not
// deferred: the removals behind a wait or within it.

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/duties"
)

// addHangUp adds the debt of a function that undoes something behind its last wait, or when that wait ends.
func (f *debtFinder) addHangUp(body *ast.BlockStmt) {
	if f.toUndo.endFrom(body) == nil && f.toChange.endFrom(body) == nil {
		return
	}

	for _, statement := range slices.Backward(body.List) {
		for source.Is[*ast.LabeledStmt](statement) {
			statement = statement.(*ast.LabeledStmt).Stmt
		}
		if source.Is[*ast.DeferStmt](statement) || source.Is[*ast.GoStmt](statement) || f.toBlock.endFrom(statement) == nil {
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
func (s *server) restOf(statement ast.Node) (rest []ast.Node) {
	for _, stmt := range s.EnclosingBody(statement).(*ast.BlockStmt).List {
		if stmt.Pos() >= statement.End() {
			rest = append(rest, stmt)
		}
	}
	return rest
}

// topLevelStatement returns the statement of a function's own list that contains node, without its labels.
func (s *server) topLevelStatement(node ast.Node) ast.Node {
	body := s.EnclosingBody(node)
	for n := range s.Enclosing(node) {
		if n != body && !source.Is[*ast.LabeledStmt](n) {
			node = n
		}
	}
	return node
}

// addWait reports whether a statement that waits has a debt. If isStay is not set, the statement may be any work that
// takes a while, and counts only between a registration and its removal.
func (f *debtFinder) addWait(statement ast.Stmt, toWait chain, isStay bool) bool {
	rest := slices.DeleteFunc(f.restOf(statement), func(s ast.Node) bool { return source.Is[*ast.DeferStmt](s) })
	inner := f.undosWithin(statement, toWait[0])
	cleanUp := slices.Concat(rest, inner)
	if f.toLaterChange.endFrom(cleanUp...) == nil {
		return false
	}

	mayBeStay := isStay || f.endsAtHangUp(toWait.end()) || f.waitsForHelpers(statement)
	reversal := f.reversalBehind(statement, cleanUp, isStay, mayBeStay)

	// The finding names the change that says most.
	via, change := f.toUndo.first(rest...)
	if change == nil && isStay {
		if via, change = f.toChange.first(rest...); change != nil && f.isTally(f.changes[change]) {
			change = nil
		}
	}
	if change == nil && len(inner) > 0 {
		via, change = inner[0], f.toUndo[inner[0]]
	}
	if change == nil && reversal != nil {
		via, change = reversal.via, reversal.node
	}

	switch {
	case change == nil || !f.concernsSubject(statement, change):
		return false
	case !isStay && (reversal == nil || f.situations[toWait[0]].writing > 0):
		return false
	case !mayBeStay && !f.isWork(statement, toWait.end(), via):
		return false
	}

	d := &debt{at: statement, code: "ghost-entries", hint: f.hintOfWait(toWait[0]), variables: f.variablesChangedBy(f.undoes, cleanUp...)}
	if reversal != nil && !slices.Contains(d.variables, reversal.variable) {
		d.variables = append(d.variables, reversal.variable)
	}

	// No entry can mean the sleeper of a wait group, and to skip its sleep would let something expire early.
	isOfGroup := func(call *ast.CallExpr) bool { return f.IsCall(call, source.GroupStarters...) }
	if !mayBeStay && f.waitsForClock(toWait.end()) && slices.ContainsFunc(f.runners[f.FunctionAround(statement)], isOfGroup) {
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
	guessed := f.guessBehindWait(toWait.end())
	d.why = "what follows this wait changes " + f.describeChange(change) + guessed
	d.what = fmt.Sprintf("if its copy is killed while this statement waits, %s keeps what the end of the wait would remove (%s)%s", f.nameOf(v), f.Where(via), guessed)
	d.otherwise, d.marks = "make that change in a deferred call, and list it in inherit", f.marksOfWait(statement, toWait, len(inner) > 0, mayBeStay)
	f.debts = append(f.debts, d)
	return true
}

// reversalBehind returns the step by which the clean-up behind a wait takes back a change from before it, or nil.
func (f *debtFinder) reversalBehind(wait ast.Node, cleanUp []ast.Node, isStay, mayBeStay bool) *step {
	before, behind := slices.DeleteFunc(f.stepsIn(f.leadUpTo(wait)...), f.isEviction), f.stepsIn(cleanUp...)

	// Unless a client surely stays, only a release counts. Any other change may store an outcome, or fill a buffer.
	if !isStay {
		behind = slices.DeleteFunc(behind, func(s step) bool { return !f.lessens(s) })
	}

	// Around mere work, a send does not count for what its receiver does.
	if !mayBeStay {
		before, behind = slices.DeleteFunc(before, step.isRelayed), slices.DeleteFunc(behind, step.isRelayed)
	}
	return f.reversalAmong(before, behind)
}

// isWork reports whether a statement waits for more than a write, and the removal behind it is made however it ends.
func (f *debtFinder) isWork(statement, wait, removal ast.Node) bool {
	return (f.blocks(wait) || loopBody(wait) != nil) && !f.writesSocket(wait) && !f.returnsWithout(statement, removal)
}

// returnsWithout reports whether a function may return between a wait and a removal, and undo nothing on that path.
// If an error skips the removal, the program lives with what a death leaves.
func (f *debtFinder) returnsWithout(wait, removal ast.Node) bool {
	cleansUp := func(s ast.Stmt) bool { return s.Pos() >= wait.Pos() && f.toUndo.onTheWay(s) != nil }
	return slices.ContainsFunc(source.Direct(f.EnclosingBody(wait)), func(n ast.Node) bool {
		return source.Is[*ast.ReturnStmt](n) && wait.Pos() < n.Pos() && n.End() <= removal.Pos() && !slices.ContainsFunc(f.earlier(n), cleansUp)
	})
}

// isSecondHangUp reports whether a debt is that of a goroutine which closes its client when a write fails, and another
// debt does all that too.
func (f *debtFinder) isSecondHangUp(d *debt) bool {
	isWriter := func(d *debt) bool {
		wait := f.chainToWait(d.at).end()
		return !source.Is[*ast.DeferStmt](d.at) && f.beginsGoroutine(d.at) && loopBody(wait) != nil && !f.readsInLoop(wait) &&
			!slices.ContainsFunc(source.Direct(wait), func(n ast.Node) bool { return f.contextOf(n) != nil })
	}
	return isWriter(d) && slices.ContainsFunc(f.debts, func(other *debt) bool {
		return !source.Is[*ast.CallExpr](other.at) && !isWriter(other) && !slices.ContainsFunc(d.variables, func(v *types.Var) bool { return !slices.Contains(other.variables, v) })
	})
}

// beginsGoroutine reports whether a statement lies in a function that goroutines begin with.
func (f *debtFinder) beginsGoroutine(statement ast.Node) bool {
	return slices.ContainsFunc(f.runners[f.FunctionAround(statement)], f.startsGoroutine)
}

// undosWithin returns the calls and writes by which a statement undoes something on its way out of a wait.
func (f *debtFinder) undosWithin(statement, wait ast.Node) (undos []ast.Node) {
	for _, node := range source.Direct(statement) {
		if f.toUndo[node] == nil || node.Pos() < wait.Pos() || source.Contains(node, wait) || source.Is[*ast.DeferStmt](f.Parents[node]) {
			continue
		}
		isBehind := slices.ContainsFunc(f.Following(wait), func(s ast.Stmt) bool { return source.Contains(s, node) }) && f.EnclosingLoop(node) == f.EnclosingLoop(wait)
		isStatement := source.Is[*ast.ExprStmt](f.Parents[node]) || f.changes[node] != nil
		isOnFailure := isStatement && f.isOnExit(node, statement) && f.followsFailure(node, wait)
		if (isBehind && !source.Contains(wait, node) || isOnFailure) && f.descend(node, maxChain, f.servesClient) == nil {
			undos = append(undos, node)
		}
	}
	return undos
}

// followsFailure reports whether a branch around node, within a wait, is the case of a select or depends on an error or
// a denial. A hang-up does not lead into the branch for a command.
func (s *server) followsFailure(node, wait ast.Node) bool {
	isFailure := func(n ast.Node) bool {
		e, isExpression := n.(ast.Expr)
		denial, isUnary := n.(*ast.UnaryExpr)
		return isExpression && typeName(s.TypeOf(e)) == "error" || isUnary && denial.Op == token.NOT
	}

	for n := range s.Enclosing(node) {
		var tests []ast.Expr
		switch n := n.(type) {
		case *ast.CommClause:
			return true
		case *ast.IfStmt:
			tests = []ast.Expr{n.Cond}
		case *ast.CaseClause:
			tests = n.List
		}
		if n == wait || slices.ContainsFunc(tests, func(e ast.Expr) bool { return slices.ContainsFunc(source.Direct(e), isFailure) }) {
			return n != wait
		}
	}
	return false
}

// hintOfWait returns the read or the receive at which a wait blocks.
func (f *debtFinder) hintOfWait(wait ast.Node) ast.Node {
	for _, node := range source.Direct(wait) {
		if f.toRead[node] != nil || f.channelOf(node) != nil || source.Is[*ast.CallExpr](wait) {
			return node
		}
	}
	return wait
}

// marksOfWait returns the marks with which an heir does what the end of a wait would do.
func (f *debtFinder) marksOfWait(statement ast.Stmt, toWait chain, undoesWithin, mayBeStay bool) (marks []mark) {
	// A library's function is changed least if the user's goroutine begins it anew.
	function := f.FunctionAround(statement)
	if starts := f.runners[function]; len(starts) == 1 && mayBeStay && !f.state.isSubject(f.Declaration(statement)) && f.state.isSubject(f.Declaration(starts[0])) {
		marks = f.marksOfStart(duties.Go, starts[0])
	}

	after, from := mark{duties.After, statement}, mark{duties.From, statement}
	mayRepeat := f.endsAtHangUp(toWait.end())

	// If the work stores its result, the release behind it would tell the waiters that this result is there.
	maySkip := !undoesWithin && !f.needsOutcome(statement) && (mayBeStay || f.onlyReleases(f.restOf(statement)) && !f.storesResult(statement))
	returns := hasReturn(statement)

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
		for _, node := range source.Direct(s) {
			if start, ok := node.(*ast.CallExpr); ok && f.startsGoroutine(start) && slices.ContainsFunc(f.runBy(start), func(helper *source.Function) bool {
				return f.descend(helper.Body, maxChain, func(n ast.Node) bool { return f.servesClient(n) || f.readsInLoop(n) || f.IsCall(n, "io.Copy") }) != nil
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
	return ok && slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool { return f.isData[f.ChangedVariable(target)] })
}

// onlyReleases reports whether all changes of some code take something back, so that none of them reports a success.
func (f *debtFinder) onlyReleases(code []ast.Node) bool {
	return len(f.variablesChangedBy(func(a *access) bool { return !f.releases(a) && a.operation != closes }, code...)) == 0
}

// needsOutcome reports whether what a statement leaves in variables decides about the changes behind it, as its error does.
func (f *debtFinder) needsOutcome(statement ast.Node) bool {
	isOutcome := map[*types.Var]bool{}
	learn := func(code ast.Node) {
		for _, node := range source.Direct(code) {
			for v := range f.AssignedValues(node) {
				isOutcome[v] = v != nil && !v.IsField()
			}
		}
	}
	learn(statement)

	usesOutcome := func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && f.Object(call.Fun) != nil && f.Object(call.Fun).Name() == "Err" {
			return true
		}
		assignment, isAssigned := f.Parents[n].(*ast.AssignStmt)
		return source.Is[*ast.Ident](n) && isOutcome[f.Variable(n)] && !(isAssigned && slices.Contains(assignment.Lhs, n.(ast.Expr)))
	}
	rest := f.restOf(statement)
	for i, s := range rest {
		if !slices.ContainsFunc(source.Direct(s), usesOutcome) {
			for v := range f.AssignedValues(s) {
				isOutcome[v] = false
			}
			continue
		}

		returns := hasReturn(s)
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
		return v == table || hasField(table, v) || f.hasInEntries(table, v) && !source.Is[*types.Chan](v.Type().Underlying()) && f.bindingOf(table) != nil && f.bindingOf(table).lingers
	})
}

// hasReturn reports whether some code may leave its function.
func hasReturn(code ast.Node) bool {
	return slices.ContainsFunc(source.Direct(code), func(n ast.Node) bool { return source.Is[*ast.ReturnStmt](n) })
}
