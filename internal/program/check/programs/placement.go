package programs

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/types"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

// checkPlacement reports where the goroutines of one go statement may run.
func (c *checker) checkPlacement(s source.Start, home, spread []string) {
	name := c.startedName(s)
	if entry, ok := c.matchingEntry(s, home); ok {
		c.Report(s.Node, finding.Rule{Kind: finding.Home, Code: "setting"}, "%s stays at home: the setting home lists %s", name, entry)
		return
	}

	search := c.NewSearch()
	search.OfRun = true
	found := cmp.Or(c.NewSearch().InUseOfC(&ast.CallExpr{Fun: s.Function}), search.InExprs(append([]ast.Expr{s.Function}, s.Args...)))
	entry, isSpread := c.matchingEntry(s, spread)
	switch {
	case found != nil && found.Optional:
		c.Report(s.Node, finding.Rule{Kind: finding.Home, Code: "resource"}, "%s stays at home if it has %s", name, found)
	case found != nil:
		c.Report(s.Node, finding.Rule{Kind: finding.Home, Code: "resource"}, "%s stays at home: it uses %s", name, found)
	case isSpread:
		c.Report(s.Node, finding.Rule{Kind: finding.Travels, Code: "free"}, "%s, which the setting spread lists as %s", name, entry)
	case search.AtHome != nil:
		c.Report(s.Node, finding.Rule{Kind: finding.Travels, Code: "free"}, "%s, which leaves %s at home, and returns there if it can take no checkpoint", name, search.AtHome)
	default:
		c.Report(s.Node, finding.Rule{Kind: finding.Travels, Code: "free"}, "%s", name)
	}
}

func (c *checker) startedName(s source.Start) string {
	if source.Is[*ast.FuncLit](ast.Unparen(s.Function)) {
		return "the function literal in " + source.FullName(c.Declaration(s.Node))
	}
	if name := source.FullName(c.Object(s.Function)); name != "" {
		return name
	}
	return types.ExprString(s.Function) + " in " + source.FullName(c.Declaration(s.Node))
}

// matchingEntry returns the first entry of the setting home, spread or repeat that covers a go statement.
func (c *checker) matchingEntry(s source.Start, entries []string) (string, bool) {
	names := []string{"all"}
	for _, object := range []types.Object{c.Declaration(s.Node), c.StartedFunction(s)} {
		if name := source.FullName(object); name != "" {
			names = append(names, name, path.Base(name))
		}
	}
	if literal, ok := ast.Unparen(s.Function).(*ast.FuncLit); ok {
		name := c.literalName(literal)
		names = append(names, name, path.Base(name))
	}
	position := c.Fset.Position(s.Node.Pos())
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
func (c *checker) unusedEntries(setting string, entries []string) (findings []finding.Finding) {
	for _, entry := range entries {
		used := slices.ContainsFunc(c.Starts, func(s source.Start) bool {
			_, ok := c.matchingEntry(s, []string{entry})
			return ok
		})
		if !used && entry != "all" {
			findings = append(findings, finding.Finding{
				Kind: finding.Unused, Code: "unused-entry",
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
	body, number := c.EnclosingBody(literal), 0
	for _, node := range source.Direct(body) {
		if source.Is[*ast.FuncLit](node) && node.Pos() <= literal.Pos() {
			number++
		}
	}

	if outer, ok := c.Parents[body].(*ast.FuncLit); ok {
		return fmt.Sprintf("%s.%d", c.literalName(outer), number)
	}
	return fmt.Sprintf("%s.func%d", source.FullName(c.Declaration(literal)), number)
}
