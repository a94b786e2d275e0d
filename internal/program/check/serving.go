package check

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// A phase says when code runs in the life of a server.
type phase int8

const (
	starting   phase = iota + 1 // once, in main or in the initialisation of a package
	background                  // once, in a goroutine that start-up has started
	serving                     // again and again: in a handler, or in a loop that waits for work
)

const onceDo = "sync.(*Once).Do"

// A server is a program whose start-up has been told from the code that serves. A copy's start-up
// is private, so the rules for copies are about the latter.
type server struct {
	*callGraph
	phases   map[*function]phase // the latest phase in which a function runs
	handlers []*function         // what the standard library or a framework calls while the program serves

	sideCommands []*function // the subcommands that can serve, but are not the server
	serveCommand string      // the name of the function that tells the server from these

	running []ast.Node                    // the nodes of the code that runs
	runners map[*function][]*ast.CallExpr // the calls among them that run a function; the inverse of runBy

	calleesByScope map[calleeScope][]*function // the results of calleesIn
	outlines       map[ast.Node][]outlined     // the results of outlineOf

	// leadsBeyondInstruments has the functions of the program proper, and those of loggers and metrics that call one.
	leadsBeyondInstruments map[*function]bool
}

func newServer(g *callGraph) *server {
	s := &server{callGraph: g, phases: map[*function]phase{}, calleesByScope: map[calleeScope][]*function{}, outlines: map[ast.Node][]outlined{}}
	for _, entry := range g.entries {
		if body, ok := entry.(*ast.BlockStmt); ok {
			s.phases[g.byBody[body]] = starting
		}
		s.spreadPhase(entry, starting)
	}

	// A handler that the program calls itself may be called under a lock, so only the outermost count.
	for _, f := range g.functions {
		if len(f.callers) == 0 && s.isHandler(f) {
			s.addHandler(f)
		}
	}
	for _, f := range g.functions {
		if s.phases[f] != serving && s.isHandler(f) {
			s.addHandler(f)
		}
	}

	s.addHandlersOfFrameworks()

	s.runners = map[*function][]*ast.CallExpr{}
	for _, code := range s.runningCode() {
		s.running = append(s.running, direct(code)...)
	}
	for _, node := range s.running {
		if call, ok := node.(*ast.CallExpr); ok {
			for _, f := range s.runBy(call) {
				s.runners[f] = append(s.runners[f], call)
			}
		}
	}

	s.leadsBeyondInstruments = map[*function]bool{}
	pending := slices.DeleteFunc(slices.Clone(g.functions), func(f *function) bool {
		declared := s.declaration(f.body)
		return s.isInstrument(declared) && !s.packageOf(declared).isOwn() || declared != nil && declared.Name() == "ProtoReflect"
	})
	for ; len(pending) > 0; pending = pending[1:] {
		if f := pending[0]; f != nil && !s.leadsBeyondInstruments[f] {
			s.leadsBeyondInstruments[f] = true
			for _, call := range s.runners[f] {
				pending = append(pending, s.functionAround(call))
			}
		}
	}
	return s
}

// isHandler reports whether f has the signature of a handler of net/http or net/rpc.
func (s *server) isHandler(f *function) bool {
	params, results := f.signature.Params(), f.signature.Results()
	if params.Len() != 2 {
		return false
	}
	if typeName(params.At(0).Type()) == "net/http.ResponseWriter" {
		return typeName(params.At(1).Type()) == "net/http.Request"
	}
	return s.byPath["net/rpc"] != nil && len(f.callers) == 0 && f.signature.Recv() != nil && results.Len() == 1
}

// typeName returns the full name of t or of what t points to, or "".
func typeName(t types.Type) string {
	if named, ok := pointee(t).(*types.Named); ok {
		return fullName(named.Obj())
	}
	return ""
}

func (s *server) addHandler(f *function) {
	s.handlers = append(s.handlers, f)
	s.raisePhase(f, serving)
}

func (s *server) raisePhase(f *function, p phase) {
	if s.phases[f] < p {
		s.phases[f] = p
		s.spreadPhase(f.body, p)
	}
}

func (s *server) spreadPhase(body ast.Node, p phase) {
	for _, node := range direct(body) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}

		at := s.phaseWithin(call, p)
		if s.startsGoroutine(call) {
			at = s.phaseOfGoroutine(call, at)
		} else if s.isCall(call, onceDo) {
			at = min(at, background)
		}
		for _, f := range s.runBy(call) {
			s.raisePhase(f, at)
		}
	}
}

