package check

// This file finds what a copy owes to the state: the work that is lost with the copy, unless an heir does it.

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/duties"
)

// A mark is a statement, or the call that makes a timer, with the kind of the entry of inherit that means it.
type mark struct {
	kind duties.Kind
	node ast.Node
}

// A debt is work that a request leaves for later, and that the state needs.
type debt struct {
	at    ast.Node // the place of its finding
	marks []mark   // each of them would pass the debt on; the best comes first
	hint  ast.Node // the call or the write that tells best what the debt is

	// variables has what the work changes, or the tables of the object that it serves. To add to them is a registration.
	variables []*types.Var
	variable  *types.Var // the one that the finding of a deferred call is about

	code, what string   // of its finding
	names      []string // each has a finding
	why        string   // the reason beside its entry
	otherwise  string   // the remedy that needs no entry; empty means the advice for the ghosts of variable
}

// A debtFinder knows the debts of a program for one state. They depend neither on the mode nor on the key inherit.
type debtFinder struct {
	*copyChecker
	debts []*debt

	changes   map[ast.Node]*access // the writes, closes and releases that may concern the state
	inOrder   []*access            // the same, in the order of the source
	sends     map[*types.Var][]ast.Node
	receives  []ast.Node
	ofStartUp map[*function]bool    // start-up runs these, or begins the goroutines and timers that do
	isData    map[*types.Var]bool   // the stored variables, but for the insides of connections
	pointedTo map[*types.Named]bool // the structs to which the state has pointers

	toChange, toUndo, toSubject trail // to those changes, to those that undo something, and to those of the subject's variables
	toRead, toWrite, toBlock    trail // to the uses of connections, and to all that may block

	stays    map[ast.Node]bool // the results of servesClient
	verdicts map[mark]*verdict
}

func newDebtFinder(c *copyChecker) *debtFinder {
	f := &debtFinder{
		copyChecker: c, changes: map[ast.Node]*access{}, sends: map[*types.Var][]ast.Node{}, isData: map[*types.Var]bool{},
		pointedTo: map[*types.Named]bool{}, stays: map[ast.Node]bool{}, verdicts: map[mark]*verdict{},
	}
	visited := map[types.Type]bool{}
	for _, r := range c.roots {
		f.addDataOf(r.variable, visited)
	}
	f.findChanges()
	f.findStartUp()
	f.toChange = f.trailToChanges(func(*access) bool { return true })
	f.toUndo = f.trailToChanges(f.undoes)
	f.extendThroughStarts(f.toUndo)
	f.toSubject = f.trailToChanges(func(a *access) bool { return c.state.isSubject(a.variable) })
	f.toRead, f.toWrite = c.trailTo(c.runningNodes(c.readsStream), false), c.trailTo(c.runningNodes(c.writesSocket), false)
	f.toBlock = c.trailTo(c.runningNodes(c.blocks), false)
	if len(c.roots) == 0 {
		return f
	}

	// Whether the goroutine of a connection is needed depends on its hang-up, so goroutines come last.
	var starts []*ast.CallExpr
	for _, node := range c.running {
		switch node := node.(type) {
		case *ast.DeferStmt:
			f.addDeferred(node)
		case *ast.BlockStmt:
			if c.byBody[node] != nil && f.isOfRequest(node) {
				f.addHangUp(node)
			}
		case *ast.CallExpr:
			if c.startsGoroutine(node) && f.isOfRequest(node) {
				starts = append(starts, node)
			} else if c.isCall(node, "time.NewTimer", "time.NewTicker") && f.isOfRequest(node) {
				f.addStoredTimer(node)
			}
		}
	}
	f.debts = slices.DeleteFunc(slices.Clone(f.debts), f.isSecondHangUp)
	for _, start := range starts {
		f.addStart(start)
	}
	f.debts = slices.DeleteFunc(slices.Clone(f.debts), f.isPauseOfSleeper)

	slices.SortStableFunc(f.debts, func(a, b *debt) int { return int(a.at.Pos() - b.at.Pos()) })
	return f
}

