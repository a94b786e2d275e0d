package servers

import (
	"go/ast"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
)

// A trail maps each of some nodes, and each call that leads to one of them, to that node.
type trail map[ast.Node]ast.Node

// trailTo returns the trail to some nodes. It goes back through go statements only if throughGoroutines is set.
func (s *server) trailTo(ends []ast.Node, throughGoroutines bool) trail {
	t := trail{}
	for _, end := range ends {
		t[end] = end
	}

	visited := map[*source.Function]bool{nil: true}
	for pending := slices.Clone(ends); len(pending) > 0; pending = pending[1:] {
		f := s.FunctionAround(pending[0])
		if visited[f] {
			continue
		}
		visited[f] = true

		for _, call := range s.runners[f] {
			if t[call] == nil && (throughGoroutines || !s.startsGoroutine(call)) {
				t[call] = t[pending[0]]
				pending = append(pending, call)
			}
		}
	}
	return t
}

// first returns the first node of some code that lies on the trail, and the end that it leads to. Both may be nil.
func (t trail) first(code ...ast.Node) (via, end ast.Node) {
	for _, root := range code {
		for _, node := range source.Direct(root) {
			if t[node] != nil {
				return node, t[node]
			}
		}
	}
	return nil, nil
}

// endFrom returns an end of the trail that some code leads to, or nil.
func (t trail) endFrom(code ...ast.Node) ast.Node {
	_, end := t.first(code...)
	return end
}

// runningNodes returns the nodes that match among those of the code that runs.
func (s *server) runningNodes(matches func(ast.Node) bool) (nodes []ast.Node) {
	for _, node := range s.running {
		if matches(node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// functionsRunBy returns the functions that some code calls, directly or not. It leaves out loggers and metrics, and
// the functions of goroutines unless throughGoroutines is set.
func (s *server) functionsRunBy(code []ast.Node, throughGoroutines bool) (run []*source.Function) {
	visited := map[*source.Function]bool{}
	for pending := slices.Clone(code); len(pending) > 0; pending = pending[1:] {
		for _, f := range s.calleesIn(calleeScope{pending[0], throughGoroutines}) {
			if !visited[f] {
				visited[f] = true
				run, pending = append(run, f), append(pending, f.Body)
			}
		}
	}
	return run
}

type calleeScope struct {
	code              ast.Node
	throughGoroutines bool
}

// calleesIn is one step of functionsRunBy. It keeps its results, since in a large server most code leads to most functions.
func (s *server) calleesIn(scope calleeScope) []*source.Function {
	callees, ok := s.calleesByScope[scope]
	if ok {
		return callees
	}

	for _, node := range source.Direct(scope.code) {
		if call, ok := node.(*ast.CallExpr); ok && (scope.throughGoroutines || !s.startsGoroutine(call)) {
			for _, f := range s.runBy(call) {
				if !s.isInstrument(s.Declaration(f.Body)) {
					callees = append(callees, f)
				}
			}
		}
	}
	s.calleesByScope[scope] = callees
	return callees
}

// nodesRunBy returns the nodes of some code, and those of the functions that it calls in the same goroutine.
func (s *server) nodesRunBy(code ...ast.Node) (nodes []ast.Node) {
	for _, root := range code {
		nodes = append(nodes, source.Direct(root)...)
	}
	for _, f := range s.functionsRunBy(code, false) {
		nodes = append(nodes, source.Direct(f.Body)...)
	}
	return nodes
}
