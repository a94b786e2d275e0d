package duties

// This file rewrites defer statements, go statements and the calls that make timers.

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

// call returns the call of a mark whose kind is Defer, Go or Timer.
func (k *mark) call() *ast.CallExpr {
	switch node := k.Node.(type) {
	case *ast.DeferStmt:
		return node.Call
	case *ast.GoStmt:
		return node.Call
	}
	call, _ := k.Node.(*ast.CallExpr)
	return call
}

// rewriteTimer returns the call of package time that also records the timer.
func (f *frame) rewriteTimer(k *mark) string {
	call, function := k.call(), TimerFunction(f.syntax, k.call())
	if function == "AfterFunc" && len(call.Args) == 2 {
		if literal, ok := ast.Unparen(call.Args[1]).(*ast.FuncLit); ok {
			f.instead[literal] = func() string { return f.rewriteNamed(literal, naming(k.name)) }
		}
	}

	callee := ast.Unparen(call.Fun)
	qualifier := f.placed(callee.Pos(), callee.End()-token.Pos(len(function)))
	if _, isDiscarded := k.Path[len(k.Path)-1].(*ast.ExprStmt); isDiscarded && function == "AfterFunc" {
		function += "ForGood"
	}
	return fmt.Sprintf("%sDG%s(%q,%s", qualifier, function, k.name, f.rewriteSpan(call, call.Lparen+1, call.End()))
}

// rewriteCall returns a block for a defer or go statement. The statements in recorded follow the duty's record.
func (f *frame) rewriteCall(k *mark, recorded string) string {
	// Each statement of the block has the position of the original, which stack traces and warnings show.
	here := f.placed(k.Node.Pos(), k.Node.Pos())
	stored := f.hoist(k, ofRequest)
	closure := namedLiteral(k.name, stored.call) + here

	// The call itself is deferred, and no closure around it, since only then can it recover.
	if k.entry.Kind == Defer {
		return "{ " + stored.assignment + here + owe(k.name, k.dutyKind(), closure) + recorded +
			"defer " + stored.call + ";" + here + "defer dgDuty.Begin() }"
	}

	// Go reads a package-level variable before the goroutine starts, and an heir reads its own.
	start := fmt.Sprintf("DGOweGoroutine(%q, dgruntime.%s, %s)", k.name, k.dutyKind(), closure)
	all := f.hoist(k, ofProcess)
	if all.call != stored.call {
		start = fmt.Sprintf("DGOweGoroutineAs(%q, dgruntime.%s, %s, %s)", k.name, k.dutyKind(), closure, namedLiteral("", all.call)+here)
	}
	return "{ " + all.assignment + here + "go dgruntime." + start + "(); " + recorded + "}"
}

// An origin says where the value of an operand comes from.
type origin int

const (
	ofSource  origin = iota // a constant, a function or a literal, which is the same whenever it is evaluated
	ofProcess               // a package-level variable
	ofRequest               // a local variable, a call or a receive
)

// A hoisting is a call whose operands are evaluated beforehand.
type hoisting struct {
	assignment string // empty if no operand needs it
	call       string
}

