package servers

// This file judges whether an heir can do what a mark asks of it.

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

// A verdict says what a mark means for an heir.
type verdict struct {
	code   []ast.Node // what the heir runs
	toWait chain      // from the code that runs again to its wait; nil if none does

	objection *objection // nil if the mark is safe
	needsOne  string     // why it needs one active copy, or ""
	timers    []mark     // the timers that the code waits for and does not make
	stops     []mark     // the deferred calls that end the work or its timers, which would otherwise go on for ever
}

// An objection is a reason not to let an heir run some code.
type objection struct {
	at         ast.Node
	code       string
	reason, do string
}

func (f *debtFinder) judge(m mark) *verdict {
	if f.verdicts[m] != nil {
		return f.verdicts[m]
	}
	v := &verdict{}
	f.verdicts[m] = v

	switch node := m.node.(type) {
	case *ast.DeferStmt:
		v.code = []ast.Node{node.Call}
	case *ast.CallExpr:
		if !f.IsCall(node, "time.AfterFunc") {
			v.needsOne = "the state keeps a timer with a channel"
		}
		for _, callback := range f.runBy(node) {
			v.code = append(v.code, callback.Body)
		}
	case *ast.GoStmt:
		if m.kind == duties.Go {
			v.needsOne = "a successor starts a goroutine again"
		}
		for _, function := range f.runBy(node.Call) {
			v.code = append(v.code, function.Body)
			f.judgeGoroutine(v, m.kind, function)
		}
	default:
		if v.code = f.restOf(node); m.kind == duties.From {
			v.code, v.toWait = append([]ast.Node{node}, v.code...), f.chainToWait(node)
			f.judgeRestart(v, node)
		}
	}

	if m.kind == duties.With {
		*v = verdict{}
	} else if v.objection == nil {
		v.objection = cmp.Or(f.perCopyRelease(m, v.code), f.replacedOperand(m))
	}
	if m.kind == duties.Go || m.kind == duties.Timer || m.kind == duties.From {
		v.stops = append(f.stopsOf(m), f.endsInHelper(m)...)
	}
	return v
}

// stopsOf returns the deferred calls in the function of a mark that close a channel, cancel a context or stop a timer
// which the mark's closure has, or that stop the mark's own timer.
func (f *debtFinder) stopsOf(m mark) (stops []mark) {
	var controls []*types.Var
	if call, ok := m.node.(*ast.CallExpr); ok && source.IsLocal(f.KeeperOf(call)) {
		controls = append(controls, f.KeeperOf(call))
	}
	for _, mention := range f.capturedBy(m) {
		controls = append(controls, f.Variable(mention))
		if declaration, ok := f.Parents[f.names[f.Variable(mention)]].(*ast.AssignStmt); ok && source.HasPrefix(f.CalleeName(declaration.Rhs[0]), "context.With") {
			controls = append(controls, f.Variable(declaration.Lhs[len(declaration.Lhs)-1]))
		}
	}

	isStop := func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		switch {
		case !ok:
			return false
		case f.IsCall(call, "close"):
			return slices.Contains(controls, f.Variable(call.Args[0]))
		case f.IsCall(call, "time.(*Timer).Stop", "time.(*Ticker).Stop"):
			return slices.Contains(controls, f.ReceiverOf(call))
		}
		return source.HasPrefix(typeName(f.TypeOf(call.Fun)), "context.Cancel") && slices.Contains(controls, f.Variable(call.Fun))
	}
	for _, node := range source.Direct(f.EnclosingBody(m.node)) {
		isRunAnyway := m.kind == duties.From && node.Pos() > m.node.Pos()
		if source.Is[*ast.DeferStmt](node) && !isRunAnyway && slices.ContainsFunc(slices.Collect(ast.Preorder(node)), isStop) {
			stops = append(stops, mark{duties.Defer, node})
		}
	}
	return stops
}

