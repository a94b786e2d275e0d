//go:build linux && (amd64 || arm64)

package conformance

// These tests fail when a new finding or message has advice that no test follows.

import (
	"go/ast"
	"go/parser"
	"go/token"
	"iter"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestAdvice_EachFindingHasACase(t *testing.T) {
	cases := slices.Concat(casesOfFindings(), casesOfModes(), casesOfPrograms(), casesOfC())
	namesSetting := regexp.MustCompile(`the setting |\bin (own|shared)\b|\bto roots\b`)

	seen := 0
	for _, part := range []string{"finding", "programs", "servers"} {
		for file, function := range functionsIn(t, "../../../program/check/"+part+"/*.go") {
			for node := range ast.Preorder(function) {
				code, advice := ruleIn(node)
				if code == nil {
					continue
				}

				_, isConstant := advice.(*ast.BasicLit)
				_, isNamed := advice.(*ast.Ident)
				if part != "servers" && (isNamed || isConstant && !namesSetting.MatchString(textIn(advice))) {
					continue // about a program with a home, whose source has to change
				}

				seen++
				if !slices.ContainsFunc(cases, func(c adviceCase) bool { return c.code == textIn(code) }) {
					t.Errorf("%s: no case follows the advice of %s", file, textIn(code))
				}
			}
		}
	}
	if seen < 20 {
		t.Errorf("found only %d rules in the source", seen)
	}
}

// ruleIn returns the code and the advice of the rule that node makes, or nil. Verdicts on fields have no advice.
func ruleIn(node ast.Node) (code, advice ast.Expr) {
	call, ok := node.(*ast.CallExpr)
	if !ok || len(call.Args) != 2 {
		return nil, nil
	}
	if method, ok := call.Fun.(*ast.SelectorExpr); !ok || method.Sel.Name != "Rule" || textIn(call.Args[0]) == "field" {
		return nil, nil
	}
	return call.Args[0], call.Args[1]
}

func TestAdvice_EachMessageHasACase(t *testing.T) {
	var phrases []string
	for _, c := range slices.Concat(casesOfFindings(), casesOfMessages(), casesOfPrograms(), casesOfC()) {
		if c.says != "" {
			phrases = append(phrases, c.says)
		}
	}

	// The refusals of an upgrade name dropped, added or renamed, and TestCopies_Upgrades follows them.
	namesSetting := regexp.MustCompile(`\b(roots|shared|join|unlocked):|in own:|; name (a|the|what) |with -home`)

	seen := 0
	for file, function := range functionsIn(t, "../../../woven/_src/internal/distgear/*/*.go") {
		if text := textIn(function); namesSetting.MatchString(text) {
			seen++
			if !slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(text, phrase) }) {
				t.Errorf("%s: no case follows the advice of %s", file, function.Name)
			}
		}
	}
	if seen < 10 {
		t.Errorf("found only %d messages in the source", seen)
	}
}

// functionsIn yields the functions of the files that match a pattern, each with the name of its file.
func functionsIn(t *testing.T, pattern string) iter.Seq2[string, *ast.FuncDecl] {
	paths, err := filepath.Glob(pattern)
	must(t, err)

	return func(yield func(string, *ast.FuncDecl) bool) {
		for _, path := range paths {
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			must(t, err)
			for _, decl := range file.Decls {
				if function, ok := decl.(*ast.FuncDecl); ok && !yield(filepath.Base(path), function) {
					return
				}
			}
		}
	}
}

// textIn joins the string literals within a node.
func textIn(root ast.Node) string {
	var text strings.Builder
	for node := range ast.Preorder(root) {
		if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			value, _ := strconv.Unquote(literal.Value) // the parser has accepted it
			text.WriteString(value)
		}
	}
	return text.String()
}
