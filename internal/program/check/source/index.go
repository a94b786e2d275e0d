package source

import (
	"go/ast"
	"go/token"
	"go/types"
	"iter"
	"slices"
	"strings"
)

// Index answers questions about a program's source. It ignores the order of assignments, and
// treats a field as one variable for all values of its struct.
type Index struct {
	CallsCAnywhere map[*types.Package]bool // the packages that the setting lists

	*Program
	Bodies map[types.Object]*ast.BlockStmt // of the functions outside the standard library

	// These cover the user's own packages only: a library's variables would mix all its callers.
	// Only libraryStarts adds to them from other modules. For copies they cover all modules.
	Parents   map[ast.Node]ast.Node
	Values    map[*types.Var][]ast.Expr // what is assigned to a variable or field, or passed for it
	Writes    map[*types.Var][]ast.Node // the statements that change it
	Calls     map[types.Object][]*ast.CallExpr
	finalized map[*types.Var]bool // passed to runtime.SetFinalizer or AddCleanup
	Starts    []Start
}

// Start is a go statement, or a call such as WaitGroup.Go.
type Start struct {
	Node     ast.Node
	Function ast.Expr
	Args     []ast.Expr
	Body     *ast.BlockStmt // nil unless the function is known and in the user's own packages
}

// NewIndex indexes the packages that covers accepts. Of the others it notes only the bodies of functions.
func NewIndex(p *Program, covers func(*Package) bool) *Index {
	x := &Index{
		Program: p, Bodies: map[types.Object]*ast.BlockStmt{}, Parents: map[ast.Node]ast.Node{},
		Values: map[*types.Var][]ast.Expr{}, Writes: map[*types.Var][]ast.Node{},
		Calls: map[types.Object][]*ast.CallExpr{}, finalized: map[*types.Var]bool{},
	}
	for _, pkg := range p.Packages {
		for _, file := range pkg.Files {
			ast.PreorderStack(file, nil, func(node ast.Node, stack []ast.Node) bool {
				if decl, ok := node.(*ast.FuncDecl); ok {
					x.Bodies[p.Info.Defs[decl.Name]] = decl.Body
				}
				if node != file && covers(pkg) {
					x.Parents[node] = stack[len(stack)-1]
					x.record(node)
				}
				return node == file || covers(pkg)
			})
		}
	}

	// A variable that lets tests replace the clock is the function of package time.
	for v, values := range x.Values {
		if name := FullName(x.Object(values[0])); len(values) == 1 && slices.Contains([]string{"time.AfterFunc", "time.After", "time.Sleep"}, name) {
			x.fullNames[v] = name
		}
	}

	for i, s := range x.Starts {
		if body := x.bodyOf(s.Function); x.Parents[body] != nil {
			x.Starts[i].Body = body
		}
	}
	return x
}

func (x *Index) record(node ast.Node) {
	for _, target := range x.Targets(node) {
		if v := x.ChangedVariable(target); v != nil {
			x.Writes[v] = append(x.Writes[v], node)
		}
	}
	if s, ok := x.AsStart(node); ok {
		x.Starts = append(x.Starts, s)
	}
	for v, value := range x.AssignedValues(node) {
		x.RecordValue(v, value)
	}

	switch node := node.(type) {
	case *ast.CompositeLit:
		for field, value := range x.FieldValues(node) {
			x.RecordValue(field, value)
		}
	case *ast.CallExpr:
		x.recordCall(node)
	}
}

// AssignedValues yields the targets of an assignment or declaration, with their values. A target
// that is no variable or field is nil.
func (x *Index) AssignedValues(node ast.Node) iter.Seq2[*types.Var, ast.Expr] {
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
			if len(values) == 0 || !yield(x.Variable(target), values[min(i, len(values)-1)]) {
				return
			}
		}
	}
}

// RecordValue notes that a variable or field may get a value.
func (x *Index) RecordValue(v *types.Var, value ast.Expr) {
	if v != nil && !x.IsStandard(v) {
		x.Values[v.Origin()] = append(x.Values[v.Origin()], value)
	}
}

// FieldValues yields the fields that a literal sets, if it is a struct, with their values.
func (x *Index) FieldValues(literal *ast.CompositeLit) iter.Seq2[*types.Var, ast.Expr] {
	return func(yield func(*types.Var, ast.Expr) bool) {
		fields, ok := Pointee(x.TypeOf(literal)).Underlying().(*types.Struct)
		if !ok {
			return
		}
		for i, value := range literal.Elts {
			var field *types.Var
			if pair, ok := value.(*ast.KeyValueExpr); ok {
				field, value = x.Variable(pair.Key), pair.Value
			} else if i < fields.NumFields() {
				field = fields.Field(i)
			}
			if field != nil && !yield(field, value) {
				return
			}
		}
	}
}

