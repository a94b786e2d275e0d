package servers

// This file is about the secrets that are no plain settings: those that start-up generates unless it is given one, and
// those that serving changes too.

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

// isGeneratedByDefault reports whether the deployment may give a generated value instead. As a setting, it is then
// shared only by the copies that have generated it, so they must be able to recognise it as random.
func (f *settingFinder) isGeneratedByDefault(v *types.Var) bool {
	isTestOfIt := func(e ast.Expr) bool {
		test := f.Parents[e]
		if f.IsCall(test, "len") {
			test = f.Parents[test]
		}
		return source.Is[*ast.BinaryExpr](test) && source.Is[*ast.IfStmt](f.Parents[test]) && f.stageOf(e) == atStart
	}
	isInput := func(n ast.Node) bool {
		return source.HasPrefix(f.CalleeName(n), "os.Getenv", "os.LookupEnv", "os.ReadFile", "flag.") ||
			slices.ContainsFunc(f.mentions[f.Variable(n)], isTestOfIt) && f.Variable(n).IsField()
	}
	mayBeGiven := slices.ContainsFunc(f.mentions[v], isTestOfIt) || f.findInSources(f.sources[v], isInput) != nil
	return mayBeGiven && f.looksRandom(v)
}

// looksRandom reports whether a running copy can recognise a generated value as random.
func (f *settingFinder) looksRandom(v *types.Var) bool {
	// A hash, a part of the text or an alphabet of the program's own hides where the value has come from.
	isDerived := func(n ast.Node) bool {
		part, isPart := n.(*ast.SliceExpr)
		return isPart && (part.Low != nil || part.High != nil) ||
			source.HasPrefix(f.CalleeName(n), "crypto/", "hash", "golang.org/x/crypto/") && !f.drawsRandom(n.(*ast.CallExpr))
	}
	picksLetter := func(n ast.Node) bool {
		index, ok := n.(*ast.IndexExpr)
		return ok && source.Is[*types.Basic](f.TypeOf(index.X).Underlying()) || f.IsCall(n, "crypto/rand.Int")
	}
	return f.findInSources(f.sources[v], isDerived) == nil && !slices.ContainsFunc(source.Direct(f.EnclosingBody(f.generated[v])), picksLetter)
}

// checkChangingSecret reports a shared part that serving changes, and that start-up fills with secrets or a configuration.
// Only names tell those from seed data.
func (f *settingFinder) checkChangingSecret(p *part) {
	v := p.variable
	if !p.isShared || p.isListed || slices.Contains(f.settings.Shared, p.name) || !f.PackageOf(v).IsOwn() || f.generated[v] != nil {
		return
	}
	if !mayBeSecret(v) {
		return
	}

	changes := slices.DeleteFunc(slices.Clone(f.mutationsOf(v)), func(m mutation) bool { return !m.isSure || m.stage != whileServing })
	given := f.valuesAtStart(v)
	if len(given) == 0 {
		return
	} else if len(changes) == 0 {
		f.checkSecretBesideState(p, given[0])
		return
	}

	namesSecret := func(n ast.Node) bool {
		if text, ok := n.(*ast.BasicLit); ok && text.Kind == token.STRING && source.HasPrefix(f.CalleeName(f.Parents[n]), "os.", "flag.") {
			return nameOfSecret.fits(strings.ReplaceAll(strings.Trim(text.Value, "\"`"), "-", "_"))
		}
		return f.Variable(n) != nil && f.Variable(n).IsField() && mayBeSecret(f.Variable(n)) && nameOfSecret.fits(f.Variable(n).Name())
	}
	telling := v.Name()
	if !nameOfSecret.fits(telling) && !nameOfConfiguration.fits(telling) {
		origin := f.findInSources(given, namesSecret)
		if origin == nil {
			return
		}
		telling = types.ExprString(origin.(ast.Expr))
	}

	f.reportVariable(v, p.name, ruleOfSecretInState(p),
		"%s is state, since it changes while the program serves (%s): a deployment cannot change or revoke what start-up gives it (%s)%s",
		p.name, f.Where(changes[0].node), f.Where(given[0]), guessedFrom(telling))
}

// mayBeSecret reports whether the type of v allows for a secret: a number, a flag and a channel are none.
func mayBeSecret(v *types.Var) bool {
	basic, isBasic := v.Type().Underlying().(*types.Basic)
	return !source.Is[*types.Chan](v.Type().Underlying()) && (!isBasic || basic.Info()&types.IsString != 0)
}

