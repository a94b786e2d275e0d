package check

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// A function is a declared function or a literal outside the standard library.
type function struct {
	body      *ast.BlockStmt
	signature *types.Signature
	object    *types.Func // nil for a literal
	callers   []*ast.CallExpr
}

// A cell is the set of functions and dynamic types that a variable or an expression may hold. Its
// members are *function and *types.Named; a pointer counts as what it points to. A map, slice or
// channel has one cell with its elements, and a field has one for all values of its struct.
type cell struct {
	members  []any
	has      map[any]bool
	watchers []func(member any)
}

// A callGraph knows what the calls of a program may call, also through variables and interfaces.
// It covers the code that main and the initialisation of packages lead to.
//
// Matching methods by their names would be shorter, but would let a server's start-up and its
// handlers call each other's Close, Write and options. Values that pass through the standard
// library or reflection are lost, and the rules are then silent.
type callGraph struct {
	*index
	functions []*function // in the order in which they were reached
	byBody    map[*ast.BlockStmt]*function
	callees   map[*ast.CallExpr][]*function
	cells     map[any]*cell     // by variable or expression
	idle      map[ast.Node]bool // code that is known not to run

	entries  []ast.Node // the declarations of package variables, and the bodies of init and main
	deferred []func()   // work that would otherwise recurse as deeply as the program is large
}

func newCallGraph(x *index, idle map[ast.Node]bool) *callGraph {
	g := &callGraph{index: x, idle: idle, byBody: map[*ast.BlockStmt]*function{}, callees: map[*ast.CallExpr][]*function{}, cells: map[any]*cell{}}
	for _, pkg := range x.packages {
		for _, file := range pkg.files {
			for _, decl := range file.Decls {
				g.addEntry(decl)
			}
		}
	}
	g.settle()
	return g
}

// settle follows all flows that have been added.
func (g *callGraph) settle() {
	for len(g.deferred) > 0 {
		work := g.deferred[0]
		g.deferred = g.deferred[1:]
		work()
	}
}

func (g *callGraph) addEntry(decl ast.Decl) {
	switch decl := decl.(type) {
	case *ast.GenDecl:
		if decl.Tok == token.VAR {
			g.entries = append(g.entries, decl)
			g.scan(decl, nil)
		}
	case *ast.FuncDecl:
		if object := g.object(decl.Name); isEntry(object) && g.declared(object) != nil {
			g.entries = append(g.entries, decl.Body)
		}
	}
}

// isEntry reports whether object is main or an init function.
func isEntry(object types.Object) bool {
	f, ok := object.(*types.Func)
	return ok && f != nil && f.Signature().Recv() == nil && (f.Name() == "init" || fullName(f) == "main.main")
}

// declared returns the function that object is, or nil if its body cannot be read.
func (g *callGraph) declared(object types.Object) *function {
	f, ok := object.(*types.Func)
	if !ok || g.bodies[f.Origin()] == nil {
		return nil
	}
	return g.reach(g.bodies[f.Origin()], f.Origin().Signature(), f.Origin())
}

func (g *callGraph) reach(body *ast.BlockStmt, signature *types.Signature, object *types.Func) *function {
	if g.byBody[body] == nil {
		f := &function{body: body, signature: signature, object: object}
		g.byBody[body] = f
		g.functions = append(g.functions, f)
		g.deferred = append(g.deferred, func() { g.scan(body, signature) })
	}
	return g.byBody[body]
}

// functionAround returns the innermost function around node, or nil if there is none or nothing leads to it.
func (g *callGraph) functionAround(node ast.Node) *function {
	body, _ := g.enclosingBody(node).(*ast.BlockStmt)
	return g.byBody[body]
}

func (g *callGraph) cell(key any) *cell {
	if v, ok := key.(*types.Var); ok {
		if v == nil || g.isStandard(v) { // a parameter of fmt.Println would hold every type
			return &cell{}
		}
		key = v.Origin()
	}
	if g.cells[key] == nil {
		g.cells[key] = &cell{}
	}
	return g.cells[key]
}

func (g *callGraph) add(c *cell, member any) {
	if c.has[member] {
		return
	}
	if c.has == nil {
		c.has = map[any]bool{}
	}
	c.has[member] = true
	c.members = append(c.members, member)

	watchers := c.watchers
	g.deferred = append(g.deferred, func() {
		for _, watcher := range watchers {
			watcher(member)
		}
	})
}

// watch calls watcher once for each present and future member.
func (c *cell) watch(watcher func(member any)) {
	c.watchers = append(c.watchers, watcher)
	for _, member := range c.members {
		watcher(member)
	}
}

// membersOf returns the functions or the types in a cell.
func membersOf[T any](c *cell) (members []T) {
	for _, member := range c.members {
		if m, ok := member.(T); ok {
			members = append(members, m)
		}
	}
	return members
}

// resultKey names the cell of a call's result.
type resultKey struct {
	call  *ast.CallExpr
	index int
}

