package servers

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
)

// A stage refines a phase: it tells the end of a server from its start, and dead code from code that may be called unseen.
type stage int8

const (
	never        stage = iota // nothing leads to the code
	atStart                   // in main, or in the initialisation of a package
	inBackground              // once, in another goroutine or in a sync.Once
	whileServing
	atEnd  // only after the request to stop
	unseen // the function is handed to the standard library, which may call it at any time
)

// A lifecycle knows where a server begins to accept clients, and which of its code is shutdown code.
type lifecycle struct {
	*origins
	toAccept trail

	// stops has the statements that follow the receipt of SIGTERM: in the receiving goroutine, and in those that it
	// tells by a channel, a context or a closed listener.
	stops     []ast.Node
	isStop    map[ast.Node]bool
	onlyAtEnd map[*source.Function]bool // functions that only those statements lead to

	returnsAtEnd map[*source.Function]bool // functions whose callers go on with such statements
}

func newLifecycle(o *origins) *lifecycle {
	l := &lifecycle{origins: o, isStop: map[ast.Node]bool{}, onlyAtEnd: map[*source.Function]bool{}, returnsAtEnd: map[*source.Function]bool{}}
	accepts := o.runningNodes(func(n ast.Node) bool { return o.accepts(n) || o.servesListener(n) })
	l.toAccept = o.trailTo(accepts, true)

	receives := o.runningNodes(func(n ast.Node) bool { return o.channelOf(n) != nil })
	for _, receive := range receives {
		if l.receivesSignal(receive) {
			l.addStopsAfter(receive, true)
		}
	}
	if len(l.returnsAtEnd) == 0 {
		return l // the signal ends the process at once
	}

	for _, accept := range accepts {
		if o.servesListener(accept) && o.phaseOf(accept) != serving {
			l.addStopsAfter(accept, true)
		}
	}
	for known := -1; known < len(l.stops); {
		known = len(l.stops)
		l.findFunctionsOfEnd()
		l.addToldGoroutines(receives)
	}
	return l
}

// servesListener reports whether node calls a server of the standard library, which returns when its listener is closed.
func (s *server) servesListener(node ast.Node) bool {
	name := s.CalleeName(node)
	if !source.HasPrefix(name, "net/http.", "net/http/fcgi.", "net/rpc.") {
		return false
	}
	return slices.Contains([]string{"Serve", "ServeTLS", "ListenAndServe", "ListenAndServeTLS", "Accept"}, name[strings.LastIndex(name, ".")+1:])
}

// channelOf returns the channel from which a receive or a range takes values, or nil.
func (s *server) channelOf(node ast.Node) ast.Expr {
	if loop, ok := node.(*ast.RangeStmt); ok && source.Is[*types.Chan](s.TypeOf(loop.X).Underlying()) {
		return loop.X
	}
	if isReceive(node) {
		return node.(*ast.UnaryExpr).X
	}
	return nil
}

// receivesSignal reports whether a receive waits for SIGTERM or SIGINT.
func (l *lifecycle) receivesSignal(receive ast.Node) bool {
	from := ast.Unparen(l.channelOf(receive))
	if l.IsCall(from, "context.Context.Done") {
		isNotified := func(n ast.Node) bool { return l.IsCall(n, "os/signal.NotifyContext") }
		context := source.Operand(from.(*ast.CallExpr).Fun)
		return l.phases[l.FunctionAround(receive)] != serving && context != nil && l.findInSources([]ast.Expr{context}, isNotified) != nil
	}
	if channel, ok := l.TypeOf(from).Underlying().(*types.Chan); !ok || typeName(channel.Elem()) != "os.Signal" {
		return false
	}

	// A channel that gets only SIGHUP and its like asks for a reload.
	isForReload := false
	for _, node := range l.runningNodes(func(n ast.Node) bool { return l.IsCall(n, "os/signal.Notify") }) {
		if args := node.(*ast.CallExpr).Args; l.Variable(args[0]) == l.Variable(from) {
			mayStop := func(signal ast.Expr) bool {
				return l.Object(signal) == nil || !source.HasPrefix(l.Object(signal).Name(), "SIGHUP", "SIGUSR", "SIGWINCH", "SIGCHLD", "SIGPIPE")
			}
			if len(args) == 1 || slices.ContainsFunc(args[1:], mayStop) {
				return true
			}
			isForReload = true
		}
	}
	return !isForReload
}

// addStopsAfter adds what runs after a wait. If withCallers is set, that includes what follows the function's return.
func (l *lifecycle) addStopsAfter(wait ast.Node, withCallers bool) {
	f := l.FunctionAround(wait)
	if f == nil || source.Is[*ast.GoStmt](l.Parents[wait]) {
		return
	}

	loop := l.EnclosingLoop(wait)
	var after []ast.Stmt
	switch clause := l.clauseOf(wait); {
	case source.Is[*ast.RangeStmt](wait) && withCallers:
		after = append(l.Following(wait), loopBody(wait))
	case clause != nil && loop != nil:
		after = append(l.Following(loop), clause.Body...)
	case loop != nil && !withCallers:
		return
	case loop != nil:
		after = l.Following(loop)
	default:
		after = l.Following(wait)
	}
	for _, node := range source.Direct(f.Body) {
		if deferred, ok := node.(*ast.DeferStmt); ok {
			after = append(after, deferred)
		}
	}

	for _, statement := range after {
		if !l.isStop[statement] {
			l.isStop[statement], l.stops = true, append(l.stops, statement)
		}
	}
	if withCallers && !l.returnsAtEnd[f] {
		l.returnsAtEnd[f] = true
		for _, call := range l.runners[f] {
			if !l.startsGoroutine(call) && l.phaseOf(call) != serving {
				l.addStopsAfter(call, true)
			}
		}
	}
}

