package servers

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
)

// maxLocks bounds the counts in a situation, so that recursion under locks has an end.
const maxLocks = 2

// A situation is what is known of a goroutine at one point. Where paths meet, a lock counts as held
// if it is held on either.
type situation struct {
	phase phase // 0 where no path leads

	// The numbers of locks that are held: shared ones for writing and for reading, those of this
	// copy alone, and those that cannot be traced.
	writing, reading, private, untraced int8
	privateLocks                        [maxLocks]*types.Var // the outermost first

	progress progress
}

// progress says how far a critical section under a shared lock has come.
type progress int8

const (
	unchanged progress = iota
	changed            // it has changed the state
	published          // and has then done something that lets those changes leave the copy
)

func (s situation) merge(t situation) situation {
	if t.private > s.private {
		s.private, s.privateLocks = t.private, t.privateLocks
	}
	return situation{
		max(s.phase, t.phase), max(s.writing, t.writing), max(s.reading, t.reading),
		s.private, max(s.untraced, t.untraced), s.privateLocks, max(s.progress, t.progress),
	}
}

// An operation is what an access does.
type operation int8

const (
	reads operation = iota
	writes
	writesAtomically
	sends
	receives
	closes
)

// An access is a use of lasting memory.
type access struct {
	place
	node      ast.Node // the statement or call
	target    ast.Expr
	operation operation

	// serving merges the situations in which the access runs while the program serves. It is zero
	// for an access that belongs to start-up or shutdown.
	serving situation

	publishedBy ast.Node // what has split the critical section before this write, or nil
}

func (a *access) isWrite() bool { return a.operation == writes || a.operation == writesAtomically }

// privateLock returns the innermost private lock under which the access happens, or nil.
func (a *access) privateLock() *types.Var { return a.serving.privateLocks[max(a.serving.private-1, 0)] }

// A tracer follows a server's goroutines through their calls, and collects their accesses. It reads
// a function once for each situation in which the function is called.
type tracer struct {
	*locator
	accesses []*access
	byTarget map[accessKey]*access
	exits    map[visit]exit

	situations map[ast.Node]situation // merges those in which serving code comes to a write or a call, wherever it leads

	publisher ast.Node // what has last set a situation to published
}

type accessKey struct {
	target    ast.Expr
	operation operation
}

type visit struct {
	function *source.Function
	entry    situation
}

type exit struct {
	situation situation
	publisher ast.Node // nil unless it lies in the function
}

// trace collects the accesses of a program, in the order of the source.
func trace(l *locator) *tracer {
	t := &tracer{locator: l, byTarget: map[accessKey]*access{}, exits: map[visit]exit{}, situations: map[ast.Node]situation{}}
	for _, entry := range l.Entries {
		(&frame{tracer: t, now: situation{phase: starting}}).run(entry)
	}
	for _, handler := range l.handlers {
		t.enter(handler, situation{phase: serving})
	}

	slices.SortStableFunc(t.accesses, func(a, b *access) int { return int(a.node.Pos() - b.node.Pos()) })
	return t
}

// enter follows a call, and returns the situation after it.
func (t *tracer) enter(f *source.Function, entry situation) situation {
	if !t.leadsBeyondInstruments[f] {
		return entry
	}

	key := visit{f, entry}
	if _, ok := t.exits[key]; !ok {
		t.exits[key] = exit{situation: entry} // for recursive calls
		result := exit{situation: (&frame{tracer: t, now: entry}).run(f.Body)}
		if result.situation.progress == published && entry.progress != published {
			result.publisher = t.publisher
		}
		t.exits[key] = result
	}

	if publisher := t.exits[key].publisher; publisher != nil {
		t.publisher = publisher
	}
	return t.exits[key].situation
}

// A frame is one reading of a function.
type frame struct {
	*tracer
	now      situation
	returned situation // merges the situations at return statements
	jumped   situation // merges those at break, continue and goto in the innermost loop or switch
	defers   []*ast.CallExpr
}

func (f *frame) run(body ast.Node) situation {
	entry := f.now
	f.walk(body)

	f.now = f.now.merge(f.returned)
	if f.now.phase == 0 {
		return entry
	}
	f.now.phase = entry.phase
	for _, call := range slices.Backward(f.defers) {
		f.call(call)
	}
	return f.now
}

// walk follows nodes in the order of their execution. It skips those that are nil.
func (f *frame) walk(nodes ...ast.Node) {
	for _, node := range nodes {
		if node != nil {
			ast.Inspect(node, f.visit)
		}
	}
}

func (f *frame) walkChildren(parent ast.Node) {
	ast.Inspect(parent, func(node ast.Node) bool { return node == parent || f.visit(node) })
}