func (x *Index) recordCall(call *ast.CallExpr) {
	callee := x.Object(call.Fun)
	if callee == nil {
		return
	}
	x.Calls[callee] = append(x.Calls[callee], call)

	if function, ok := callee.(*types.Func); ok {
		params := function.Signature().Params()
		for i := range min(params.Len(), len(call.Args)) {
			x.RecordValue(params.At(i), call.Args[i])
		}
	}
	if x.IsCall(call, "runtime.SetFinalizer", "runtime.AddCleanup") && len(call.Args) >= 2 && !x.Info.Types[call.Args[1]].IsNil() {
		x.finalized[x.ChangedVariable(call.Args[0])] = true
	}
}

// GroupStarters are the methods whose calls count as go statements.
var GroupStarters = []string{"sync.(*WaitGroup).Go", "golang.org/x/sync/errgroup.(*Group).Go", "golang.org/x/sync/errgroup.(*Group).TryGo"}

// AsStart reports whether node starts a goroutine, and describes the start.
func (x *Index) AsStart(node ast.Node) (Start, bool) {
	switch node := node.(type) {
	case *ast.GoStmt:
		return Start{Node: node, Function: node.Call.Fun, Args: node.Call.Args}, true
	case *ast.CallExpr:
		if len(node.Args) > 0 && x.IsCall(node, GroupStarters...) {
			return Start{Node: node, Function: node.Args[len(node.Args)-1]}, true
		}
	}
	return Start{}, false
}

// TypeOf returns the type of e, which is invalid but not nil where cgo hides it.
func (x *Index) TypeOf(e ast.Expr) types.Type {
	if t := x.Info.TypeOf(e); t != nil {
		return t
	}
	return types.Typ[types.Invalid]
}

