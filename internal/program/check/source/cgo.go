package source

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"

	"github.com/distgear/distgear/internal/woven/spine"
)

// declareTypesOfC gives the pointers to C's types, wherever *C.x must be a type, a target with the name that cgo
// would give it.
func declareTypesOfC(pkg *Package) {
	names := map[string]token.Pos{}
	rename := func(declared ast.Node) {
		for node := range ast.Preorder(declared) {
			pointer, isPointer := node.(*ast.StarExpr)
			if !isPointer {
				continue
			}
			if target, ok := pointer.X.(*ast.SelectorExpr); ok && types.ExprString(target.X) == "C" {
				name := &ast.Ident{NamePos: target.Pos(), Name: spine.PrefixOfC + target.Sel.Name}
				pointer.X, names[name.Name] = name, name.Pos()
			}
		}
	}

	files := pkg.Files[len(pkg.GoFiles):]
	for _, file := range files {
		for node := range ast.Preorder(file) {
			switch node := node.(type) {
			case *ast.Field:
				rename(node.Type)
			case *ast.TypeSpec, *ast.MapType, *ast.ArrayType, *ast.ChanType:
				rename(node)
			case *ast.ValueSpec:
				if node.Type != nil {
					rename(node.Type)
				}
			}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(names)) {
		spec := &ast.TypeSpec{Name: &ast.Ident{NamePos: names[name], Name: name}, Type: &ast.Ident{NamePos: names[name], Name: "int"}}
		files[0].Decls = append(files[0].Decls, &ast.GenDecl{TokPos: names[name], Tok: token.TYPE, Specs: []ast.Spec{spec}})
	}
}

// notFunctionOfC matches what looks like a call of C and is none: the conversions to its usual types, and the copies
// into Go's memory.
var notFunctionOfC = regexp.MustCompile(`^([su]?char|u?(short|int|long|longlong)|(complex)?(float|double)|bool|\w+_t|(struct|union|enum)_\w+|Go(String|StringN|Bytes))$`)

// InUseOfC finds a call of C, a change of one of its variables, or the use of a cgo.Handle. A variable that is only
// read looks like a constant.
func (s *Search) InUseOfC(node ast.Node) *Resource {
	if HasPrefix(s.CalleeName(node), "runtime/cgo.") {
		return s.found("a cgo.Handle", "")
	}

	used := s.Targets(node)
	call, isCall := node.(*ast.CallExpr)
	if isCall {
		used = []ast.Expr{call.Fun}
	}
	for _, e := range used {
		name, isSelector := e.(*ast.SelectorExpr)
		if !isSelector || notFunctionOfC.MatchString(name.Sel.Name) {
			continue
		}
		if pkg, ok := s.Object(name.X).(*types.PkgName); ok && pkg.Imported().Path() == "C" && !(isCall && s.CallsCAnywhere[pkg.Pkg()]) {
			return s.found("C."+name.Sel.Name, "")
		}
	}
	return nil
}
