package determinism

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// A callee is a function that an expression may hold. One of lit, fn and param is set.
type callee struct {
	lit   *ast.FuncLit
	fn    *types.Func
	param *types.Var // whatever the caller has passed

	isResult bool     // it is not fn, but the function that fn returns
	name     ast.Expr // the expression that names it
}

// A tracer follows an expression back through the assignments of a package, in whatever order they happen.
type tracer struct {
	*checker
	seen  map[any]bool
	found []callee

	// wantsAll includes the fields that have several values, and interfaces with several implementations.
	// That is right for handlers, but would blame a call for a value that only another struct has.
	wantsAll bool
}

// callees returns the functions that a call of e is known to reach.
func (c *checker) callees(e ast.Expr) []callee {
	if !holdsFunc(c.typeOf(e)) {
		return nil
	}
	t := &tracer{checker: c, seen: map[any]bool{}}
	t.trace(e)
	return t.found
}

// allCallees returns all functions that e may hold.
func (c *checker) allCallees(e ast.Expr) []callee {
	t := &tracer{checker: c, seen: map[any]bool{}, wantsAll: true}
	t.trace(e)
	return t.found
}

func (t *tracer) trace(e ast.Expr) {
	if t.seen[e] {
		return
	}
	t.seen[e] = true

	if fn := t.function(e); fn != nil {
		t.found = append(t.found, callee{fn: t.implementation(fn, e), name: e})
		return
	}

	switch e := ast.Unparen(e).(type) {
	case *ast.FuncLit:
		t.found = append(t.found, callee{lit: e, name: e})
	case *ast.IndexExpr:
		t.trace(e.X)
	case *ast.CompositeLit:
		for _, element := range e.Elts {
			t.trace(element)
		}
	case *ast.KeyValueExpr:
		t.trace(e.Value)
	case *ast.CallExpr:
		t.traceResult(e)
	case *ast.Ident, *ast.SelectorExpr:
		t.traceVariable(t.variable(e), e)
	}
}

func (t *tracer) traceVariable(v *types.Var, name ast.Expr) {
	if v == nil || !holdsFunc(v.Type()) {
		return
	}
	if v.Kind() == types.ParamVar {
		t.found = append(t.found, callee{param: v, name: name})
	}

	values := t.values[v]
	if !isLocal(v) && !t.wantsAll {
		// Tests replace such variables with fakes, which say nothing about the program.
		values = slices.DeleteFunc(slices.Clone(values), func(e ast.Expr) bool { return t.isInTest(e.Pos()) && !t.isInTest(v.Pos()) })
		if len(values) > 1 && (is[*types.Signature](v.Type().Underlying()) || v.Pkg() != t.pass.Pkg) {
			return
		}
	}
	for _, value := range values {
		t.trace(value)
	}
}

// traceResult follows a function that a call returns. It assumes that this wraps the functions among the arguments.
func (t *tracer) traceResult(call *ast.CallExpr) {
	if matches(t.calleeName(call), runsOnce) {
		return
	}

	fn := t.function(call.Fun)
	if decl := t.decls[fn]; decl != nil {
		first := len(t.found)
		for _, result := range t.results(decl) {
			t.trace(result)
		}

		// The arguments of this call stand for the parameters, not those of all calls.
		own := slices.DeleteFunc(t.found[first:], func(to callee) bool { return to.param != nil && contains(decl, to.param.Pos()) })
		t.found = t.found[:first+len(own)]
	} else if fn != nil {
		t.found = append(t.found, callee{fn: fn, isResult: true, name: call})
	}

	for _, arg := range call.Args {
		if holdsFunc(t.typeOf(arg)) {
			t.trace(arg)
		}
	}
}

// implementation returns the method that a call of an interface's method reaches, if the program has only one
// that this package can see. Otherwise it returns fn.
func (t *tracer) implementation(fn *types.Func, name ast.Expr) *types.Func {
	receiver := fn.Signature().Recv()
	if receiver == nil || fn.Pkg() == nil || !t.isInModule(fn.Pkg()) {
		return fn
	}
	wanted, ok := receiver.Type().Underlying().(*types.Interface)
	if !ok || t.isInstrumentType(receiver.Type()) {
		return fn
	}

	var methods []*types.Func
	for _, pkg := range append([]*types.Package{t.pass.Pkg}, t.pass.Pkg.Imports()...) {
		if !t.isInModule(pkg) {
			continue
		}
		for _, member := range pkg.Scope().Names() {
			named, ok := pkg.Scope().Lookup(member).Type().(*types.Named)
			if !ok || types.IsInterface(named) || named.TypeParams() != nil || t.isInTest(named.Obj().Pos()) || !types.Implements(types.NewPointer(named), wanted) {
				continue
			}
			found, _, _ := types.LookupFieldOrMethod(named, true, fn.Pkg(), fn.Name())
			if method, ok := found.(*types.Func); ok && method != fn && !slices.Contains(methods, method.Origin()) {
				methods = append(methods, method.Origin())
			}
		}
	}

	if len(methods) == 1 {
		return methods[0]
	}
	if t.wantsAll {
		for _, method := range methods {
			t.found = append(t.found, callee{fn: method, name: name})
		}
	}
	return fn
}

// isInModule reports whether pkg belongs to the module of the analyzed package.
func (c *checker) isInModule(pkg *types.Package) bool {
	module := c.pass.Module
	return pkg == c.pass.Pkg || module != nil && module.Path != "" && strings.HasPrefix(pkg.Path()+"/", module.Path+"/") && !IsLibrary(pkg.Path())
}

func (c *checker) isInTest(pos token.Pos) bool {
	return strings.HasSuffix(c.pass.Fset.Position(pos).Filename, "_test.go")
}

// source returns the function of this package that a callee is, or nil.
func (c *checker) source(to callee) ast.Node {
	if to.lit != nil {
		return to.lit
	}
	if decl := c.decls[to.fn]; decl != nil {
		return decl
	}
	return nil
}
