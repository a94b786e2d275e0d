package check

// This file finds the changes of the state that a debt may consist of, and the code that leads to them.

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
)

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
	// Of the targets of one assignment, one that undoes something says most.
	add := func(a *access) {
		if other := f.changes[a.node]; f.isData[a.variable] && (other == nil || f.undoes(a) && !f.undoes(other)) {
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
		if send, ok := node.(*ast.SendStmt); ok {
			for _, v := range f.namesOfChannel(send.Chan) {
				f.sends[v] = append(f.sends[v], send)
			}
		} else if f.channelOf(node) != nil && (f.enclosingLoop(node) != nil || is[*ast.RangeStmt](node)) {
			f.inboxes = append(f.inboxes, inbox{receive: node, turn: f.turnOf(node)})
		}
	}

	for i, in := range f.inboxes {
		for _, v := range f.namesOfChannel(f.channelOf(in.receive)) {
			f.inboxes[i].sends = append(f.inboxes[i].sends, f.sends[v]...)
		}
	}
	f.inboxes = slices.DeleteFunc(f.inboxes, func(in inbox) bool { return len(in.sends) == 0 })
}

// An inbox is a receive in a loop, by which a goroutine works for those that send to it.
type inbox struct {
	receive ast.Node
	turn    ast.Node // what the goroutine does with a message
	sends   []ast.Node
}

// namesOfChannel returns the variable that e names, and those from which it has its channel. A client often has the channel
// of its hub in a field or a parameter of its own, or from a method.
func (f *debtFinder) namesOfChannel(e ast.Expr) []*types.Var {
	return slices.DeleteFunc(f.holdersOf(e), func(holder *types.Var) bool {
		return holder != f.variable(e) && !is[*types.Chan](holder.Type().Underlying())
	})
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
	}) && !nameOfSignal.fits(v.Name())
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

	for range maxRelays {
		causes := map[ast.Node]ast.Node{}
		var sends []ast.Node
		for _, in := range f.inboxes {
			via, end := t.first(in.turn)
			if end == nil || via == in.receive || f.isOnExit(via, in.turn) && !is[*ast.CommClause](in.turn) {
				continue
			}
			for _, send := range in.sends {
				if t[send] == nil || t[send] == send {
					sends, causes[send] = append(sends, send), end
				}
			}
		}

		// What the receiver does says more than the send, which may be a change itself.
		for node, send := range f.trailTo(sends, false) {
			if t[node] == nil || is[*ast.SendStmt](t[node]) {
				t[node] = causes[send]
			}
		}
	}
	return t
}

// maxRelays bounds the goroutines that pass a message on, as the hub of a chat does to a room. In a large server, longer
// ways lead from most code to most changes.
const maxRelays = 2

// throughStarts returns a trail that also has the starts of the timers and goroutines that lead to the ends of t.
// startedBy returns the bodies that count among those that a node starts.
func (f *debtFinder) throughStarts(t trail, startedBy func(ast.Node) []ast.Node) trail {
	var starts []ast.Node
	causes := map[ast.Node]ast.Node{}
	for _, node := range f.running {
		if end := t.endFrom(startedBy(node)...); end != nil {
			starts, causes[node] = append(starts, node), end
		}
	}

	longer := maps.Clone(t)
	for node, start := range f.trailTo(starts, false) {
		if t[node] == nil {
			longer[node] = causes[start]
		}
	}
	return longer
}

// bodiesStartedBy returns the bodies of the timers and goroutines that node starts.
func (s *server) bodiesStartedBy(node ast.Node) (bodies []ast.Node) {
	if start, ok := node.(*ast.CallExpr); ok && s.startsGoroutine(start) {
		for _, function := range s.runBy(start) {
			bodies = append(bodies, function.body)
		}
	}
	return bodies
}

// errandsOf returns those of the bodies that node starts which have no endless loop. A hang-up may leave its removal to one.
func (s *server) errandsOf(node ast.Node) []ast.Node {
	return slices.DeleteFunc(s.bodiesStartedBy(node), func(body ast.Node) bool { return s.descend(body, maxChain-1, s.isEndless) != nil })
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
	assignment, isAssigned := a.node.(*ast.AssignStmt)
	switch {
	case f.releases(a) || a.operation == closes || f.isCall(a.node, groupDone):
		return true
	case isAssigned && assignment.Tok == token.AND_NOT_ASSIGN:
		return true
	}
	return f.constantOf(f.valueOf(a)) != "" && !f.addsEntry(a)
}