// hoist moves the operands of at least an origin into variables. Their names are part of the closure's stored name, and
// depend only on their places in the call. The other operands stay, since they may have no type of their own.
func (f *frame) hoist(k *mark, least origin) hoisting {
	var variables, values []string
	move := func(operand ast.Expr, names ...string) string {
		if f.originOf(operand) < least && !k.Replaces(operand) {
			return f.rewrite(operand)
		}
		variables, values = append(variables, names...), append(values, f.rewrite(operand))
		return f.placed(operand.Pos(), operand.Pos()) + strings.Join(names, ", ")
	}

	// The woven compiler knows these two names: see its DGNoteCallees.
	name := "dgStarted"
	if k.entry.Kind == Defer {
		name = "dgDeferred"
	}
	call := k.call()

	// A method value is one more stored object, and in generic code it has no name that other builds know.
	var callee string
	if method, ok := ast.Unparen(call.Fun).(*ast.SelectorExpr); ok && f.needsOnlyPointer(method) {
		callee = move(method.X, "dgReceiver") + "." + method.Sel.Name
	} else {
		callee = move(call.Fun, name)
	}

	var arguments []string
	for i, argument := range call.Args {
		names := []string{fmt.Sprint("dg", i)}
		for n := 1; n < countResults(argument); n++ {
			names = append(names, fmt.Sprint("dg", n))
		}

		// A comparison, and a shift of a constant, take the type of the parameter. A variable would not.
		switch shift, _ := ast.Unparen(argument).(*ast.BinaryExpr); {
		case isComparison(argument):
			arguments = append(arguments, "("+move(argument, names...)+") == (0 == 0)")
		case shift != nil && (shift.Op == token.SHL || shift.Op == token.SHR) && f.originOf(shift.X) == ofSource:
			arguments = append(arguments, f.rewrite(shift.X)+shift.Op.String()+move(shift.Y, names...))
		default:
			arguments = append(arguments, move(argument, names...))
		}
	}

	h := hoisting{call: callee + f.placed(call.Lparen, call.Lparen+1) + strings.Join(arguments, ",")}
	if call.Ellipsis.IsValid() {
		h.call += " ..."
	}
	h.call += ")"

	// In one assignment the compiler evaluates the operands in the same order as in a call.
	if len(variables) > 0 {
		h.assignment = strings.Join(variables, ", ") + " :=" + strings.Join(values, ",") + ";"
	}
	return h
}

// needsOnlyPointer reports whether a selector is surely a method whose receiver is the pointer in a variable.
func (f *frame) needsOnlyPointer(method *ast.SelectorExpr) bool {
	variable, isPlain := method.X.(*ast.Ident)
	if !isPlain {
		return false
	}

	var pointee *ast.Ident
	switch declaration := resolve(variable).declaration.(type) {
	case *ast.Field:
		pointee = pointeeOf(declaration.Type)
	case *ast.AssignStmt:
		if address, ok := declaration.Rhs[0].(*ast.UnaryExpr); ok && address.Op == token.AND && len(declaration.Lhs) == 1 {
			if literal, ok := address.X.(*ast.CompositeLit); ok {
				pointee = nameOfType(literal.Type)
			}
		}
	}
	return pointee != nil && !f.isLocal(resolve(pointee)) && f.Package.pointerMethods[[2]string{pointee.Name, method.Sel.Name}]
}

func (f *frame) originOf(operand ast.Expr) (o origin) {
	if _, isLiteral := ast.Unparen(operand).(*ast.FuncLit); isLiteral {
		return ofSource
	}

	ast.Inspect(operand, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncLit:
			return false
		case *ast.CallExpr:
			o = ofRequest
		case *ast.UnaryExpr:
			if node.Op == token.ARROW {
				o = ofRequest
			}
		case *ast.SelectorExpr:
			// Another package's name may be an untyped constant, unless something is selected from it.
			if _, isChain := node.X.(*ast.SelectorExpr); isChain {
				o = max(o, ofProcess)
			}
			o = max(o, f.originOf(node.X))
			return false
		case *ast.Ident:
			switch b := resolve(node); {
			case b.isVariable && f.isLocal(b):
				o = ofRequest
			case b.isVariable || b.declaration == nil && f.Package.variables[node.Name]:
				o = max(o, ofProcess)
			}
		}
		return true
	})
	return o
}

// countResults returns the number of an expression's values, as far as its file tells.
func countResults(operand ast.Expr) int {
	if call, isCall := ast.Unparen(operand).(*ast.CallExpr); isCall {
		if name, isPlain := call.Fun.(*ast.Ident); isPlain {
			if function, isKnown := resolve(name).declaration.(*ast.FuncDecl); isKnown {
				return function.Type.Results.NumFields()
			}
		}
	}
	return 1
}

// isComparison reports whether an expression is a boolean without a type.
func isComparison(operand ast.Expr) bool {
	switch operand := ast.Unparen(operand).(type) {
	case *ast.UnaryExpr:
		return operand.Op == token.NOT && isComparison(operand.X)
	case *ast.BinaryExpr:
		if operand.Op == token.LAND || operand.Op == token.LOR {
			return isComparison(operand.X) && isComparison(operand.Y)
		}
		return slices.Contains([]token.Token{token.EQL, token.NEQ, token.LSS, token.LEQ, token.GTR, token.GEQ}, operand.Op)
	}
	return false
}
