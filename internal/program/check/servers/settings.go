package servers

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

// A settingFinder tells the settings among the roots and their fields from the data.
type settingFinder struct {
	*copyChecker
	changes map[*types.Var]ast.Node // by code that serves
	visited map[*types.Var]bool
}

func (c *copyChecker) newSettingFinder() *settingFinder {
	f := &settingFinder{c, map[*types.Var]ast.Node{}, map[*types.Var]bool{}}
	for _, a := range c.accesses {
		if a.isWrite() && a.serving.phase != 0 && a.region >= inData {
			f.changes[a.variable] = a.node
		}
	}
	return f
}

// checkSettings reports the settings that the state keeps, and the entries of settings that are none.
func (c *copyChecker) checkSettings() {
	if len(c.toAccept) == 0 && !slices.ContainsFunc(c.running, func(node ast.Node) bool { return source.Is[*ast.BlockStmt](node) && c.phaseOf(node) == serving }) {
		return // the program works in its function main, so all its data would look like settings
	}

	for _, p := range c.storedSettings() {
		if c.state.isSubject(p.variable) && c.isGiven(p.variable) {
			c.reportVariable(p.variable, p.name, finding.Wrong.Rule("stored-setting", "list "+p.name+" in settings; if the first copy's value is meant, list "+p.name+" in shared"),
				"%s looks like a setting or a secret, and keeps the first copy's value: a deployment cannot change or revoke it", p.name)
		}
	}

	f := c.newSettingFinder()
	for _, p := range c.state.spine {
		if !p.isSetting {
			continue
		}
		if draw := f.generated[p.variable]; draw != nil && !f.looksRandom(p.variable) {
			c.reportVariable(p.variable, p.name, finding.Wrong.Rule("private-secret", "take "+p.name+" out of settings; if each copy is meant to have its own, list "+p.name+" in own"),
				"%s counts as a setting, but start-up computes it from a random value (%s): each copy has another", p.name, c.Where(draw))
		}
		if write := f.servingChange(p.variable, map[*types.Var]bool{}); write != nil {
			remedy := "take " + p.name + " out of settings"
			if !slices.Contains(c.settings.Settings, p.name) {
				remedy = "list " + p.name + " in shared"
			}
			c.reportVariable(p.variable, p.name, finding.Wrong.Rule("changed-setting", remedy),
				"%s counts as a setting, but changes while the program serves (%s): no other copy gets that change", p.name, c.Where(write))
		}
	}
}

// isGiven reports whether start-up may give v or a part of it another value than zero, perhaps by reflection.
func (c *copyChecker) isGiven(v *types.Var) bool {
	if v.Exported() && c.PackageOf(v).IsOwn() || len(c.mutationsOf(v)) > 0 || slices.ContainsFunc(c.sources[v], func(e ast.Expr) bool { return !c.isEmptyContainer(e) }) {
		return true
	}
	return slices.ContainsFunc(c.partsWithin(v), func(p *part) bool { return !isReference(v.Type()) && c.isGiven(p.variable) })
}

// storedSettings returns the shared parts of the spine that are settings. A struct of settings stands for its fields.
func (c *copyChecker) storedSettings() (settings []*part) {
	f := c.newSettingFinder()
	for _, r := range c.roots {
		found, _ := f.settingsAt(c.state.parts[r.variable])
		settings = append(settings, found...)
	}
	return settings
}

// settingsAt returns the settings at and behind a part, and whether nothing else is stored there.
func (f *settingFinder) settingsAt(p *part) (settings []*part, isWhole bool) {
	v := p.variable
	switch {
	case !p.isShared || p.isSetting:
		return nil, true
	case f.visited[v] && len(f.partsWithin(v)) > 0, f.mayChange(v):
		return nil, false
	}

	inner := f.partsWithin(v)
	if len(inner) == 0 {
		isWhole = !p.isListed && !slices.Contains(f.settings.Shared, p.name) && f.isSetting(v)
		if isWhole && !f.visited[v] {
			settings = []*part{p}
		}
		f.visited[v] = true
		return settings, isWhole
	}

	f.visited[v], isWhole = true, !p.isListed
	for _, field := range inner {
		found, whole := f.settingsAt(field)
		settings, isWhole = append(settings, found...), isWhole && whole
	}
	if isWhole && v.IsField() && len(settings) > 0 {
		return []*part{p}, true
	}
	if v.IsField() && f.isTypeOfData(v.Type()) {
		return nil, isWhole // an entry for one of its fields would concern those values too
	}
	return settings, isWhole
}

// isTypeOfData reports whether data has fields with the type of a struct, or pointers to it. Those to a struct with a
// lock lead back to the one service.
func (c *copyChecker) isTypeOfData(t types.Type) bool {
	isLock := func(t types.Type) bool { return source.HasPrefix(typeName(t), "sync.") }
	return !hasFieldOfType(t, isLock) && slices.ContainsFunc(c.state.dataFields, func(field *types.Var) bool {
		return types.Identical(source.Pointee(field.Type()), source.Pointee(t)) && c.hasSourceWhileServing(field)
	})
}

// partsWithin returns the fields of the struct that v holds or points to, if they have verdicts.
func (c *copyChecker) partsWithin(v *types.Var) (parts []*part) {
	for _, fields := range c.structsIn(v, v.Type()) {
		for field := range fields.Fields() {
			if p := c.state.parts[field.Origin()]; p != nil {
				parts = append(parts, p)
			}
		}
	}
	return parts
}

// isSetting reports whether start-up alone gives v its value, and does not take that from the clock or draw it. The
// advice for a setting would give each copy its own data, or its own signing key.
func (f *settingFinder) isSetting(v *types.Var) bool {
	if f.isCounter(v) || f.flagChange(v) != nil || f.differsAtEachStart(v) || f.shapesData(v) || f.allocated[v] && f.hasSourceWhileServing(v) {
		return false
	}
	return source.Is[*types.Basic](v.Type().Underlying()) || f.holdsValues(v.Type()) && !f.leadsToChange(v, v.Type(), map[types.Type]bool{})
}