// releases reports whether a change removes an entry, counts down, clears a flag, or frees a slot of a semaphore.
func (f *debtFinder) releases(a *access) bool {
	clears := a.operation == writesAtomically && !f.addsEntry(a) && slices.Contains([]string{"false", "nil"}, f.constantOf(f.valueOf(a)))
	return f.isRemoval(a.node) || a.operation == receives || clears
}

// valueOf returns the value that a change stores, or nil if it does anything else, such as to add or to remove.
func (f *debtFinder) valueOf(a *access) ast.Expr {
	switch node := a.node.(type) {
	case *ast.AssignStmt:
		if node.Tok == token.ASSIGN {
			return node.Rhs[min(max(slices.Index(node.Lhs, a.target), 0), len(node.Rhs)-1)]
		}
	case *ast.CallExpr:
		if name := f.calleeName(node); changesAtomically(name) && (strings.Contains(name, "Store") || strings.Contains(name, "Swap")) {
			return node.Args[len(node.Args)-1]
		}
	}
	return nil
}

// constantOf returns the text of a constant, of nil or of an empty struct's literal, and otherwise "".
func (x *index) constantOf(e ast.Expr) string {
	switch literal, isLiteral := e.(*ast.CompositeLit); {
	case x.info.Types[e].Value != nil:
		return x.info.Types[e].Value.ExactString()
	case x.info.Types[e].IsNil():
		return "nil"
	case isLiteral && len(literal.Elts) == 0 && is[*types.Struct](x.typeOf(e).Underlying()):
		return "{}"
	}
	return ""
}

// addsEntry reports whether a write puts something into a collection.
func (f *debtFinder) addsEntry(a *access) bool {
	return a.isWrite() && !f.isRemoval(a.node) && (is[*ast.IndexExpr](a.target) || isCollection(a.variable.Type()) || hasPrefix(typeName(a.variable.Type()), "sync.Map", "container/"))
}

// isTally reports whether a write adds to a number.
func (f *debtFinder) isTally(a *access) bool {
	basic, isBasic := f.typeOf(a.target).Underlying().(*types.Basic)
	return f.adds(a.node) && (isBasic && basic.Info()&types.IsNumeric != 0 || a.operation == writesAtomically)
}

// variablesChangedBy returns the variables of the wanted changes that some code makes, also through an owner's goroutine.
func (f *debtFinder) variablesChangedBy(wanted func(*access) bool, code ...ast.Node) (variables []*types.Var) {
	for _, node := range f.effectsIn(f.codeCausedBy(code...)) {
		if a := f.changes[node]; a != nil && wanted(a) && !slices.Contains(variables, a.variable) {
			variables = append(variables, a.variable)
		}
	}
	return variables
}

// effectsIn returns the changes, sends and starts of goroutines within some code. It keeps them, since in a large
// server most debts lead to most functions.
func (f *debtFinder) effectsIn(code []ast.Node) (effects []ast.Node) {
	for _, root := range code {
		if _, ok := f.effects[root]; !ok {
			f.effects[root] = slices.Clone(slices.DeleteFunc(direct(root), func(n ast.Node) bool {
				call, isCall := n.(*ast.CallExpr)
				return f.changes[n] == nil && !is[*ast.SendStmt](n) && (!isCall || !f.startsGoroutine(call))
			}))
		}
		effects = append(effects, f.effects[root]...)
	}
	return effects
}

// withCallees returns some code, and the bodies of the functions that it calls in the same goroutine.
func (s *server) withCallees(code []ast.Node) []ast.Node {
	all := slices.Clip(code)
	for _, f := range s.functionsRunBy(code, false) {
		all = append(all, f.body)
	}
	return all
}

// codeCausedBy returns some code, its errands, and the turns in which goroutines handle what it sends, with their callees.
func (f *debtFinder) codeCausedBy(code ...ast.Node) []ast.Node {
	caused := f.withCallees(code)
	var errands []ast.Node
	for _, node := range f.effectsIn(caused) {
		errands = append(errands, f.errandsOf(node)...)
	}
	caused = append(caused, f.withCallees(errands)...)

	for range maxRelays {
		isSent := map[ast.Node]bool{}
		for _, node := range f.effectsIn(caused) {
			isSent[node] = true
		}

		var turns []ast.Node
		for _, in := range f.inboxes {
			if slices.ContainsFunc(in.sends, func(send ast.Node) bool { return isSent[send] }) && !slices.Contains(caused, in.turn) {
				turns = append(turns, in.turn)
			}
		}
		caused = append(caused, f.withCallees(turns)...)
	}
	return caused
}
