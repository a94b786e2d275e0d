package toolchain

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"
	"testing"
)

// A change to an edit that no digest covers would never reach a GOROOT that is already in the cache.
func TestDigests_CoverAllCodeThatMakesTheirEdits(t *testing.T) {
	declarations := readDeclarations(t)
	for root, text := range map[string][]byte{
		"compilerEdits": editsText(isCompilerEdits),
		"libraryEdits":  editsText(isLibraryEdits),
	} {
		if len(declarations[root]) == 0 {
			t.Fatalf("%s is not declared", root)
		}

		seen := map[string]bool{}
		var visit func(node ast.Node) bool
		visit = func(node ast.Node) bool {
			name, ok := node.(*ast.Ident)
			if !ok || seen[name.Name] {
				return true
			}

			seen[name.Name] = true
			for _, d := range declarations[name.Name] {
				if !bytes.Contains(text, d.text) {
					t.Errorf("%s uses %s, but its digest lacks %s: move the code to a file of its edits", root, name.Name, d.file)
				}
				ast.Inspect(d.node, visit)
			}
			return true
		}
		visit(ast.NewIdent(root))
	}
}

// A declaration declares a name at the top level of this package.
type declaration struct {
	node ast.Node
	file string
	text []byte // of the whole file
}

func readDeclarations(t *testing.T) map[string][]declaration {
	entries, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}

	all := map[string][]declaration{}
	for _, entry := range entries {
		name := entry.Name()
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		ast.Inspect(file, func(node ast.Node) bool {
			var names []*ast.Ident
			switch node := node.(type) {
			case *ast.File, *ast.GenDecl:
				return true
			case *ast.FuncDecl:
				if node.Recv == nil {
					names = []*ast.Ident{node.Name}
				}
			case *ast.ValueSpec:
				names = node.Names
			}
			for _, declared := range names {
				all[declared.Name] = append(all[declared.Name], declaration{node, name, text})
			}
			return false
		})
	}
	return all
}