// clauseOf returns the case of a select that consists of a receive or a send, or nil.
func (s *server) clauseOf(node ast.Node) *ast.CommClause {
	for n := range s.Enclosing(node) {
		if clause, ok := n.(*ast.CommClause); ok && clause.Comm != nil && source.Contains(clause.Comm, node) {
			return clause
		}
	}
	return nil
}

// findFunctionsOfEnd begins with all that the stops lead to, and drops what has another caller.
func (l *lifecycle) findFunctionsOfEnd() {
	reached := l.functionsRunBy(l.stops, true)
	for _, f := range reached {
		l.onlyAtEnd[f] = !slices.Contains(l.handlers, f)
	}
	for isStable := false; !isStable; {
		isStable = true
		for _, f := range reached {
			if l.onlyAtEnd[f] && slices.ContainsFunc(l.runners[f], func(call *ast.CallExpr) bool { return !l.isAtEnd(call) }) {
				l.onlyAtEnd[f], isStable = false, false
			}
		}
	}
}

// addToldGoroutines adds what follows a receive from a channel that only shutdown code sends on or closes, and what
// follows the end of a context in a goroutine of start-up.
func (l *lifecycle) addToldGoroutines(receives []ast.Node) {
	isTold := map[*types.Var]bool{}
	for _, node := range l.running {
		var channel ast.Expr
		if send, ok := node.(*ast.SendStmt); ok {
			channel = send.Chan
		} else if l.IsCall(node, "close") {
			channel = node.(*ast.CallExpr).Args[0]
		}
		if v := l.Variable(channel); v != nil {
			soFar, isKnown := isTold[v]
			isTold[v] = (soFar || !isKnown) && l.isAtEnd(node)
		}
	}

	for _, receive := range receives {
		from, in := l.channelOf(receive), l.phases[l.FunctionAround(receive)]
		switch {
		case in == serving || l.isAtEnd(receive):
		case isTold[l.Variable(from)]:
			l.addStopsAfter(receive, !source.Is[*ast.RangeStmt](receive) && l.clauseOf(receive) == nil)
		case l.IsCall(from, "context.Context.Done") && (in == background || l.clauseOf(receive) == nil):
			l.addStopsAfter(receive, false)
		}
	}
}

// isAtEnd reports whether node runs only after the request to stop.
func (l *lifecycle) isAtEnd(node ast.Node) bool {
	if l.isStop[node] || l.onlyAtEnd[l.FunctionAround(node)] {
		return true
	}
	for n := range l.Enclosing(node) {
		if l.isStop[n] {
			return true
		}
	}
	return false
}

func (l *lifecycle) stageOf(node ast.Node) stage {
	switch p := l.phaseOf(node); {
	case p != 0 && l.isAtEnd(node):
		return atEnd
	case p != 0:
		return [...]stage{starting: atStart, background: inBackground, serving: whileServing}[p]
	case l.FunctionAround(node) == nil:
		return never
	}

	// The function of flag.Func runs when the command line is parsed.
	if call := l.Parents[l.Parents[l.EnclosingBody(node)]]; source.HasPrefix(l.CalleeName(call), "flag.") {
		return atStart
	}
	return unseen
}

// isRemoval reports whether a write takes something out of a collection, or counts down.
func (s *server) isRemoval(write ast.Node) bool {
	switch write := write.(type) {
	case *ast.IncDecStmt:
		return write.Tok == token.DEC
	case *ast.CallExpr:
		name := s.Object(write.Fun)
		if name != nil && strings.HasPrefix(name.Name(), "Add") && len(write.Args) > 0 {
			amount, ok := write.Args[len(write.Args)-1].(*ast.UnaryExpr)
			return ok && (amount.Op == token.SUB || amount.Op == token.XOR) // an unsigned number takes the complement
		}
		return name != nil && nameOfRemoval.fits(name.Name())
	case *ast.AssignStmt:
		if difference, ok := write.Rhs[0].(*ast.BinaryExpr); ok && difference.Op == token.SUB {
			return write.Tok == token.SUB_ASSIGN || types.ExprString(difference.X) == types.ExprString(write.Lhs[0])
		}
		return write.Tok == token.SUB_ASSIGN || slices.ContainsFunc(write.Rhs, s.isRemainder)
	}
	return false
}

// isRemainder reports whether e is nothing, or a slice without some of its elements.
func (s *server) isRemainder(e ast.Expr) bool {
	if call, ok := e.(*ast.CallExpr); ok {
		return source.HasPrefix(s.CalleeName(call), "slices.Delete") || s.IsCall(call, "append") && source.Is[*ast.SliceExpr](call.Args[0])
	}
	return source.Is[*ast.SliceExpr](e) || s.Info.Types[e].IsNil() || source.FullName(s.Object(e)) == "false"
}