func (f *frame) visit(node ast.Node) (descend bool) {
	if source.Is[*ast.LabeledStmt](node) {
		f.now = f.now.merge(f.jumped)
	}
	if f.now.phase == 0 {
		return false
	}

	switch node := node.(type) {
	case *ast.FuncLit:
	case *ast.IfStmt:
		f.walk(node.Init, node.Cond)
		f.branch(node.Body, node.Else)
	case *ast.SwitchStmt:
		f.walk(node.Init, node.Tag)
		f.choose(node.Body)
	case *ast.TypeSwitchStmt:
		f.walk(node.Init, node.Assign)
		f.choose(node.Body)
	case *ast.SelectStmt:
		f.choose(node.Body)
	case *ast.ForStmt:
		f.walk(node.Init)
		f.loop(node, node.Cond, node.Body, node.Post)
	case *ast.RangeStmt:
		f.walkRange(node)
	case *ast.ReturnStmt:
		f.walkChildren(node)
		f.returned, f.now = f.returned.merge(f.now), situation{}
	case *ast.BranchStmt:
		f.jumped, f.now = f.jumped.merge(f.now), situation{}
	case *ast.DeferStmt:
		f.walkChildren(node.Call)
		f.defers = append(f.defers, node.Call)
	case *ast.CallExpr:
		f.walkChildren(node)
		f.call(node)
	case *ast.AssignStmt, *ast.IncDecStmt:
		f.walkChildren(node)
		f.noteSituation(node)
		for _, target := range f.Targets(node) {
			f.note(node, target, f.locate(target, false), writes)
		}
	case *ast.SendStmt:
		f.walkChildren(node)
		f.useChannel(node, node.Chan, sends)
	case *ast.UnaryExpr:
		if node.Op == token.ARROW {
			f.useChannel(node, node.X, receives)
		}
		return true
	case *ast.SelectorExpr:
		f.walk(node.X)
		f.noteRead(node)
	case *ast.Ident:
		f.noteRead(node)
	default:
		return true
	}
	return false
}

// branch follows alternatives, of which nil is an empty one.
func (f *frame) branch(alternatives ...ast.Stmt) {
	before, after := f.now, situation{}
	for _, alternative := range alternatives {
		f.now = before
		f.walk(alternative)
		after = after.merge(f.now)
	}
	f.now = after
}

func (f *frame) choose(cases *ast.BlockStmt) {
	alternatives := cases.List
	isExhaustive := slices.ContainsFunc(alternatives, func(s ast.Stmt) bool {
		clause, ok := s.(*ast.CaseClause)
		return !ok || clause.List == nil
	})
	if !isExhaustive {
		alternatives = append(slices.Clip(alternatives), nil)
	}

	outer := f.jumped
	f.jumped = situation{}
	f.branch(alternatives...)
	f.now, f.jumped = f.now.merge(f.jumped), outer
}

// loop follows one round. A second one would report each loop that changes an element and then
// sends on a channel as a split section, although such rounds seldom depend on each other.
func (f *frame) loop(loop ast.Node, parts ...ast.Node) {
	before, outer := f.now, f.jumped
	if before.phase != serving && f.waitsForWork(loop, before.phase) {
		f.now.phase = serving
	}

	f.jumped = situation{}
	f.walk(parts...)
	f.now, f.jumped = f.now.merge(f.jumped).merge(before), outer
	f.now.phase = before.phase
}

func (f *frame) walkRange(loop *ast.RangeStmt) {
	f.walk(loop.X)
	before := f.now.untraced
	switch f.TypeOf(loop.X).Underlying().(type) {
	case *types.Chan:
		f.useChannel(loop, loop.X, receives)
	case *types.Signature:
		f.now.untraced = 1 // the iterator may hold a lock
	}
	f.loop(loop, loop.Body)
	f.now.untraced = before
}

func (f *frame) call(call *ast.CallExpr) {
	f.noteSituation(call)
	if f.startsGoroutine(call) {
		for _, callee := range f.runBy(call) {
			f.enter(callee, situation{phase: f.phaseOfGoroutine(call, f.now.phase)})
		}
		if !strings.HasSuffix(f.CalleeName(call), ".AfterFunc") {
			f.publish(call)
		}
		return
	}

	// The function of a sync.Once is a late part of start-up.
	if f.IsCall(call, onceDo) {
		for _, callee := range f.runBy(call) {
			f.enter(callee, situation{phase: min(f.now.phase, background)})
		}
		if _, once := f.subjectOf(call); once.isShared() {
			f.publish(call)
		}
		return
	}

	var after situation
	for _, callee := range f.runBy(call) {
		after = after.merge(f.afterCall(callee))
	}
	if after.phase != 0 {
		f.now = after
	} else {
		f.callStandard(call)
	}
}

// afterCall returns the situation after a call. A library is trusted to release what it locks:
// one that locks only if it is configured to would seem to keep the lock for ever.
func (f *frame) afterCall(callee *source.Function) situation {
	after := f.enter(callee, f.now)
	if callee.Object == nil || f.state.isSubject(callee.Object) || nameOfLocking.fits(callee.Object.Name()) {
		return after
	}

	balanced := f.now
	if balanced.writing > 0 {
		balanced.progress = after.progress
	}
	return balanced
}

