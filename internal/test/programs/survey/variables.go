package survey

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

// ChangingVariables returns, as "package.name", the variables of the standard library that may
// change after their package's initialisation. Each process has its own, so such a change is unknown
// to the others. A variable counts if a function other than init assigns to it, or if it has a
// part that synchronises, such as a sync.Once. The runtime's are left out: they describe a process.
func ChangingVariables(goroot string) ([]string, error) {
	paths, err := packages(goroot)
	if err != nil {
		return nil, err
	}

	var names []string
	for _, path := range paths {
		if path == "runtime" || strings.HasPrefix(path, "internal/runtime/") {
			continue
		}

		// Releases differ in which of the two implementations of JSON they build.
		variants := [][]string{nil}
		if strings.HasPrefix(path, "encoding/json") {
			variants = append(variants, []string{"goexperiment.jsonv2"})
		}
		for _, experiments := range variants {
			files, err := parsePackage(goroot, path, 0, experiments...)
			if err != nil {
				return nil, err
			}
			for _, name := range changingIn(files) {
				names = append(names, path+"."+name)
			}
		}
	}
	return sorted(names), nil
}

func changingIn(files []*ast.File) (names []string) {
	var specs []*ast.ValueSpec
	assigned, synchronising := map[string]bool{}, map[string]bool{}
	for _, file := range files {
		for _, decl := range file.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && fn.Recv == nil && fn.Name.Name == "init" {
				continue
			}
			noteAssignments(decl, assigned)

			general, ok := decl.(*ast.GenDecl)
			for i := 0; ok && i < len(general.Specs); i++ {
				switch spec := general.Specs[i].(type) {
				case *ast.TypeSpec:
					synchronising[spec.Name.Name] = synchronises(spec.Type, nil)
				case *ast.ValueSpec:
					if general.Tok == token.VAR {
						specs = append(specs, spec)
					}
				}
			}
		}
	}

	for _, spec := range specs {
		for _, name := range spec.Names {
			if name.Name != "_" && (assigned[name.Name] || synchronises(spec, synchronising)) {
				names = append(names, name.Name)
			}
		}
	}
	return names
}

// synchronises reports whether a declaration names a type of sync or sync/atomic, or one of the
// package's own types that has such a part. A sync.Pool does not count: it may forget anything.
func synchronises(declaration ast.Node, ownTypes map[string]bool) (found bool) {
	ast.Inspect(declaration, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit, *ast.FuncType:
			return false
		case *ast.Ident:
			found = found || ownTypes[n.Name]
		case *ast.SelectorExpr:
			found = found || slices.Contains([]string{"sync", "isync", "atomic"}, rootName(n)) && n.Sel.Name != "Pool"
			return false
		}
		return true
	})
	return found
}

// noteAssignments adds the names that a declaration assigns to, and does not declare itself.
func noteAssignments(decl ast.Decl, assigned map[string]bool) {
	var targets []ast.Expr
	var locals []string
	declare := func(names ...ast.Expr) {
		for _, name := range names {
			locals = append(locals, rootName(name))
		}
	}

	for n := range ast.Preorder(decl) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			if n.Tok == token.DEFINE {
				declare(n.Lhs...)
			} else {
				targets = append(targets, n.Lhs...)
			}
		case *ast.IncDecStmt:
			targets = append(targets, n.X)
		case *ast.CallExpr:
			if len(n.Args) > 0 && slices.Contains([]string{"atomic", "copy", "delete", "clear"}, rootName(n.Fun)) {
				targets = append(targets, n.Args[0])
			}
		case *ast.RangeStmt:
			declare(n.Key, n.Value)
		case *ast.Field:
			for _, name := range n.Names {
				declare(name)
			}
		case *ast.DeclStmt:
			for inner := range ast.Preorder(n) {
				if spec, ok := inner.(*ast.ValueSpec); ok {
					for _, name := range spec.Names {
						declare(name)
					}
				}
			}
		}
	}

	for _, target := range targets {
		if name := rootName(target); !slices.Contains(locals, name) {
			assigned[name] = true
		}
	}
}

// rootName returns the name from which an expression selects, indexes or points, or "".
func rootName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return rootName(e.X)
	case *ast.IndexExpr:
		return rootName(e.X)
	case *ast.SliceExpr:
		return rootName(e.X)
	case *ast.StarExpr:
		return rootName(e.X)
	case *ast.UnaryExpr:
		return rootName(e.X)
	case *ast.ParenExpr:
		return rootName(e.X)
	}
	return ""
}
