package determinism

import (
	"go/ast"
	"go/token"
	"go/types"
	"iter"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// An index answers questions about the source of one package.
type index struct {
	info *types.Info

	parents map[ast.Node]ast.Node
	funcs   []*ast.FuncDecl // those with a body, in the order of the source
	decls   map[*types.Func]*ast.FuncDecl
	calls   []*ast.CallExpr
	uses    map[*types.Var][]*ast.Ident
	values  map[*types.Var][]ast.Expr // all that is assigned to a variable or field, or to an element of it
}

func newIndex(pass *analysis.Pass) *index {
	x := &index{
		info: pass.TypesInfo, parents: map[ast.Node]ast.Node{}, decls: map[*types.Func]*ast.FuncDecl{},
		uses: map[*types.Var][]*ast.Ident{}, values: map[*types.Var][]ast.Expr{},
	}
	for _, file := range pass.Files {
		ast.PreorderStack(file, nil, func(n ast.Node, stack []ast.Node) bool {
			if len(stack) > 0 {
				x.parents[n] = stack[len(stack)-1]
			}
			x.add(n)
			return true
		})
	}
	return x
}

func (x *index) add(n ast.Node) {
	switch n := n.(type) {
	case *ast.FuncDecl:
		if fn, ok := x.info.Defs[n.Name].(*types.Func); ok && n.Body != nil {
			x.funcs, x.decls[fn] = append(x.funcs, n), n
		}
	case *ast.CallExpr:
		x.calls = append(x.calls, n)
	case *ast.Ident:
		if v, ok := x.info.Uses[n].(*types.Var); ok {
			x.uses[v.Origin()] = append(x.uses[v.Origin()], n)
		}
	case *ast.RangeStmt:
		x.addValue(x.variable(n.Value), n.X)
	case *ast.CompositeLit:
		for field, value := range x.fields(n) {
			x.addValue(field, value)
		}
	case *ast.AssignStmt, *ast.ValueSpec:
		for target, value := range assignments(n) {
			x.addValue(x.holder(target), value)
		}
	}
}

func (x *index) addValue(v *types.Var, value ast.Expr) {
	if v != nil {
		x.values[v] = append(x.values[v], value)
	}
}

// assignments yields the targets of an assignment or declaration, each with the expression that gives its value.
func assignments(n ast.Node) iter.Seq2[ast.Expr, ast.Expr] {
	var targets, values []ast.Expr
	switch n := n.(type) {
	case *ast.AssignStmt:
		targets, values = n.Lhs, n.Rhs
	case *ast.ValueSpec:
		values = n.Values
		for _, name := range n.Names {
			targets = append(targets, name)
		}
	}

	return func(yield func(ast.Expr, ast.Expr) bool) {
		for i, target := range targets {
			if len(values) == 0 || !yield(target, values[min(i, len(values)-1)]) {
				return
			}
		}
	}
}

// fields yields the fields that the literal of a struct sets.
func (x *index) fields(lit *ast.CompositeLit) iter.Seq2[*types.Var, ast.Expr] {
	return func(yield func(*types.Var, ast.Expr) bool) {
		fields, ok := pointee(x.typeOf(lit)).Underlying().(*types.Struct)
		if !ok {
			return
		}
		for i, value := range lit.Elts {
			field := fields.Field(i).Origin()
			if pair, ok := value.(*ast.KeyValueExpr); ok {
				field, value = x.variable(pair.Key), pair.Value
			}
			if field != nil && !yield(field, value) {
				return
			}
		}
	}
}

// object returns what a name or a selector denotes, or nil.
func (x *index) object(e ast.Expr) types.Object {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return x.info.ObjectOf(e)
	case *ast.SelectorExpr:
		return x.info.Uses[e.Sel]
	}
	return nil
}

// variable returns the variable or field that e names, or nil.
func (x *index) variable(e ast.Expr) *types.Var {
	if v, ok := x.object(e).(*types.Var); ok {
		return v.Origin()
	}
	return nil
}

