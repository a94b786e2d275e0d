package servers

// This file tells the packages that keep no state of the server from those that may. Package resources has the lists.

import (
	"go/ast"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
)

// isForeign reports whether object belongs to a framework, a logger, metrics, or a client that keeps its state elsewhere.
func (s *survey) isForeign(object types.Object) bool {
	return s.isInstrumentOrClient(object) || s.isFramework(object)
}

// isInstrumentOrClient is isForeign without the frameworks, whose values may be connections to the server's clients.
func (s *survey) isInstrumentOrClient(object types.Object) bool {
	pkg := s.PackageOf(object)
	return pkg == nil || pkg.IsInstrument || s.clients[pkg.ModulePath()]
}

func (s *server) isFramework(object types.Object) bool {
	pkg := s.PackageOf(object)
	return pkg != nil && pkg.IsFramework
}

// isInstrument reports whether a package's path says that it logs, measures or traces.
func (s *server) isInstrument(object types.Object) bool {
	pkg := s.PackageOf(object)
	return pkg != nil && pkg.IsInstrument
}

// The methods of the streams of gRPC and Connect. Other goroutines use the socket, so the calls lead to no read or write.
var streamReads, streamWrites = []string{"Recv", "RecvMsg", "Receive"}, []string{"Send", "SendMsg"}

// isStream reports whether t is a framework's stream, or an interface that embeds one.
func (s *server) isStream(t types.Type) bool {
	return slices.ContainsFunc(slices.Concat(streamReads, streamWrites), func(name string) bool { return s.isFramework(source.MethodOf(t, nil, name)) })
}

// callsStream reports whether node calls one of some methods of a stream, from outside the framework.
func (s *server) callsStream(node ast.Node, methods []string) bool {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return false
	}
	method, ok := ast.Unparen(call.Fun).(*ast.SelectorExpr)
	return ok && slices.Contains(methods, method.Sel.Name) && s.isStream(s.TypeOf(method.X)) && !s.isFramework(s.Declaration(node))
}

// isCapturedByHandler reports whether a handler uses a local variable of the function that has made the handler.
// Middleware keeps its limits and tokens in such variables.
func (s *survey) isCapturedByHandler(v *types.Var) bool {
	isOfFramework := func(call *ast.CallExpr) bool { return s.isFramework(s.Declaration(call)) }
	return slices.ContainsFunc(s.mentions[v], func(e ast.Expr) bool {
		f := s.FunctionAround(e)
		return f != nil && f != s.functionOf(v) && s.phases[f] == serving && (slices.ContainsFunc(f.Callers, isOfFramework) || slices.Contains(s.handlers, f))
	})
}

// namesLiteral reports whether a parameter is the only name of a struct that the user hands to a framework, as in
// RegisterService(server, &service{}).
func (o *origins) namesLiteral(parameter *types.Var) bool {
	f, sources := o.functionOf(parameter), o.sources[parameter]
	if f.Object == nil || len(sources) != 1 || !o.isOwnCode(sources[0]) {
		return false
	}
	handsOn := func(n ast.Node) bool {
		call, ok := o.Parents[n].(*ast.CallExpr)
		return ok && o.Variable(n) == parameter && o.isFramework(o.Object(call.Fun))
	}
	return (source.Is[*ast.CompositeLit](source.Operand(sources[0])) || o.IsCall(sources[0], "new")) && slices.ContainsFunc(source.Direct(f.Body), handsOn)
}

// addHandlersOfFrameworks lets the functions serve that the program hands to a framework, and whose calls the graph has
// lost there. A function that the framework is seen to call, such as one that adds a group of routes, keeps its phase.
func (s *server) addHandlersOfFrameworks() {
	for known := -1; known < len(s.handlers); {
		known = len(s.handlers)
		for _, code := range s.runningCode() {
			for _, node := range source.Direct(code) {
				call, ok := node.(*ast.CallExpr)
				if !ok || !s.isFramework(s.Object(call.Fun)) || s.isFramework(s.Declaration(call)) {
					continue
				}
				for _, arg := range call.Args {
					for _, f := range source.MembersOf[*source.Function](s.CellOf(arg)) {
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
	if path[0].Kind() != types.LocalVar || s.PackageOf(path[0]).IsOwn() || !v.IsField() || !source.Is[*types.Pointer](v.Type()) {
		return false
	}
	return !slices.ContainsFunc(s.sources[v], func(e ast.Expr) bool { return len(s.makersOf(e)) > 0 })
}
