package deps

import (
	"go/ast"
	"maps"
	"slices"
	"strings"
	"testing"
)

// valuePackages are the packages that take Go values of users. Elsewhere such a value can arrive only in a
// generic function.
var valuePackages = []string{".", "blackboard", "executor", "internal/node/objects", "lifecycle", "schedule", "shared", "space"}

// ownJSON lists the functions there that may encode with a JSON library themselves, and what they encode.
var ownJSON = map[string]string{
	"executor.jsonString":                      "a string for display",
	"blackboard.describe":                      "a hypothesis whose value is JSON already",
	"blackboard.encodedSize":                   "the board's own records, to measure them",
	"blackboard.sameJSON":                      "hypotheses whose values are JSON already",
	"internal/ops/cli.printItems":              "descriptions of copies and locks",
	"internal/node/objects.appendChildrenLike": "the name of a member",
	"internal/node/objects.appendLike":         "a number or a string that was decoded from JSON",
	"internal/ledger/status.EncodeTransfer":    "a step of an export or an import, without its data",
	"shared.CommitJSON":                        "results that are JSON already",
}

// TestValuesGoThroughTheCodec keeps packages from encoding a user's value with encoding/json, which silently
// empties what internal/base/codec refuses.
func TestValuesGoThroughTheCodec(t *testing.T) {
	tr, unused := load(t), maps.Clone(ownJSON)
	tr.each(func(pkg string, f *file) {
		top, _, _ := strings.Cut(pkg, "/")
		if f.test || pkg == "internal/base/codec" || top == "bench" || top == "examples" {
			return
		}

		for _, decl := range f.ast.Decls {
			name, generic := describeDecl(decl)
			call := findEncoder(f, decl)
			if call == nil || !generic && !slices.Contains(valuePackages, pkg) {
				continue
			}

			name = strings.Replace(pkg, ".", "distgear", 1) + "." + name
			if delete(unused, name); ownJSON[name] == "" {
				t.Errorf("%s: %s encodes JSON itself: call codec.JSON, or list it in ownJSON if it never has a user's value", tr.fset.Position(call.Pos()), name)
			}
		}
	})

	for name := range unused {
		t.Errorf("ownJSON lists %s, which does not encode JSON", name)
	}
}

// describeDecl returns the name of a function, and reports whether it or its receiver has type parameters.
func describeDecl(decl ast.Decl) (name string, generic bool) {
	fn, ok := decl.(*ast.FuncDecl)
	if !ok {
		return "var", false
	}

	generic = fn.Type.TypeParams != nil
	if fn.Recv != nil {
		ast.Inspect(fn.Recv, func(n ast.Node) bool {
			switch n.(type) {
			case *ast.IndexExpr, *ast.IndexListExpr:
				generic = true
			}
			return true
		})
	}
	return fn.Name.Name, generic
}

// findEncoder returns a place where decl names a function of a JSON library that encodes, or nil.
func findEncoder(f *file, decl ast.Decl) (found ast.Node) {
	var libraries []string
	for i, path := range f.imports() {
		if name := f.ast.Imports[i].Name; strings.Contains(path, "encoding/json") && name != nil {
			libraries = append(libraries, name.Name)
		} else if strings.Contains(path, "encoding/json") {
			libraries = append(libraries, "json")
		}
	}

	ast.Inspect(decl, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok && slices.Contains([]string{"Append", "Marshal", "MarshalIndent", "NewEncoder"}, sel.Sel.Name) {
			if x, ok := sel.X.(*ast.Ident); ok && slices.Contains(libraries, x.Name) {
				found = sel
			}
		}
		return found == nil
	})
	return found
}
