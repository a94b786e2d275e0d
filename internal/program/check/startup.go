package check

import (
	"fmt"
	"go/ast"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
)

// A lateChange is a statement of start-up that may change the state, or make a root, after the copy has joined.
type lateChange struct {
	statement ast.Stmt // directly within its function
	write     ast.Node
}

// A startWalk reads start-up code in the order in which it runs, and notes when the copy may have joined.
type startWalk struct {
	*copyChecker
	writes  map[ast.Node]bool   // the changes of the state
	unmade  map[*types.Var]bool // the local roots, and the results of functions, that do not exist yet
	visited map[startVisit]ast.Node
	toJoin  trail
	late    []lateChange

	accepting bool // a goroutine may be waiting for clients
	joined    bool
	unawaited bool // the code runs in a goroutine that nothing waits for
	isOver    bool // this goroutine serves now, so what follows in it is no start-up
}

type startVisit struct {
	function          *function
	joined, unawaited bool
}

// lateChanges returns the late changes in the order in which they run.
func (c *copyChecker) lateChanges() []lateChange {
	if len(c.toAccept) == 0 {
		return nil // the program is no server, and works in its function main
	}

	w := &startWalk{copyChecker: c, writes: map[ast.Node]bool{}, unmade: map[*types.Var]bool{}, visited: map[startVisit]ast.Node{}}
	for _, a := range c.accesses {
		if a.isWrite() && c.isStored(a) && !isLifecycleFlag(a.variable) {
			w.writes[a.node] = true
		}
	}
	for _, r := range c.roots {
		if r.variable.Kind() == types.LocalVar || c.resultOf[r.variable] != nil && c.phases[c.functionOf(r.variable)] == starting {
			w.unmade[r.variable] = true
		}
	}

	w.toJoin = c.trailTo(c.runningNodes(func(n ast.Node) bool {
		body, isBlock := n.(*ast.BlockStmt)
		if f := c.byBody[body]; isBlock && f != nil {
			return w.isJoin(f, "") || w.isJoin(f, "after ")
		}
		return is[ast.Stmt](n) && w.isJoinAt(n)
	}), true)

	for _, entry := range c.entries {
		if body, ok := entry.(*ast.BlockStmt); ok {
			w.enter(c.byBody[body], true)
		}
	}
	return w.late
}

// enter walks a function. If isOutermost is set it notes the late statements, and otherwise it returns the first
// late write, so that the caller's statement is noted.
func (w *startWalk) enter(f *function, isOutermost bool) (first ast.Node) {
	key := startVisit{f, w.joined, w.unawaited}
	if write, ok := w.visited[key]; ok || w.isForeign(w.declaration(f.body)) {
		return write
	}
	w.visited[key] = nil

	if w.isJoin(f, "") {
		w.joined = true
	}
	for _, statement := range f.body.List {
		if write := w.walk(statement); write != nil && isOutermost {
			w.late = append(w.late, lateChange{statement, write})
		} else if first == nil {
			first = write
		}
	}
	if w.isJoin(f, "after ") {
		w.joined = true
	}

	w.visited[key] = first
	return first
}

func (w *startWalk) isJoin(f *function, prefix string) bool {
	name, ok := strings.CutPrefix(strings.Join(strings.Fields(w.settings.Join), " "), prefix)
	return ok && f.object != nil && namesMatch(name, f.object.Pkg(), withoutPackage(f.object))
}

func (w *startWalk) isJoinAt(statement ast.Node) bool {
	if !strings.Contains(w.settings.Join, ":") {
		return false
	}
	at := w.fset.Position(statement.Pos())
	name := fmt.Sprintf("/%s/%s:%d", w.declaration(statement).Pkg().Path(), filepath.Base(at.Filename), at.Line)
	return strings.HasSuffix(name, "/"+w.settings.Join)
}

// walk returns the first late write within some code, or nil.
func (w *startWalk) walk(code ast.Node) (first ast.Node) {
	note := func(write ast.Node) {
		if first == nil {
			first = write
		}
	}

	var made []*types.Var
	ast.Inspect(code, func(node ast.Node) bool {
		if node == nil || w.isOver || isFunction(node) || is[*ast.DeferStmt](node) || w.isStop[node] {
			return false
		}
		if node != code && w.isBranch(node) {
			note(w.walkBranch(node))
			return false
		}
		if is[ast.Stmt](node) && w.isJoinAt(node) {
			w.joined = true
		}
		if loopBody(node) != nil && w.waitsForWork(node, w.phases[w.functionAround(node)]) {
			w.noteAccept(w.toAccept.endFrom(node) != nil)
			w.isOver = w.toBlockingAccept.endFrom(node) != nil
			return false
		}

		if name, ok := node.(*ast.Ident); ok && w.info.Defs[name] != nil && w.unmade[w.variable(name)] {
			if w.joined || w.unawaited {
				note(name)
			}
			made = append(made, w.variable(name))
		}
		if w.writes[node] && (w.joined || w.unawaited) {
			note(node)
		}
		call, isCall := node.(*ast.CallExpr)
		if isCall {
			for _, part := range append([]ast.Expr{call.Fun}, call.Args...) {
				note(w.walk(part))
			}
			note(w.call(call))
		}
		return !isCall
	})

	// A root exists only after its statement, so its own initial value comes before the join.
	for _, v := range made {
		delete(w.unmade, v)
	}
	w.noteAccept(false)
	return first
}