// holder is like variable, but also returns v for v[i] and *v.
func (x *index) holder(e ast.Expr) *types.Var {
	switch e := ast.Unparen(e).(type) {
	case *ast.IndexExpr:
		return x.holder(e.X)
	case *ast.StarExpr:
		return x.holder(e.X)
	}
	return x.variable(e)
}

// root returns the variable with which an expression such as v.field[i] begins, or nil.
func (x *index) root(e ast.Expr) *types.Var {
	switch e := ast.Unparen(e).(type) {
	case *ast.IndexExpr:
		return x.root(e.X)
	case *ast.SliceExpr:
		return x.root(e.X)
	case *ast.StarExpr:
		return x.root(e.X)
	case *ast.SelectorExpr:
		if !is[*types.PkgName](x.object(e.X)) {
			return x.root(e.X)
		}
	}
	return x.variable(e)
}

// function returns the declared function or method that e names, or nil.
func (x *index) function(e ast.Expr) *types.Func {
	switch e := ast.Unparen(e).(type) {
	case *ast.IndexExpr:
		return x.function(e.X)
	case *ast.IndexListExpr:
		return x.function(e.X)
	}
	if fn, ok := x.object(e).(*types.Func); ok {
		return fn.Origin()
	}
	return nil
}

// calleeName returns the fullName of what n calls, or the name of a built-in function. It returns "" for all else.
func (x *index) calleeName(n ast.Node) string {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return ""
	}
	if builtin, ok := x.object(call.Fun).(*types.Builtin); ok {
		return builtin.Name()
	}
	return fullName(x.function(call.Fun))
}

// typeOf never returns nil, which info does for the names of packages and in files with cgo.
func (x *index) typeOf(e ast.Expr) types.Type {
	if t := x.info.TypeOf(e); t != nil {
		return t
	}
	return types.Typ[types.Invalid]
}

// ancestors yields the nodes around n, from the inside out.
func (x *index) ancestors(n ast.Node) iter.Seq[ast.Node] {
	return func(yield func(ast.Node) bool) {
		for n = x.parents[n]; n != nil && yield(n); n = x.parents[n] {
		}
	}
}

// enclosingFunc returns the innermost function around n, or nil.
func (x *index) enclosingFunc(n ast.Node) ast.Node {
	for outer := range x.ancestors(n) {
		if bodyOf(outer) != nil {
			return outer
		}
	}
	return nil
}

// enclosingLoop returns the innermost loop that repeats n while v stays the same variable, or nil.
func (x *index) enclosingLoop(n ast.Node, v *types.Var) ast.Node {
	for outer := range x.ancestors(n) {
		if contains(outer, v.Pos()) {
			break
		}
		if loop, ok := outer.(*ast.RangeStmt); ok && !contains(loop.X, n.Pos()) || is[*ast.ForStmt](outer) {
			return outer
		}
	}
	return nil
}

// mentions reports whether n uses v.
func (x *index) mentions(n ast.Node, v *types.Var) bool {
	return slices.ContainsFunc(x.uses[v], func(use *ast.Ident) bool { return contains(n, use.Pos()) })
}

func (x *index) signature(fn ast.Node) *types.Signature {
	var t types.Type
	switch fn := fn.(type) {
	case *ast.FuncDecl:
		t = x.typeOf(fn.Name)
	case *ast.FuncLit:
		t = x.typeOf(fn)
	}
	if signature, ok := t.(*types.Signature); ok {
		return signature
	}
	return new(types.Signature)
}

// results returns the expressions that a function returns.
func (x *index) results(fn ast.Node) (results []ast.Expr) {
	for n := range ownNodes(bodyOf(fn)) {
		if ret, ok := n.(*ast.ReturnStmt); ok {
			results = append(results, ret.Results...)
		}
	}
	return results
}

// ownNodes yields the nodes below root, except those within function literals.
func ownNodes(root ast.Node) iter.Seq[ast.Node] {
	return func(yield func(ast.Node) bool) {
		more := true
		ast.Inspect(root, func(n ast.Node) bool {
			more = more && (n == nil || yield(n))
			return more && !is[*ast.FuncLit](n)
		})
	}
}

