package check

// This file has the rules for packages with cgo. Without a C compiler, go/types knows nothing of a name such as C.x.

import (
	"cmp"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/woven/spine"
)

// declareTypesOfC gives the pointers to C's types, wherever *C.x must be a type, a target with the name that cgo
// would give it.
func declareTypesOfC(pkg *sourcePackage) {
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

	files := pkg.files[len(pkg.GoFiles):]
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

// inUseOfC finds a call of C, a change of one of its variables, or the use of a cgo.Handle. A variable that is only
// read looks like a constant.
func (s *search) inUseOfC(node ast.Node) *resource {
	if hasPrefix(s.calleeName(node), "runtime/cgo.") {
		return s.found("a cgo.Handle", "")
	}

	used := s.targets(node)
	call, isCall := node.(*ast.CallExpr)
	if isCall {
		used = []ast.Expr{call.Fun}
	}
	for _, e := range used {
		name, isSelector := e.(*ast.SelectorExpr)
		if !isSelector || notFunctionOfC.MatchString(name.Sel.Name) {
			continue
		}
		if pkg, ok := s.object(name.X).(*types.PkgName); ok && pkg.Imported().Path() == "C" && !(isCall && s.callsCAnywhere[pkg.Pkg()]) {
			return s.found("C."+name.Sel.Name, "")
		}
	}
	return nil
}

// checkPointersOfC reports what the state holds that only one copy's C can use.
func (c *copyChecker) checkPointersOfC() {
	for _, v := range c.storedVariables() {
		what := valueOfCIn(v.Type(), map[types.Type]bool{})
		switch name := c.nameOf(v); {
		case what == "":
		case c.settings.OneActive:
			c.reportVariable(v, name, rule{Lost, "c-pointer", "store what it is made from, and make it again in the copy that uses it"},
				"%s holds %s, and a successor panics when it uses one of another copy's C", name, what)
		default:
			c.reportVariable(v, name, rule{Wrong, "c-pointer", setOneActive + "; or copy the content to Go's memory"},
				"%s holds %s, and other copies cannot use what belongs to one copy's C", name, what)
		}
	}
}

// valueOfCIn names what t is or is a collection of, if that belongs to the C of one process, or returns "".
func valueOfCIn(t types.Type, visited map[types.Type]bool) string {
	if visited[t] {
		return ""
	}
	visited[t] = true

	if typeName(t) == "runtime/cgo.Handle" {
		return "a cgo.Handle"
	}
	if named, ok := pointee(t).(*types.Named); ok && is[*types.Pointer](t.Underlying()) {
		if name, isOfC := strings.CutPrefix(named.Obj().Name(), spine.PrefixOfC); isOfC {
			return "a *C." + name
		}
	}

	switch u := t.Underlying().(type) {
	case *types.Map:
		return cmp.Or(valueOfCIn(u.Key(), visited), valueOfCIn(u.Elem(), visited))
	case interface{ Elem() types.Type }:
		return valueOfCIn(u.Elem(), visited)
	}
	return ""
}
