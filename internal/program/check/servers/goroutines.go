package servers

// This file finds the debts of the timers and goroutines that requests start.

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/duties"
)

const storeDeadline = "store the deadline, and test it when the value is used"

// addStartsAt adds the debts of a start. The go statement of a helper such as Wrap(func()) starts another goroutine for
// each of its callers, so each call of the helper then counts as a start.
func (f *debtFinder) addStartsAt(start *ast.CallExpr) {
	helper := f.FunctionAround(start)
	i := f.parameterRunBy(start)
	if i < 0 || len(source.MembersOf[*source.Function](f.Cell(helper.Signature.Params().At(i)))) < 2 {
		f.addStart(start, f.runBy(start))
		return
	}

	for _, call := range f.runners[helper] {
		if i < len(call.Args) && f.isOfRequest(call) {
			f.addStart(call, source.MembersOf[*source.Function](f.CellOf(call.Args[i])))
		}
	}
}

// parameterRunBy returns the index of the parameter that the literal of a go statement calls, or -1.
func (s *server) parameterRunBy(start *ast.CallExpr) int {
	literal, ok := ast.Unparen(start.Fun).(*ast.FuncLit)
	if !ok || !source.Is[*ast.GoStmt](s.Parents[start]) || s.FunctionAround(start) == nil {
		return -1
	}

	// A goroutine that waits before the call does work of its own.
	waits := func(statement ast.Stmt) bool {
		return slices.ContainsFunc(source.Direct(statement), func(n ast.Node) bool { return isReceive(n) || s.IsCall(n, "time.Sleep") })
	}
	return slices.IndexFunc(slices.Collect(s.FunctionAround(start).Signature.Params().Variables()), func(parameter *types.Var) bool {
		return slices.ContainsFunc(source.Direct(literal.Body), func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			return ok && s.Variable(call.Fun) == parameter && s.EnclosingLoop(call) == nil && !source.Is[*ast.DeferStmt](s.Parents[call]) && !slices.ContainsFunc(s.earlier(call), waits)
		})
	})
}

// addStart adds the debt of a timer or a goroutine that a request starts, and that runs one of some functions.
func (f *debtFinder) addStart(start *ast.CallExpr, functions []*source.Function) {
	for _, function := range functions {
		var d *debt
		switch {
		case f.IsCall(start, "time.AfterFunc", "context.AfterFunc"):
			d = f.debtOfCallback(start, function)
		case f.descend(function.Body, maxChain, f.servesLastingWork) != nil:
			d = f.debtOfLoop(start, function)
		default:
			d = cmp.Or(f.debtOfSleeper(start, function), f.debtOfJob(start, function))
		}
		if d == nil {
			continue
		}

		if d.code != "deferred-removal" && len(f.marksOfStart(duties.Go, start)) == 0 && !f.IsCall(start, "time.AfterFunc") {
			d.otherwise = "start it with a go statement, and list that in inherit; or " + d.otherwise
		}
		d.at, d.names = start, []string{f.functionName(function.Body)}
		if f.isChainOfStartUp(start, function) {
			continue
		}
		f.debts = append(f.debts, d)
		return
	}
}

// isChainOfStartUp reports whether a timer sets itself again, and only start-up sets the first one. Each copy has that chain.
func (f *debtFinder) isChainOfStartUp(start *ast.CallExpr, callback *source.Function) bool {
	setter, links := f.FunctionAround(start), append(f.functionsRunBy([]ast.Node{callback.Body}, true), callback)
	if !f.ofStartUp[setter] || !slices.Contains(links, setter) {
		return false
	}
	return !slices.ContainsFunc(f.runners[setter], func(call *ast.CallExpr) bool {
		return f.stageOf(call) == whileServing && !slices.Contains(links, f.FunctionAround(call))
	})
}