// cellOf returns the cell of an expression.
func (g *callGraph) cellOf(e ast.Expr) *cell {
	if v := g.variable(e); v != nil {
		return g.cell(v)
	}
	switch e := e.(type) {
	case *ast.CallExpr:
		return g.cell(resultKey{e, 0})
	case *ast.UnaryExpr:
		return g.cellOf(e.X)
	case *ast.IndexListExpr:
		return g.cellOf(e.X)
	case *ast.SelectorExpr:
		return g.cell(e.Sel)
	}
	if inner := operand(e); inner != nil {
		return g.cellOf(inner)
	}
	return g.cell(e)
}

// assign lets the value at position i of a list flow into a cell of type t. The list may be one
// call with several results.
func (g *callGraph) assign(to *cell, t types.Type, values []ast.Expr, i int) {
	if len(values) == 0 || !isDynamic(t) {
		return
	}

	value := ast.Unparen(values[min(i, len(values)-1)])
	from, fromType := g.cellOf(value), g.typeOf(value)
	if tuple, ok := fromType.(*types.Tuple); ok && i < tuple.Len() {
		fromType = tuple.At(i).Type()
		if call, ok := value.(*ast.CallExpr); ok {
			from = g.cell(resultKey{call, i})
		}
	}

	if named, ok := pointee(fromType).(*types.Named); ok && !types.IsInterface(named) {
		g.add(to, named)
		g.declared(methodOf(named, nil, "ServeHTTP"))
	}
	if isDynamic(fromType) {
		g.connect(from, to)
	}
}

func (g *callGraph) connect(from, to *cell) { from.watch(func(member any) { g.add(to, member) }) }

// isDynamic reports whether t is a function or an interface, or a collection of them. Errors are
// left out: they flow everywhere, and their methods change nothing.
func isDynamic(t types.Type) bool {
	const maxDepth = 5 // a type may be its own element

	for range maxDepth {
		switch u := t.Underlying().(type) {
		case *types.Signature, *types.Interface:
			return !isPlainInterface(t)
		case interface{ Elem() types.Type }:
			t = u.Elem()
		default:
			return false
		}
	}
	return false
}

func methodOf(t types.Type, pkg *types.Package, name string) types.Object {
	method, _, _ := types.LookupFieldOrMethod(t, true, pkg, name)
	return method
}

// fits reports whether an interface may hold t or a pointer to it. It compares only the names of
// methods, since either type may be generic.
func fits(t *types.Named, holder types.Type) bool {
	methods, ok := holder.Underlying().(*types.Interface)
	if !ok {
		return false
	}
	for method := range methods.Methods() {
		if methodOf(t, method.Pkg(), method.Name()) == nil {
			return false
		}
	}
	return true
}

// scan adds the flows within the body of a function, or within a declaration of package variables.
func (g *callGraph) scan(root ast.Node, signature *types.Signature) {
	for _, node := range direct(root) {
		if g.idle[node] {
			continue
		}
		switch node := node.(type) {
		case *ast.Ident:
			if f := g.declared(g.object(node)); f != nil {
				g.add(g.cell(node), f)
			}
		case *ast.FuncLit:
			if t, ok := g.typeOf(node).(*types.Signature); ok {
				g.add(g.cell(node), g.reach(node.Body, t, nil))
			}
		case *ast.SelectorExpr:
			if method, ok := g.object(node).(*types.Func); ok && method.Signature().Recv() != nil {
				g.bindMethod(g.cell(node.Sel), method, g.cellOf(node.X), g.typeOf(node.X), map[*types.Named]bool{})
			}
		case *ast.AssignStmt:
			for i, target := range node.Lhs {
				g.assign(g.cellOf(target), g.typeOf(target), node.Rhs, i)
			}
		case *ast.ValueSpec:
			for i, name := range node.Names {
				g.assign(g.cellOf(name), g.typeOf(name), node.Values, i)
			}
		case *ast.ReturnStmt:
			for i := range signature.Results().Len() {
				result := signature.Results().At(i)
				g.assign(g.cell(result), result.Type(), node.Results, i)
			}
		case *ast.SendStmt:
			g.assign(g.cellOf(node.Chan), g.typeOf(node.Chan), []ast.Expr{node.Value}, 0)
		case *ast.RangeStmt:
			for _, target := range []ast.Expr{node.Key, node.Value} {
				if target != nil && isDynamic(g.typeOf(target)) {
					g.connect(g.cellOf(node.X), g.cellOf(target))
				}
			}
		case *ast.TypeSwitchStmt:
			g.scanTypeSwitch(node)
		case *ast.CompositeLit:
			g.scanLiteral(node)
		case *ast.CallExpr:
			g.scanCall(node)
		}
	}
}

// scanTypeSwitch lets the value of a type switch flow into the variable that each clause has for it.
func (g *callGraph) scanTypeSwitch(choice *ast.TypeSwitchStmt) {
	declaration, ok := choice.Assign.(*ast.AssignStmt)
	if !ok {
		return
	}

	from := g.cellOf(declaration.Rhs[0])
	for _, clause := range choice.Body.List {
		v, ok := g.info.Implicits[clause].(*types.Var)
		if !ok {
			continue
		}

		// Only functions flow. With the types too, each encoder would call the methods of all that it is ever given.
		if wanted, ok := v.Type().Underlying().(*types.Signature); ok {
			from.watch(func(member any) {
				if f, ok := member.(*function); ok && types.Identical(f.signature, wanted) {
					g.add(g.cell(v), f)
				}
			})
		}
	}
}