// isBranch reports whether node is a block that runs only under a condition.
func (x *index) isBranch(node ast.Node) bool {
	parent := x.parents[node]
	return is[*ast.CaseClause](node) || is[*ast.CommClause](node) || is[*ast.BlockStmt](node) && (is[*ast.IfStmt](parent) || loopBody(parent) != nil)
}

// walkBranch is walk for a branch. What follows a branch that serves runs only if the branch was not taken.
func (w *startWalk) walkBranch(branch ast.Node) ast.Node {
	accepting, joined := w.accepting, w.joined
	write := w.walk(branch)
	if w.isOver {
		w.accepting, w.joined, w.isOver = accepting, joined, false
	}
	return write
}

// noteAccept lets the copy join at its first Accept once all roots exist, unless the settings name another moment.
func (w *startWalk) noteAccept(accepts bool) {
	w.accepting = w.accepting || accepts
	w.joined = w.joined || w.accepting && len(w.unmade) == 0 && w.settings.Join == ""
}

func (w *startWalk) call(call *ast.CallExpr) (first ast.Node) {
	if w.toAccept[call] == call {
		w.noteAccept(true)
		w.isOver = w.servesListener(call) && !w.startsGoroutine(call)
		return nil
	}
	if w.isCall(call, "time.AfterFunc", "context.AfterFunc") {
		return nil
	}

	// A goroutine that serves, or that has the join, has a start-up of its own before that.
	outer := w.unawaited
	isOutermost := !w.joined && !outer
	if w.startsGoroutine(call) && w.toAccept[call] == nil && w.toJoin[call] == nil && !w.isAwaited(call) {
		w.unawaited = true
	}
	for _, f := range w.runBy(call) {
		w.isOver = false // the callees are alternatives
		accepting, joined := w.accepting, w.joined
		if write := w.enter(f, isOutermost); first == nil {
			first = write
		}

		delete(w.unmade, firstResult(f.signature))

		// A library for command lines calls commands at several places, and only one of these runs.
		if w.isServingCommand(call, f) {
			w.accepting, w.joined = accepting, joined
		}
	}
	w.unawaited, w.isOver = outer, w.isOver && !w.startsGoroutine(call)
	return first
}

// isServingCommand reports whether a library calls a function of the user's that begins to serve, and then waits.
func (w *startWalk) isServingCommand(call *ast.CallExpr, f *function) bool {
	if w.isOwnCode(call) || !w.isOwnCode(f.body) || w.startsGoroutine(call) {
		return false
	}

	for _, statement := range slices.Backward(f.body.List) {
		if slices.ContainsFunc(w.nodesRunBy(statement), isReceive) {
			return w.toAccept.endFrom(f.body) != nil
		} else if w.toAccept.endFrom(statement) != nil {
			break
		}
	}
	return false
}

// isAwaited reports whether the function that starts a goroutine waits for something before it accepts clients.
func (w *startWalk) isAwaited(start *ast.CallExpr) bool {
	for _, statement := range w.following(start) {
		if w.isStop[statement] || w.toAccept.endFrom(statement) != nil {
			return false
		}
		isWait := func(n ast.Node) bool {
			return isReceive(n) && !w.receivesSignal(n) || w.isCall(n, "sync.(*WaitGroup).Wait", "golang.org/x/sync/errgroup.(*Group).Wait")
		}
		if !w.accepting && slices.ContainsFunc(direct(statement), isWait) {
			return true
		}
	}
	return false
}

// checkLateStart reports the start-up code that each new copy would run on the state of all.
func (c *copyChecker) checkLateStart() {
	late := c.lateChanges()
	if len(late) == 0 {
		return
	}

	r := rule{Wrong, "late-start", "finish start-up before the server accepts clients, and wait for the goroutines that take part in it"}
	if c.settings.hasOwnShutdown() {
		r.kind = Refused
	}
	if join := c.joinAfter(late[len(late)-1]); join != "" && join != c.settings.Join {
		r.do = "set join: " + join + "; or " + r.do
	}

	// One join mends all, so one finding for each function is enough.
	for _, l := range slices.CompactFunc(late, func(a, b lateChange) bool { return c.declaration(a.statement) == c.declaration(b.statement) }) {
		function := c.functionName(l.statement)
		if v := c.variable(l.write); v != nil {
			c.reportNamed(l.statement, function, r, "the root %s may be made after the copy has joined", c.nameOf(v))
		} else {
			c.reportNamed(l.statement, function, r,
				"start-up changes the state (%s) when the copy may have joined: each copy that starts or takes over does it again, to the state of all", c.where(l.write))
		}
	}
}

