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