// endsInHelper returns the marks by which an heir tells a wait group that a goroutine has ended, if a helper such as
// Wrap(func()) has started the function of a from. Without them the shutdown code would wait for ever.
func (f *debtFinder) endsInHelper(m mark) (ends []mark) {
	for _, call := range f.runners[f.FunctionAround(m.node)] {
		body := f.EnclosingBody(call)
		start, ok := f.Parents[f.Parents[body]].(*ast.CallExpr)
		if m.kind != duties.From || !ok || !source.IsLocal(f.Variable(call.Fun)) || f.parameterRunBy(start) < 0 {
			continue
		}

		for _, node := range source.Direct(body) {
			switch {
			case !f.IsCall(node, source.GroupDone):
			case source.Is[*ast.DeferStmt](f.Parents[node]):
				ends = append(ends, mark{duties.Defer, f.Parents[node]})
			case node.Pos() > call.Pos():
				ends = append(ends, mark{duties.After, f.topLevelStatement(call)})
			}
		}
	}
	return ends
}

func (f *debtFinder) judgeGoroutine(v *verdict, kind duties.Kind, function *source.Function) {
	v.toWait = f.descend(function.Body, maxChain, f.servesLastingWork)
	if kind == duties.Timer && v.toWait == nil {
		v.toWait = f.chainToPause(function)
	}
	if v.toWait == nil {
		v.toWait = f.chainToWait(function.Body)
	}

	if kind == duties.Timer && loopBody(v.toWait.end()) != nil {
		v.objection = cannotRestart(v.toWait.end(), "it waits in a loop, and so is not a timer", "list it as go")
	}
	f.judgeRestart(v, function.Body)
}

func cannotRestart(at ast.Node, reason, do string) *objection {
	return &objection{at, "unsafe-restart", "it cannot be started again, because " + reason, do}
}

// judgeRestart judges code that the heir runs again from its beginning.
func (f *debtFinder) judgeRestart(v *verdict, code ast.Node) {
	wait := v.toWait.end()
	r := restart{debtFinder: f, verdict: v, scope: []ast.Node{code}, waits: f.waitsOf(wait)}
	for _, node := range v.toWait[1:] {
		r.scope = append(r.scope, f.EnclosingBody(node))
	}
	if loopBody(wait) == nil {
		r.waits = []ast.Node{wait}
		for _, alternative := range f.alternativesTo(wait) {
			if comm := alternative.(*ast.CommClause).Comm; comm != nil && !source.Contains(comm, wait) {
				r.waits = append(r.waits, slices.DeleteFunc(source.Direct(comm), func(n ast.Node) bool { return !isReceive(n) })...)
			}
		}
	}

	if slices.ContainsFunc(r.waits, func(n ast.Node) bool { return f.contextOf(n) != nil }) {
		v.needsOne = cmp.Or(v.needsOne, "a successor waits for a context")
	}
	v.objection = cmp.Or(r.lostClock(), v.objection, r.repeatedChange(), r.secondPause())

	// The goroutine of a client finds its connection closed, and ends before it needs anything else.
	isRoom := loopBody(wait) != nil && !f.servesClient(wait) && (source.IsFunction(f.Parents[code]) || f.servesLastingWork(wait))
	if isRoom {
		v.needsOne = cmp.Or(v.needsOne, "a successor resumes a goroutine")
	}
	if isRoom || f.waitsForClock(wait) {
		v.objection = cmp.Or(v.objection, r.carriedVariable(), r.unfedChannel())
	}
}

// A restart is code that an heir runs again.
type restart struct {
	*debtFinder
	*verdict
	scope []ast.Node // the code, and the functions on its way to the wait
	waits []ast.Node // the sleeps and receives at which it waits
}

// makesAnew reports whether the heir executes or declares again what stands at a position.
func (r restart) makesAnew(at token.Pos) bool {
	return slices.ContainsFunc(r.scope, func(code ast.Node) bool {
		if source.IsFunction(r.Parents[code]) {
			code = r.Parents[code]
		}
		return code.Pos() <= at && at < code.End()
	})
}

