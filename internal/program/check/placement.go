package check

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/types"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// checkPlacement reports where the goroutines of one go statement may run.
func (c *checker) checkPlacement(s start, home, spread []string) {
	name := c.startedName(s)
	if entry, ok := c.matchingEntry(s, home); ok {
		c.report(s.node, rule{kind: Home, code: "setting"}, "%s stays at home: the setting home lists %s", name, entry)
		return
	}

	search := c.newSearch()
	search.ofRun = true
	found := cmp.Or(c.newSearch().inUseOfC(&ast.CallExpr{Fun: s.function}), search.inExprs(append([]ast.Expr{s.function}, s.args...)))
	entry, isSpread := c.matchingEntry(s, spread)
	switch {
	case found != nil && found.optional:
		c.report(s.node, rule{kind: Home, code: "resource"}, "%s stays at home if it has %s", name, found)
	case found != nil:
		c.report(s.node, rule{kind: Home, code: "resource"}, "%s stays at home: it uses %s", name, found)
	case isSpread:
		c.report(s.node, rule{kind: Travels, code: "free"}, "%s, which the setting spread lists as %s", name, entry)
	case search.atHome != nil:
		c.report(s.node, rule{kind: Travels, code: "free"}, "%s, which leaves %s at home, and returns there if it can take no checkpoint", name, search.atHome)
	default:
		c.report(s.node, rule{kind: Travels, code: "free"}, "%s", name)
	}
}

func (c *checker) startedName(s start) string {
	if is[*ast.FuncLit](ast.Unparen(s.function)) {
		return "the function literal in " + fullName(c.declaration(s.node))
	}
	if name := fullName(c.object(s.function)); name != "" {
		return name
	}
	return types.ExprString(s.function) + " in " + fullName(c.declaration(s.node))
}

// startedFunction returns nil if the go statement calls a variable or an interface. The running program
// knows neither by its name.
func (x *index) startedFunction(s start) types.Object {
	function, ok := x.object(s.function).(*types.Func)
	if !ok || function.Signature().Recv() != nil && types.IsInterface(function.Signature().Recv().Type()) {
		return nil
	}
	return function
}

// matchingEntry returns the first entry of the setting home, spread or repeat that covers a go statement.
func (c *checker) matchingEntry(s start, entries []string) (string, bool) {
	names := []string{"all"}
	for _, object := range []types.Object{c.declaration(s.node), c.startedFunction(s)} {
		if name := fullName(object); name != "" {
			names = append(names, name, path.Base(name))
		}
	}
	if literal, ok := ast.Unparen(s.function).(*ast.FuncLit); ok {
		name := c.literalName(literal)
		names = append(names, name, path.Base(name))
	}
	position := c.fset.Position(s.node.Pos())
	place := fmt.Sprintf("/%s:%d", filepath.ToSlash(position.Filename), position.Line)

	for _, entry := range entries {
		covers := func(name string) bool { return strings.HasPrefix(name+".", entry+".") }
		if slices.ContainsFunc(names, covers) || strings.HasSuffix(place, "/"+strings.TrimPrefix(entry, "./")) {
			return entry, true
		}
	}
	return "", false
}

// unusedEntries returns a finding for each entry of a setting that covers no go statement.
func (c *checker) unusedEntries(setting string, entries []string) (findings []Finding) {
	for _, entry := range entries {
		used := slices.ContainsFunc(c.starts, func(s start) bool {
			_, ok := c.matchingEntry(s, []string{entry})
			return ok
		})
		if !used && entry != "all" {
			findings = append(findings, Finding{
				Kind: Unused, Code: "unused-entry",
				What: fmt.Sprintf("the setting %s lists %s, which matches no go statement of the checked packages", setting, entry),
				Do:   "unless it is meant for other packages, name a function (main.worker), a package, or a go statement (main.go:31)",
			})
		}
	}
	return findings
}

// literalName returns the name that the compiler gives a literal unless it inlines the function
// around it: main.main.func2, and main.main.func2.1 within that.
func (c *checker) literalName(literal *ast.FuncLit) string {
	body, number := c.enclosingBody(literal), 0
	for _, node := range direct(body) {
		if is[*ast.FuncLit](node) && node.Pos() <= literal.Pos() {
			number++
		}
	}

	if outer, ok := c.parents[body].(*ast.FuncLit); ok {
		return fmt.Sprintf("%s.%d", c.literalName(outer), number)
	}
	return fmt.Sprintf("%s.func%d", fullName(c.declaration(literal)), number)
}
