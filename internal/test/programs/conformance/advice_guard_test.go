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
	for file, function := range functionsIn(t, "../../../program/check/*.go") {
		for node := range ast.Preorder(function) {
			// A rule is its kind, its code and its advice. Verdicts on fields and go statements have no advice.
			rule, ok := node.(*ast.CompositeLit)
			if !ok || !isName(rule.Type, "rule") || len(rule.Elts) != 3 || isName(rule.Elts[0], "Shared") {
				continue
			}

			_, isConstant := rule.Elts[2].(*ast.BasicLit)
			_, isNamed := rule.Elts[2].(*ast.Ident)
			if !strings.HasPrefix(file, "copies") && (isNamed || isConstant && !namesSetting.MatchString(textIn(rule))) {
				continue // about a program with a home, whose source has to change
			}

			seen++
			code := textIn(rule.Elts[1])
			if !slices.ContainsFunc(cases, func(c adviceCase) bool { return c.code == code }) {
				t.Errorf("%s: no case follows the advice of %s", file, code)
			}
		}
	}
	if seen < 20 {
		t.Errorf("found only %d rules in the source", seen)
	}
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

func isName(e ast.Expr, name string) bool {
	ident, ok := e.(*ast.Ident)
	return ok && ident.Name == name
}
