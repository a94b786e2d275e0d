package servers

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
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
	*source.CallGraph
	phases   map[*source.Function]phase // the latest phase in which a function runs
	handlers []*source.Function         // what the standard library or a framework calls while the program serves

	sideCommands []*source.Function // the subcommands that can serve, but are not the server
	serveCommand string             // the name of the function that tells the server from these

	running []ast.Node                           // the nodes of the code that runs
	runners map[*source.Function][]*ast.CallExpr // the calls among them that run a function; the inverse of runBy

	calleesByScope map[calleeScope][]*source.Function // the results of calleesIn
	outlines       map[ast.Node][]outlined            // the results of outlineOf

	// leadsBeyondInstruments has the functions of the program proper, and those of loggers and metrics that call one.
	leadsBeyondInstruments map[*source.Function]bool
}

func newServer(g *source.CallGraph) *server {
	s := &server{CallGraph: g, phases: map[*source.Function]phase{}, calleesByScope: map[calleeScope][]*source.Function{}, outlines: map[ast.Node][]outlined{}}
	for _, entry := range g.Entries {
		if body, ok := entry.(*ast.BlockStmt); ok {
			s.phases[g.ByBody[body]] = starting
		}
		s.spreadPhase(entry, starting)
	}

	// A handler that the program calls itself may be called under a lock, so only the outermost count.
	for _, f := range g.Functions {
		if len(f.Callers) == 0 && s.isHandler(f) {
			s.addHandler(f)
		}
	}
	for _, f := range g.Functions {
		if s.phases[f] != serving && s.isHandler(f) {
			s.addHandler(f)
		}
	}

	s.addHandlersOfFrameworks()

	s.runners = map[*source.Function][]*ast.CallExpr{}
	for _, code := range s.runningCode() {
		s.running = append(s.running, source.Direct(code)...)
	}
	for _, node := range s.running {
		if call, ok := node.(*ast.CallExpr); ok {
			for _, f := range s.runBy(call) {
				s.runners[f] = append(s.runners[f], call)
			}
		}
	}

	s.leadsBeyondInstruments = map[*source.Function]bool{}
	pending := slices.DeleteFunc(slices.Clone(g.Functions), func(f *source.Function) bool {
		declared := s.Declaration(f.Body)
		return s.isInstrument(declared) && !s.PackageOf(declared).IsOwn() || declared != nil && declared.Name() == "ProtoReflect"
	})
	for ; len(pending) > 0; pending = pending[1:] {
		if f := pending[0]; f != nil && !s.leadsBeyondInstruments[f] {
			s.leadsBeyondInstruments[f] = true
			for _, call := range s.runners[f] {
				pending = append(pending, s.FunctionAround(call))
			}
		}
	}
	return s
}

// isHandler reports whether f has the signature of a handler of net/http or net/rpc.
func (s *server) isHandler(f *source.Function) bool {
	params, results := f.Signature.Params(), f.Signature.Results()
	if params.Len() != 2 {
		return false
	}
	if typeName(params.At(0).Type()) == "net/http.ResponseWriter" {
		return typeName(params.At(1).Type()) == "net/http.Request"
	}
	return s.ByPath["net/rpc"] != nil && len(f.Callers) == 0 && f.Signature.Recv() != nil && results.Len() == 1
}

// typeName returns the full name of t or of what t points to, or "".
func typeName(t types.Type) string {
	if named, ok := source.Pointee(t).(*types.Named); ok {
		return source.FullName(named.Obj())
	}
	return ""
}

func (s *server) addHandler(f *source.Function) {
	s.handlers = append(s.handlers, f)
	s.raisePhase(f, serving)
}

func (s *server) raisePhase(f *source.Function, p phase) {
	if s.phases[f] < p {
		s.phases[f] = p
		s.spreadPhase(f.Body, p)
	}
}

func (s *server) spreadPhase(body ast.Node, p phase) {
	for _, node := range source.Direct(body) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}

		at := s.phaseWithin(call, p)
		if s.startsGoroutine(call) {
			at = s.phaseOfGoroutine(call, at)
		} else if s.IsCall(call, onceDo) {
			at = min(at, background)
		}
		for _, f := range s.runBy(call) {
			s.raisePhase(f, at)
		}
	}
}