// bindMethod adds to a cell the functions that a method of a receiver of type t may be.
func (g *callGraph) bindMethod(to *cell, method *types.Func, receiver *cell, t types.Type, seen map[*types.Named]bool) {
	if types.IsInterface(t) {
		receiver.watch(func(member any) {
			if named, ok := member.(*types.Named); ok && !seen[named] && fits(named, t) {
				seen[named] = true
				g.bindMethod(to, method, receiver, named, seen)
			}
		})
		return
	}

	found, path, _ := types.LookupFieldOrMethod(t, true, method.Pkg(), method.Name())
	if f := g.declared(found); f != nil {
		g.add(to, f)
		if self := f.signature.Recv(); isDynamic(self.Type()) {
			g.connect(receiver, g.cell(self))
		}
	} else if fullName(found) == "net/http.HandlerFunc.ServeHTTP" {
		g.connect(receiver, to)
	} else if field := embeddedField(t, path); field != nil && types.IsInterface(field.Type()) {
		g.bindMethod(to, method, g.cell(field), field.Type(), seen)
	}
}

// embeddedField returns the field from which a method is promoted, or nil. The path is that of
// types.LookupFieldOrMethod.
func embeddedField(t types.Type, path []int) (field *types.Var) {
	for _, i := range path[:max(len(path)-1, 0)] {
		fields, ok := pointee(t).Underlying().(*types.Struct)
		if !ok {
			return nil
		}
		t, field = fields.Field(i).Type(), fields.Field(i).Origin()
	}
	return field
}

func (g *callGraph) scanLiteral(literal *ast.CompositeLit) {
	for field, value := range g.fieldValues(literal) {
		g.assign(g.cell(field), field.Type(), []ast.Expr{value}, 0)
	}
	for _, element := range literal.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			element = pair.Value
		}
		g.assign(g.cell(literal), g.typeOf(literal), []ast.Expr{element}, 0)
	}
}

func (g *callGraph) scanCall(call *ast.CallExpr) {
	name := g.calleeName(call)
	switch {
	case g.info.Types[call.Fun].IsType(), name == "append", hasPrefix(name, "slices.C", "maps.Clone"):
		for i := range call.Args {
			g.assign(g.cellOf(call), g.typeOf(call), call.Args, i)
		}
	case name == "sync.OnceFunc" && (is[*ast.ReturnStmt](g.parents[call]) || isLocal(g.keeperOf(call))):
		// Such a function releases something. One in a field or a package-level variable is a late part of start-up.
		g.assign(g.cellOf(call), g.typeOf(call), call.Args, 0)
	case name == "copy" && len(call.Args) == 2:
		g.assign(g.cellOf(call.Args[0]), g.typeOf(call.Args[0]), call.Args, 1)
	case hasPrefix(name, "sync.(*Map).", "sync/atomic.(*Value).", "container/list.(*List).") && operand(call.Fun) != nil:
		container := g.cellOf(operand(call.Fun))
		for i := range call.Args {
			if name != "sync.(*Map).Range" {
				g.assign(container, types.Universe.Lookup("any").Type(), call.Args, i)
			}
		}
		g.connect(container, g.cellOf(call))
	case hasPrefix(name, "net/http.", "net/rpc."):
		for _, arg := range call.Args {
			g.reachServedMethods(g.typeOf(arg), hasPrefix(name, "net/rpc.Register", "net/rpc.(*Server).Register"))
		}
	}

	g.cellOf(call.Fun).watch(func(member any) {
		if f, ok := member.(*function); ok {
			g.addCall(call, f)
		}
	})
}

// reachServedMethods reaches the methods that a server of the standard library calls.
func (g *callGraph) reachServedMethods(t types.Type, allExported bool) {
	g.declared(methodOf(t, nil, "ServeHTTP"))
	if allExported {
		for method := range types.NewMethodSet(t).Methods() {
			if method.Obj().Exported() {
				g.declared(method.Obj())
			}
		}
	}
}

func (g *callGraph) addCall(call *ast.CallExpr, f *function) {
	g.callees[call] = append(g.callees[call], f)
	f.callers = append(f.callers, call)

	params := slices.Collect(f.signature.Params().Variables())
	count := len(call.Args)
	if count == 1 && is[*types.Tuple](g.typeOf(call.Args[0])) {
		count = len(params)
	}
	for i := 0; i < count && len(params) > 0; i++ {
		param := params[min(i, len(params)-1)]
		g.assign(g.cell(param), param.Type(), call.Args, i)
	}

	for i := range f.signature.Results().Len() {
		if result := f.signature.Results().At(i); isDynamic(result.Type()) {
			g.connect(g.cell(result), g.cell(resultKey{call, i}))
		}
	}
}
