package source

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// A Function is a declared function or a literal outside the standard library.
type Function struct {
	Body      *ast.BlockStmt
	Signature *types.Signature
	Object    *types.Func // nil for a literal
	Callers   []*ast.CallExpr
}

// A Cell is the set of functions and dynamic types that a variable or an expression may hold. Its
// members are *Function, *types.Named and interfaceMethod; a pointer counts as what it points to. A map,
// slice or channel has one cell with its elements, and a field has one for all values of its struct.
type Cell struct {
	members  []any
	has      map[any]bool
	watchers []func(member any)
}

// An interfaceMethod is a method expression of an interface, such as Store.Get. The first argument of
// each call selects the function.
type interfaceMethod struct {
	method *types.Func
	holder types.Type
}

// A CallGraph knows what the calls of a program may call, also through variables and interfaces.
// It covers the code that main and the initialisation of packages lead to.
//
// Matching methods by their names would be shorter, but would let a server's start-up and its
// handlers call each other's Close, Write and options. Values that pass through the standard
// library or reflection are lost, and the rules are then silent.
type CallGraph struct {
	*Index
	Functions []*Function // in the order in which they were reached
	ByBody    map[*ast.BlockStmt]*Function
	Callees   map[*ast.CallExpr][]*Function
	cells     map[any]*Cell     // by variable or expression
	idle      map[ast.Node]bool // code that is known not to run

	Entries  []ast.Node // the declarations of package variables, and the bodies of init and main
	deferred []func()   // work that would otherwise recurse as deeply as the program is large
}

// NewCallGraph follows the calls of a program. idle has code that is known not to run, and may be nil.
func NewCallGraph(x *Index, idle map[ast.Node]bool) *CallGraph {
	g := &CallGraph{Index: x, idle: idle, ByBody: map[*ast.BlockStmt]*Function{}, Callees: map[*ast.CallExpr][]*Function{}, cells: map[any]*Cell{}}
	for _, pkg := range x.Packages {
		for _, file := range pkg.Files {
			for _, decl := range file.Decls {
				g.addEntry(decl)
			}
		}
	}
	g.Settle()
	return g
}

// Settle follows all flows that have been added.
func (g *CallGraph) Settle() {
	for len(g.deferred) > 0 {
		work := g.deferred[0]
		g.deferred = g.deferred[1:]
		work()
	}
}

func (g *CallGraph) addEntry(decl ast.Decl) {
	switch decl := decl.(type) {
	case *ast.GenDecl:
		if decl.Tok == token.VAR {
			g.Entries = append(g.Entries, decl)
			g.scan(decl, nil)
		}
	case *ast.FuncDecl:
		if object := g.Object(decl.Name); IsEntry(object) && g.Declared(object) != nil {
			g.Entries = append(g.Entries, decl.Body)
		}
	}
}

// IsEntry reports whether object is main or an init function.
func IsEntry(object types.Object) bool {
	f, ok := object.(*types.Func)
	return ok && f != nil && f.Signature().Recv() == nil && (f.Name() == "init" || FullName(f) == "main.main")
}

// Declared returns the function that object is, or nil if its body cannot be read.
func (g *CallGraph) Declared(object types.Object) *Function {
	f, ok := object.(*types.Func)
	if !ok || g.Bodies[f.Origin()] == nil {
		return nil
	}
	return g.reach(g.Bodies[f.Origin()], f.Origin().Signature(), f.Origin())
}

func (g *CallGraph) reach(body *ast.BlockStmt, signature *types.Signature, object *types.Func) *Function {
	if g.ByBody[body] == nil {
		f := &Function{Body: body, Signature: signature, Object: object}
		g.ByBody[body] = f
		g.Functions = append(g.Functions, f)
		g.deferred = append(g.deferred, func() { g.scan(body, signature) })
	}
	return g.ByBody[body]
}

// FunctionAround returns the innermost function around node, or nil if there is none or nothing leads to it.
func (g *CallGraph) FunctionAround(node ast.Node) *Function {
	body, _ := g.EnclosingBody(node).(*ast.BlockStmt)
	return g.ByBody[body]
}