func (f *debtFinder) debtOfCallback(start *ast.CallExpr, function *source.Function) *debt {
	via, change := f.firstChangeBy(function.Body)
	if change == nil {
		return nil
	}

	d := &debt{
		code: "lost-timer", otherwise: storeDeadline, hint: via, marks: []mark{{duties.Timer, start}},
		variables: f.variablesChangedBy(func(*access) bool { return true }, function.Body),
		what:      fmt.Sprintf("this timer changes the state (%s), and never fires if its copy ends first", f.Where(change)),
		why:       "a timer changes " + f.describeChange(change),
	}
	if f.Variable(start.Fun) != nil {
		d.marks, d.otherwise = nil, "call time.AfterFunc by its name, and list it in inherit; or "+storeDeadline
	}
	if f.IsCall(start, "context.AfterFunc") {
		d.code, d.marks, d.otherwise = "deferred-removal", nil, "wait for the context in a goroutine, and list that statement in inherit"
		d.what = fmt.Sprintf("if its copy is killed, this function does not run, and its change of the state is never made (%s)", f.Where(change))
	}
	return d
}

// firstChangeBy returns the first change that some code makes, or else the first of a goroutine or timer that it starts.
func (f *debtFinder) firstChangeBy(code ...ast.Node) (via, change ast.Node) {
	if via, change = f.toChange.first(code...); change == nil {
		return f.toLaterChange.first(code...)
	}
	return via, change
}

func (f *debtFinder) describeChange(change ast.Node) string {
	return fmt.Sprintf("%s (%s)", f.nameOf(f.changes[change].variable), f.Where(change))
}

// marksOfStart returns no mark for a call such as WaitGroup.Go, which is no go statement.
func (f *debtFinder) marksOfStart(kind duties.Kind, start *ast.CallExpr) []mark {
	if statement, ok := f.Parents[start].(*ast.GoStmt); ok {
		return []mark{{kind, statement}}
	}
	return nil
}

// chainToPause returns the chain to the first wait for the clock, unless that is in a loop.
func (f *debtFinder) chainToPause(function *source.Function) chain {
	// The time limit of a send is no pause.
	isSend := func(s ast.Stmt) bool { return source.Is[*ast.SendStmt](s.(*ast.CommClause).Comm) }
	toPause := f.descend(function.Body, maxChain-1, func(n ast.Node) bool { return f.waitsForClock(n) && !slices.ContainsFunc(f.alternativesTo(n), isSend) })
	if slices.ContainsFunc(toPause, func(n ast.Node) bool { return f.EnclosingLoop(n) != nil || source.Is[*ast.RangeStmt](n) }) {
		return nil
	}
	return toPause
}

// sequelOf returns the statements that a goroutine may run behind the end of a chain, the deferred ones too.
func (f *debtFinder) sequelOf(c chain) (sequel []ast.Node) {
	for _, node := range slices.Backward(c) {
		for _, statement := range f.Following(node) {
			sequel = append(sequel, statement)
		}
		for _, statement := range f.earlier(node) {
			if source.Is[*ast.DeferStmt](statement) {
				sequel = append(sequel, statement)
			}
		}
	}
	return sequel
}

func (f *debtFinder) debtOfSleeper(start *ast.CallExpr, function *source.Function) *debt {
	// A goroutine that reads a connection is the request itself, and its pauses are those of its client.
	toPause := f.chainToPause(function)
	if toPause == nil || f.toRead.endFrom(f.preludeOf(toPause)...) != nil && f.descend(function.Body, maxChain, f.servesClient) != nil {
		return nil
	}
	sequel := f.sequelOf(toPause)
	via, change := f.firstChangeBy(sequel...)
	if change == nil || slices.ContainsFunc(source.Direct(f.EnclosingBody(start)), f.accepts) {
		return nil
	}

	return &debt{
		code: "lost-timer", otherwise: storeDeadline, hint: via, marks: f.marksOfStart(duties.Timer, start),
		variables: f.variablesChangedBy(func(*access) bool { return true }, sequel...),
		what:      fmt.Sprintf("this goroutine waits and then changes the state (%s), which never happens if its copy ends first", f.Where(change)),
		why:       "a goroutine waits and then changes " + f.describeChange(change),
	}
}

