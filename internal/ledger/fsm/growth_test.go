package fsm

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

// A new verb must be classified in growthOf, or a hub near its memory limit would accept it unseen.
func TestGrowth_NamesEveryVerb(t *testing.T) {
	parse := func(path string) *ast.File {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		return file
	}

	classified := map[string]bool{"VerbOpen": true}
	for node := range ast.Preorder(parse("growth.go")) {
		if f, ok := node.(*ast.FuncDecl); !ok || f.Name.Name != "growthOf" || f.Type.Params.NumFields() != 2 {
			continue
		}
		for node := range ast.Preorder(node) {
			if name, ok := node.(*ast.SelectorExpr); ok {
				classified[name.Sel.Name] = true
			}
		}
	}

	paths, err := filepath.Glob("../proto/*.go")
	if err != nil {
		t.Fatal(err)
	}
	verbs := 0
	for _, path := range paths {
		for node := range ast.Preorder(parse(path)) {
			constants, ok := node.(*ast.GenDecl)
			if !ok || constants.Tok != token.CONST {
				continue
			}
			for _, spec := range constants.Specs {
				name := spec.(*ast.ValueSpec).Names[0].Name
				if !strings.HasPrefix(name, "Verb") && !strings.HasPrefix(name, "If") {
					continue
				}
				if verbs++; !classified[name] {
					t.Errorf("call.growthOf does not say whether proto.%s makes the state larger", name)
				}
			}
		}
	}
	if verbs < 80 {
		t.Errorf("found only %d verbs", verbs)
	}
}