func (s *server) startsGoroutine(call *ast.CallExpr) bool {
	return is[*ast.GoStmt](s.parents[call]) || s.isCall(call, groupStarters...) || s.isCall(call, "time.AfterFunc", "context.AfterFunc")
}

// phaseOfGoroutine returns the phase of the goroutine that a call starts in phase p.
func (s *server) phaseOfGoroutine(call *ast.CallExpr, p phase) phase {
	if s.isCall(call, "time.AfterFunc") {
		return serving
	}
	return max(p, background)
}

// runBy returns the functions that a call runs: its callees, or those that it hands to a function
// such as sort.Slice, and the iterator that it gives to a range statement. The body of an errgroup's Go would mix the functions of all its callers.
func (s *server) runBy(call *ast.CallExpr) (run []*function) {
	if loop, ok := s.parents[call].(*ast.RangeStmt); ok && is[*types.Signature](s.typeOf(loop.X).Underlying()) && len(s.callees[call]) > 0 {
		return slices.Concat(s.callees[call], membersOf[*function](s.cellOf(call)))
	}
	if !s.isCall(call, groupStarters...) && !hasPrefix(s.calleeName(call),
		"sort.", "slices.", "maps.", onceDo, "sync.(*Map).Range", "time.AfterFunc", "context.AfterFunc") {
		return s.callees[call]
	}
	for _, arg := range call.Args {
		if is[*types.Signature](s.typeOf(arg).Underlying()) {
			run = append(run, membersOf[*function](s.cellOf(arg))...)
		}
	}
	return run
}

// phaseOf returns the latest phase in which node runs, or 0 if it is not known to run.
func (s *server) phaseOf(node ast.Node) phase {
	if is[*ast.File](s.enclosingBody(node)) {
		return starting
	}
	return s.phaseWithin(node, s.phases[s.functionAround(node)])
}

// phaseWithin returns the phase of node if its function is called in phase p.
func (s *server) phaseWithin(node ast.Node, p phase) phase {
	if p == 0 || p == serving {
		return p
	}
	for n := range s.enclosing(node) {
		if s.waitsForWork(n, p) && contains(loopBody(n), node) {
			return serving
		}
	}
	return p
}

// isBranch reports whether node is a block that runs only under a condition.
func (x *index) isBranch(node ast.Node) bool {
	parent := x.parents[node]
	return is[*ast.CaseClause](node) || is[*ast.CommClause](node) || is[*ast.BlockStmt](node) && (is[*ast.IfStmt](parent) || loopBody(parent) != nil)
}

func loopBody(node ast.Node) *ast.BlockStmt {
	switch node := node.(type) {
	case *ast.ForStmt:
		return node.Body
	case *ast.RangeStmt:
		return node.Body
	}
	return nil
}

// waitsForWork reports whether node is a loop that waits for connections, messages or the clock. It is
// entered in phase p. At start-up, a loop that sleeps and may end only tries something again.
func (s *server) waitsForWork(node ast.Node, p phase) bool {
	switch loop := node.(type) {
	case *ast.RangeStmt:
		return is[*types.Chan](s.typeOf(loop.X).Underlying())
	case *ast.ForStmt:
		isCounted := loop.Cond != nil && loop.Post != nil
		return !isCounted && slices.ContainsFunc(direct(loop.Body), func(n ast.Node) bool {
			return s.accepts(n) || isReceive(n) || s.isCall(n, "time.Sleep", "sync.(*Cond).Wait") && (p != starting || !mayEnd(loop))
		})
	}
	return false
}

func mayEnd(loop *ast.ForStmt) bool {
	return loop.Cond != nil || slices.ContainsFunc(direct(loop.Body), func(n ast.Node) bool {
		jump, ok := n.(*ast.BranchStmt)
		return ok && jump.Tok != token.CONTINUE || is[*ast.ReturnStmt](n)
	})
}

// accepts reports whether node waits for a connection or a packet.
func (s *server) accepts(node ast.Node) bool {
	call, ok := node.(*ast.CallExpr)
	return ok && hasPrefix(s.calleeName(call), "net.") && hasPrefix(s.object(call.Fun).Name(), "Accept", "ReadFrom", "ReadMsg")
}

func isReceive(node ast.Node) bool {
	e, ok := node.(*ast.UnaryExpr)
	return ok && e.Op == token.ARROW
}

// runningCode returns the declarations of package variables and the bodies of the functions that run.
func (s *server) runningCode() []ast.Node {
	code := slices.DeleteFunc(slices.Clone(s.entries), func(entry ast.Node) bool { return is[*ast.BlockStmt](entry) })
	for _, f := range s.functions {
		if s.phases[f] != 0 {
			code = append(code, f.body)
		}
	}
	return code
}
