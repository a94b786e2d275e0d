package check

// This file tells the packages that keep no state of the server from those that may. Package resources has the lists.

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/woven/resources"
)

// isForeign reports whether object belongs to a framework, a logger, metrics, or a client that keeps its state elsewhere.
func (s *survey) isForeign(object types.Object) bool {
	return s.isInstrumentOrClient(object) || s.isFramework(object)
}

// isInstrumentOrClient is isForeign without the frameworks, whose values may be connections to the server's clients.
func (s *survey) isInstrumentOrClient(object types.Object) bool {
	pkg := s.packageOf(object)
	return pkg == nil || pkg.isInstrument || s.clients[pkg.modulePath()]
}

func (p *program) isFramework(object types.Object) bool {
	pkg := p.packageOf(object)
	return pkg != nil && pkg.isFramework
}

// isInstrument reports whether a package's path says that it logs, measures or traces.
func (p *program) isInstrument(object types.Object) bool {
	pkg := p.packageOf(object)
	return pkg != nil && pkg.isInstrument
}

func (p *sourcePackage) classify() {
	if p.isOwn() {
		return // the user's package "log" may well be a store
	}

	// Like a logger, the encoder of protocol buffers is given all kinds of values. Its well-known types are data.
	elements := strings.Split(p.ImportPath, "/")
	isEncoder := slices.Contains(elements, "protobuf") && !slices.Contains(elements, "types")
	p.isInstrument, p.isFramework = resources.IsInstrument(p.ImportPath) || isEncoder, resources.IsFramework(p.ImportPath)
}

// The methods of the streams of gRPC and Connect. Other goroutines use the socket, so the calls lead to no read or write.
var streamReads, streamWrites = []string{"Recv", "RecvMsg", "Receive"}, []string{"Send", "SendMsg"}

// isStream reports whether t is a framework's stream, or an interface that embeds one.
func (p *program) isStream(t types.Type) bool {
	return slices.ContainsFunc(slices.Concat(streamReads, streamWrites), func(name string) bool { return p.isFramework(methodOf(t, nil, name)) })
}

// callsStream reports whether node calls one of some methods of a stream, from outside the framework.
func (x *index) callsStream(node ast.Node, methods []string) bool {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return false
	}
	method, ok := ast.Unparen(call.Fun).(*ast.SelectorExpr)
	return ok && slices.Contains(methods, method.Sel.Name) && x.isStream(x.typeOf(method.X)) && !x.isFramework(x.declaration(node))
}

// isCapturedByHandler reports whether a handler uses a local variable of the function that has made the handler.
// Middleware keeps its limits and tokens in such variables.
func (s *survey) isCapturedByHandler(v *types.Var) bool {
	isOfFramework := func(call *ast.CallExpr) bool { return s.isFramework(s.declaration(call)) }
	return slices.ContainsFunc(s.mentions[v], func(e ast.Expr) bool {
		f := s.functionAround(e)
		return f != nil && f != s.functionOf(v) && s.phases[f] == serving && (slices.ContainsFunc(f.callers, isOfFramework) || slices.Contains(s.handlers, f))
	})
}

// namesLiteral reports whether a parameter is the only name of a struct that the user hands to a framework, as in
// RegisterService(server, &service{}).
func (o *origins) namesLiteral(parameter *types.Var) bool {
	f, sources := o.functionOf(parameter), o.sources[parameter]
	if f.object == nil || len(sources) != 1 || !o.isOwnCode(sources[0]) {
		return false
	}
	handsOn := func(n ast.Node) bool {
		call, ok := o.parents[n].(*ast.CallExpr)
		return ok && o.variable(n) == parameter && o.isFramework(o.object(call.Fun))
	}
	return (is[*ast.CompositeLit](operand(sources[0])) || o.isCall(sources[0], "new")) && slices.ContainsFunc(direct(f.body), handsOn)
}

// addHandlersOfFrameworks lets the functions serve that the program hands to a framework, and whose calls the graph has
// lost there. A function that the framework is seen to call, such as one that adds a group of routes, keeps its phase.
func (s *server) addHandlersOfFrameworks() {
	for known := -1; known < len(s.handlers); {
		known = len(s.handlers)
		for _, code := range s.runningCode() {
			for _, node := range direct(code) {
				call, ok := node.(*ast.CallExpr)
				if !ok || !s.isFramework(s.object(call.Fun)) || s.isFramework(s.declaration(call)) {
					continue
				}
				for _, arg := range call.Args {
					for _, f := range membersOf[*function](s.cellOf(arg)) {
						if s.phases[f] == 0 {
							s.addHandler(f)
						}
					}
				}
			}
		}
	}
}

// isUnusedOption reports whether a path from a variable of middleware ends at a pointer that the program leaves nil. The
// variable would otherwise pass for a holder of every store with that pointer's type.
func (s *survey) isUnusedOption(path []*types.Var) bool {
	v := path[len(path)-1]
	if path[0].Kind() != types.LocalVar || s.packageOf(path[0]).isOwn() || !v.IsField() || !is[*types.Pointer](v.Type()) {
		return false
	}
	return !slices.ContainsFunc(s.sources[v], func(e ast.Expr) bool { return len(s.makersOf(e)) > 0 })
}