// isPauseOfSleeper reports whether a debt is that of a statement at which a sleeper waits. An heir must not skip that wait.
func (f *debtFinder) isPauseOfSleeper(d *debt) bool {
	return d.code == "ghost-entries" && slices.ContainsFunc(f.debts, func(sleeper *debt) bool {
		return sleeper.code == "lost-timer" && slices.ContainsFunc(sleeper.marks, func(m mark) bool {
			return f.includes(m, mark{duties.After, d.at})
		})
	})
}

// debtOfJob returns the debt of a goroutine that works for a while, and then records in a status that it has ended. No
// mark passes it on, since an heir knows neither the outcome nor whether the work may be done twice.
func (f *debtFinder) debtOfJob(start *ast.CallExpr, function *source.Function) *debt {
	toWait := f.descend(function.Body, maxChain, f.blocks)
	isLasting := func(n ast.Node) bool {
		return f.isEndless(n) && (f.servesClient(n) || f.readsInLoop(n) || len(f.waitsOf(n)) > 0)
	}
	if toWait == nil || !f.isOwnCode(start) || f.descend(function.Body, maxChain, isLasting) != nil {
		return nil
	}

	// A goroutine that works through a queue ends within its loop.
	sequel := f.sequelOf(toWait)
	for _, node := range toWait {
		if loop := f.EnclosingLoop(node); f.isEndless(loop) {
			sequel = append(sequel, loop)
		}
	}

	status := f.statusSetBy(start, sequel)
	if status == nil {
		return nil
	}
	return &debt{
		code: "lost-goroutine", otherwise: "set it to a failure in a deferred call unless the work has ended, and list that call in inherit",
		variables: []*types.Var{status},
		what:      fmt.Sprintf("this goroutine works (%s) and then changes %s, which keeps its first value forever if the copy ends first", f.Where(toWait.end()), f.nameOf(status)),
	}
}

// statusSetBy returns a variable that the sequel of a job sets, and that no other debt looks after, or nil. Either the
// job stores a constant, or its request has.
func (f *debtFinder) statusSetBy(start *ast.CallExpr, sequel []ast.Node) *types.Var {
	isStatus := map[*types.Var]bool{}
	for _, s := range f.stepsIn(sequel...) {
		isStatus[s.variable] = isStatus[s.variable] || !s.isRelayed() && f.undoes(s.access) && f.valueOf(s.access) != nil
	}

	// The request has the first status for the field itself, or for a function that sets it.
	isConstant := func(e ast.Expr) bool { return f.Info.Types[e].Value != nil }
	for _, node := range source.Direct(f.EnclosingBody(start)) {
		e, ok := node.(ast.Expr)
		if !ok || e.Pos() >= start.Pos() {
			continue
		}
		if call, isCall := e.(*ast.CallExpr); isCall && f.toChange[call] != nil && slices.ContainsFunc(call.Args, isConstant) {
			isStatus[f.changes[f.toChange[call]].variable] = true
		} else if isConstant(e) {
			isStatus[f.KeeperOf(e)] = true
		}
	}

	for _, v := range f.variablesChangedBy(func(a *access) bool { return f.valueOf(a) != nil && !f.isTally(a) }, sequel...) {
		isLookedAfter := func(d *debt) bool {
			return slices.Contains(d.variables, v) && (len(d.marks) > 0 || !source.Is[*ast.CallExpr](d.at))
		}
		if isStatus[v] && !slices.ContainsFunc(f.debts, isLookedAfter) {
			return v
		}
	}
	return nil
}

// servesLastingWork reports whether node is a loop that serves a stored channel or a client, or changes the state by the clock.
func (f *debtFinder) servesLastingWork(node ast.Node) bool {
	return loopBody(node) != nil && !isGate(node) && (f.readsInLoop(node) && f.servesClient(node) || f.channelServedBy(node) != nil || f.clockOf(node) != nil)
}

// isGate reports whether a loop ends with a break, and so only waits for a signal to go on.
func isGate(loop ast.Node) bool {
	list := loopBody(loop).List
	if len(list) == 0 {
		return false
	}
	jump, ok := list[len(list)-1].(*ast.BranchStmt)
	return ok && jump.Tok == token.BREAK
}