func (s *server) startsGoroutine(call *ast.CallExpr) bool {
	return source.Is[*ast.GoStmt](s.Parents[call]) || s.IsCall(call, source.GroupStarters...) || s.IsCall(call, "time.AfterFunc", "context.AfterFunc")
}

// phaseOfGoroutine returns the phase of the goroutine that a call starts in phase p.
func (s *server) phaseOfGoroutine(call *ast.CallExpr, p phase) phase {
	if s.IsCall(call, "time.AfterFunc") {
		return serving
	}
	return max(p, background)
}

// runBy returns the functions that a call runs: its callees, or those that it hands to a function
// such as sort.Slice, and the iterator that it gives to a range statement. The body of an errgroup's Go would mix the functions of all its callers.
func (s *server) runBy(call *ast.CallExpr) (run []*source.Function) {
	if loop, ok := s.Parents[call].(*ast.RangeStmt); ok && source.Is[*types.Signature](s.TypeOf(loop.X).Underlying()) && len(s.Callees[call]) > 0 {
		return slices.Concat(s.Callees[call], source.MembersOf[*source.Function](s.CellOf(call)))
	}
	if !s.IsCall(call, source.GroupStarters...) && !source.HasPrefix(s.CalleeName(call),
		"sort.", "slices.", "maps.", onceDo, "sync.(*Map).Range", "time.AfterFunc", "context.AfterFunc") {
		return s.Callees[call]
	}
	for _, arg := range call.Args {
		if source.Is[*types.Signature](s.TypeOf(arg).Underlying()) {
			run = append(run, source.MembersOf[*source.Function](s.CellOf(arg))...)
		}
	}
	return run
}

// phaseOf returns the latest phase in which node runs, or 0 if it is not known to run.
func (s *server) phaseOf(node ast.Node) phase {
	if source.Is[*ast.File](s.EnclosingBody(node)) {
		return starting
	}
	return s.phaseWithin(node, s.phases[s.FunctionAround(node)])
}

// phaseWithin returns the phase of node if its function is called in phase p.
func (s *server) phaseWithin(node ast.Node, p phase) phase {
	if p == 0 || p == serving {
		return p
	}
	for n := range s.Enclosing(node) {
		if s.waitsForWork(n, p) && source.Contains(loopBody(n), node) {
			return serving
		}
	}
	return p
}

// isBranch reports whether node is a block that runs only under a condition.
func (s *server) isBranch(node ast.Node) bool {
	parent := s.Parents[node]
	return source.Is[*ast.CaseClause](node) || source.Is[*ast.CommClause](node) || source.Is[*ast.BlockStmt](node) && (source.Is[*ast.IfStmt](parent) || loopBody(parent) != nil)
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
		return source.Is[*types.Chan](s.TypeOf(loop.X).Underlying())
	case *ast.ForStmt:
		isCounted := loop.Cond != nil && loop.Post != nil
		return !isCounted && slices.ContainsFunc(source.Direct(loop.Body), func(n ast.Node) bool {
			return s.accepts(n) || isReceive(n) || s.IsCall(n, "time.Sleep", "sync.(*Cond).Wait") && (p != starting || !mayEnd(loop))
		})
	}
	return false
}

func mayEnd(loop *ast.ForStmt) bool {
	return loop.Cond != nil || slices.ContainsFunc(source.Direct(loop.Body), func(n ast.Node) bool {
		jump, ok := n.(*ast.BranchStmt)
		return ok && jump.Tok != token.CONTINUE || source.Is[*ast.ReturnStmt](n)
	})
}

// accepts reports whether node waits for a connection or a packet.
func (s *server) accepts(node ast.Node) bool {
	call, ok := node.(*ast.CallExpr)
	return ok && source.HasPrefix(s.CalleeName(call), "net.") && source.HasPrefix(s.Object(call.Fun).Name(), "Accept", "ReadFrom", "ReadMsg")
}

func isReceive(node ast.Node) bool {
	e, ok := node.(*ast.UnaryExpr)
	return ok && e.Op == token.ARROW
}

// runningCode returns the declarations of package variables and the bodies of the functions that run.
func (s *server) runningCode() []ast.Node {
	code := slices.DeleteFunc(slices.Clone(s.Entries), func(entry ast.Node) bool { return source.Is[*ast.BlockStmt](entry) })
	for _, f := range s.Functions {
		if s.phases[f] != 0 {
			code = append(code, f.Body)
		}
	}
	return code
}