// addData walks through the types of the state. It stops at the connections of other modules, whose insides end with
// their copy. isPointee says whether the state has a pointer to a value of type t.
func (f *debtFinder) addData(t types.Type, isPointee bool, visited map[types.Type]bool) {
	named, _ := types.Unalias(t).(*types.Named)
	if named != nil && isPointee {
		f.pointedTo[named.Origin()] = true
	}
	if visited[t] || named != nil && !f.state.isSubject(named.Obj()) && (f.isSocket(t) || f.isStructOfProgram(t) && hasFieldOfType(t, f.isSocket)) {
		return
	}
	visited[t] = true

	if named != nil && f.isStandard(named.Obj()) {
		for argument := range named.TypeArgs().Types() {
			f.addData(argument, true, visited)
		}
		return
	}
	switch u := t.Underlying().(type) {
	case *types.Struct:
		for field := range u.Fields() {
			f.addDataOf(field, visited)
		}
	case *types.Chan:
		f.addData(pointee(u.Elem()), false, visited) // nobody else has a message that is on its way
	case *types.Map:
		f.addData(u.Key(), false, visited)
		f.addData(u.Elem(), false, visited)
	case interface{ Elem() types.Type }:
		f.addData(u.Elem(), is[*types.Pointer](u), visited)
	}
}

func (f *debtFinder) addDataOf(v *types.Var, visited map[types.Type]bool) {
	if !f.state.shares(v.Origin()) || f.isForeign(v) {
		return
	}
	f.isData[v.Origin()] = true
	f.addData(v.Type(), false, visited)
	for _, named := range membersOf[*types.Named](f.cell(v)) {
		f.addData(named, true, visited)
	}
}

// mayBeInState reports whether a write to a field of a stored type goes through a pointer of which the state has some.
func (f *debtFinder) mayBeInState(a *access) bool {
	for e := operand(a.target); e != nil; e = operand(e) {
		if is[*types.Pointer](f.typeOf(e).Underlying()) {
			named, ok := pointee(f.typeOf(e)).(*types.Named)
			return ok && (f.pointedTo[named.Origin()] || f.lasts(a.variable)) && !f.isFresh(e)
		}
	}
	return f.isStored(a)
}

// findChanges is more generous than isStored: an owner's goroutine changes what it has received without any lock.
func (f *debtFinder) findChanges() {
	add := func(a *access) {
		if f.changes[a.node] == nil && f.isData[a.variable] {
			f.changes[a.node], f.inOrder = a, append(f.inOrder, a)
		}
	}
	for _, a := range f.accesses {
		if a.isWrite() && f.state.shares(a.variable) && (a.region >= inData || a.region == likelyData && f.mayBeInState(a)) {
			add(a)
		}
	}

	for _, node := range f.running {
		if op, target, ok := f.synchronisation(node); ok {
			if v := f.storedAs(target); v != nil && (op != receives || f.isSemaphore(v)) {
				add(&access{place: place{inData, v}, node: node, target: target, operation: op})
			}
		}
		if v := f.contextCancelledBy(node); v != nil {
			add(&access{place: place{inData, v}, node: node, target: node.(*ast.CallExpr).Fun, operation: closes})
		}
		if send, ok := node.(*ast.SendStmt); ok && f.variable(send.Chan) != nil {
			f.sends[f.variable(send.Chan)] = append(f.sends[f.variable(send.Chan)], send)
		} else if from := f.channelOf(node); from != nil && f.variable(from) != nil && (f.enclosingLoop(node) != nil || is[*ast.RangeStmt](node)) {
			f.receives = append(f.receives, node)
		}
	}
}