// joinAfter returns the value of join for the moment after a change, or "". It prefers the name of a function, which
// stays right when lines move.
func (c *copyChecker) joinAfter(l lateChange) string {
	f := c.functionAround(l.statement)
	var names []string
	if c.returnsOnce(f) {
		names = c.namesOfFunction(f)
	}

	// What is assigned after the call would come after the join too.
	via, _ := c.trailTo([]ast.Node{l.write}, false).first(l.statement)
	if call, ok := via.(*ast.CallExpr); ok && len(c.callees[call]) == 1 && c.returnsOnce(c.callees[call][0]) && c.isCalledAlways(call, l.statement) {
		names = append(names, c.namesOfFunction(c.callees[call][0])...)
	}
	for i := range names {
		names[i] = "after " + names[i]
	}

	if i := slices.Index(f.body.List, l.statement) + 1; i < len(f.body.List) {
		names = append(names, c.namesOfLine(f.body.List[i])...)
	}
	return c.firstValidJoin(names)
}

// joinBeforeServing returns the value of join for the user's statement that begins to accept clients, or "".
func (c *copyChecker) joinBeforeServing() string {
	var last ast.Stmt
	visited := map[*function]bool{}
	for pending := slices.Clone(c.entries); len(pending) > 0; pending = pending[1:] {
		body, ok := pending[0].(*ast.BlockStmt)
		if !ok || visited[c.byBody[body]] || !c.isOwnCode(body) {
			continue
		}
		visited[c.byBody[body]] = true

		for _, statement := range slices.Backward(body.List) {
			if via, _ := c.toAccept.first(statement); via != nil {
				last = statement
				for _, f := range c.runBy(via.(*ast.CallExpr)) {
					pending = append(pending, f.body)
				}
				break
			}
		}
	}
	if last == nil {
		return ""
	}
	return c.firstValidJoin(c.namesOfLine(last))
}

func (x *index) namesOfLine(statement ast.Stmt) []string {
	return []string{x.where(statement), x.declaration(statement).Pkg().Path() + "/" + x.where(statement)}
}

func (c *copyChecker) firstValidJoin(names []string) string {
	for _, name := range names {
		if c.checkNames(Copies{Roots: c.settings.Roots, Join: name}) == nil {
			return name
		}
	}
	return ""
}

// isMadeByRequest reports whether a variable is nil until a request assigns to it. A copy would wait for such a root.
func (l *lifecycle) isMadeByRequest(v *types.Var) bool {
	isOfStart := func(source ast.Expr) bool {
		f := l.functionAround(rangedOver(source))
		isByRequest := func(call *ast.CallExpr) bool { return l.isCall(call, onceDo) && l.phaseOf(call) == serving }
		return l.phaseOfSource(source) != serving && !slices.ContainsFunc(l.runners[f], isByRequest)
	}
	return isReference(v.Type()) && !is[*types.Slice](v.Type().Underlying()) && len(l.sources[v]) > 0 && !slices.ContainsFunc(l.sources[v], isOfStart)
}

// returnsOnce reports whether f is a declared function that start-up calls once, and that neither serves nor waits for ever.
func (c *copyChecker) returnsOnce(f *function) bool {
	if f.object == nil || isEntry(f.object) || c.mayRepeat(f) || c.toBlockingAccept.endFrom(f.body) != nil || c.returnsAtEnd[f] {
		return false
	}
	return !slices.ContainsFunc(c.nodesRunBy(f.body), func(n ast.Node) bool {
		choice, ok := n.(*ast.SelectStmt)
		return ok && len(choice.Body.List) == 0 || loopBody(n) != nil && c.phases[c.functionAround(n)] != serving && c.waitsForWork(n, background)
	})
}

// isCalledAlways reports whether a statement makes a call on each of its paths, and once.
func (x *index) isCalledAlways(call ast.Node, statement ast.Stmt) bool {
	for n := range x.enclosing(call) {
		if n == statement {
			return true
		}
		if is[*ast.BlockStmt](n) {
			return false
		}
	}
	return false
}

func (o *origins) namesOfFunction(f *function) []string {
	local := "." + withoutPackage(f.object)
	return []string{f.object.Pkg().Name() + local, f.object.Pkg().Path() + local}
}

// functionName returns the name of the declared function around node, as the settings would give it.
func (x *index) functionName(node ast.Node) string {
	declared := x.declaration(node)
	return declared.Pkg().Name() + "." + withoutPackage(declared)
}
