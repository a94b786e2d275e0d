package deps

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// TestPublicPackagesHaveExamples: the documentation of each package shows it in use.
func TestPublicPackagesHaveExamples(t *testing.T) {
	for dir, files := range load(t).packages {
		isLibrary := slices.ContainsFunc(files, func(f *file) bool { return !f.test && f.ast.Name.Name != "main" })
		hasExample := slices.ContainsFunc(files, func(f *file) bool { return len(exampleFunctions(f)) > 0 })
		if public(dir) && isLibrary && !hasExample {
			t.Errorf("package %s has no Example function", dir)
		}
	}
}

func exampleFunctions(f *file) (functions []ast.Node) {
	for _, decl := range f.ast.Decls {
		if fn, ok := decl.(*ast.FuncDecl); ok && f.test && fn.Recv == nil && strings.HasPrefix(fn.Name.Name, "Example") {
			functions = append(functions, fn)
		}
	}
	return functions
}
