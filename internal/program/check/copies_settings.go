package check

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

// A settingFinder tells the settings among the shared roots and fields from the data.
type settingFinder struct {
	*copyChecker
	changes map[*types.Var]bool // by code that serves
	drawn   map[*types.Var]bool // filled by crypto/rand.Read
}

func (c *copyChecker) newSettingFinder() *settingFinder {
	f := &settingFinder{c, map[*types.Var]bool{}, map[*types.Var]bool{}}
	for _, a := range c.accesses {
		f.changes[a.variable] = f.changes[a.variable] || a.isWrite() && a.serving.phase != 0
	}
	for callee, calls := range c.calls {
		for i := 0; i < len(calls) && fullName(callee) == "crypto/rand.Read"; i++ {
			f.drawn[c.changedVariable(calls[i].Args[0])] = true
		}
	}
	return f
}

// isSetting reports whether start-up alone gives v its value, and does not take that from the clock or draw it. The
// advice for a setting would give each copy its own data, or its own signing key.
func (f *settingFinder) isSetting(v *types.Var) bool {
	if !f.state.isSubject(v) || f.changes[v] || f.isCounter(v) || f.differsAtEachStart(v) {
		return false
	}
	if is[*types.Basic](v.Type().Underlying()) {
		return true
	}
	return f.holdsValues(v.Type()) && !f.mayChangeUnseen(v) && !f.leadsToChange(v.Type(), map[types.Type]bool{})
}

// holdsValues leaves out what synchronises, what only collects, and the structs whose fields have verdicts of their own.
func (f *settingFinder) holdsValues(t types.Type) bool {
	switch name := typeName(t); {
	case name == "sync.Map":
		return true
	case hasPrefix(name, "sync.", "container/", "bytes.", "strings.", "hash/"):
		return false
	}

	switch u := pointee(t).Underlying().(type) {
	case *types.Chan, *types.Signature, *types.Interface:
		return false
	case *types.Array:
		return f.holdsValues(u.Elem())
	case *types.Struct:
		return u.NumFields() > 0 && f.state.parts[u.Field(u.NumFields()-1).Origin()] == nil
	}
	return true
}

// mayChangeUnseen reports whether code that is not known to serve treats a collection or an atomic value as data. It
// may count with it, or be called by reflection.
func (f *settingFinder) mayChangeUnseen(v *types.Var) bool {
	for callee, calls := range f.calls {
		counts := strings.HasPrefix(fullName(callee), "sync/atomic.") && callee.Name() == "Add"
		if counts && slices.ContainsFunc(calls, func(call *ast.CallExpr) bool { return f.changedVariable(operand(call.Fun)) == v }) {
			return true
		}
	}
	return slices.ContainsFunc(f.writes[v], func(write ast.Node) bool { return is[*ast.IncDecStmt](write) || f.functionAround(write) == nil })
}

// leadsToChange reports whether serving code changes a field of the data that a type leads to.
func (f *settingFinder) leadsToChange(t types.Type, visited map[types.Type]bool) bool {
	if t = types.Unalias(t); visited[t] {
		return false
	}
	visited[t] = true

	if named, ok := t.(*types.Named); ok && f.isStandard(named.Obj()) {
		return slices.ContainsFunc(slices.Collect(named.TypeArgs().Types()), func(t types.Type) bool { return f.leadsToChange(t, visited) })
	}
	switch u := t.Underlying().(type) {
	case interface{ Elem() types.Type }:
		return f.leadsToChange(u.Elem(), visited)
	case *types.Struct:
		for field := range u.Fields() {
			if v := field.Origin(); f.state.parts[v] == nil && (f.changes[v] || f.leadsToChange(field.Type(), visited)) {
				return true
			}
		}
	}
	return false
}

// differsAtEachStart agrees with a running copy, which recognises the clock in times and numbers, and not in text.
func (f *settingFinder) differsAtEachStart(v *types.Var) bool {
	isText := v.Type().Underlying() == types.Typ[types.String]
	return f.drawn[v] || f.findInSources(f.sources[v], func(node ast.Node) bool {
		name := f.calleeName(node)
		return f.variable(node) != nil && f.drawn[f.variable(node)] || name == "time.Now" && !isText ||
			strings.HasPrefix(name, "crypto/rand.") || strings.HasPrefix(name, "crypto/") && strings.Contains(name, ".GenerateKey")
	}) != nil
}

// findInSources returns a wanted node among those that some values are computed from, or nil. It follows variables,
// parameters and results, and no fields: one of a struct says nothing about the others.
func (o *origins) findInSources(values []ast.Expr, wanted func(ast.Node) bool) (found ast.Node) {
	visited := map[*types.Var]bool{nil: true}
	follow := func(v *types.Var) {
		if !visited[v] && !v.IsField() {
			visited[v], values = true, append(slices.Clip(values), o.sources[v]...)
		}
	}

	for i := 0; i < len(values) && found == nil; i++ {
		value := values[i]
		if element, ok := value.(*ast.IndexExpr); ok && element.Index == nil { // of a range
			value = element.X
		}
		ast.Inspect(value, func(node ast.Node) bool {
			if node == nil || found != nil || isFunction(node) {
				return false
			}
			if wanted(node) {
				found = node
			}

			follow(o.variable(node))
			if call, ok := node.(*ast.CallExpr); ok {
				for _, callee := range o.callees[call] {
					follow(firstResult(callee.signature))
				}
			}
			selector, isSelector := node.(*ast.SelectorExpr)
			return !isSelector || o.variable(selector) == nil
		})
	}
	return found
}