// Cell returns the cell of a variable or an expression.
func (g *CallGraph) Cell(key any) *Cell {
	if v, ok := key.(*types.Var); ok {
		if v == nil || g.IsStandard(v) { // a parameter of fmt.Println would hold every type
			return &Cell{}
		}
		key = v.Origin()
	}
	if g.cells[key] == nil {
		g.cells[key] = &Cell{}
	}
	return g.cells[key]
}

func (g *CallGraph) add(c *Cell, member any) {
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
func (c *Cell) watch(watcher func(member any)) {
	c.watchers = append(c.watchers, watcher)
	for _, member := range c.members {
		watcher(member)
	}
}

// MembersOf returns the functions or the types in a cell.
func MembersOf[T any](c *Cell) (members []T) {
	for _, member := range c.members {
		if m, ok := member.(T); ok {
			members = append(members, m)
		}
	}
	return members
}

// ResultKey names the cell of a call's result.
type ResultKey struct {
	Call  *ast.CallExpr
	Index int
}

// CellOf returns the cell of an expression.
func (g *CallGraph) CellOf(e ast.Expr) *Cell {
	if v := g.Variable(e); v != nil {
		return g.Cell(v)
	}
	switch e := e.(type) {
	case *ast.CallExpr:
		return g.Cell(ResultKey{e, 0})
	case *ast.UnaryExpr:
		return g.CellOf(e.X)
	case *ast.IndexListExpr:
		return g.CellOf(e.X)
	case *ast.SelectorExpr:
		return g.Cell(e.Sel)
	}
	if inner := Operand(e); inner != nil {
		return g.CellOf(inner)
	}
	return g.Cell(e)
}

// assign lets the value at position i of a list flow into a cell of type t. The list may be one
// call with several results.
func (g *CallGraph) assign(to *Cell, t types.Type, values []ast.Expr, i int) {
	if len(values) == 0 || !isDynamic(t) {
		return
	}

	value := ast.Unparen(values[min(i, len(values)-1)])
	from, fromType := g.CellOf(value), g.TypeOf(value)
	if tuple, ok := fromType.(*types.Tuple); ok && i < tuple.Len() {
		fromType = tuple.At(i).Type()
		if call, ok := value.(*ast.CallExpr); ok {
			from = g.Cell(ResultKey{call, i})
		}
	}

	if named, ok := Pointee(fromType).(*types.Named); ok && !types.IsInterface(named) {
		g.add(to, named)
		g.Declared(MethodOf(named, nil, "ServeHTTP"))
	}
	if isDynamic(fromType) {
		g.connect(from, to)
	}
}

func (g *CallGraph) connect(from, to *Cell) { from.watch(func(member any) { g.add(to, member) }) }

// isDynamic reports whether t is a function or an interface, or a collection of them. Errors are
// left out: they flow everywhere, and their methods change nothing.
func isDynamic(t types.Type) bool {
	const maxDepth = 5 // a type may be its own element

	for range maxDepth {
		switch u := t.Underlying().(type) {
		case *types.Signature, *types.Interface:
			return !IsPlainInterface(t)
		case interface{ Elem() types.Type }:
			t = u.Elem()
		default:
			return false
		}
	}
	return false
}

// MethodOf returns the method or field of t that has a name, or nil.
func MethodOf(t types.Type, pkg *types.Package, name string) types.Object {
	method, _, _ := types.LookupFieldOrMethod(t, true, pkg, name)
	return method
}

// Fits reports whether an interface may hold t or a pointer to it. It compares only the names of
// methods, since either type may be generic.
func Fits(t *types.Named, holder types.Type) bool {
	methods, ok := holder.Underlying().(*types.Interface)
	if !ok {
		return false
	}
	for method := range methods.Methods() {
		if MethodOf(t, method.Pkg(), method.Name()) == nil {
			return false
		}
	}
	return true
}

// scan adds the flows within the body of a function, or within a declaration of package variables.
func (g *CallGraph) scan(root ast.Node, signature *types.Signature) {
	for _, node := range Direct(root) {
		if g.idle[node] {
			continue
		}
		switch node := node.(type) {
		case *ast.Ident:
			if f := g.Declared(g.Object(node)); f != nil {
				g.add(g.Cell(node), f)
			}
		case *ast.FuncLit:
			if t, ok := g.TypeOf(node).(*types.Signature); ok {
				g.add(g.Cell(node), g.reach(node.Body, t, nil))
			}
		case *ast.SelectorExpr:
			g.scanSelector(node)
		case *ast.AssignStmt:
			for i, target := range node.Lhs {
				g.assign(g.CellOf(target), g.TypeOf(target), node.Rhs, i)
			}
		case *ast.ValueSpec:
			for i, name := range node.Names {
				g.assign(g.CellOf(name), g.TypeOf(name), node.Values, i)
			}
		case *ast.ReturnStmt:
			for i := range signature.Results().Len() {
				result := signature.Results().At(i)
				g.assign(g.Cell(result), result.Type(), node.Results, i)
			}
		case *ast.SendStmt:
			g.assign(g.CellOf(node.Chan), g.TypeOf(node.Chan), []ast.Expr{node.Value}, 0)
		case *ast.RangeStmt:
			for _, target := range []ast.Expr{node.Key, node.Value} {
				if target != nil && isDynamic(g.TypeOf(target)) {
					g.connect(g.CellOf(node.X), g.CellOf(target))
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

func (g *CallGraph) scanSelector(selector *ast.SelectorExpr) {
	method, ok := g.Object(selector).(*types.Func)
	if !ok || method.Signature().Recv() == nil {
		return
	}

	if t := g.TypeOf(selector.X); g.Info.Types[selector.X].IsType() && types.IsInterface(t) {
		g.add(g.Cell(selector.Sel), interfaceMethod{method, t})
	} else {
		g.bindMethod(g.Cell(selector.Sel), method, g.CellOf(selector.X), t, map[*types.Named]bool{})
	}
}

// scanTypeSwitch lets the value of a type switch flow into the variable that each clause has for it.
func (g *CallGraph) scanTypeSwitch(choice *ast.TypeSwitchStmt) {
	declaration, ok := choice.Assign.(*ast.AssignStmt)
	if !ok {
		return
	}

	from := g.CellOf(declaration.Rhs[0])
	for _, clause := range choice.Body.List {
		v, ok := g.Info.Implicits[clause].(*types.Var)
		if !ok {
			continue
		}

		// Only functions flow. With the types too, each encoder would call the methods of all that it is ever given.
		if wanted, ok := v.Type().Underlying().(*types.Signature); ok {
			from.watch(func(member any) {
				if f, ok := member.(*Function); ok && types.Identical(f.Signature, wanted) {
					g.add(g.Cell(v), f)
				}
			})
		}
	}
}

// bindMethod adds to a cell the functions that a method of a receiver of type t may be.
func (g *CallGraph) bindMethod(to *Cell, method *types.Func, receiver *Cell, t types.Type, seen map[*types.Named]bool) {
	if types.IsInterface(t) {
		receiver.watch(func(member any) {
			if named, ok := member.(*types.Named); ok && !seen[named] && Fits(named, t) {
				seen[named] = true
				g.bindMethod(to, method, receiver, named, seen)
			}
		})
		return
	}

	found, path, _ := types.LookupFieldOrMethod(t, true, method.Pkg(), method.Name())
	if f := g.Declared(found); f != nil {
		g.add(to, f)
		if self := f.Signature.Recv(); isDynamic(self.Type()) {
			g.connect(receiver, g.Cell(self))
		}
	} else if FullName(found) == "net/http.HandlerFunc.ServeHTTP" {
		g.connect(receiver, to)
	} else if field := EmbeddedField(t, path); field != nil && types.IsInterface(field.Type()) {
		g.bindMethod(to, method, g.Cell(field), field.Type(), seen)
	}
}

// EmbeddedField returns the field from which a method is promoted, or nil. The path is that of
// types.LookupFieldOrMethod.
func EmbeddedField(t types.Type, path []int) (field *types.Var) {
	for _, i := range path[:max(len(path)-1, 0)] {
		fields, ok := Pointee(t).Underlying().(*types.Struct)
		if !ok {
			return nil
		}
		t, field = fields.Field(i).Type(), fields.Field(i).Origin()
	}
	return field
}

func (g *CallGraph) scanLiteral(literal *ast.CompositeLit) {
	for field, value := range g.FieldValues(literal) {
		g.assign(g.Cell(field), field.Type(), []ast.Expr{value}, 0)
	}
	for _, element := range literal.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			element = pair.Value
		}
		g.assign(g.Cell(literal), g.TypeOf(literal), []ast.Expr{element}, 0)
	}
}

func (g *CallGraph) scanCall(call *ast.CallExpr) {
	name := g.CalleeName(call)
	switch {
	case g.Info.Types[call.Fun].IsType(), name == "append", HasPrefix(name, "slices.C", "maps.Clone"):
		for i := range call.Args {
			g.assign(g.CellOf(call), g.TypeOf(call), call.Args, i)
		}
	case name == "sync.OnceFunc" && (Is[*ast.ReturnStmt](g.Parents[call]) || IsLocal(g.KeeperOf(call))):
		// Such a function releases something. One in a field or a package-level variable is a late part of start-up.
		g.assign(g.CellOf(call), g.TypeOf(call), call.Args, 0)
	case name == "copy" && len(call.Args) == 2:
		g.assign(g.CellOf(call.Args[0]), g.TypeOf(call.Args[0]), call.Args, 1)
	case HasPrefix(name, "sync.(*Map).", "sync/atomic.(*Value).", "container/list.(*List).") && Operand(call.Fun) != nil:
		container := g.CellOf(Operand(call.Fun))
		for i := range call.Args {
			if name != "sync.(*Map).Range" {
				g.assign(container, types.Universe.Lookup("any").Type(), call.Args, i)
			}
		}
		g.connect(container, g.CellOf(call))
	case HasPrefix(name, "net/http.", "net/rpc."):
		for _, arg := range call.Args {
			g.reachServedMethods(g.TypeOf(arg), HasPrefix(name, "net/rpc.Register", "net/rpc.(*Server).Register"))
		}
	}

	g.CellOf(call.Fun).watch(func(member any) {
		switch member := member.(type) {
		case *Function:
			g.addCall(call, member)
		case interfaceMethod:
			g.bindReceiver(call, member)
		}
	})
}

// bindReceiver lets a call run the method of each type that its first argument may hold.
func (g *CallGraph) bindReceiver(call *ast.CallExpr, m interfaceMethod) {
	if len(call.Args) == 0 {
		return
	}

	receiver, methods := &Cell{}, &Cell{}
	methods.watch(func(member any) {
		if f, ok := member.(*Function); ok && !slices.Contains(g.Callees[call], f) {
			g.addCall(call, f)
		}
	})
	g.assign(receiver, m.holder, call.Args, 0)
	g.bindMethod(methods, m.method, receiver, m.holder, map[*types.Named]bool{})
}

// Arguments returns what a call passes for the parameters of f. It omits the receiver that the call of a
// method expression passes first, unless f is variadic.
func (f *Function) Arguments(call *ast.CallExpr) []ast.Expr {
	if s := f.Signature; s.Recv() != nil && !s.Variadic() && len(call.Args) == s.Params().Len()+1 {
		return call.Args[1:]
	}
	return call.Args
}

// reachServedMethods reaches the methods that a server of the standard library calls.
func (g *CallGraph) reachServedMethods(t types.Type, allExported bool) {
	g.Declared(MethodOf(t, nil, "ServeHTTP"))
	if allExported {
		for method := range types.NewMethodSet(t).Methods() {
			if method.Obj().Exported() {
				g.Declared(method.Obj())
			}
		}
	}
}

func (g *CallGraph) addCall(call *ast.CallExpr, f *Function) {
	g.Callees[call] = append(g.Callees[call], f)
	f.Callers = append(f.Callers, call)

	params := slices.Collect(f.Signature.Params().Variables())
	args := f.Arguments(call)
	count := len(args)
	if count == 1 && Is[*types.Tuple](g.TypeOf(args[0])) {
		count = len(params)
	}
	for i := 0; i < count && len(params) > 0; i++ {
		param := params[min(i, len(params)-1)]
		g.assign(g.Cell(param), param.Type(), args, i)
	}

	for i := range f.Signature.Results().Len() {
		if result := f.Signature.Results().At(i); isDynamic(result.Type()) {
			g.connect(g.Cell(result), g.Cell(ResultKey{call, i}))
		}
	}
}