func (o *origins) hasSourceWhileServing(v *types.Var) bool {
	return slices.ContainsFunc(o.sources[v], func(e ast.Expr) bool { return o.phaseOfSource(e) == serving })
}

// mayChange reports whether anything but start-up may change v. The user's dead code counts if reflection may call it.
func (f *settingFinder) mayChange(v *types.Var) bool {
	return f.changes[v] != nil || slices.ContainsFunc(f.mutationsOf(v), func(m mutation) bool {
		return m.stage != atStart && (m.stage != never || m.isSure && f.callsByName && f.isOwnCode(m.node))
	})
}

// servingChange returns a write by which serving code changes v or the data behind it, or nil.
func (f *settingFinder) servingChange(v *types.Var, visited map[*types.Var]bool) ast.Node {
	visited[v] = true
	for _, m := range f.mutationsOf(v) {
		if m.isSure && (m.stage == whileServing || m.stage == unseen && f.isOwnCode(m.node)) {
			return m.node
		}
	}

	for _, fields := range f.structsIn(v, elementType(v.Type())) {
		for field := range fields.Fields() {
			if inner := field.Origin(); f.state.parts[inner] == nil && !visited[inner] && isCollection(v.Type()) {
				if write := f.servingChange(inner, visited); write != nil {
					return write
				}
			}
		}
	}
	return nil
}

// shapesData reports whether v is a number by which the program finds its way in a slice, such as a count of shards. It
// must agree with the stored slice.
func (f *settingFinder) shapesData(v *types.Var) bool {
	basic, ok := v.Type().Underlying().(*types.Basic)
	if !ok || basic.Info()&types.IsInteger == 0 {
		return false
	}

	return slices.ContainsFunc(f.mentions[v], func(e ast.Expr) bool {
		for n := range f.Enclosing(e) {
			switch n := n.(type) {
			case *ast.IndexExpr:
				return f.phaseOf(n) == serving && source.Contains(n.Index, e) && !source.Is[*types.Map](f.TypeOf(n.X).Underlying())
			case *ast.BinaryExpr:
				if (n.Op == token.REM || n.Op == token.AND && nameOfMask.fits(v.Name())) && f.phaseOf(n) == serving {
					return true
				}
			}
		}
		return false
	})
}

// holdsValues leaves out what synchronises, what only collects, and the structs whose fields have verdicts of their own.
func (f *settingFinder) holdsValues(t types.Type) bool {
	if typeName(t) == "sync.Map" {
		return true
	} else if isMadeToChange(t) {
		return false
	}

	switch u := source.Pointee(t).Underlying().(type) {
	case *types.Signature, *types.Interface:
		return false
	case *types.Array:
		return f.holdsValues(u.Elem())
	case interface{ Elem() types.Type }:
		return !isMadeToChange(u.Elem()) && !isMadeToChange(elementType(t))
	case *types.Struct:
		return u.NumFields() > 0 && f.state.parts[u.Field(u.NumFields()-1).Origin()] == nil
	}
	return true
}

// isMadeToChange reports whether t synchronises or collects.
func isMadeToChange(t types.Type) bool {
	return source.Is[*types.Chan](source.Pointee(t).Underlying()) || source.HasPrefix(typeName(t), "sync.", "container/", "bytes.", "strings.", "hash/")
}

// leadsToChange reports whether the data that a part of v with type t leads to may change after start-up, or is generated.
func (f *settingFinder) leadsToChange(v *types.Var, t types.Type, visited map[types.Type]bool) bool {
	for _, fields := range f.structsIn(v, elementType(t)) {
		if visited[fields] {
			continue
		}
		visited[fields] = true

		for field := range fields.Fields() {
			inner := field.Origin()
			if f.state.parts[inner] == nil && (f.mayChange(inner) || f.generated[inner] != nil || f.leadsToChange(inner, field.Type(), visited)) {
				return true
			}
		}
	}
	return false
}

// differsAtEachStart agrees with a running copy, which recognises the clock in times and numbers, and not in text.
func (f *settingFinder) differsAtEachStart(v *types.Var) bool {
	isText := v.Type().Underlying() == types.Typ[types.String]
	return f.generated[v] != nil && !f.isGeneratedByDefault(v) || !isText && f.findInSources(f.sources[v], func(node ast.Node) bool { return f.IsCall(node, "time.Now") }) != nil
}

// findInSources returns a wanted node among those that some values are computed from, or nil. It follows variables,
// parameters and results, and no fields: one of a struct says nothing about the others.
func (o *origins) findInSources(values []ast.Expr, wanted func(ast.Node) bool) (found ast.Node) {
	values = slices.Clip(values) // it may be a list in o.sources
	visited := map[*types.Var]bool{nil: true}
	follow := func(v *types.Var) {
		if !visited[v] && !v.IsField() {
			visited[v], values = true, append(values, o.sources[v]...)
		}
	}

	for i := 0; i < len(values) && found == nil; i++ {
		ast.Inspect(rangedOver(values[i]), func(node ast.Node) bool {
			if node == nil || found != nil || source.IsFunction(node) {
				return false
			}
			if wanted(node) {
				found = node
			}

			follow(o.Variable(node))
			if call, ok := node.(*ast.CallExpr); ok {
				for _, callee := range o.Callees[call] {
					follow(firstResult(callee.Signature))
				}
			}
			selector, isSelector := node.(*ast.SelectorExpr)
			return !isSelector || o.Variable(selector) == nil
		})
	}
	return found
}
