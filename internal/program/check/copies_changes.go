package check

// This file finds the changes of the state that a debt may consist of, and the code that leads to them.

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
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
			for _, v := range f.namesOfChannel(send.Chan) {
				f.sends[v] = append(f.sends[v], send)
			}
		} else if from := f.channelOf(node); from != nil && f.variable(from) != nil && (f.enclosingLoop(node) != nil || is[*ast.RangeStmt](node)) {
			f.receives = append(f.receives, node)
		}
	}
}

// namesOfChannel returns the variable that e names, and those of start-up from which it has its channel: a client often
// keeps the channel of its hub in a field of its own.
func (f *debtFinder) namesOfChannel(e ast.Expr) []*types.Var {
	v := f.variable(e)
	if v == nil || !v.IsField() {
		return []*types.Var{v}
	}
	return append([]*types.Var{v}, slices.DeleteFunc(f.holdersOf(e), func(holder *types.Var) bool {
		return holder == v || !f.lasts(holder) || !is[*types.Chan](holder.Type().Underlying())
	})...)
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
	isConstant := func(e ast.Expr) bool { return f.info.Types[e].Value != nil || f.info.Types[e].IsNil() }
	switch node := a.node.(type) {
	case *ast.AssignStmt:
		return f.isRemoval(node) || node.Tok == token.AND_NOT_ASSIGN || node.Tok == token.ASSIGN && isConstant(node.Rhs[0]) && !f.addsEntry(a)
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

	isSentOn := map[*types.Var]bool{}
	for _, node := range f.effectsIn(caused) {
		if send, ok := node.(*ast.SendStmt); ok {
			for _, v := range f.namesOfChannel(send.Chan) {
				isSentOn[v] = true
			}
		}
	}

	var turns []ast.Node
	for _, receive := range f.receives {
		if isSentOn[f.variable(f.channelOf(receive))] {
			turns = append(turns, f.turnOf(receive))
		}
	}
	return append(caused, f.withCallees(turns)...)
}
