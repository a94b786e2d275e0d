package deps

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

func TestPackageComments(t *testing.T) {
	for pkg, files := range load(t).packages {
		var code, documented bool
		for _, f := range files {
			code = code || !f.test
			documented = documented || !f.test && f.ast.Doc != nil && len(strings.Fields(f.ast.Doc.Text())) > 2
		}
		if code && !documented {
			t.Errorf("%s: no package comment", pkg)
		}
	}
}

// TestPackageNames refuses names that say nothing.
func TestPackageNames(t *testing.T) {
	for pkg, files := range load(t).packages {
		for _, f := range files {
			name := strings.TrimSuffix(f.ast.Name.Name, "_test")
			if slices.Contains([]string{"util", "utils", "common", "helper", "helpers", "types", "misc", "base", "shared_types"}, name) {
				t.Errorf("%s: package %s says nothing about what is in it", pkg, name)
			}
		}
	}
}

// TestNoSleep: tests wait on a signal. A sleep inside a synctest bubble costs no time and is how the bubble tells time, so it may stay.
func TestNoSleep(t *testing.T) {
	tr := load(t)
	tr.each(func(_ string, f *file) {
		if !f.test {
			return
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			called := calledName(n)
			if called == "synctest.Test" || strings.HasSuffix(called, "Bubble") {
				return false
			}

			if called == "time.Sleep" || sleepsOnChannel(n) {
				t.Errorf("%s: a test sleeps: wait for what you wait for (testkit.Eventually, a channel, synctest)", tr.fset.Position(n.Pos()))
			}
			return true
		})
	})
}

// calledName returns "f" for a call of f, "x.f" for a call of x.f, and otherwise "".
func calledName(n ast.Node) string {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return ""
	}
	switch fun := call.Fun.(type) {
	case *ast.Ident:
		return fun.Name
	case *ast.SelectorExpr:
		if x, ok := fun.X.(*ast.Ident); ok {
			return x.Name + "." + fun.Sel.Name
		}
	}
	return ""
}

// sleepsOnChannel reports whether n is a list of statements of which one is `<-time.After(d)`. A case of a select is none.
func sleepsOnChannel(n ast.Node) bool {
	var statements []ast.Stmt
	switch n := n.(type) {
	case *ast.BlockStmt:
		statements = n.List
	case *ast.CaseClause:
		statements = n.Body
	case *ast.CommClause:
		statements = n.Body
	}

	return slices.ContainsFunc(statements, func(s ast.Stmt) bool {
		expression, ok := s.(*ast.ExprStmt)
		if !ok {
			return false
		}
		receive, ok := expression.X.(*ast.UnaryExpr)
		return ok && calledName(receive.X) == "time.After"
	})
}
