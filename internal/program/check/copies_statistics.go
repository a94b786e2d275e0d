package check

// This file checks the entries of statistics, and proposes some. A killed copy loses its last additions to such a
// counter, so nothing may depend on it. The rule for what an entry means is that of copies/statistics.go in the runtime.

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// counterUses has, for each kind of atomic operation on a counter, the first in the source, or nil.
type counterUses struct {
	adds      ast.Node // without using the result
	decides   ast.Node // an addition whose result is used, or a compare-and-swap
	compares  ast.Node // a load whose result is compared with more than zero
	otherwise ast.Node // a subtraction, or a change that is no reset
}

// findCounterUses classifies the operations of package sync/atomic, by the variable or field that they name.
func (x *index) findCounterUses() map[*types.Var]counterUses {
	var calls []*ast.CallExpr
	for callee, ofCallee := range x.calls {
		if is[*types.Func](callee) && strings.HasPrefix(fullName(callee), "sync/atomic.") {
			calls = append(calls, ofCallee...)
		}
	}

	// Backwards, so that the first of each kind stays.
	slices.SortFunc(calls, func(a, b *ast.CallExpr) int { return int(b.Pos() - a.Pos()) })
	all := map[*types.Var]counterUses{}
	for _, call := range calls {
		v, arguments := x.counterOf(call)
		uses, name := all[v], x.object(call.Fun).Name()
		switch isAddition := strings.HasPrefix(name, "Add"); {
		case v == nil:
			continue
		case strings.HasPrefix(name, "Load"):
			if x.isCompared(call) {
				uses.compares = call
			}
		case strings.HasPrefix(name, "CompareAndSwap"), isAddition && x.usesResult(call):
			uses.decides = call
		case len(arguments) != 1:
		case isAddition && !x.looksNegative(arguments[0]):
			uses.adds = call
		case isAddition || !x.isZeroConstant(arguments[0]):
			uses.otherwise = call
		}
		all[v] = uses
	}
	return all
}

// counterOf returns the variable or field on which an atomic operation works, or nil, and the other arguments.
func (x *index) counterOf(call *ast.CallExpr) (*types.Var, []ast.Expr) {
	method := x.object(call.Fun).(*types.Func)
	if receiver := operand(ast.Unparen(call.Fun)); method.Signature().Recv() != nil && receiver != nil {
		_, path, _ := types.LookupFieldOrMethod(x.typeOf(receiver), true, method.Pkg(), method.Name())
		if field := embeddedField(x.typeOf(receiver), path); field != nil {
			return field, call.Args
		}
		return x.changedVariable(receiver), call.Args
	}

	if len(call.Args) == 0 {
		return nil, nil
	}
	return x.changedVariable(call.Args[0]), call.Args[1:]
}

func (x *index) usesResult(call *ast.CallExpr) bool {
	switch parent := x.parents[call].(type) {
	case *ast.ExprStmt, *ast.DeferStmt, *ast.GoStmt:
		return false
	case *ast.AssignStmt:
		return len(parent.Lhs) > 1 || types.ExprString(parent.Lhs[0]) != "_"
	}
	return true
}

// isCompared reports whether a value, or the local variable that gets it, is compared with anything but zero. Reports
// compare with zero before they divide.
func (x *index) isCompared(value ast.Node) bool {
	isInComparison := func(node ast.Node) bool {
		for n := range x.enclosing(node) {
			if e, ok := n.(*ast.BinaryExpr); ok && e.Op.Precedence() == token.EQL.Precedence() {
				return !x.isZeroConstant(e.X) && !x.isZeroConstant(e.Y)
			}
			if !is[ast.Expr](n) {
				break
			}
		}
		return false
	}

	for n := range x.enclosing(value) {
		for v, assigned := range x.assignedValues(n) {
			if v == nil || v.IsField() || !contains(assigned, value) {
				continue
			}
			for use := range ast.Preorder(x.enclosingBody(value)) {
				if is[*ast.Ident](use) && x.variable(use) == v && isInComparison(use) {
					return true
				}
			}
		}
	}
	return isInComparison(value)
}

func (x *index) isZeroConstant(e ast.Expr) bool {
	value := x.info.Types[e].Value
	return value != nil && value.String() == "0"
}

// looksNegative reports whether an amount is written with a minus or a complement, or is a negative constant.
func (x *index) looksNegative(amount ast.Expr) bool {
	for node := range ast.Preorder(amount) {
		if sign, ok := node.(*ast.UnaryExpr); ok && (sign.Op == token.SUB || sign.Op == token.XOR) {
			return true
		}
	}
	value := x.info.Types[amount].Value
	return value != nil && constant.Sign(value) < 0
}