// synchronisation returns what node does to a channel or a wait group, and to which.
func (x *index) synchronisation(node ast.Node) (op operation, target ast.Expr, ok bool) {
	switch call, _ := node.(*ast.CallExpr); {
	case is[*ast.SendStmt](node):
		return sends, node.(*ast.SendStmt).Chan, true
	case isReceive(node):
		return receives, x.channelOf(node), true
	case x.isCall(node, "close"):
		return closes, call.Args[0], true
	case x.isCall(node, groupAdd, groupDone):
		return writesAtomically, operand(call.Fun), operand(call.Fun) != nil
	}
	return 0, nil, false
}

// contextCancelledBy returns the stored variable with the cancel function that node calls, or with its context, or nil.
func (f *debtFinder) contextCancelledBy(node ast.Node) *types.Var {
	call, ok := node.(*ast.CallExpr)
	if !ok || !hasPrefix(typeName(f.typeOf(call.Fun)), "context.Cancel") || f.variable(call.Fun) == nil {
		return nil
	}

	for _, maker := range f.values[f.variable(call.Fun)] {
		if assignment, ok := f.parents[maker].(*ast.AssignStmt); ok && len(assignment.Lhs) == 2 && f.storedAs(assignment.Lhs[0]) != nil {
			return f.storedAs(assignment.Lhs[0])
		}
	}
	return f.storedAs(call.Fun)
}

// storedAs returns the root or field through which the state holds a channel or a wait group, or nil.
func (f *debtFinder) storedAs(e ast.Expr) *types.Var {
	v := f.changedVariable(e)
	switch {
	case v == nil || f.isStandard(v):
		return nil
	case f.state.shares(v):
		return v
	case v.IsField() || v.Kind() == types.PackageVar:
		return nil
	}

	holders := f.holdersOf(e)
	if i := slices.IndexFunc(holders, f.state.shares); i >= 0 && types.Identical(elementType(holders[i].Type()), elementType(v.Type())) {
		return holders[i]
	}

	// A function that has made the channel goes on with its local name.
	for _, holder := range holders {
		for _, mention := range f.mentions[holder] {
			if stored := f.keeperOf(mention); f.state.shares(stored) {
				return stored
			}
		}
	}
	return nil
}

// keeperOf returns the variable or field that the statement or literal around a value puts the value into, or nil.
func (x *index) keeperOf(value ast.Expr) (keeper *types.Var) {
	switch parent := x.parents[value].(type) {
	case *ast.KeyValueExpr, *ast.CompositeLit:
		literal, ok := parent.(*ast.CompositeLit)
		if !ok {
			literal = x.parents[parent].(*ast.CompositeLit)
		}
		for field, e := range x.fieldValues(literal) {
			if e == value {
				keeper = field.Origin()
			}
		}
	case *ast.IndexExpr:
		if parent.Index == value && slices.Contains(x.targets(x.parents[parent]), ast.Expr(parent)) {
			keeper = x.changedVariable(parent.X)
		}
	case *ast.AssignStmt:
		if i := slices.Index(parent.Rhs, value); i >= 0 {
			keeper = x.changedVariable(parent.Lhs[i])
		}
	case *ast.CallExpr:
		if x.isCall(parent, "append") {
			keeper = x.changedVariable(parent.Args[0])
		} else if hasPrefix(x.calleeName(parent), "sync.(*Map).") && changesAtomically(x.calleeName(parent)) {
			keeper = x.receiverOf(parent)
		}
	}
	return keeper
}

// lastingKeeperOf returns the variable or field in which the result of a call outlasts its function, or nil.
func (f *debtFinder) lastingKeeperOf(call *ast.CallExpr) *types.Var {
	keeper := f.keeperOf(call)
	if !isLocal(keeper) || f.lasts(keeper) {
		return keeper
	}
	for _, mention := range f.mentions[keeper] {
		if next := f.keeperOf(mention); next != nil && (!isLocal(next) || f.lasts(next)) {
			return next
		}
	}
	return nil
}

