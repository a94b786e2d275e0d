package servers

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

// checkStoredDurations reports the moments that each copy notes for itself at its start, if the state gets durations
// since them. Another copy would count those from its own start.
func (c *copyChecker) checkStoredDurations() {
	if !slices.ContainsFunc(c.running, func(node ast.Node) bool { return c.ownMomentIn(node) != nil }) {
		return // to follow the stored values takes long
	}

	stored := c.storedValues()
	for reported := map[*types.Var]bool{nil: true}; ; {
		var moment *types.Var
		difference := c.findInSources(stored, func(node ast.Node) bool {
			moment = c.ownMomentIn(node)
			return !reported[moment]
		})
		if difference == nil {
			return
		}
		reported[moment] = true

		name := c.nameOf(moment)
		remedy := c.phrase(advice{c.howToShare(moment), "the duration is only shown, as an uptime is"}, moment)
		c.reportVariable(moment, name, finding.Wrong.Rule("private-clock", remedy),
			"each copy has its own %s, and the state gets a duration since then (%s): other copies count it from their own start", name, c.Where(difference))
	}
}

// storedValues returns the expressions whose values the program may put into the state.
func (c *copyChecker) storedValues() (values []ast.Expr) {
	for _, p := range c.state.spine {
		if p.isShared && p.variable.IsField() {
			values = append(values, c.sources[p.variable]...)
		}
	}
	for _, field := range c.state.dataFields {
		values = append(values, c.sources[field]...)
	}

	for _, a := range c.accesses {
		if !a.isShared() {
			continue
		}
		switch node := a.node.(type) {
		case *ast.AssignStmt:
			if a.isWrite() {
				values = append(append(values, node.Rhs...), a.target) // with its keys
			}
		case *ast.CallExpr:
			if a.isWrite() {
				values = append(values, node.Args...)
			}
		case *ast.SendStmt:
			values = append(values, node.Value)
		}
	}
	return values
}

// ownMomentIn returns the moment of a copy's start that a node takes a difference with, or nil.
func (c *copyChecker) ownMomentIn(node ast.Node) *types.Var {
	var operands []ast.Expr
	switch e := node.(type) {
	case *ast.BinaryExpr:
		if e.Op == token.SUB {
			operands = []ast.Expr{e.X, e.Y}
		}
	case *ast.CallExpr:
		if c.IsCall(e, "time.Since", "time.Until", "time.Time.Sub") {
			operands = append([]ast.Expr{source.Operand(e.Fun)}, e.Args...)
		}
	}

	// What start-up measures, such as the time for loading, is compared with nothing later.
	if operands = slices.DeleteFunc(operands, func(e ast.Expr) bool { return e == nil }); len(operands) == 0 || c.phaseOf(node) <= starting {
		return nil
	}
	for _, e := range operands {
		if v := c.Variable(c.withoutUnix(e)); v != nil && c.isOwnMoment(v) {
			return v
		}
	}
	return nil
}

// withoutUnix returns t for t.UnixNano() and its siblings.
func (c *copyChecker) withoutUnix(e ast.Expr) ast.Expr {
	if call, ok := ast.Unparen(e).(*ast.CallExpr); ok && source.HasPrefix(c.CalleeName(call), "time.Time.Unix") && source.Operand(call.Fun) != nil {
		return source.Operand(call.Fun)
	}
	return e
}

// isOwnMoment reports whether start-up alone sets v, from the clock, and each copy has its own.
func (c *copyChecker) isOwnMoment(v *types.Var) bool {
	if c.isForeign(v) || c.state.shares(v) || c.state.isNamedOwn(v) || v.Kind() != types.PackageVar && c.made[v] != starting {
		return false
	}
	if slices.ContainsFunc(c.Writes[v], func(write ast.Node) bool { return c.phaseOf(write) > starting }) {
		return false
	}
	return c.findInSources(c.sources[v], func(node ast.Node) bool { return c.IsCall(node, "time.Now") }) != nil
}