// countersIn returns v if it is a counter or an array of them, and otherwise the counters of the struct that it holds.
func (x *index) countersIn(v *types.Var) (counters []*types.Var) {
	t := types.Unalias(v.Type())
	for is[*types.Array](t.Underlying()) {
		t = types.Unalias(t.Underlying().(*types.Array).Elem())
	}

	switch u := t.Underlying().(type) {
	case *types.Basic:
		if u.Info()&types.IsInteger != 0 && !slices.Contains([]types.BasicKind{types.Int8, types.Int16, types.Uint8, types.Uint16}, u.Kind()) {
			return []*types.Var{v}
		}
	case *types.Struct:
		if hasPrefix(typeName(t), "sync/atomic.Int", "sync/atomic.Uint") {
			return []*types.Var{v}
		}
		if named, ok := t.(*types.Named); !ok || !x.isStandard(named.Obj()) {
			for field := range u.Fields() {
				counters = append(counters, x.countersIn(field.Origin())...)
			}
		}
	}
	return counters
}

// countersOfEntry returns the shared counters that an entry of statistics means.
func (c *copyChecker) countersOfEntry(entry string) (counters []*types.Var) {
	for _, v := range c.storedVariables() {
		if v.IsField() && v.Pkg() != nil && (namesMatch(entry, v.Pkg(), c.localName(v)) || namesMatch(entry+"."+v.Name(), v.Pkg(), c.localName(v))) {
			counters = append(counters, c.countersIn(v)...)
		}
	}
	for _, r := range c.roots {
		if v := r.follow(entry); v != nil && len(counters) == 0 {
			counters = c.countersIn(v)
		}
	}
	return slices.DeleteFunc(counters, func(v *types.Var) bool { return !c.state.shares(v) })
}

// follow returns the root or the field that a name means, or nil. It goes only through structs whose types have no name.
func (r root) follow(name string) *types.Var {
	path, isOfRoot := strings.CutPrefix(name+".", r.name+".")
	v := r.variable
	for isOfRoot && path != "" {
		step, rest, _ := strings.Cut(path, ".")
		within, isBare := types.Unalias(v.Type()).(*types.Struct)
		if !isBare {
			return nil
		}

		fields := slices.Collect(within.Fields())
		i := slices.IndexFunc(fields, func(field *types.Var) bool { return field.Name() == step })
		if i < 0 {
			return nil
		}
		v, path = fields[i], rest
	}

	if !isOfRoot {
		return nil
	}
	return v
}

// checkStatistics reports the entries without a counter, and the counters that decide something.
func (c *copyChecker) checkStatistics() {
	if len(c.settings.Statistics) == 0 {
		return
	}

	uses := c.findCounterUses()
	for _, entry := range c.settings.Statistics {
		counters := c.countersOfEntry(entry)
		if len(counters) == 0 {
			c.findings = append(c.findings, Finding{
				Kind: Unused, Code: "unused-entry", Name: entry, What: "the entry " + entry + " of statistics has no integer that the copies share",
				Do: "list the field or the struct that holds the counters by value, or take " + entry + " out of statistics",
			})
		}

		for _, v := range counters {
			if at := uses[v].decides; at != nil {
				c.reportUse(at, v, rule{Lost, "deciding-statistic", "take " + entry + " out of statistics, and list only the counters that are merely reported"},
					"%s is listed in statistics, and its value decides something here: a killed copy loses its last additions, so a value can come twice", c.nameOf(v))
			}
		}
	}
}

// listStatistics lists the shared counters that are only increased, loaded and reset, if a name says that they are
// statistics. The source cannot tell a hit from a vote, whose loss would matter.
func (p *planner) listStatistics() {
	s, uses := p.stateSoFar(), p.findCounterUses()
	for _, v := range slices.SortedFunc(maps.Keys(uses), func(a, b *types.Var) int { return int(a.Pos() - b.Pos()) }) {
		u := uses[v]
		if u.adds == nil || u.decides != nil || u.compares != nil || u.otherwise != nil || !s.shares(v) || !slices.Contains(p.countersIn(v), v) {
			continue
		}

		name := p.nameOf(v)
		if i := slices.IndexFunc(p.roots, func(r root) bool { return r.variable == v }); i >= 0 {
			name = p.roots[i].name
		}
		if namesStatistic(p.localName(v)) && p.checkNames(Copies{Roots: p.Copies().Roots, Statistics: []string{name}}) == nil {
			p.Statistics = append(p.Statistics, Choice{name, "named like statistics, and only counted and read"})
		}
	}
}

// namesStatistic judges the name of a variable, or that of a field together with its struct's.
func namesStatistic(name string) bool {
	return hasWord(strings.ReplaceAll(name, ".", "_"), "stats", "statistic", "statistics", "metric", "metrics", "hits", "misses", "evictions", "collisions")
}