// channelServedBy returns the receive by which a loop takes messages from a channel of the state, or nil.
func (f *debtFinder) channelServedBy(loop ast.Node) ast.Node {
	for _, wait := range f.waitsOf(loop) {
		if from := f.channelOf(wait); from != nil && !f.receivesTime(wait) && f.isEndless(loop) {
			v := f.storedAs(from)
			if f.isData[v] && (!source.Is[*types.Chan](v.Type().Underlying()) || f.isServed(v, wait)) {
				return wait
			}
		}
	}
	return nil
}

// isServed reports whether others need the receiver of a stored channel. All copies share a channel of the spine, and its receivers.
func (f *debtFinder) isServed(channel *types.Var, receive ast.Node) bool {
	isSignalled := len(f.sends[channel]) > 0 && !f.isOnExit(receive, f.turnOf(receive)) && f.toChange.endFrom(f.turnOf(receive)) != nil
	return f.state.data[channel] != nil && !f.isSemaphore(channel) && (f.carriesMessages(channel) || isSignalled || f.Variable(f.channelOf(receive)) != channel)
}

// clockOf returns the wait for the clock after which a loop changes the state, or nil.
func (f *debtFinder) clockOf(loop ast.Node) ast.Node {
	for _, wait := range f.waitsOf(loop) {
		turn := loop
		if f.clauseOf(wait) != nil {
			turn = f.clauseOf(wait)
		}
		if f.waitsForClock(wait) && f.toChange.endFrom(turn) != nil || f.waitsForClock(wait) && !f.servesClient(loop) && f.toChange.endFrom(f.sequelOf(chain{loop})...) != nil {
			return wait
		}
	}
	return nil
}

func (f *debtFinder) debtOfLoop(start *ast.CallExpr, function *source.Function) *debt {
	toLoop := f.descend(function.Body, maxChain, f.servesLastingWork)
	loop := toLoop.end()
	receive := f.channelServedBy(loop)
	if f.servesClient(loop) && (receive == nil || f.readsInLoop(loop) || !f.isAwaited(receive) || f.hasHangUp(toLoop)) {
		return nil // the goroutine would end with its client
	}

	d := &debt{code: "lost-goroutine", hint: start, marks: f.marksOfStart(duties.Go, start)}
	if receive != nil {
		channel := f.storedAs(f.channelOf(receive))
		d.variables, d.otherwise = f.tablesOf(channel), "do its work under a lock"
		d.why = fmt.Sprintf("a goroutine serves %s (%s)", f.nameOf(channel), f.Where(receive))
		d.what = fmt.Sprintf("this goroutine serves %s (%s), and ends with its copy: the channel stays in the state, and its senders wait forever", f.nameOf(channel), f.Where(receive))
	} else {
		clock := f.Where(f.clockOf(loop))
		d.otherwise, d.why = storeDeadline, fmt.Sprintf("a goroutine changes the state by the clock (%s)", clock)
		d.what = fmt.Sprintf("this goroutine changes the state by the clock (%s), and no other copy continues that work when its copy ends", clock)
	}

	if function.Object == nil {
		if d.hint = receive; receive == nil {
			d.hint, _ = f.toChange.first(function.Body)
		}
	}

	// To go on from the loop keeps the local variables, and does not repeat what comes before it.
	if f.topLevelStatement(loop) == loop && f.isEndless(loop) && f.toChange.endFrom(f.sequelOf(toLoop[:len(toLoop)-1])...) == nil {
		d.marks = append(d.marks, mark{duties.From, loop})
	}
	return d
}

// isAwaited reports whether a sender that outlives the client may wait for ever for a receive.
func (f *debtFinder) isAwaited(receive ast.Node) bool {
	sends := f.sends[f.storedAs(f.channelOf(receive))]
	return len(sends) == 0 || slices.ContainsFunc(sends, func(send ast.Node) bool { return f.clauseOf(send) == nil && !f.answersOwnClient(send) })
}