// repeatedChange finds what the code does before its wait that must not happen twice.
func (r restart) repeatedChange() *objection {
	const do = "do that before the goroutine starts"

	prelude := slices.DeleteFunc(r.preludeOf(r.toWait), func(s ast.Node) bool { return !r.makesAnew(s.Pos()) })
	for _, node := range r.nodesRunBy(prelude...) {
		a := r.changes[node]
		switch call, _ := node.(*ast.CallExpr); {
		case a != nil && (r.isStored(a) || !a.isWrite() || r.IsCall(node, source.GroupAdd)) && r.resourceIn(a.variable.Type()) == "":
			return cannotRestart(node, "it changes "+r.nameOf(a.variable)+" before it waits", do)
		case source.Is[*ast.SendStmt](node) && r.toChange[node] != nil:
			return cannotRestart(node, "it has the state changed before it waits", do)
		case call != nil && r.startsGoroutine(call) && slices.ContainsFunc(r.debts, func(d *debt) bool { return d.at == node }):
			return cannotRestart(node, "it starts inherited work before it waits", do)
		case r.actsOutside(node) && r.isOwnCode(node) && !r.servesClient(r.toWait.end()):
			return cannotRestart(node, "it acts outside the program before it waits", do)
		}
	}
	return nil
}

// secondPause finds a sleeper that changes the state behind another sleep.
func (r restart) secondPause() *objection {
	if !r.waitsForClock(r.toWait.end()) || loopBody(r.toWait.end()) != nil {
		return nil
	}
	for _, statement := range r.sequelOf(r.toWait) {
		toPause := r.descend(statement, 1, func(n ast.Node) bool { return r.waitsForClock(n) && r.alternativesTo(n) == nil })
		if toPause != nil && !source.Is[*ast.DeferStmt](statement) && r.toChange.endFrom(r.sequelOf(toPause)...) != nil {
			return cannotRestart(toPause.end(), "it sleeps a second time, and would repeat what it has done in between", "give each sleep a timer of its own")
		}
	}
	return nil
}

// lostClock lists the timers that the code waits for and does not make. It finds those that no entry can mean.
func (r restart) lostClock() *objection {
	for _, wait := range r.waits {
		if !r.receivesTime(wait) {
			continue
		}
		for _, maker := range r.makersOf(r.channelOf(wait)) {
			switch {
			case r.isArmedByLoop(maker):
				return cannotRestart(maker, "only some rounds of its loop set this deadline, which would be lost", "use a Timer, and call its Reset and Stop")
			case r.makesAnew(maker.Pos()) || r.stageOf(maker) != whileServing:
			case r.IsCall(maker, "time.NewTimer", "time.NewTicker"):
				r.timers = append(r.timers, mark{duties.Timer, maker})
				r.needsOne = cmp.Or(r.needsOne, "a successor waits for a stored timer")
			case r.IsCall(maker, "time.After", "time.Tick"):
				return cannotRestart(maker, "it waits for a channel of package time that would never fire again", "make that channel in the goroutine, or use a Timer or Ticker")
			}
		}
	}
	return nil
}

// isArmedByLoop reports whether a loop keeps the result of time.After for later rounds, in a variable that may also be nil.
func (r restart) isArmedByLoop(maker ast.Expr) bool {
	loop, keeper := r.toWait.end(), r.KeeperOf(maker)
	if !r.IsCall(maker, "time.After") || loopBody(loop) == nil || keeper == nil || source.DeclaredIn(keeper, loop) || !source.Contains(loop, maker) {
		return false
	}

	isBeforeWait := func(e ast.Expr) bool { return e.Pos() < r.waits[0].Pos() }
	isNil := func(e ast.Expr) bool { return r.Info.Types[e].IsNil() }
	return !isBeforeWait(maker) && (!slices.ContainsFunc(r.Values[keeper], isBeforeWait) || slices.ContainsFunc(r.Values[keeper], isNil))
}