// Object returns what a name or selector refers to, in its generic form, or nil.
func (x *Index) Object(node ast.Node) types.Object {
	switch node := node.(type) {
	case *ast.ParenExpr:
		return x.Object(node.X)
	case *ast.SelectorExpr:
		return x.Object(node.Sel)
	case *ast.IndexListExpr:
		return x.Object(node.X)
	case *ast.IndexExpr:
		if function, ok := x.Object(node.X).(*types.Func); ok {
			return function
		}
	case *ast.Ident:
		switch object := x.Info.ObjectOf(node).(type) {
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

// Variable returns the variable or field that node names, or nil.
func (x *Index) Variable(node ast.Node) *types.Var {
	v, _ := x.Object(node).(*types.Var)
	return v
}

// ChangedVariable returns the last variable or field in a path: b for a.b[i].
func (x *Index) ChangedVariable(e ast.Expr) *types.Var {
	for ; e != nil; e = Operand(e) {
		if v := x.Variable(e); v != nil {
			return v
		}
	}
	return nil
}

// RootVariable returns the variable at which a path begins: a for a.b[i].
func (x *Index) RootVariable(e ast.Expr) *types.Var {
	for ; e != nil; e = Operand(e) {
		if v := x.Variable(e); v != nil && !v.IsField() {
			return v
		}
	}
	return nil
}

// Operand returns a path without its last step, or nil.
func Operand(e ast.Expr) ast.Expr {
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
func (x *Index) bodyOf(function ast.Expr) *ast.BlockStmt {
	if values := x.Values[x.Variable(function)]; len(values) == 1 {
		function = values[0]
	}
	if literal, ok := ast.Unparen(function).(*ast.FuncLit); ok {
		return literal.Body
	}
	return x.Bodies[x.Object(function)]
}

// CalleeName returns the full name of what node calls, or "".
func (x *Index) CalleeName(node ast.Node) string {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return ""
	}

	callee := x.Object(call.Fun)
	name, ok := x.fullNames[callee]
	if !ok {
		name = FullName(callee)
		x.fullNames[callee] = name
	}
	return name
}

// IsCall reports whether node calls one of the named functions.
func (x *Index) IsCall(node ast.Node, names ...string) bool {
	return slices.Contains(names, x.CalleeName(node))
}

// FullName names an object as a stack trace does: "net/http.Get", "main.(*Pool).run", "len". Local
// variables and fields have no such name.
func FullName(object types.Object) string {
	if object == nil {
		return ""
	}
	if object.Pkg() == nil {
		return object.Name()
	}

	prefix := PackageName(object.Pkg()) + "."
	if function, ok := object.(*types.Func); ok && function.Signature().Recv() != nil {
		receiver := function.Signature().Recv().Type()
		if named, ok := Pointee(receiver).(*types.Named); ok && Is[*types.Pointer](receiver) {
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

// PackageName names a package as a stack trace does: by its path, or as main.
func PackageName(pkg *types.Package) string {
	if pkg.Name() == "main" {
		return "main"
	}
	return pkg.Path()
}

// Pointee returns what t points to, or t if it is no pointer.
func Pointee(t types.Type) types.Type {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	return types.Unalias(t)
}

// Enclosing yields the nodes around node, innermost first, up to the body of its function.
func (x *Index) Enclosing(node ast.Node) iter.Seq[ast.Node] {
	return func(yield func(ast.Node) bool) {
		for n := x.Parents[node]; n != nil && !IsFunction(n); n = x.Parents[n] {
			if !yield(n) {
				return
			}
		}
	}
}

// EnclosingBody returns the body of the innermost function around node, or else its file.
func (x *Index) EnclosingBody(node ast.Node) ast.Node {
	for n := range x.Enclosing(node) {
		node = n
	}
	return node
}

// EnclosingLoop returns the innermost loop around node within its function, or nil.
func (x *Index) EnclosingLoop(node ast.Node) ast.Node {
	for n := range x.Enclosing(node) {
		if Is[*ast.ForStmt](n) || Is[*ast.RangeStmt](n) {
			return n
		}
	}
	return nil
}

// Declaration returns the declared function or package variable that node is part of.
func (x *Index) Declaration(node ast.Node) (declared types.Object) {
	for ; node != nil; node = x.Parents[node] {
		switch node := node.(type) {
		case *ast.FuncDecl:
			declared = x.Object(node.Name)
		case *ast.ValueSpec:
			declared = x.Object(node.Names[0])
		case *ast.TypeSpec:
			declared = x.Object(node.Name)
		}
	}
	return declared
}

// Following returns the statements that run after node in its function, up to the first jump and
// without further rounds of loops.
func (x *Index) Following(node ast.Node) (after []ast.Stmt) {
	for n := range x.Enclosing(node) {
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
			if statement.Pos() < node.End() || Is[*ast.CaseClause](statement) || Is[*ast.CommClause](statement) {
				continue
			}
			after = append(after, statement)
			if IsJump(statement) {
				return after
			}
		}
	}
	return after
}

// Line returns the line at which node begins.
func (x *Index) Line(node ast.Node) int { return x.Fset.Position(node.Pos()).Line }

// Is reports whether v has the type T.
func Is[T any](v any) bool {
	_, ok := v.(T)
	return ok
}

// IsFunction reports whether node is a function literal or a declaration of a function.
func IsFunction(node ast.Node) bool { return Is[*ast.FuncLit](node) || Is[*ast.FuncDecl](node) }

// IsJump reports whether node is a return, break, continue, goto or fallthrough.
func IsJump(node ast.Node) bool { return Is[*ast.ReturnStmt](node) || Is[*ast.BranchStmt](node) }

// Contains reports whether inner lies within outer.
func Contains(outer, inner ast.Node) bool {
	return outer.Pos() <= inner.Pos() && inner.End() <= outer.End()
}

// DeclaredIn reports whether the declaration of v lies within node.
func DeclaredIn(v *types.Var, node ast.Node) bool {
	return node.Pos() <= v.Pos() && v.Pos() < node.End()
}

// HasPrefix reports whether name begins with one of the prefixes.
func HasPrefix(name string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// KeeperOf returns the variable or field that the statement or literal around a value puts the value into, or nil.
func (x *Index) KeeperOf(value ast.Expr) (keeper *types.Var) {
	switch parent := x.Parents[value].(type) {
	case *ast.KeyValueExpr, *ast.CompositeLit:
		literal, ok := parent.(*ast.CompositeLit)
		if !ok {
			literal = x.Parents[parent].(*ast.CompositeLit)
		}
		for field, e := range x.FieldValues(literal) {
			if e == value {
				keeper = field.Origin()
			}
		}
	case *ast.IndexExpr:
		if parent.Index == value && slices.Contains(x.Targets(x.Parents[parent]), ast.Expr(parent)) {
			keeper = x.ChangedVariable(parent.X)
		}
	case *ast.AssignStmt:
		if i := slices.Index(parent.Rhs, value); i >= 0 {
			keeper = x.ChangedVariable(parent.Lhs[i])
		}
	case *ast.CallExpr:
		if x.IsCall(parent, "append") {
			keeper = x.ChangedVariable(parent.Args[0])
		} else if HasPrefix(x.CalleeName(parent), "sync.(*Map).") && ChangesAtomically(x.CalleeName(parent)) {
			keeper = x.ReceiverOf(parent)
		}
	}
	return keeper
}

// IsLocal reports whether v is a parameter or a variable of a function.
func IsLocal(v *types.Var) bool { return v != nil && !v.IsField() && v.Kind() != types.PackageVar }

// ReceiverOf returns the variable or field whose method is called, or nil.
func (x *Index) ReceiverOf(call *ast.CallExpr) *types.Var {
	selector, ok := ast.Unparen(call.Fun).(*ast.SelectorExpr)
	if !ok {
		return nil
	}
	if field := x.Promoter(selector); field != nil {
		return field
	}
	return x.ChangedVariable(selector.X)
}

// Promoter returns the embedded field whose method a selector means, or nil.
func (x *Index) Promoter(selector *ast.SelectorExpr) *types.Var {
	method, ok := x.Object(selector).(*types.Func)
	if !ok || method.Signature().Recv() == nil {
		return nil
	}
	_, path, _ := types.LookupFieldOrMethod(x.TypeOf(selector.X), true, method.Pkg(), method.Name())
	return EmbeddedField(x.TypeOf(selector.X), path)
}
