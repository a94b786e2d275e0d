package finding

import (
	"fmt"
	"go/ast"
	"go/token"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
)

// Reporter collects findings.
type Reporter struct {
	Files    *token.FileSet
	Findings []Finding
}

// Rule is what the findings of one sort have in common.
type Rule struct {
	Kind     Kind
	Code, Do string
}

// Rule returns a rule for findings of this kind. do is their remedy.
func (k Kind) Rule(code, do string) Rule { return Rule{Kind: k, Code: code, Do: do} }

// Report adds a finding at a place.
func (c *Reporter) Report(at interface{ Pos() token.Pos }, r Rule, format string, args ...any) {
	place := c.Files.Position(at.Pos())
	c.Findings = append(c.Findings, Finding{
		File: place.Filename, Line: place.Line, Column: place.Column,
		Kind: r.Kind, Code: r.Code, What: fmt.Sprintf(format, args...), Do: r.Do,
	})
}

// ReportNamed reports a finding that the setting accept knows by its code and a name.
func (c *Reporter) ReportNamed(at interface{ Pos() token.Pos }, name string, r Rule, format string, args ...any) {
	c.Report(at, r, format, args...)
	c.Findings[len(c.Findings)-1].Name = name
}

// CheckImports reports plugins. It is the one rule that programs and copies have in common.
func (c *Reporter) CheckImports(pkg *source.Package, file *ast.File) {
	for _, spec := range file.Imports {
		if strings.Trim(spec.Path.Value, "`\"") == "plugin" {
			c.Report(spec, Rule{Refused, "plugin", "link the plugin's packages into the program"},
				"package %s loads plugins, whose code the other processes would lack", pkg.ImportPath)
		}
	}
}