// answersOwnClient reports whether a send goes to the client whose connection the loop around it reads.
func (f *debtFinder) answersOwnClient(node ast.Node) bool {
	send, ok := node.(*ast.SendStmt)
	if !ok || !source.Is[*ast.Ident](source.Operand(send.Chan)) || !f.readsInLoop(f.EnclosingLoop(send)) {
		return false
	}
	client := f.Variable(source.Operand(send.Chan))
	return slices.ContainsFunc(source.Direct(f.EnclosingLoop(send)), func(n ast.Node) bool {
		read, ok := n.(*ast.CallExpr)
		return ok && f.toRead[read] != nil && f.RootVariable(read.Fun) == client && f.isSocket(f.TypeOf(source.Operand(read.Fun)))
	})
}

// hasHangUp reports whether the functions of a chain have a debt for the end of their client.
func (f *debtFinder) hasHangUp(c chain) bool {
	return slices.ContainsFunc(f.debts, func(d *debt) bool {
		return !source.Is[*ast.CallExpr](d.at) && slices.ContainsFunc(c, func(n ast.Node) bool { return f.EnclosingBody(n) == f.EnclosingBody(d.at) })
	})
}

// tablesOf returns the stored collections whose entries are structs with a field, or are that variable's own entries.
func (f *debtFinder) tablesOf(field *types.Var) []*types.Var {
	return slices.DeleteFunc(f.storedVariables(), func(table *types.Var) bool { return table != field && !f.hasInEntries(table, field) })
}

// hasInEntries reports whether the entries of a collection have a field, perhaps within a struct that they have by value.
func (f *debtFinder) hasInEntries(table, field *types.Var) bool {
	var has func(t types.Type) bool
	has = func(t types.Type) bool {
		fields, ok := t.Underlying().(*types.Struct)
		return ok && slices.ContainsFunc(slices.Collect(fields.Fields()), func(v *types.Var) bool { return v.Origin() == field || has(v.Type()) })
	}

	// A container of any values, such as a sync.Map, is judged by what is put into it.
	if !isCollection(table.Type()) {
		return f.insertionInto(table, func(value ast.Expr) bool { return has(source.Pointee(f.TypeOf(value))) }) != nil
	}

	keys, isMap := table.Type().Underlying().(*types.Map)
	return has(source.Pointee(elementType(table.Type()))) || isMap && has(source.Pointee(keys.Key()))
}

// addStoredTimer adds the debt of a timer or ticker with a channel that a field of the state keeps.
func (f *debtFinder) addStoredTimer(call *ast.CallExpr) {
	keeper := f.lastingKeeperOf(call)
	if !f.isData[keeper] {
		return
	}

	f.debts = append(f.debts, &debt{
		at: call, code: "lost-timer", names: []string{f.nameOf(keeper)}, otherwise: storeDeadline, hint: f.Parents[call], marks: []mark{{duties.Timer, call}},
		what: fmt.Sprintf("%s keeps this timer, which never fires again once its copy has ended", f.nameOf(keeper)),
		why:  f.nameOf(keeper) + " keeps a timer",
	})
}

// addResetOfOwnTimer adds the debt of a request that sets a timer of start-up again. Each copy has that timer for itself.
func (f *debtFinder) addResetOfOwnTimer(reset *ast.CallExpr) {
	for _, maker := range f.makersOf(source.Operand(reset.Fun)) {
		if !f.IsCall(maker, "time.AfterFunc") || f.isOfRequest(maker) {
			continue
		}

		// A timer that sets itself again goes on in each copy.
		callbacks := f.bodiesStartedBy(maker)
		_, change := f.firstChangeBy(callbacks...)
		if change == nil || slices.Contains(f.withCallees(callbacks), f.EnclosingBody(reset)) {
			continue
		}
		f.debts = append(f.debts, &debt{
			at: reset, code: "lost-timer", names: []string{f.functionName(callbacks[0])},
			otherwise: "let the request make a new timer, and list that in inherit; or " + storeDeadline,
			what:      fmt.Sprintf("this sets a timer that start-up has made (%s), so no successor has it: its change of the state (%s) is lost if the copy ends first", f.Where(maker), f.Where(change)),
		})
		return
	}
}
