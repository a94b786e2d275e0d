package programs

import (
	"go/ast"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
)

// libraryStarts returns the go statements of other modules that the user's code can reach. It adds
// the declarations around them to the index.
func (c *checker) libraryStarts() (starts []source.Start) {
	for _, declaration := range c.reachedDeclarations() {
		// The goroutines of an errgroup belong to the call of Go, which is a start itself.
		if decl, ok := declaration.(*ast.FuncDecl); ok && slices.Contains(source.GroupStarters, source.FullName(c.Object(decl.Name))) {
			continue
		}

		before := len(starts)
		for node := range ast.Preorder(declaration) {
			if s, ok := c.AsStart(node); ok {
				starts = append(starts, s)
			}
		}
		if len(starts) > before {
			c.indexLibraryDeclaration(declaration)
		}
	}
	return starts
}

// indexLibraryDeclaration records the structure of a declaration and the values of its local
// variables. The library's fields and parameters would mix the values of all its callers.
func (c *checker) indexLibraryDeclaration(declaration ast.Node) {
	ast.PreorderStack(declaration, nil, func(node ast.Node, stack []ast.Node) bool {
		if len(stack) > 0 {
			c.Parents[node] = stack[len(stack)-1]
		}
		for v, value := range c.AssignedValues(node) {
			if v != nil && v.Kind() == types.LocalVar {
				c.RecordValue(v, value)
			}
		}
		return true
	})
}

// A reach finds the declarations of other modules that the user's code names, itself or through
// other declarations. A method also counts if its type is reached and an interface may call it.
type reach struct {
	*source.Index
	unreached map[types.Object]ast.Node // the functions and types of other modules
	reached   []ast.Node

	dynamic map[string]bool           // names of methods that may be called through an interface
	waiting map[string][]types.Object // by name: the methods of reached types that are not in dynamic
}

func (c *checker) reachedDeclarations() []ast.Node {
	r := &reach{Index: c.Index, unreached: map[types.Object]ast.Node{}, dynamic: c.standardMethodNames(), waiting: map[string][]types.Object{}}

	var own []ast.Node
	for _, pkg := range c.Packages {
		for _, file := range pkg.Files {
			if pkg.IsOwn() {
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
				r.unreached[r.Object(node.Name)] = node
			}
		case *ast.TypeSpec:
			r.unreached[r.Object(node.Name)] = node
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
		if !ok || r.Info.Uses[name] == nil {
			continue
		}
		object := r.Object(name)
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
func (c *checker) standardMethodNames() map[string]bool {
	names := map[string]bool{}
	for _, pkg := range c.ByPath {
		if !pkg.Standard {
			continue
		}
		for _, name := range pkg.Types.Scope().Names() {
			object := pkg.Types.Scope().Lookup(name)
			if t, ok := object.Type().Underlying().(*types.Interface); ok && object.Exported() {
				for method := range t.Methods() {
					names[method.Name()] = true
				}
			}
		}
	}
	return names
}
