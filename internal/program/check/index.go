package check

import (
	"go/ast"
	"go/token"
	"go/types"
	"iter"
	"slices"
	"strings"
)

// index answers questions about a program's source. It ignores the order of assignments, and
// treats a field as one variable for all values of its struct.
type index struct {
	callsCAnywhere map[*types.Package]bool // the packages that the setting lists

	*program
	bodies map[types.Object]*ast.BlockStmt // of the functions outside the standard library

	// These cover the user's own packages only: a library's variables would mix all its callers.
	// Only libraryStarts adds to them from other modules. For copies they cover all modules.
	parents   map[ast.Node]ast.Node
	values    map[*types.Var][]ast.Expr // what is assigned to a variable or field, or passed for it
	writes    map[*types.Var][]ast.Node // the statements that change it
	calls     map[types.Object][]*ast.CallExpr
	finalized map[*types.Var]bool // passed to runtime.SetFinalizer or AddCleanup
	starts    []start
}

// start is a go statement, or a call such as WaitGroup.Go.
type start struct {
	node     ast.Node
	function ast.Expr
	args     []ast.Expr
	body     *ast.BlockStmt // nil unless the function is known and in the user's own packages
}

func newIndex(p *program, covers func(*sourcePackage) bool) *index {
	x := &index{
		program: p, bodies: map[types.Object]*ast.BlockStmt{}, parents: map[ast.Node]ast.Node{},
		values: map[*types.Var][]ast.Expr{}, writes: map[*types.Var][]ast.Node{},
		calls: map[types.Object][]*ast.CallExpr{}, finalized: map[*types.Var]bool{},
	}
	for _, pkg := range p.packages {
		for _, file := range pkg.files {
			ast.PreorderStack(file, nil, func(node ast.Node, stack []ast.Node) bool {
				if decl, ok := node.(*ast.FuncDecl); ok {
					x.bodies[p.info.Defs[decl.Name]] = decl.Body
				}
				if node != file && covers(pkg) {
					x.parents[node] = stack[len(stack)-1]
					x.record(node)
				}
				return node == file || covers(pkg)
			})
		}
	}

	// A variable that lets tests replace the clock is the function of package time.
	for v, values := range x.values {
		if name := fullName(x.object(values[0])); len(values) == 1 && slices.Contains([]string{"time.AfterFunc", "time.After", "time.Sleep"}, name) {
			x.fullNames[v] = name
		}
	}

	for i, s := range x.starts {
		if body := x.bodyOf(s.function); x.parents[body] != nil {
			x.starts[i].body = body
		}
	}
	return x
}

func (x *index) record(node ast.Node) {
	for _, target := range x.targets(node) {
		if v := x.changedVariable(target); v != nil {
			x.writes[v] = append(x.writes[v], node)
		}
	}
	if s, ok := x.asStart(node); ok {
		x.starts = append(x.starts, s)
	}
	for v, value := range x.assignedValues(node) {
		x.recordValue(v, value)
	}

	switch node := node.(type) {
	case *ast.CompositeLit:
		for field, value := range x.fieldValues(node) {
			x.recordValue(field, value)
		}
	case *ast.CallExpr:
		x.recordCall(node)
	}
}

// assignedValues yields the targets of an assignment or declaration, with their values. A target
// that is no variable or field is nil.
func (x *index) assignedValues(node ast.Node) iter.Seq2[*types.Var, ast.Expr] {
	var targets, values []ast.Expr
	switch node := node.(type) {
	case *ast.AssignStmt:
		targets, values = node.Lhs, node.Rhs
	case *ast.ValueSpec:
		for _, name := range node.Names {
			targets = append(targets, name)
		}
		values = node.Values
	}

	return func(yield func(*types.Var, ast.Expr) bool) {
		for i, target := range targets {
			if len(values) == 0 || !yield(x.variable(target), values[min(i, len(values)-1)]) {
				return
			}
		}
	}
}

func (x *index) recordValue(v *types.Var, value ast.Expr) {
	if v != nil && !x.isStandard(v) {
		x.values[v.Origin()] = append(x.values[v.Origin()], value)
	}
}