// isSemaphore reports whether v is a channel with a buffer that some function both sends on and receives from.
func (f *debtFinder) isSemaphore(v *types.Var) bool {
	channel, ok := v.Type().Underlying().(*types.Chan)
	if !ok || f.lacksBuffer(v) {
		return false
	}

	fields, isStruct := channel.Elem().Underlying().(*types.Struct)
	isEmpty := isStruct && fields.NumFields() == 0
	return slices.ContainsFunc(f.mentions[v], func(e ast.Expr) bool {
		receive := f.parents[e]
		return isReceive(receive) && is[*ast.ExprStmt](f.parents[receive]) && f.clauseOf(receive) == nil && f.enclosingLoop(receive) == nil
	}) && slices.ContainsFunc(f.mentions[v], func(e ast.Expr) bool {
		send, ok := f.parents[e].(*ast.SendStmt)
		return ok && (isEmpty || f.info.Types[send.Value].Value != nil)
	}) && !hasWord(v.Name(), "done", "quit", "stop", "ready", "notify", "wake", "signal")
}

// trailToChanges returns the trail to the wanted changes. A send leads to what the loop that receives it then does.
func (f *debtFinder) trailToChanges(wanted func(*access) bool) trail {
	var ends []ast.Node
	for _, a := range f.inOrder {
		if wanted(a) {
			ends = append(ends, a.node)
		}
	}
	t := f.trailTo(ends, false)

	var sends []ast.Node
	causes := map[ast.Node]ast.Node{}
	for _, receive := range f.receives {
		turn := f.turnOf(receive)
		via, end := t.first(turn)
		if end == nil || via == receive || f.isOnExit(via, turn) && !is[*ast.CommClause](turn) {
			continue
		}
		for _, send := range f.sends[f.variable(f.channelOf(receive))] {
			sends, causes[send] = append(sends, send), end
		}
	}
	for node, send := range f.trailTo(sends, false) {
		if t[node] == nil || is[*ast.SendStmt](t[node]) {
			t[node] = causes[send]
		}
	}
	return t
}

// extendThroughStarts adds to a trail the timers and the short goroutines that lead to its ends, as a hang-up may leave
// its removal to one.
func (f *debtFinder) extendThroughStarts(t trail) {
	var starts []ast.Node
	causes := map[ast.Node]ast.Node{}
	for _, node := range f.running {
		if end := t.endFrom(f.errandsOf(node)...); end != nil {
			starts, causes[node] = append(starts, node), end
		}
	}
	for node, start := range f.trailTo(starts, false) {
		if t[node] == nil {
			t[node] = causes[start]
		}
	}
}

// errandsOf returns the bodies of the timers, and of the goroutines without an endless loop, that node starts.
func (s *server) errandsOf(node ast.Node) (bodies []ast.Node) {
	if start, ok := node.(*ast.CallExpr); ok && s.startsGoroutine(start) {
		for _, function := range s.runBy(start) {
			if s.descend(function.body, maxChain-1, s.isEndless) == nil {
				bodies = append(bodies, function.body)
			}
		}
	}
	return bodies
}

// isOnExit reports whether node lies in a branch within some code that ends by leaving a loop or the function.
func (x *index) isOnExit(node, within ast.Node) bool {
	after := x.following(node)
	if len(after) == 0 || !contains(within, after[len(after)-1]) {
		return false
	}
	jump, isBranch := after[len(after)-1].(*ast.BranchStmt)
	return is[*ast.ReturnStmt](after[len(after)-1]) || isBranch && jump.Tok != token.CONTINUE && jump.Tok != token.FALLTHROUGH
}