// bodyOf returns the body of a function, and nil for any other node.
func bodyOf(fn ast.Node) *ast.BlockStmt {
	switch fn := fn.(type) {
	case *ast.FuncDecl:
		return fn.Body
	case *ast.FuncLit:
		return fn.Body
	}
	return nil
}

// receiverOf returns x for a call x.f(), or nil.
func receiverOf(call *ast.CallExpr) ast.Expr {
	if selector, ok := ast.Unparen(call.Fun).(*ast.SelectorExpr); ok {
		return selector.X
	}
	return nil
}

// paramIndex returns the index of the parameter that takes argument i.
func paramIndex(signature *types.Signature, i int) int { return min(i, signature.Params().Len()-1) }

// fullName returns a name such as "net/http.Get" or "net/http.Client.Do", and "" for nil.
func fullName(fn *types.Func) string {
	if fn == nil || fn.Pkg() == nil {
		return ""
	}
	return fn.Pkg().Path() + "." + localName(fn)
}

// localName returns a name such as "Get" or "Client.Do".
func localName(fn *types.Func) string {
	if receiver := fn.Signature().Recv(); receiver != nil {
		if named, ok := pointee(receiver.Type()).(*types.Named); ok {
			return named.Obj().Name() + "." + fn.Name()
		}
	}
	return fn.Name()
}

// shortName returns a name such as "http.Get". The names of the library's root package have no prefix.
func shortName(fn *types.Func) string {
	if fn.Pkg() == nil || fn.Pkg().Path() == Library {
		return localName(fn)
	}
	return fn.Pkg().Name() + "." + localName(fn)
}

// typeName returns a name such as "net/http.Client" for a named type or a pointer to one, and otherwise "".
func typeName(t types.Type) string {
	if named, ok := pointee(t).(*types.Named); ok && named.Obj().Pkg() != nil {
		return named.Obj().Pkg().Path() + "." + named.Obj().Name()
	}
	return ""
}

// pointee returns T for both T and *T.
func pointee(t types.Type) types.Type {
	if pointer, ok := types.Unalias(t).(*types.Pointer); ok {
		t = pointer.Elem()
	}
	return types.Unalias(t)
}

// holdsFunc reports whether t is a function, or a collection of functions.
func holdsFunc(t types.Type) bool {
	if collection, ok := t.Underlying().(interface{ Elem() types.Type }); ok {
		t = collection.Elem()
	}
	return is[*types.Signature](t.Underlying())
}

func isError(t types.Type) bool { return types.Identical(t, types.Universe.Lookup("error").Type()) }

func isRun(t types.Type) bool { return typeName(t) == Library+".Run" }

// hasRun reports whether a function gets a Run: as its receiver, as a parameter, or in a field of one of these.
func hasRun(signature *types.Signature) bool {
	inputs := slices.Collect(signature.Params().Variables())
	if signature.Recv() != nil {
		inputs = append(inputs, signature.Recv())
	}

	return slices.ContainsFunc(inputs, func(input *types.Var) bool {
		fields, ok := pointee(input.Type()).Underlying().(*types.Struct)
		if !ok || isRun(input.Type()) {
			return ok
		}
		return slices.ContainsFunc(slices.Collect(fields.Fields()), func(f *types.Var) bool { return isRun(f.Type()) })
	})
}

func takesContext(signature *types.Signature) bool {
	return signature.Params().Len() > 0 && typeName(signature.Params().At(0).Type()) == "context.Context"
}

func isPackageVar(v *types.Var) bool {
	return v != nil && v.Pkg() != nil && v.Parent() == v.Pkg().Scope()
}

func isLocal(v *types.Var) bool { return v != nil && !v.IsField() && !isPackageVar(v) }

func contains(n ast.Node, pos token.Pos) bool { return n.Pos() <= pos && pos < n.End() }

func is[T any](v any) bool {
	_, ok := v.(T)
	return ok
}

// matches reports whether a name is in a list that is separated by spaces. An entry that ends with * is a prefix.
func matches(name, list string) bool {
	for entry := range strings.FieldsSeq(list) {
		if prefix, ok := strings.CutSuffix(entry, "*"); name == entry || ok && strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}
