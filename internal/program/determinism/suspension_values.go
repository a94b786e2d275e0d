package determinism

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// A value is what is known of an expression after a suspension.
type value struct {
	kind     valueKind
	constant constant.Value // of the kind known
	ofPlan   bool           // of the kind suspension: it is a *PlanError
}

type valueKind int

const (
	unknown    valueKind = iota // it does not depend on the suspension, so a condition may go either way
	doubtful                    // it may depend on the suspension or on time, so the search gives up
	known                       // a constant
	empty                       // nil, or the zero value of a struct
	suspension                  // an error that matches ErrSuspended
	otherError                  // a package's sentinel other than ErrSuspended
)

func boolValue(b bool) value { return value{kind: known, constant: constant.MakeBool(b)} }

func (v value) is(b bool) bool {
	return v.kind == known && v.constant.Kind() == constant.Bool && constant.BoolVal(v.constant) == b
}

func zeroOf(t types.Type) value {
	basic, ok := t.Underlying().(*types.Basic)
	switch {
	case !ok:
		return value{kind: empty}
	case basic.Info()&types.IsBoolean != 0:
		return boolValue(false)
	case basic.Info()&types.IsString != 0:
		return value{kind: known, constant: constant.MakeString("")}
	}
	return value{kind: known, constant: constant.MakeInt64(0)}
}

// evaluateAs returns the value that a variable of type t gets from e, which may have several results.
func (s *pathSearch) evaluateAs(t types.Type, e ast.Expr, p *path) value {
	if call, ok := e.(*ast.CallExpr); ok && s.isWait(call) && !isError(t) {
		if s.calleeName(call) == Library+".Run.First" { // no branch has won
			return value{kind: known, constant: constant.MakeInt64(-1)}
		}
		return zeroOf(t)
	}
	if s.calleeName(e) == "errors.AsType" && is[*types.Basic](t) {
		return asType(s.evaluate(e.(*ast.CallExpr).Args[0], p), s.typeOf(e).(*types.Tuple).At(0).Type())
	}
	return s.evaluate(e, p)
}

// evaluate returns the value of e, and notes in p the unknown variables that it depends on.
func (s *pathSearch) evaluate(e ast.Expr, p *path) value {
	e = ast.Unparen(e)
	if c := s.constant(e); c != nil {
		return value{kind: known, constant: c}
	}
	if s.info.Types[e].IsNil() {
		return value{kind: empty}
	}
	if v := s.variable(e); isPackageVar(v) && isError(v.Type()) {
		if v.Pkg().Path() == Library && v.Name() == "ErrSuspended" {
			return value{kind: suspension}
		}
		return value{kind: otherError}
	}

	switch e := e.(type) {
	case *ast.Ident:
		result, ok := p.values[s.variable(e)]
		if !ok {
			p.tested[s.variable(e)] = true
		}
		return result
	case *ast.SelectorExpr:
		if outer := s.evaluate(e.X, p); outer.kind != empty {
			return outer
		}
		return zeroOf(s.typeOf(e))
	case *ast.IndexExpr:
		return combine(s.evaluate(e.X, p), s.evaluate(e.Index, p))
	case *ast.UnaryExpr:
		if e.Op != token.NOT {
			break
		}
		operand := s.evaluate(e.X, p)
		if operand.kind == known {
			return boolValue(operand.is(false))
		}
		return operand
	case *ast.BinaryExpr:
		return s.evaluateBinary(e, p)
	case *ast.CallExpr:
		return s.evaluateCall(e, p)
	}
	return value{kind: doubtful}
}

func (s *pathSearch) evaluateBinary(e *ast.BinaryExpr, p *path) value {
	x := s.evaluate(e.X, p)
	if e.Op != token.LAND && e.Op != token.LOR {
		return compare(x, e.Op, s.evaluate(e.Y, p))
	}

	decisive := e.Op == token.LOR
	if x.is(decisive) {
		return x
	}
	y := s.evaluate(e.Y, p)
	if y.is(decisive) || x.kind == known {
		return y
	}
	return combine(x, y)
}

func (s *pathSearch) evaluateCall(call *ast.CallExpr, p *path) value {
	if s.isWait(call) {
		name, _ := strings.CutPrefix(s.calleeName(call), Library+".")
		return value{kind: suspension, ofPlan: !matches(name, "Run.Sleep* Run.Receive* Run.Approve Event.RaiseFrom")}
	}

	isSuspension := func(e ast.Expr) bool { return s.evaluateError(e, p).kind == suspension }
	switch name := s.calleeName(call); {
	case name == "len":
		if operand := s.evaluate(call.Args[0], p); operand.kind != empty {
			return combine(operand, operand)
		}
		return zeroOf(types.Typ[types.Int])
	case name == "errors.Is" && len(call.Args) == 2 && isSuspension(call.Args[0]):
		return compare(value{kind: suspension}, token.EQL, s.evaluate(call.Args[1], p))
	case name == "errors.As" && len(call.Args) == 2:
		return asType(s.evaluate(call.Args[0], p), pointee(s.typeOf(call.Args[1])))
	case matches(name, "errors.Join fmt.Errorf") && slices.ContainsFunc(call.Args, isSuspension):
		return s.evaluate(call.Args[slices.IndexFunc(call.Args, isSuspension)], p)
	}
	return value{kind: doubtful}
}

// asType returns whether errors.As finds a type in an error.
func asType(err value, t types.Type) value {
	if err.kind != suspension {
		return value{kind: doubtful}
	}
	return boolValue(err.ofPlan && typeName(t) == Library+".PlanError")
}

// evaluateError is evaluate for operands that matter only if they are errors.
func (s *pathSearch) evaluateError(e ast.Expr, p *path) value {
	if !isError(s.typeOf(e)) {
		return value{}
	}
	return s.evaluate(e, p)
}

// compare returns the value of x op y. For an operator that is no comparison, it returns unknown or doubtful.
func compare(x value, op token.Token, y value) value {
	isEquality := op == token.EQL || op == token.NEQ
	isComparison := isEquality || op == token.LSS || op == token.LEQ || op == token.GTR || op == token.GEQ
	switch {
	case isComparison && x.kind == known && y.kind == known && x.constant.Kind() == y.constant.Kind():
		return boolValue(constant.Compare(x.constant, op, y.constant))
	case isEquality && x.kind >= empty && y.kind >= empty && (x.kind != otherError || y.kind != otherError):
		return boolValue((x.kind == y.kind) == (op == token.EQL))
	}
	return combine(x, y)
}

// combine returns the value of an operation that is not computed.
func combine(x, y value) value {
	if x.kind == unknown && (y.kind == unknown || y.kind == known || y.kind == empty) || y.kind == unknown && (x.kind == known || x.kind == empty) {
		return value{kind: unknown}
	}
	return value{kind: doubtful}
}