// undoes reports whether a change removes something, releases it, or marks it with a constant.
func (f *debtFinder) undoes(a *access) bool {
	isConstant := func(e ast.Expr) bool { return f.info.Types[e].Value != nil }
	switch node := a.node.(type) {
	case *ast.AssignStmt:
		return f.isRemoval(node) || node.Tok == token.ASSIGN && isConstant(node.Rhs[0]) && !f.addsEntry(a)
	case *ast.CallExpr:
		name := f.calleeName(node)
		isMark := hasPrefix(name, "sync/atomic.") && hasWord(f.object(node.Fun).Name(), "store", "swap") && isConstant(node.Args[len(node.Args)-1])
		return f.isRemoval(node) || isMark || a.operation == closes || name == groupDone
	}
	return f.isRemoval(a.node) || a.operation == receives
}

// addsEntry reports whether a write puts something into a collection.
func (f *debtFinder) addsEntry(a *access) bool {
	return a.isWrite() && !f.isRemoval(a.node) && (is[*ast.IndexExpr](a.target) || isCollection(a.variable.Type()) || hasPrefix(typeName(a.variable.Type()), "sync.Map", "container/"))
}

// isTally reports whether a write adds to a number.
func (f *debtFinder) isTally(a *access) bool {
	return f.adds(a.node) && (is[*types.Basic](f.typeOf(a.target).Underlying()) || a.operation == writesAtomically)
}

// findStartUp follows start-up into its goroutines and timers, but not into the loops in which these wait for work.
func (f *debtFinder) findStartUp() {
	f.ofStartUp = map[*function]bool{}
	for pending := slices.Clone(f.entries); len(pending) > 0; pending = pending[1:] {
		for _, node := range direct(pending[0]) {
			call, ok := node.(*ast.CallExpr)
			if !ok || f.phaseWithin(call, background) == serving || f.isAtEnd(call) {
				continue
			}
			for _, callee := range f.runBy(call) {
				if !f.ofStartUp[callee] {
					f.ofStartUp[callee], pending = true, append(pending, callee.body)
				}
			}
		}
	}
}

// isOfRequest reports whether serving code runs node. The function of a sync.Once counts if the state has that Once.
func (f *debtFinder) isOfRequest(node ast.Node) bool {
	if f.isForeign(f.declaration(node)) {
		return false
	}
	function := f.functionAround(node)
	if body, ok := node.(*ast.BlockStmt); ok && f.byBody[body] != nil {
		function = f.byBody[body]
	}
	return f.stageOf(node) == whileServing || slices.ContainsFunc(f.runners[function], func(call *ast.CallExpr) bool {
		return f.isCall(call, onceDo) && f.stageOf(call) == whileServing && f.state.data[f.receiverOf(call)] != nil
	})
}

// variablesChangedBy returns the variables of the wanted changes that some code makes, also through an owner's goroutine.
func (f *debtFinder) variablesChangedBy(wanted func(*access) bool, code ...ast.Node) (variables []*types.Var) {
	for _, node := range f.nodesCausedBy(code...) {
		if a := f.changes[node]; a != nil && wanted(a) && !slices.Contains(variables, a.variable) {
			variables = append(variables, a.variable)
		}
	}
	return variables
}

// nodesCausedBy returns the nodes that some code runs, those of its errands, and those of the turns in which goroutines
// handle what it sends.
func (f *debtFinder) nodesCausedBy(code ...ast.Node) []ast.Node {
	nodes := f.nodesRunBy(code...)
	var errands []ast.Node
	for _, node := range nodes {
		errands = append(errands, f.errandsOf(node)...)
	}
	nodes = append(nodes, f.nodesRunBy(errands...)...)

	isSentOn := map[*types.Var]bool{}
	for _, node := range nodes {
		if send, ok := node.(*ast.SendStmt); ok {
			isSentOn[f.variable(send.Chan)] = true
		}
	}

	var turns []ast.Node
	for _, receive := range f.receives {
		if isSentOn[f.variable(f.channelOf(receive))] {
			turns = append(turns, f.turnOf(receive))
		}
	}
	return append(nodes, f.nodesRunBy(turns...)...)
}

const storeDeadline = "store the deadline, and test it when the value is used"