// carriedVariable finds a variable in which a loop keeps something from one round to the next, and that the heir would make anew.
func (r restart) carriedVariable() *objection {
	const do = "keep that in a field of the state"

	loop := r.toWait.end()
	if loopBody(loop) == nil {
		return nil
	} else if !r.isEndless(loop) {
		return cannotRestart(loop, "its loop would count from the beginning", "keep the position of the loop in a field of the state")
	}

	changed := map[*types.Var]bool{}
	for _, node := range r.nodesRunBy(loop) {
		for _, target := range r.Targets(node) {
			changed[r.ChangedVariable(target)] = true
		}
	}
	for node := range ast.Preorder(loop) {
		v := r.Variable(node)
		if source.Is[*ast.Ident](node) && source.IsLocal(v) && r.makesAnew(v.Pos()) && !source.DeclaredIn(v, loopBody(loop)) && r.isCarried(v, loop, changed) {
			return cannotRestart(node, "it carries "+v.Name()+" around its loop", do)
		}
	}
	if write, v := r.carriedByClosure(loop); write != nil {
		return cannotRestart(write, "a closure carries "+v.Name()+" around its loop", do)
	}
	return nil
}

// carriedByClosure returns a write by which a closure from before a loop changes a variable that the heir would make anew.
func (r restart) carriedByClosure(loop ast.Node) (ast.Node, *types.Var) {
	prelude := slices.DeleteFunc(r.preludeOf(r.toWait), func(s ast.Node) bool { return !r.makesAnew(s.Pos()) })
	makers, inLoop := r.functionsRunBy(prelude, false), r.functionsRunBy([]ast.Node{loop}, false)
	isMadeAnew := func(v *types.Var) bool {
		return r.makesAnew(v.Pos()) && !source.DeclaredIn(v, loop) || slices.ContainsFunc(makers, func(maker *source.Function) bool {
			return source.DeclaredIn(v, r.Parents[maker.Body]) && !slices.Contains(inLoop, maker)
		})
	}

	for _, closure := range inLoop {
		for _, write := range source.Direct(closure.Body) {
			for _, target := range r.Targets(write) {
				v := r.ChangedVariable(target)
				if closure.Object == nil && source.IsLocal(v) && !source.DeclaredIn(v, r.Parents[closure.Body]) && isMadeAnew(v) && r.isCarried(v, loop, map[*types.Var]bool{v: true}) {
					return write, v
				}
			}
		}
	}
	return nil, nil
}

// staysStopped reports whether a mention of a timer stops it until a later round of a loop, or for good.
func (r restart) staysStopped(mention ast.Expr) bool {
	stop := r.Parents[r.Parents[mention]]
	if !r.IsCall(stop, "time.(*Timer).Stop", "time.(*Ticker).Stop") || source.Is[*ast.DeferStmt](r.Parents[stop]) {
		return false
	}

	loop := r.toWait.end()
	if r.EnclosingBody(stop) != r.EnclosingBody(loop) || stop.Pos() > loop.End() || r.isOnExit(stop, loop) {
		return false
	}
	return !slices.ContainsFunc(r.Following(stop), func(s ast.Stmt) bool {
		step, isPlain := s.(*ast.ExprStmt)
		return isPlain && r.IsCall(step.X, "time.(*Timer).Reset", "time.(*Ticker).Reset") && source.Contains(loop, s)
	})
}