// fieldValues yields the fields that a literal sets, if it is a struct, with their values.
func (x *index) fieldValues(literal *ast.CompositeLit) iter.Seq2[*types.Var, ast.Expr] {
	return func(yield func(*types.Var, ast.Expr) bool) {
		fields, ok := pointee(x.typeOf(literal)).Underlying().(*types.Struct)
		if !ok {
			return
		}
		for i, value := range literal.Elts {
			var field *types.Var
			if pair, ok := value.(*ast.KeyValueExpr); ok {
				field, value = x.variable(pair.Key), pair.Value
			} else if i < fields.NumFields() {
				field = fields.Field(i)
			}
			if field != nil && !yield(field, value) {
				return
			}
		}
	}
}

func (x *index) recordCall(call *ast.CallExpr) {
	callee := x.object(call.Fun)
	if callee == nil {
		return
	}
	x.calls[callee] = append(x.calls[callee], call)

	if function, ok := callee.(*types.Func); ok {
		params := function.Signature().Params()
		for i := range min(params.Len(), len(call.Args)) {
			x.recordValue(params.At(i), call.Args[i])
		}
	}
	if x.isCall(call, "runtime.SetFinalizer", "runtime.AddCleanup") && len(call.Args) >= 2 && !x.info.Types[call.Args[1]].IsNil() {
		x.finalized[x.changedVariable(call.Args[0])] = true
	}
}

// groupStarters are the methods whose calls count as go statements.
var groupStarters = []string{"sync.(*WaitGroup).Go", "golang.org/x/sync/errgroup.(*Group).Go", "golang.org/x/sync/errgroup.(*Group).TryGo"}

func (x *index) asStart(node ast.Node) (start, bool) {
	switch node := node.(type) {
	case *ast.GoStmt:
		return start{node: node, function: node.Call.Fun, args: node.Call.Args}, true
	case *ast.CallExpr:
		if len(node.Args) > 0 && x.isCall(node, groupStarters...) {
			return start{node: node, function: node.Args[len(node.Args)-1]}, true
		}
	}
	return start{}, false
}

// typeOf returns the type of e, which is invalid but not nil where cgo hides it.
func (x *index) typeOf(e ast.Expr) types.Type {
	if t := x.info.TypeOf(e); t != nil {
		return t
	}
	return types.Typ[types.Invalid]
}

// object returns what a name or selector refers to, in its generic form, or nil.
func (x *index) object(node ast.Node) types.Object {
	switch node := node.(type) {
	case *ast.ParenExpr:
		return x.object(node.X)
	case *ast.SelectorExpr:
		return x.object(node.Sel)
	case *ast.IndexListExpr:
		return x.object(node.X)
	case *ast.IndexExpr:
		if function, ok := x.object(node.X).(*types.Func); ok {
			return function
		}
	case *ast.Ident:
		switch object := x.info.ObjectOf(node).(type) {
		case *types.Func:
			return object.Origin()
		case *types.Var:
			return object.Origin()
		default:
			return object
		}
	}
	return nil
}

// variable returns the variable or field that node names, or nil.
func (x *index) variable(node ast.Node) *types.Var {
	v, _ := x.object(node).(*types.Var)
	return v
}

// changedVariable returns the last variable or field in a path: b for a.b[i].
func (x *index) changedVariable(e ast.Expr) *types.Var {
	for ; e != nil; e = operand(e) {
		if v := x.variable(e); v != nil {
			return v
		}
	}
	return nil
}

// rootVariable returns the variable at which a path begins: a for a.b[i].
func (x *index) rootVariable(e ast.Expr) *types.Var {
	for ; e != nil; e = operand(e) {
		if v := x.variable(e); v != nil && !v.IsField() {
			return v
		}
	}
	return nil
}

// operand returns a path without its last step, or nil.
func operand(e ast.Expr) ast.Expr {
	switch e := e.(type) {
	case *ast.ParenExpr:
		return e.X
	case *ast.SelectorExpr:
		return e.X
	case *ast.IndexExpr:
		return e.X
	case *ast.SliceExpr:
		return e.X
	case *ast.StarExpr:
		return e.X
	case *ast.TypeAssertExpr:
		return e.X
	case *ast.UnaryExpr:
		if e.Op == token.AND {
			return e.X
		}
	}
	return nil
}

// bodyOf returns the body of a literal, a declared function, or a variable that is only ever one
// literal. Otherwise it returns nil.
func (x *index) bodyOf(function ast.Expr) *ast.BlockStmt {
	if values := x.values[x.variable(function)]; len(values) == 1 {
		function = values[0]
	}
	if literal, ok := ast.Unparen(function).(*ast.FuncLit); ok {
		return literal.Body
	}
	return x.bodies[x.object(function)]
}

