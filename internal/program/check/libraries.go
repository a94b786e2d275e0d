package check

import (
	"go/ast"
	"go/types"
	"slices"
)

// libraryStarts returns the go statements of other modules that the user's code can reach. It adds
// the declarations around them to the index.
func (x *index) libraryStarts() (starts []start) {
	for _, declaration := range x.reachedDeclarations() {
		// The goroutines of an errgroup belong to the call of Go, which is a start itself.
		if decl, ok := declaration.(*ast.FuncDecl); ok && slices.Contains(groupStarters, fullName(x.object(decl.Name))) {
			continue
		}

		before := len(starts)
		for node := range ast.Preorder(declaration) {
			if s, ok := x.asStart(node); ok {
				starts = append(starts, s)
			}
		}
		if len(starts) > before {
			x.indexLibraryDeclaration(declaration)
		}
	}
	return starts
}

// indexLibraryDeclaration records the structure of a declaration and the values of its local
// variables. The library's fields and parameters would mix the values of all its callers.
func (x *index) indexLibraryDeclaration(declaration ast.Node) {
	ast.PreorderStack(declaration, nil, func(node ast.Node, stack []ast.Node) bool {
		if len(stack) > 0 {
			x.parents[node] = stack[len(stack)-1]
		}
		for v, value := range x.assignedValues(node) {
			if v != nil && v.Kind() == types.LocalVar {
				x.recordValue(v, value)
			}
		}
		return true
	})
}

// A reach finds the declarations of other modules that the user's code names, itself or through
// other declarations. A method also counts if its type is reached and an interface may call it.
type reach struct {
	*index
	unreached map[types.Object]ast.Node // the functions and types of other modules
	reached   []ast.Node

	dynamic map[string]bool           // names of methods that may be called through an interface
	waiting map[string][]types.Object // by name: the methods of reached types that are not in dynamic
}

func (x *index) reachedDeclarations() []ast.Node {
	r := &reach{index: x, unreached: map[types.Object]ast.Node{}, dynamic: x.standardMethodNames(), waiting: map[string][]types.Object{}}

	var own []ast.Node
	for _, pkg := range x.packages {
		for _, file := range pkg.files {
			if pkg.isOwn() {
				own = append(own, file)
			} else {
				r.addLibraryFile(file)
			}
		}
	}

	for _, file := range own {
		r.visit(file)
	}
	for i := 0; i < len(r.reached); i++ { // visit appends
		r.visit(r.reached[i])
	}
	return r.reached
}

// addLibraryFile notes the declarations of a file. What initialises its package is always reached.
func (r *reach) addLibraryFile(file *ast.File) {
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if node.Recv == nil && node.Name.Name == "init" {
				r.reached = append(r.reached, node)
			} else {
				r.unreached[r.object(node.Name)] = node
			}
		case *ast.TypeSpec:
			r.unreached[r.object(node.Name)] = node
		case *ast.ValueSpec:
			r.reached = append(r.reached, node)
		default:
			return true
		}
		return false
	})
}

// visit marks everything that the code within root names.
func (r *reach) visit(root ast.Node) {
	for node := range ast.Preorder(root) {
		name, ok := node.(*ast.Ident)
		if !ok || r.info.Uses[name] == nil {
			continue
		}
		object := r.object(name)
		r.mark(object)

		if method, ok := object.(*types.Func); ok && method.Signature().Recv() != nil && types.IsInterface(method.Signature().Recv().Type()) {
			r.dynamic[name.Name] = true
			for _, candidate := range r.waiting[name.Name] {
				r.mark(candidate)
			}
			delete(r.waiting, name.Name)
		}
	}
}

func (r *reach) mark(object types.Object) {
	declaration := r.unreached[object]
	if declaration == nil {
		return
	}
	delete(r.unreached, object)
	r.reached = append(r.reached, declaration)

	if named, ok := object.Type().(*types.Named); ok {
		for method := range named.Methods() {
			if r.dynamic[method.Name()] {
				r.mark(method)
			} else {
				r.waiting[method.Name()] = append(r.waiting[method.Name()], method)
			}
		}
	}
}

// standardMethodNames returns the names of the methods that the standard library may call through
// its interfaces. Its code is not read.
func (x *index) standardMethodNames() map[string]bool {
	names := map[string]bool{}
	for _, pkg := range x.byPath {
		if !pkg.Standard {
			continue
		}
		for _, name := range pkg.types.Scope().Names() {
			object := pkg.types.Scope().Lookup(name)
			if t, ok := object.Type().Underlying().(*types.Interface); ok && object.Exported() {
				for method := range t.Methods() {
					names[method.Name()] = true
				}
			}
		}
	}
	return names
}