// callStandard follows a call whose body is not read.
func (f *frame) callStandard(call *ast.CallExpr) {
	name := f.CalleeName(call)
	subject, p := f.subjectOf(call)
	switch {
	case f.passesOn(call), p.isShared() && releasesSubject(name):
		f.publish(call)
	case subject == nil:
	case source.HasPrefix(name, "sync.(*Mutex).", "sync.(*RWMutex).", "sync.Locker."):
		if !f.isInstrument(f.Declaration(call)) { // each of their locks would multiply the situations
			f.useLock(call, p)
		}
	case name == "close":
		f.useChannel(call, subject, closes)
	case source.ChangesAtomically(name):
		f.note(call, subject, p, writesAtomically)
		if p.isShared() {
			f.publish(call)
		}
	case f.changesSubject(call):
		f.note(call, subject, p, writes)
	case name == "sync.(*Cond).Wait":
		f.now.progress = unchanged // the section ends here in plain Go too
	}
}

// subjectOf returns the receiver of a call, or else its first argument, and the place that it means.
func (l *locator) subjectOf(call *ast.CallExpr) (ast.Expr, place) {
	method, ok := l.Object(call.Fun).(*types.Func)
	if receiver := source.Operand(ast.Unparen(call.Fun)); ok && method.Signature().Recv() != nil && receiver != nil {
		_, path, _ := types.LookupFieldOrMethod(l.TypeOf(receiver), true, method.Pkg(), method.Name())
		if field := source.EmbeddedField(l.TypeOf(receiver), path); field != nil {
			return receiver, l.locateField(receiver, field, isReference(field.Type()))
		}
		return receiver, l.contents(receiver)
	}

	if len(call.Args) == 0 {
		return nil, place{}
	}
	return call.Args[0], l.contents(call.Args[0])
}

// changesSubject reports whether a call of the standard library changes its receiver or first argument.
func (s *server) changesSubject(call *ast.CallExpr) bool {
	name := s.CalleeName(call)
	if method, ok := strings.CutPrefix(name, "container/list.(*List)."); ok {
		return source.HasPrefix(method, "Push", "Insert", "Move", "Remove", "Init")
	}
	if strings.HasPrefix(name, "math/big.(*") {
		return source.HasPrefix(s.Object(call.Fun).Name(), "Add", "Sub", "Mul", "Set")
	}
	return len(s.Targets(call)) > 0 || source.HasPrefix(name, "container/heap.", "maps.Copy", "maps.DeleteFunc", "maps.Insert")
}

func (f *frame) useLock(call *ast.CallExpr, p place) {
	method := f.Object(call.Fun).Name()
	count := &f.now.untraced
	switch {
	case p.isShared() && source.HasPrefix(method, "R", "TryR"):
		count = &f.now.reading
	case p.isShared():
		count = &f.now.writing
	case p.region == private:
		count = &f.now.private
	}

	switch {
	case strings.HasSuffix(method, "Lock"):
		*count = min(*count+1, maxLocks)
		if p.region == private {
			f.now.privateLocks[*count-1] = p.variable
		}
	case strings.HasSuffix(method, "Unlock"):
		*count = max(*count-1, 0)
		clear(f.now.privateLocks[f.now.private:])
		if f.now.writing == 0 {
			f.now.progress = unchanged
		} else if p.isShared() {
			f.publish(call)
		}
	}
}

func (f *frame) useChannel(node ast.Node, channel ast.Expr, op operation) {
	f.note(node, channel, f.contents(channel), op)
	f.publish(node)
}

// publish notes that the changes of the current section may leave the copy at node.
func (f *frame) publish(node ast.Node) {
	if f.now.progress == changed {
		f.now.progress, f.publisher = published, node
	}
}

// noteRead records a read of a root or of a field of the spine.
func (f *frame) noteRead(e ast.Expr) {
	address, ok := f.Parents[e].(*ast.UnaryExpr)
	if ok && address.Op == token.AND {
		return
	}
	if v := f.Variable(e); v != nil && f.state.parts[v] != nil && (!v.IsField() || source.Is[*ast.SelectorExpr](e)) {
		f.note(e, e, f.locate(e, false), reads)
	}
}

func (f *frame) noteSituation(node ast.Node) {
	if f.now.phase == serving {
		f.situations[node] = f.situations[node].merge(f.now)
	}
}

func (f *frame) note(node ast.Node, target ast.Expr, p place, op operation) {
	if p.region == unknown {
		return
	}

	a := f.byTarget[accessKey{target, op}]
	if a == nil {
		a = &access{place: p, node: node, target: target, operation: op}
		f.byTarget[accessKey{target, op}] = a
		f.accesses = append(f.accesses, a)
	}
	if f.now.phase != serving {
		return
	}

	a.serving = a.serving.merge(f.now)
	if op == writes && p.region >= inData && f.now.writing > 0 {
		if f.now.progress == published {
			a.publishedBy = f.publisher
		}
		f.now.progress = changed
	}
}