// addStart adds the debt of a timer or a goroutine that a request starts.
func (f *debtFinder) addStart(start *ast.CallExpr) {
	for _, function := range f.runBy(start) {
		var d *debt
		switch {
		case f.isCall(start, "time.AfterFunc", "context.AfterFunc"):
			d = f.debtOfCallback(start, function)
		case f.descend(function.body, maxChain, f.servesLastingWork) != nil:
			d = f.debtOfLoop(start, function)
		default:
			d = cmp.Or(f.debtOfSleeper(start, function), f.debtOfJob(start, function))
		}
		if d == nil {
			continue
		}

		if d.code != "deferred-removal" && len(f.marksOfStart(duties.Go, start)) == 0 && !f.isCall(start, "time.AfterFunc") {
			d.otherwise = "start it with a go statement, and list that in inherit; or " + d.otherwise
		}
		d.at, d.names = start, []string{f.functionName(function.body)}
		if f.isChainOfStartUp(start, function) {
			continue
		}
		f.debts = append(f.debts, d)
		return
	}
}

// isChainOfStartUp reports whether a timer sets itself again, and only start-up sets the first one. Each copy has that chain.
func (f *debtFinder) isChainOfStartUp(start *ast.CallExpr, callback *function) bool {
	setter, links := f.functionAround(start), append(f.functionsRunBy([]ast.Node{callback.body}, true), callback)
	if !f.ofStartUp[setter] || !slices.Contains(links, setter) {
		return false
	}
	return !slices.ContainsFunc(f.runners[setter], func(call *ast.CallExpr) bool {
		return f.stageOf(call) == whileServing && !slices.Contains(links, f.functionAround(call))
	})
}

func (f *debtFinder) debtOfCallback(start *ast.CallExpr, function *function) *debt {
	via, change := f.toChange.first(function.body)
	if change == nil {
		return nil
	}

	d := &debt{
		code: "lost-timer", otherwise: storeDeadline, hint: via, marks: []mark{{duties.Timer, start}},
		variables: f.variablesChangedBy(func(*access) bool { return true }, function.body),
		what:      fmt.Sprintf("this timer changes the state (%s), and never fires if its copy ends first", f.where(change)),
		why:       "a timer changes " + f.describeChange(change),
	}
	if f.variable(start.Fun) != nil {
		d.marks, d.otherwise = nil, "call time.AfterFunc by its name, and list it in inherit; or "+storeDeadline
	}
	if f.isCall(start, "context.AfterFunc") {
		d.code, d.marks, d.otherwise = "deferred-removal", nil, "wait for the context in a goroutine, and list that statement in inherit"
		d.what = fmt.Sprintf("if its copy is killed, this function does not run, and its change of the state is never made (%s)", f.where(change))
	}
	return d
}

func (f *debtFinder) describeChange(change ast.Node) string {
	return fmt.Sprintf("%s (%s)", f.nameOf(f.changes[change].variable), f.where(change))
}

// marksOfStart returns no mark for a call such as WaitGroup.Go, which is no go statement.
func (f *debtFinder) marksOfStart(kind duties.Kind, start *ast.CallExpr) []mark {
	if statement, ok := f.parents[start].(*ast.GoStmt); ok {
		return []mark{{kind, statement}}
	}
	return nil
}

// chainToPause returns the chain to the first wait for the clock, unless that is in a loop.
func (f *debtFinder) chainToPause(function *function) chain {
	// The time limit of a send is no pause.
	isSend := func(s ast.Stmt) bool { return is[*ast.SendStmt](s.(*ast.CommClause).Comm) }
	toPause := f.descend(function.body, maxChain-1, func(n ast.Node) bool { return f.waitsForClock(n) && !slices.ContainsFunc(f.alternativesTo(n), isSend) })
	if slices.ContainsFunc(toPause, func(n ast.Node) bool { return f.enclosingLoop(n) != nil || is[*ast.RangeStmt](n) }) {
		return nil
	}
	return toPause
}

