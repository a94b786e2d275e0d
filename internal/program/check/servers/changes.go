package servers

// This file finds the changes of the state that a debt may consist of, and the code that leads to them.

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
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

	if named != nil && f.IsStandard(named.Obj()) {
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
		f.addData(source.Pointee(u.Elem()), false, visited) // nobody else has a message that is on its way
	case *types.Map:
		f.addData(u.Key(), false, visited)
		f.addData(u.Elem(), false, visited)
	case interface{ Elem() types.Type }:
		f.addData(u.Elem(), source.Is[*types.Pointer](u), visited)
	}
}

func (f *debtFinder) addDataOf(v *types.Var, visited map[types.Type]bool) {
	if !f.state.shares(v.Origin()) || f.isForeign(v) {
		return
	}
	f.isData[v.Origin()] = true
	f.addData(v.Type(), false, visited)
	for _, named := range source.MembersOf[*types.Named](f.Cell(v)) {
		f.addData(named, true, visited)
	}
}

// mayBeInState reports whether a write to a field of a stored type goes through a pointer of which the state has some.
func (f *debtFinder) mayBeInState(a *access) bool {
	for e := source.Operand(a.target); e != nil; e = source.Operand(e) {
		if source.Is[*types.Pointer](f.TypeOf(e).Underlying()) {
			named, ok := source.Pointee(f.TypeOf(e)).(*types.Named)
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
		} else if f.channelOf(node) != nil && (f.EnclosingLoop(node) != nil || source.Is[*ast.RangeStmt](node)) {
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
		return holder != f.Variable(e) && !source.Is[*types.Chan](holder.Type().Underlying())
	})
}

// synchronisation returns what node does to a channel or a wait group, and to which.
func (s *server) synchronisation(node ast.Node) (op operation, target ast.Expr, ok bool) {
	switch call, _ := node.(*ast.CallExpr); {
	case source.Is[*ast.SendStmt](node):
		return sends, node.(*ast.SendStmt).Chan, true
	case isReceive(node):
		return receives, s.channelOf(node), true
	case s.IsCall(node, "close"):
		return closes, call.Args[0], true
	case s.IsCall(node, source.GroupAdd, source.GroupDone):
		return writesAtomically, source.Operand(call.Fun), source.Operand(call.Fun) != nil
	}
	return 0, nil, false
}

// contextCancelledBy returns the stored variable with the cancel function that node calls, or with its context, or nil.
func (f *debtFinder) contextCancelledBy(node ast.Node) *types.Var {
	call, ok := node.(*ast.CallExpr)
	if !ok || !source.HasPrefix(typeName(f.TypeOf(call.Fun)), "context.Cancel") || f.Variable(call.Fun) == nil {
		return nil
	}

	for _, maker := range f.Values[f.Variable(call.Fun)] {
		if assignment, ok := f.Parents[maker].(*ast.AssignStmt); ok && len(assignment.Lhs) == 2 && f.storedAs(assignment.Lhs[0]) != nil {
			return f.storedAs(assignment.Lhs[0])
		}
	}
	return f.storedAs(call.Fun)
}

// storedAs returns the root or field through which the state holds a channel or a wait group, or nil.
func (f *debtFinder) storedAs(e ast.Expr) *types.Var {
	v := f.ChangedVariable(e)
	switch {
	case v == nil || f.IsStandard(v):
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
			if stored := f.KeeperOf(mention); f.state.shares(stored) {
				return stored
			}
		}
	}
	return nil
}

// lastingKeeperOf returns the variable or field in which the result of a call outlasts its function, or nil.
func (f *debtFinder) lastingKeeperOf(call *ast.CallExpr) *types.Var {
	keeper := f.KeeperOf(call)
	if !source.IsLocal(keeper) || f.lasts(keeper) {
		return keeper
	}
	for _, mention := range f.mentions[keeper] {
		if next := f.KeeperOf(mention); next != nil && (!source.IsLocal(next) || f.lasts(next)) {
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
		receive := f.Parents[e]
		return isReceive(receive) && source.Is[*ast.ExprStmt](f.Parents[receive]) && f.clauseOf(receive) == nil && f.EnclosingLoop(receive) == nil
	}) && slices.ContainsFunc(f.mentions[v], func(e ast.Expr) bool {
		send, ok := f.Parents[e].(*ast.SendStmt)
		return ok && (isEmpty || f.Info.Types[send.Value].Value != nil)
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
			if end == nil || via == in.receive || f.isOnExit(via, in.turn) && !source.Is[*ast.CommClause](in.turn) {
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
			if t[node] == nil || source.Is[*ast.SendStmt](t[node]) {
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
			bodies = append(bodies, function.Body)
		}
	}
	return bodies
}

// errandsOf returns those of the bodies that node starts which have no endless loop. A hang-up may leave its removal to one.
func (s *server) errandsOf(node ast.Node) []ast.Node {
	return slices.DeleteFunc(s.bodiesStartedBy(node), func(body ast.Node) bool { return s.descend(body, maxChain-1, s.isEndless) != nil })
}

// isOnExit reports whether node lies in a branch within some code that ends by leaving a loop or the function.
func (s *server) isOnExit(node, within ast.Node) bool {
	after := s.Following(node)
	if len(after) == 0 || !source.Contains(within, after[len(after)-1]) {
		return false
	}
	jump, isBranch := after[len(after)-1].(*ast.BranchStmt)
	return source.Is[*ast.ReturnStmt](after[len(after)-1]) || isBranch && jump.Tok != token.CONTINUE && jump.Tok != token.FALLTHROUGH
}

// undoes reports whether a change removes something, releases it, or marks it with a constant.
func (f *debtFinder) undoes(a *access) bool {
	assignment, isAssigned := a.node.(*ast.AssignStmt)
	switch {
	case f.releases(a) || a.operation == closes || f.IsCall(a.node, source.GroupDone):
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
		if name := f.CalleeName(node); source.ChangesAtomically(name) && (strings.Contains(name, "Store") || strings.Contains(name, "Swap")) {
			return node.Args[len(node.Args)-1]
		}
	}
	return nil
}

// constantOf returns the text of a constant, of nil or of an empty struct's literal, and otherwise "".
func (s *server) constantOf(e ast.Expr) string {
	switch literal, isLiteral := e.(*ast.CompositeLit); {
	case s.Info.Types[e].Value != nil:
		return s.Info.Types[e].Value.ExactString()
	case s.Info.Types[e].IsNil():
		return "nil"
	case isLiteral && len(literal.Elts) == 0 && source.Is[*types.Struct](s.TypeOf(e).Underlying()):
		return "{}"
	}
	return ""
}

// addsEntry reports whether a write puts something into a collection.
func (f *debtFinder) addsEntry(a *access) bool {
	return a.isWrite() && !f.isRemoval(a.node) && (source.Is[*ast.IndexExpr](a.target) || isCollection(a.variable.Type()) || source.HasPrefix(typeName(a.variable.Type()), "sync.Map", "container/"))
}

// isTally reports whether a write adds to a number.
func (f *debtFinder) isTally(a *access) bool {
	basic, isBasic := f.TypeOf(a.target).Underlying().(*types.Basic)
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
			f.effects[root] = slices.Clone(slices.DeleteFunc(source.Direct(root), func(n ast.Node) bool {
				call, isCall := n.(*ast.CallExpr)
				return f.changes[n] == nil && !source.Is[*ast.SendStmt](n) && (!isCall || !f.startsGoroutine(call))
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
		all = append(all, f.Body)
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
