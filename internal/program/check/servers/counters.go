package servers

// This file finds out what the source does with a counter, and with the values that it reads from it. Like the index, it
// treats a field as one variable, and ignores the order of statements.

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
)

// reportingPackages turn a number into text, or send that away.
var reportingPackages = []string{"bufio", "bytes", "encoding/json", "expvar", "fmt", "io", "log", "log/slog", "net/http", "strconv"}

// counterUses is the verdict on one counter. It is merely reported if it is counted, decides nothing, and is not unclear.
type counterUses struct {
	isCounted bool     // atomically, by one
	decides   ast.Node // the first compare-and-swap, addition whose result is used, or comparison with more than zero
	isUnclear bool     // it changes in another way than by one or to zero, or a value goes elsewhere than into a report
}

// A counterIndex adds to a server what a counterTracer needs.
type counterIndex struct {
	*server
	state      *state
	operations map[*types.Var][]*ast.CallExpr // of package sync/atomic, by the variable or field that they name
	mentions   map[types.Object][]ast.Expr    // the names and selectors; nil until the first trace
}

func (s *server) indexCounters(shared *state) *counterIndex {
	counters := &counterIndex{server: s, state: shared, operations: map[*types.Var][]*ast.CallExpr{}}
	for callee, calls := range s.Calls {
		if !source.Is[*types.Func](callee) || !strings.HasPrefix(source.FullName(callee), "sync/atomic.") {
			continue
		}
		for _, call := range calls {
			if v, _, _ := s.counterOf(call); v != nil {
				counters.operations[v] = append(counters.operations[v], call)
			}
		}
	}
	return counters
}

// counterOf splits an atomic operation into the variable or field on which it works, or nil, the expression that names that, and
// the other arguments.
func (s *server) counterOf(call *ast.CallExpr) (v *types.Var, named ast.Expr, arguments []ast.Expr) {
	method := s.Object(call.Fun).(*types.Func)
	if receiver := source.Operand(ast.Unparen(call.Fun)); method.Signature().Recv() != nil && receiver != nil {
		_, path, _ := types.LookupFieldOrMethod(s.TypeOf(receiver), true, method.Pkg(), method.Name())
		if field := source.EmbeddedField(s.TypeOf(receiver), path); field != nil {
			return field, receiver, call.Args
		}
		return s.ChangedVariable(receiver), receiver, call.Args
	}

	if len(call.Args) == 0 {
		return nil, nil, nil
	}
	return s.ChangedVariable(call.Args[0]), call.Args[0], call.Args[1:]
}

func (x *counterIndex) usesOf(counter *types.Var) counterUses {
	if x.mentions == nil {
		x.findMentions()
	}

	t := counterTracer{counterIndex: x, counter: counter, followed: map[types.Object]bool{counter: true}}
	plain := slices.Clone(x.mentions[counter])
	for _, call := range x.operations[counter] {
		_, named, arguments := x.counterOf(call)
		t.classify(call, arguments)
		plain = slices.DeleteFunc(plain, func(mention ast.Expr) bool { return source.Contains(named, mention) })
	}

	for _, mention := range plain {
		t.follow(mention)
	}
	return t.counterUses
}

func (x *counterIndex) findMentions() {
	x.mentions = map[types.Object][]ast.Expr{}
	for node, parent := range x.Parents {
		name, isName := node.(*ast.Ident)
		if !isName || x.Info.Uses[name] == nil {
			continue
		}

		var mention ast.Expr = name
		if selector, ok := parent.(*ast.SelectorExpr); ok && selector.Sel == name {
			mention = selector
		}
		object := x.Object(name)
		x.mentions[object] = append(x.mentions[object], mention)
	}
}

// A counterTracer follows the values of one counter. What it does not understand is unclear.
type counterTracer struct {
	*counterIndex
	counterUses
	counter  *types.Var
	followed map[types.Object]bool
}

func (t *counterTracer) classify(operation *ast.CallExpr, arguments []ast.Expr) {
	hasArgument := func(number string) bool { return len(arguments) == 1 && t.isNumber(arguments[0], number) }

	switch name := t.Object(operation.Fun).Name(); {
	case strings.HasPrefix(name, "CompareAndSwap"), strings.HasPrefix(name, "Add") && t.usesResult(operation):
		t.noteDecision(operation)
	case strings.HasPrefix(name, "Add") && hasArgument("1"):
		t.isCounted = true
	case strings.HasPrefix(name, "Load"), source.HasPrefix(name, "Store", "Swap") && hasArgument("0"):
		t.follow(operation)
	default:
		t.isUnclear = true // an amount that is not constant may be negative, as that of a gauge is
	}
}

func (t *counterTracer) noteDecision(at ast.Node) {
	if t.decides == nil || at.Pos() < t.decides.Pos() {
		t.decides = at
	}
}

