package servers

// This file finds out whether the values of a counter decide something. Like the index, it treats a field as one
// variable, and ignores the order of statements.

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
)

// A counterTracer follows the values of one counter.
type counterTracer struct {
	*survey
	counter  *types.Var
	followed map[any]bool // variables, and the bodies of functions
	decision ast.Node
}

// decisionBy returns the first compare-and-swap of a counter, addition whose result is used, or comparison of its value
// with anything but zero. It returns nil if there is none.
func (s *survey) decisionBy(counter *types.Var) ast.Node {
	t := counterTracer{survey: s, counter: counter, followed: map[any]bool{counter: true}}
	for _, mention := range s.mentions[counter] {
		operation := s.atomicOperationOn(mention)
		if operation == nil {
			t.follow(mention)
			continue
		}

		if name := s.Object(operation.Fun).Name(); strings.HasPrefix(name, "CompareAndSwap") || strings.HasPrefix(name, "Add") && s.usesResult(operation) {
			t.noteDecision(operation)
		} else {
			t.follow(operation)
		}
	}
	return t.decision
}

// atomicOperationOn returns the call of package sync/atomic that works on e or on an element of it, or nil.
func (s *server) atomicOperationOn(e ast.Expr) *ast.CallExpr {
	for parent, ok := s.Parents[e].(ast.Expr); ok && source.Operand(parent) == e; parent, ok = s.Parents[e].(ast.Expr) {
		e = parent
	}
	call, ok := s.Parents[e].(*ast.CallExpr)
	if ok && strings.HasPrefix(s.CalleeName(call), "sync/atomic.") && (call.Fun == e || source.Is[*types.Pointer](s.TypeOf(e))) {
		return call
	}
	return nil
}

func (t *counterTracer) noteDecision(at ast.Node) {
	if t.decision == nil || at.Pos() < t.decision.Pos() {
		t.decision = at
	}
}

// follow looks at what becomes of an expression whose value is made of the counter's.
func (t *counterTracer) follow(value ast.Expr) {
	switch parent := t.Parents[value].(type) {
	case *ast.ParenExpr, *ast.IndexExpr:
		t.follow(parent.(ast.Expr))
	case *ast.BinaryExpr:
		isNothing := func(e ast.Expr) bool { return slices.Contains([]string{"0", "nil"}, t.constantOf(e)) }
		if parent.Op.Precedence() != token.EQL.Precedence() {
			t.follow(parent)
		} else if !isNothing(parent.X) && !isNothing(parent.Y) { // reports compare with zero before they divide
			t.noteDecision(parent)
		}
	case *ast.CallExpr:
		t.followIntoCall(parent, value)
	case *ast.ReturnStmt:
		if len(parent.Results) == 1 {
			t.followResult(t.EnclosingBody(parent))
		}
	case *ast.CompositeLit:
		t.followIntoLiteral(parent, value)
	case *ast.KeyValueExpr:
		t.followIntoLiteral(t.Parents[parent].(*ast.CompositeLit), value)
	case *ast.AssignStmt:
		t.followVariable(t.KeeperOf(value))
	case *ast.ValueSpec:
		t.followVariable(t.Variable(parent.Names[slices.Index(parent.Values, value)]))
	}
}

// followIntoCall enters only the functions of the counter's package and of main. Those of a logger compare numbers to print them.
func (t *counterTracer) followIntoCall(call *ast.CallExpr, value ast.Expr) {
	callee, _ := t.Object(call.Fun).(*types.Func)
	switch {
	case call.Fun == value, t.Info.Types[call.Fun].IsType(), source.HasPrefix(t.CalleeName(call), "fmt.Sprint", "strconv.Itoa", "strconv.Format"):
		t.follow(call)
	case t.Bodies[callee] != nil && (callee.Pkg() == t.counter.Pkg() || callee.Pkg().Name() == "main"):
		parameters := callee.Signature().Params()
		t.followVariable(parameters.At(min(slices.Index(call.Args, value), parameters.Len()-1)))
	}
}

// followResult follows the calls of a function. The index has those that the call graph does not reach.
func (t *counterTracer) followResult(body ast.Node) {
	if t.followed[body] {
		return
	}
	t.followed[body] = true

	var calls []*ast.CallExpr
	if declared, ok := t.Parents[body].(*ast.FuncDecl); ok {
		calls = t.Calls[t.Object(declared.Name)]
	}
	if f := t.ByBody[body.(*ast.BlockStmt)]; f != nil {
		calls = slices.Concat(calls, f.Callers)
	}
	for _, call := range calls {
		t.follow(call)
	}
}

func (t *counterTracer) followIntoLiteral(literal *ast.CompositeLit, value ast.Expr) {
	if source.Is[*types.Struct](source.Pointee(t.TypeOf(literal)).Underlying()) {
		t.followVariable(t.KeeperOf(value))
	} else {
		t.follow(literal)
	}
}

// followVariable is for a variable or field that gets a value, and nil if that has no name.
func (t *counterTracer) followVariable(v *types.Var) {
	if !t.followed[v] {
		t.followed[v] = true
		for _, mention := range t.mentions[v] {
			t.follow(mention)
		}
	}
}

func (s *server) usesResult(call *ast.CallExpr) bool {
	switch parent := s.Parents[call].(type) {
	case *ast.ExprStmt, *ast.DeferStmt, *ast.GoStmt:
		return false
	case *ast.AssignStmt:
		return len(parent.Lhs) > 1 || types.ExprString(parent.Lhs[0]) != "_"
	}
	return true
}