// isCarried reports whether a variable from before a loop has a value that the heir would not compute again. changed has
// the variables and fields that the loop assigns to.
func (r restart) isCarried(v *types.Var, loop ast.Node, changed map[*types.Var]bool) bool {
	isTimer := func(t types.Type) bool {
		channel, ok := t.Underlying().(*types.Chan)
		return source.ResourceOfType(typeName(t)) == source.ATimer || source.ResourceOfType(typeName(t)) == source.ATicker || ok && typeName(channel.Elem()) == "time.Time"
	}
	if isTimer(v.Type()) {
		// A new timer would run although the old one was stopped, or the reverse. One that always runs is only late.
		return v.Kind() == types.LocalVar && slices.ContainsFunc(r.mentions[v], r.staysStopped)
	}
	if r.seen[v] != nil {
		return true
	}
	if each, ok := loop.(*ast.RangeStmt); ok && source.DeclaredIn(v, each) || source.IsPlainInterface(v.Type()) || r.connectionsIn(v) != nil {
		return false
	}

	var mentions []ast.Expr
	isAssigned := false
	for _, e := range r.mentions[v] {
		if source.Contains(loop, e) || r.EnclosingBody(e) != r.EnclosingBody(loop) {
			mentions, isAssigned = append(mentions, e), isAssigned || slices.Contains(r.Targets(r.Parents[e]), e) && !source.Is[*ast.CallExpr](r.Parents[e])
		}
	}
	if isAssigned {
		return !r.isSetInEachRound(mentions)
	}
	if v.Kind() != types.LocalVar && isReference(v.Type()) {
		return false // the arguments are stored
	}
	if slices.ContainsFunc(r.Values[v], func(e ast.Expr) bool {
		return slices.ContainsFunc(source.Direct(e), func(n ast.Node) bool { return r.IsCall(n, "time.Now") })
	}) {
		return true
	}

	isMadeHere := func(e ast.Expr) bool {
		return source.Is[*ast.CompositeLit](e) || r.IsCall(e, "make") || r.areNew([]ast.Expr{e}, maxDistance)
	}
	if isReference(v.Type()) && len(r.Values[v]) > 0 && !slices.ContainsFunc(r.Values[v], isMadeHere) {
		return false
	}
	fields, isStruct := source.Pointee(v.Type()).Underlying().(*types.Struct)
	return changed[v] || isStruct && slices.ContainsFunc(slices.Collect(fields.Fields()), func(field *types.Var) bool { return changed[field.Origin()] }) ||
		slices.ContainsFunc(r.mutationsOf(v), func(m mutation) bool {
			return m.isSure && (source.Contains(loop, m.node) || !r.makesAnew(m.node.Pos()))
		})
}

// isSetInEachRound reports whether the first mention of a variable gives it a new value, and all others lie in the block behind that.
func (s *server) isSetInEachRound(mentions []ast.Expr) bool {
	assignment, ok := s.Parents[mentions[0]].(*ast.AssignStmt)
	if !ok || assignment.Tok != token.ASSIGN || !slices.Contains(assignment.Lhs, mentions[0]) {
		return false
	}
	return !slices.ContainsFunc(mentions[1:], func(e ast.Expr) bool {
		return source.Contains(assignment, e) || !source.Contains(s.Parents[assignment], e)
	})
}

// unfedChannel finds a loop that waits for a channel on which only its own copy would send.
func (r restart) unfedChannel() *objection {
	for _, wait := range r.waits {
		from := r.channelOf(wait)
		v := r.Variable(from)
		if v == nil || r.receivesTime(wait) || r.storedAs(from) != nil || loopBody(r.toWait.end()) == nil || r.isOnExit(wait, r.turnOf(wait)) {
			continue
		}

		isMadeForIt := func(maker ast.Expr) bool { return !r.makesAnew(maker.Pos()) && r.stageOf(maker) == whileServing }
		if r.state.isNamedOwn(v) && !r.lasts(v) || source.IsLocal(v) && slices.ContainsFunc(r.makersOf(from), isMadeForIt) {
			return cannotRestart(wait, "it receives from "+v.Name()+", on which no successor would send", "keep that channel in the state")
		}
	}
	return nil
}