// follow looks at what becomes of an expression. Its value is made of the counter's, or is a function that returns such a one.
func (t *counterTracer) follow(value ast.Expr) {
	switch parent := t.Parents[value].(type) {
	case *ast.ExprStmt:
	case *ast.ParenExpr:
		t.follow(parent)
	case *ast.IndexExpr:
		t.isUnclear = t.isUnclear || parent.Index == value
		t.follow(parent)
	case *ast.BinaryExpr:
		t.followOperand(parent)
	case *ast.CallExpr:
		t.followIntoCall(parent, value)
	case *ast.ReturnStmt:
		t.followResult(parent)

	case *ast.CompositeLit:
		t.followIntoLiteral(parent, value)
	case *ast.KeyValueExpr:
		t.followIntoLiteral(t.Parents[parent].(*ast.CompositeLit), value)

	case *ast.IncDecStmt:
		t.isUnclear = t.isUnclear || parent.Tok == token.DEC
	case *ast.AssignStmt:
		t.isUnclear = t.isUnclear || !slices.Contains([]token.Token{token.ASSIGN, token.DEFINE, token.ADD_ASSIGN}, parent.Tok)
		for i, target := range parent.Lhs {
			if parent.Rhs[min(i, len(parent.Rhs)-1)] == value && types.ExprString(target) != "_" {
				t.isUnclear = t.isUnclear || t.mayBeAlias(target)
				t.followVariable(t.ChangedVariable(target))
			}
		}
	case *ast.ValueSpec:
		for v, assigned := range t.AssignedValues(parent) {
			if assigned == value {
				t.followVariable(v)
			}
		}

	default:
		t.isUnclear = true
	}
}

// mayBeAlias reports whether the target of an assignment lies behind a variable that may lead into the state: a pointer, or a
// map or slice that the function has not made. A field needs no such test, since the state knows its fields.
func (t *counterTracer) mayBeAlias(target ast.Expr) bool {
	for e := source.Operand(target); e != nil && t.Variable(target) == nil; e = source.Operand(e) {
		if v := t.Variable(e); v != nil {
			return !v.IsField() && !source.Is[*types.Array](v.Type().Underlying()) && !t.IsFreshMap(e, 0)
		}
	}
	return false
}

func (t *counterTracer) followOperand(e *ast.BinaryExpr) {
	isDivision := func(n ast.Node) bool {
		other, ok := n.(*ast.BinaryExpr)
		return ok && other.Op == token.QUO
	}

	switch {
	case e.Op.Precedence() != token.EQL.Precedence():
		// A difference is a gauge or what is left of a quota, and a remainder takes turns.
		t.isUnclear = t.isUnclear || e.Op != token.ADD && e.Op != token.MUL && e.Op != token.QUO
		t.follow(e)
	case t.Info.Types[e.X].IsNil() || t.Info.Types[e.Y].IsNil():
	case t.isNumber(e.X, "0") || t.isNumber(e.Y, "0"):
		// Reports compare with zero before they divide.
		t.isUnclear = t.isUnclear || !slices.ContainsFunc(source.Direct(t.EnclosingBody(e)), isDivision)
	default:
		t.noteDecision(e)
	}
}

// followIntoCall enters only the functions of the counter's package and of main. Those of a logger compare numbers to print them.
func (t *counterTracer) followIntoCall(call *ast.CallExpr, value ast.Expr) {
	callee, _ := t.Object(call.Fun).(*types.Func)
	switch {
	case call.Fun == value, t.Info.Types[call.Fun].IsType():
		t.follow(call)
	case callee == nil || callee.Pkg() == nil:
		t.isUnclear = true

	case slices.Contains(reportingPackages, callee.Pkg().Path()):
		if result := t.TypeOf(call); result == types.Typ[types.String] || source.Is[*types.Slice](result) {
			t.follow(call) // it may become a key
		}
	case t.Bodies[callee] != nil && (callee.Pkg() == t.counter.Pkg() || callee.Pkg().Name() == "main") && callee.Signature().Params().Len() > 0:
		parameters := callee.Signature().Params()
		t.followVariable(parameters.At(min(slices.Index(call.Args, value), parameters.Len()-1)))
	default:
		t.isUnclear = true
	}
}

func (t *counterTracer) followResult(statement *ast.ReturnStmt) {
	if len(statement.Results) > 1 {
		t.isUnclear = true
		return
	}

	switch function := t.Parents[t.EnclosingBody(statement)].(type) {
	case *ast.FuncLit:
		t.follow(function)
	case *ast.FuncDecl:
		t.followMentions(t.Object(function.Name))
		for callee := range t.Calls {
			if method, ok := callee.(*types.Func); ok && function.Recv != nil && method.Name() == function.Name.Name && isOfInterface(method) {
				t.followMentions(method)
			}
		}
	}
}

func isOfInterface(method *types.Func) bool {
	receiver := method.Signature().Recv()
	return receiver != nil && types.IsInterface(receiver.Type())
}

func (t *counterTracer) followIntoLiteral(literal *ast.CompositeLit, value ast.Expr) {
	if !source.Is[*types.Struct](source.Pointee(t.TypeOf(literal)).Underlying()) {
		t.follow(literal)
	}
	for field, assigned := range t.FieldValues(literal) {
		if assigned == value {
			t.followVariable(field.Origin())
		}
	}
}

// followVariable is for a variable or field that gets a value, and nil if that has no name.
func (t *counterTracer) followVariable(v *types.Var) {
	// A number that the state keeps, such as an amount to bill, is no report.
	if v == nil || v.Kind() == types.ResultVar || v != t.counter && t.state.shares(v) {
		t.isUnclear = true
	}
	if v != nil {
		t.followMentions(v)
	}
}

func (t *counterTracer) followMentions(object types.Object) {
	if !t.followed[object] {
		t.followed[object] = true
		for _, mention := range t.mentions[object] {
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

// isNumber reports whether an expression is a constant with that value.
func (s *server) isNumber(e ast.Expr, number string) bool {
	value := s.Info.Types[e].Value
	return value != nil && value.String() == number
}
