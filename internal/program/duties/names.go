package duties

// This file tells what a name in a file refers to.

import (
	"go/ast"
	"go/token"
	"slices"
)

// A binding is what a name refers to. The zero value stands for something that another file declares.
type binding struct {
	declaration ast.Node
	at          token.Pos
	isVariable  bool
}

// resolve relies on the parser, which knows all scopes within a file. It may take a key of a struct's literal for a
// variable; that only hoists an operand, or refuses a statement, without need. Package go/types would need all imports.
func resolve(name *ast.Ident) binding {
	object := name.Obj
	if object == nil {
		return binding{}
	}
	declaration, _ := object.Decl.(ast.Node)
	return binding{declaration, object.Pos(), object.Kind == ast.Var}
}

// isLocal reports whether a function declares something.
func (m *marker) isLocal(b binding) bool {
	return slices.ContainsFunc(m.syntax.Decls, func(d ast.Decl) bool { return bodyOf(d) != nil && d.Pos() <= b.at && b.at < d.End() })
}

func isDeclaredIn(node ast.Node, name *ast.Ident) bool {
	at := resolve(name).at
	return node.Pos() <= at && at < node.End()
}

// pointeeOf returns T for the types *T and *T[K], and otherwise nil.
func pointeeOf(t ast.Expr) *ast.Ident {
	if pointer, ok := t.(*ast.StarExpr); ok {
		return nameOfType(pointer.X)
	}
	return nil
}

// nameOfType returns nil for a type without a name, and for one of another package.
func nameOfType(t ast.Expr) *ast.Ident {
	switch instance := t.(type) {
	case *ast.IndexExpr:
		t = instance.X
	case *ast.IndexListExpr:
		t = instance.X
	}
	name, _ := t.(*ast.Ident)
	return name
}

func namesIn(root ast.Node) (names []*ast.Ident) {
	for node := range ast.Preorder(root) {
		if name, ok := node.(*ast.Ident); ok {
			names = append(names, name)
		}
	}
	return names
}