// replacedOperand finds an operand of a defer or go statement that only names package-level variables, and that other
// functions replace while serving. It is not stored, so the heir would read a later value.
func (f *debtFinder) replacedOperand(m mark) *objection {
	var call *ast.CallExpr
	switch node := m.node.(type) {
	case *ast.DeferStmt:
		call = node.Call
	case *ast.GoStmt:
		call = node.Call
	default:
		return nil
	}

	var site duties.Site
	for node := f.Parents[m.node]; node != nil; node = f.Parents[node] {
		site.Path = slices.Insert(site.Path, 0, node)
	}
	isOfRequest := func(n ast.Node) bool {
		return source.Is[*ast.CallExpr](n) || source.Is[*ast.FuncLit](n) || source.IsLocal(f.Variable(n))
	}

	for _, e := range append([]ast.Expr{call.Fun}, call.Args...) {
		if slices.ContainsFunc(source.Direct(e), isOfRequest) || source.Is[*ast.UnaryExpr](e) || site.Replaces(e) {
			continue
		}
		for _, node := range source.Direct(e) {
			v := f.Variable(node)
			replaces := func(write ast.Node) bool {
				return f.stageOf(write) == whileServing && slices.ContainsFunc(f.Targets(write), func(t ast.Expr) bool { return f.Variable(t) == v })
			}
			isReceiverInPlace := v != nil && e == call.Fun && !isReference(v.Type())
			if v != nil && !isReceiverInPlace && slices.ContainsFunc(f.Writes[v], func(write ast.Node) bool { return !source.Is[*ast.CallExpr](write) && replaces(write) }) {
				return &objection{e, "unsafe-heir", fmt.Sprintf("a successor would read %s when it has changed", f.nameOf(v)), "copy it into a local variable first"}
			}
		}
	}
	return nil
}

// perCopyRelease finds a release of something that the dead copy has taken for itself. The heir would release its own.
// A wait group is no such thing: an heir's Done on its own is dropped.
func (f *debtFinder) perCopyRelease(m mark, code []ast.Node) *objection {
	var nodes []ast.Node
	for _, root := range code {
		nodes = append(nodes, f.nodesNear(root, 1)...)
		for _, node := range source.Direct(root) {
			if deferred, ok := node.(*ast.DeferStmt); ok {
				nodes = append(nodes, f.nodesNear(deferred.Call, 1)...)
			}
		}
	}

	isTaken := map[*types.Var]bool{nil: true}
	for _, node := range f.nodesRunBy(code...) {
		if send, ok := node.(*ast.SendStmt); ok {
			isTaken[f.Variable(send.Chan)] = true
		} else if f.IsCall(node, "sync.(*Mutex).TryLock", "sync.(*RWMutex).TryLock") || f.IsCall(node, locks...) {
			isTaken[f.ReceiverOf(node.(*ast.CallExpr))] = true
		}
	}

	for _, node := range nodes {
		var v *types.Var
		switch {
		case f.IsCall(node, unlocks...):
			v = f.ReceiverOf(node.(*ast.CallExpr))
		case isReceive(node) && f.Variable(f.channelOf(node)) != nil && f.isSemaphore(f.Variable(f.channelOf(node))):
			v = f.Variable(f.channelOf(node))
		}
		if isTaken[v] || !f.IsCall(node, unlocks...) && (f.state.shares(v) || !f.lasts(v) || source.IsLocal(v)) {
			continue
		}

		do := "release it in a deferred call of its own, which is not listed"
		if m.kind == duties.Go || m.kind == duties.Timer {
			do = "let the goroutine do without it"
		}
		return &objection{node, "unsafe-heir", fmt.Sprintf("a successor would release %s, which it has not taken", f.nameOf(v)), do}
	}
	return nil
}

// includes reports whether the heir that carries out one mark comes to the statement of another, and so does that too.
func (f *debtFinder) includes(outer, inner mark) bool {
	v := f.judge(outer)
	switch {
	case outer.node == inner.node:
		return outer.kind == duties.From && inner.kind == duties.After
	case inner.kind == duties.With || inner.kind == duties.Go:
		return false
	case inner.kind == duties.Timer:
		isInPrelude := func(s ast.Node) bool { return source.Contains(s, inner.node) }
		return source.Is[*ast.GoStmt](outer.node) && v.toWait != nil && !f.IsCall(inner.node, "time.AfterFunc") && source.Is[*ast.CallExpr](inner.node) &&
			slices.ContainsFunc(f.preludeOf(v.toWait), isInPrelude)
	}

	body := f.EnclosingBody(inner.node)
	if !source.Is[*ast.GoStmt](outer.node) && outer.kind.IsPosition() && body == f.EnclosingBody(outer.node) {
		return outer.kind != duties.With && inner.node.Pos() >= outer.node.Pos()
	}
	return slices.ContainsFunc(v.toWait, func(n ast.Node) bool { return f.EnclosingBody(n) == body })
}