// sequelOf returns the statements that a goroutine may run behind the end of a chain, the deferred ones too.
func (f *debtFinder) sequelOf(c chain) (sequel []ast.Node) {
	for _, node := range slices.Backward(c) {
		for _, statement := range f.following(node) {
			sequel = append(sequel, statement)
		}
		for _, statement := range f.earlier(node) {
			if is[*ast.DeferStmt](statement) {
				sequel = append(sequel, statement)
			}
		}
	}
	return sequel
}

func (f *debtFinder) debtOfSleeper(start *ast.CallExpr, function *function) *debt {
	// A goroutine that reads a connection is the request itself, and its pauses are those of its client.
	toPause := f.chainToPause(function)
	if toPause == nil || f.toRead.endFrom(f.preludeOf(toPause)...) != nil && f.descend(function.body, maxChain, f.servesClient) != nil {
		return nil
	}
	sequel := f.sequelOf(toPause)
	via, change := f.toChange.first(sequel...)
	if change == nil || slices.ContainsFunc(direct(f.enclosingBody(start)), f.accepts) {
		return nil
	}

	return &debt{
		code: "lost-timer", otherwise: storeDeadline, hint: via, marks: f.marksOfStart(duties.Timer, start),
		variables: f.variablesChangedBy(func(*access) bool { return true }, sequel...),
		what:      fmt.Sprintf("this goroutine waits and then changes the state (%s), which never happens if its copy ends first", f.where(change)),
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

// debtOfJob returns the debt of a goroutine that works for a while, and then replaces a status that its request has set.
// No mark passes it on, since an heir knows neither the outcome nor whether the work may be done twice.
func (f *debtFinder) debtOfJob(start *ast.CallExpr, function *function) *debt {
	toWait := f.descend(function.body, maxChain, f.blocks)
	if toWait == nil || !f.isOwnCode(start) || f.descend(function.body, maxChain, f.isEndless) != nil {
		return nil
	}

	for _, status := range f.variablesChangedBy(func(a *access) bool { return a.operation == writes && !f.isTally(a) }, f.sequelOf(toWait)...) {
		isSetByRequest := slices.ContainsFunc(f.values[status], func(e ast.Expr) bool {
			return f.info.Types[e].Value != nil && f.enclosingBody(e) == f.enclosingBody(start) && e.Pos() < start.Pos()
		})
		if isSetByRequest && !slices.ContainsFunc(f.debts, func(d *debt) bool { return slices.Contains(d.variables, status) }) {
			return &debt{
				code: "lost-goroutine", otherwise: "set it to a failure in a deferred call unless the work has ended, and list that call in inherit",
				what: fmt.Sprintf("this goroutine works (%s) and then changes %s, which keeps its first value for ever if the copy ends first", f.where(toWait.end()), f.nameOf(status)),
			}
		}
	}
	return nil
}

// servesLastingWork reports whether node is a loop that serves a stored channel or a client, or changes the state by the clock.
func (f *debtFinder) servesLastingWork(node ast.Node) bool {
	return loopBody(node) != nil && (f.readsInLoop(node) && f.servesClient(node) || f.channelServedBy(node) != nil || f.clockOf(node) != nil)
}

// channelServedBy returns the receive by which a loop takes messages from a channel of the state, or nil.
func (f *debtFinder) channelServedBy(loop ast.Node) ast.Node {
	for _, wait := range f.waitsOf(loop) {
		if from := f.channelOf(wait); from != nil && !f.receivesTime(wait) && f.isEndless(loop) {
			v := f.storedAs(from)
			if f.isData[v] && (!is[*types.Chan](v.Type().Underlying()) || f.isServed(v, wait)) {
				return wait
			}
		}
	}
	return nil
}

// isServed reports whether others need the receiver of a stored channel. All copies share a channel of the spine, and its receivers.
func (f *debtFinder) isServed(channel *types.Var, receive ast.Node) bool {
	isSignalled := len(f.sends[channel]) > 0 && !f.isOnExit(receive, f.turnOf(receive)) && f.toChange.endFrom(f.turnOf(receive)) != nil
	return f.state.data[channel] != nil && !f.isSemaphore(channel) && (f.carriesMessages(channel) || isSignalled || f.variable(f.channelOf(receive)) != channel)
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

func (f *debtFinder) debtOfLoop(start *ast.CallExpr, function *function) *debt {
	toLoop := f.descend(function.body, maxChain, f.servesLastingWork)
	loop := toLoop.end()
	receive := f.channelServedBy(loop)
	if f.servesClient(loop) && (receive == nil || f.readsInLoop(loop) || !f.isAwaited(receive) || f.hasHangUp(toLoop)) {
		return nil // the goroutine would end with its client
	}

	d := &debt{code: "lost-goroutine", hint: start, marks: f.marksOfStart(duties.Go, start)}
	if receive != nil {
		channel := f.storedAs(f.channelOf(receive))
		d.variables, d.otherwise = f.tablesOf(channel), "do its work under a lock"
		d.why = fmt.Sprintf("a goroutine serves %s (%s)", f.nameOf(channel), f.where(receive))
		d.what = fmt.Sprintf("this goroutine serves %s (%s), and ends with its copy: the channel stays in the state, and its senders wait for ever", f.nameOf(channel), f.where(receive))
	} else {
		clock := f.where(f.clockOf(loop))
		d.otherwise, d.why = storeDeadline, fmt.Sprintf("a goroutine changes the state by the clock (%s)", clock)
		d.what = fmt.Sprintf("this goroutine changes the state by the clock (%s), and no other copy goes on with that when its copy ends", clock)
	}

	if function.object == nil {
		if d.hint = receive; receive == nil {
			d.hint, _ = f.toChange.first(function.body)
		}
	}

	// To go on from the loop keeps the local variables, and does not repeat what comes before it.
	if f.topLevelStatement(loop) == loop && f.isEndless(loop) && f.toChange.endFrom(f.sequelOf(toLoop[:len(toLoop)-1])...) == nil {
		d.marks = append(d.marks, mark{duties.From, loop})
	}
	return d
}

// isAwaited reports whether a sender may wait for ever for a receive.
func (f *debtFinder) isAwaited(receive ast.Node) bool {
	sends := f.sends[f.storedAs(f.channelOf(receive))]
	return len(sends) == 0 || slices.ContainsFunc(sends, func(send ast.Node) bool { return f.clauseOf(send) == nil })
}

// hasHangUp reports whether the functions of a chain have a debt for the end of their client.
func (f *debtFinder) hasHangUp(c chain) bool {
	return slices.ContainsFunc(f.debts, func(d *debt) bool {
		return !is[*ast.CallExpr](d.at) && slices.ContainsFunc(c, func(n ast.Node) bool { return f.enclosingBody(n) == f.enclosingBody(d.at) })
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

	keys, isMap := table.Type().Underlying().(*types.Map)
	return isCollection(table.Type()) && (has(pointee(elementType(table.Type()))) || isMap && has(pointee(keys.Key())))
}

// addStoredTimer adds the debt of a timer or ticker with a channel that a field of the state keeps.
func (f *debtFinder) addStoredTimer(call *ast.CallExpr) {
	keeper := f.lastingKeeperOf(call)
	if !f.isData[keeper] {
		return
	}

	f.debts = append(f.debts, &debt{
		at: call, code: "lost-timer", names: []string{f.nameOf(keeper)}, otherwise: storeDeadline, hint: f.parents[call], marks: []mark{{duties.Timer, call}},
		what: fmt.Sprintf("%s keeps this timer, which never fires again once its copy has ended", f.nameOf(keeper)),
		why:  f.nameOf(keeper) + " keeps a timer",
	})
}