// calleeName returns the full name of what node calls, or "".
func (x *index) calleeName(node ast.Node) string {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return ""
	}

	callee := x.object(call.Fun)
	name, ok := x.fullNames[callee]
	if !ok {
		name = fullName(callee)
		x.fullNames[callee] = name
	}
	return name
}

// isCall reports whether node calls one of the named functions.
func (x *index) isCall(node ast.Node, names ...string) bool {
	return slices.Contains(names, x.calleeName(node))
}

// fullName names an object as a stack trace does: "net/http.Get", "main.(*Pool).run", "len". Local
// variables and fields have no such name.
func fullName(object types.Object) string {
	if object == nil {
		return ""
	}
	if object.Pkg() == nil {
		return object.Name()
	}

	prefix := packageName(object.Pkg()) + "."
	if function, ok := object.(*types.Func); ok && function.Signature().Recv() != nil {
		receiver := function.Signature().Recv().Type()
		if named, ok := pointee(receiver).(*types.Named); ok && is[*types.Pointer](receiver) {
			prefix += "(*" + named.Obj().Name() + ")."
		} else if ok {
			prefix += named.Obj().Name() + "."
		}
	}
	if v, ok := object.(*types.Var); ok && v.Kind() != types.PackageVar {
		return ""
	}
	return prefix + object.Name()
}

func packageName(pkg *types.Package) string {
	if pkg.Name() == "main" {
		return "main"
	}
	return pkg.Path()
}

// pointee returns what t points to, or t if it is no pointer.
func pointee(t types.Type) types.Type {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	return types.Unalias(t)
}

// enclosing yields the nodes around node, innermost first, up to the body of its function.
func (x *index) enclosing(node ast.Node) iter.Seq[ast.Node] {
	return func(yield func(ast.Node) bool) {
		for n := x.parents[node]; n != nil && !isFunction(n); n = x.parents[n] {
			if !yield(n) {
				return
			}
		}
	}
}

// enclosingBody returns the body of the innermost function around node, or else its file.
func (x *index) enclosingBody(node ast.Node) ast.Node {
	for n := range x.enclosing(node) {
		node = n
	}
	return node
}

// enclosingLoop returns the innermost loop around node within its function, or nil.
func (x *index) enclosingLoop(node ast.Node) ast.Node {
	for n := range x.enclosing(node) {
		if is[*ast.ForStmt](n) || is[*ast.RangeStmt](n) {
			return n
		}
	}
	return nil
}

// declaration returns the declared function or package variable that node is part of.
func (x *index) declaration(node ast.Node) (declared types.Object) {
	for ; node != nil; node = x.parents[node] {
		switch node := node.(type) {
		case *ast.FuncDecl:
			declared = x.object(node.Name)
		case *ast.ValueSpec:
			declared = x.object(node.Names[0])
		case *ast.TypeSpec:
			declared = x.object(node.Name)
		}
	}
	return declared
}

// following returns the statements that run after node in its function, up to the first jump and
// without further rounds of loops.
func (x *index) following(node ast.Node) (after []ast.Stmt) {
	for n := range x.enclosing(node) {
		var list []ast.Stmt
		switch n := n.(type) {
		case *ast.BlockStmt:
			list = n.List
		case *ast.CaseClause:
			list = n.Body
		case *ast.CommClause:
			list = n.Body
		}

		for _, statement := range list {
			if statement.Pos() < node.End() || is[*ast.CaseClause](statement) || is[*ast.CommClause](statement) {
				continue
			}
			after = append(after, statement)
			if isJump(statement) {
				return after
			}
		}
	}
	return after
}

func (x *index) line(node ast.Node) int { return x.fset.Position(node.Pos()).Line }

func is[T any](v any) bool {
	_, ok := v.(T)
	return ok
}

func isFunction(node ast.Node) bool { return is[*ast.FuncLit](node) || is[*ast.FuncDecl](node) }
func isJump(node ast.Node) bool     { return is[*ast.ReturnStmt](node) || is[*ast.BranchStmt](node) }

func contains(outer, inner ast.Node) bool {
	return outer.Pos() <= inner.Pos() && inner.End() <= outer.End()
}

// declaredIn reports whether the declaration of v lies within node.
func declaredIn(v *types.Var, node ast.Node) bool {
	return node.Pos() <= v.Pos() && v.Pos() < node.End()
}

func hasPrefix(name string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