// checkSecretBesideState reports a collection that only start-up fills, and whose elements have both a secret and state,
// as configured users with their sessions do. Without the state it is a plain setting, and has that finding.
func (f *settingFinder) checkSecretBesideState(p *part, given ast.Expr) {
	v := p.variable
	if !isCollection(v.Type()) || !f.leadsToChange(v, v.Type(), map[types.Type]bool{}) {
		return
	}

	if secret := f.givenSecretIn(v, map[types.Type]bool{}); secret != nil {
		f.reportVariable(v, p.name, ruleOfSecretInState(p),
			"%s is state, since its elements lead to data that changes: a deployment cannot change or revoke the %s that start-up gives it (%s)%s",
			p.name, f.nameOf(secret), f.Where(given), guessedFrom(secret.Name()))
	}
}

// givenSecretIn returns a text behind v that is named like a secret, and that nothing sets after start-up, or nil.
func (f *settingFinder) givenSecretIn(v *types.Var, visited map[types.Type]bool) *types.Var {
	for _, fields := range f.structsIn(v, elementType(v.Type())) {
		if visited[fields] {
			continue
		}
		visited[fields] = true

		for field := range fields.Fields() {
			inner := field.Origin()
			if f.state.parts[inner] != nil || !f.PackageOf(inner).IsOwn() || f.generated[inner] != nil || f.changes[inner] != nil || f.hasSourceWhileServing(inner) {
				continue
			}
			if elementType(inner.Type()).Underlying() == types.Typ[types.String] && nameOfSecret.fits(inner.Name()) && f.isGiven(inner) {
				return inner
			}
			if secret := f.givenSecretIn(inner, visited); secret != nil {
				return secret
			}
		}
	}
	return nil
}

func ruleOfSecretInState(p *part) finding.Rule {
	const remedy = "keep what start-up gives in a field that nothing else changes, and make that a setting; if the first copy's value is meant, list "
	return finding.Wrong.Rule("stored-setting", remedy+p.name+" in shared")
}

// valuesAtStart returns what start-up assigns to v or puts into it, as keys or values, other than an empty container.
func (f *settingFinder) valuesAtStart(v *types.Var) (values []ast.Expr) {
	for _, origin := range f.sources[v] {
		if f.runsAtStart(rangedOver(origin), map[*source.Function]bool{}) {
			values = append(values, rangedOver(origin))
		}
	}
	for _, m := range f.mutationsOf(v) {
		if !m.isSure || f.isRemoval(m.node) || !f.runsAtStart(m.node, map[*source.Function]bool{}) {
			continue
		}
		switch write := m.node.(type) {
		case *ast.CallExpr:
			values = append(values, write.Args...)
		case *ast.AssignStmt:
			if entry, ok := write.Lhs[0].(*ast.IndexExpr); ok {
				values = append(values, entry.Index, write.Rhs[0])
			}
		}
	}
	return slices.DeleteFunc(values, func(e ast.Expr) bool { return f.staysEmpty(e, maxDistance) })
}

// staysEmpty reports whether e is a container that start-up makes, at most depth variables or calls away, and never fills.
func (f *settingFinder) staysEmpty(e ast.Expr, depth int) bool {
	v := f.Variable(e)
	if call, ok := e.(*ast.CallExpr); ok && len(f.Callees[call]) == 1 {
		v = firstResult(f.Callees[call][0].Signature)
	}
	if v == nil || depth == 0 || len(f.sources[v]) == 0 {
		return f.isEmptyContainer(e)
	}

	isFilled := slices.ContainsFunc(f.mutationsOf(v), func(m mutation) bool { return f.runsAtStart(m.node, map[*source.Function]bool{}) })
	return !isFilled && !slices.ContainsFunc(f.sources[v], func(origin ast.Expr) bool { return !f.staysEmpty(origin, depth-1) })
}

func (s *server) isEmptyContainer(e ast.Expr) bool {
	literal, ok := e.(*ast.CompositeLit)
	return ok && len(literal.Elts) == 0 || s.IsCall(e, "make", "new", "container/list.New")
}

// runsAtStart reports whether start-up runs a node, perhaps in a function that serving calls too.
func (s *server) runsAtStart(node ast.Node, visited map[*source.Function]bool) bool {
	f := s.FunctionAround(node)
	if s.phaseOf(node) == starting {
		return true
	} else if f == nil || visited[f] || s.phaseWithin(node, starting) != starting {
		return false
	}

	visited[f] = true
	return slices.ContainsFunc(s.runners[f], func(call *ast.CallExpr) bool { return !s.startsGoroutine(call) && s.runsAtStart(call, visited) })
}
