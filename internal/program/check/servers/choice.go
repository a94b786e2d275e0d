package servers

// This file chooses roots among the holders.

import (
	"cmp"
	"go/ast"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
)

// allAssets returns the assets that have a role, each once.
func (s *survey) allAssets(r role) (assets []asset) {
	isListed := map[*types.Var]bool{}
	for _, h := range s.holders {
		for _, a := range h.assets {
			if a.role == r && !isListed[a.variable] {
				isListed[a.variable], assets = true, append(assets, a)
			}
		}
	}
	return assets
}

// leadsToState reports whether v holds state, or lies on the way to some.
func (s *survey) leadsToState(v *types.Var) bool {
	return slices.ContainsFunc(s.holders, func(h holder) bool {
		return slices.ContainsFunc(h.assets, func(a asset) bool { return a.role == holdsState && slices.Contains(a.path, v) })
	})
}

// chooseRoots returns the holders that, beside the given roots, share all assets that are wanted and not excluded. It
// also returns the assets that no sound root leads to.
//
// To cover each field once would be shorter, but two stores of one type need two roots. So a holder is passed over
// only if its value is, contains or lies within that of a root.
func (s *survey) chooseRoots(given []root, isExcluded func(asset) bool) (chosen []holder, left []asset) {
	var candidates, roots []holder
	for _, h := range s.holdersWith(given) {
		h.assets = slices.DeleteFunc(slices.Clone(h.assets), func(a asset) bool { return !a.role.isWanted() || isExcluded(a) })
		switch {
		case len(h.assets) == 0:
		case slices.ContainsFunc(given, func(r root) bool { return r.variable == h.variable }):
			roots = append(roots, h)
		case s.isSoundRoot(h.variable):
			candidates = append(candidates, h)
		case s.isUsedWhileServing(h.variable) && s.isAddressed(h.variable):
			left = append(left, h.assets...)
		}
	}

	// The user's own names come first, and of those the nearest to the state: each further field could be a setting.
	slices.SortStableFunc(candidates, func(a, b holder) int {
		return cmp.Or(s.distance(a)-s.distance(b), len(b.assets)-len(a.assets), s.awkwardness(a.variable)-s.awkwardness(b.variable))
	})
	fixed := len(roots)
	var within []holder // those whose values lie within a root, and so are as good as one
	for _, h := range candidates {
		if !s.isCovered(h, slices.Concat(roots, within)) {
			roots = append(roots, h)
		} else if slices.ContainsFunc(roots, func(r holder) bool { return s.ingredientsOf(r)[h.variable] }) && h.variable.Kind() != types.ResultVar {
			within = append(within, h)
		}
	}
	for i := fixed; i < len(roots); i++ {
		others := slices.Delete(slices.Clone(roots), i, i+1)
		asFamiliar := slices.DeleteFunc(slices.Clone(others), func(h holder) bool { return s.isOfMain(roots[i].variable) && !s.isOfMain(h.variable) })
		if s.isCovered(roots[i], asFamiliar) {
			roots, i = others, i-1
		}
	}

	left = slices.DeleteFunc(left, func(a asset) bool {
		return a.role == guardsState || slices.ContainsFunc(roots, func(h holder) bool { return h.has(a.variable) })
	})
	chosen = roots[fixed:]
	slices.SortFunc(chosen, func(a, b holder) int { return int(a.variable.Pos() - b.variable.Pos()) })
	return chosen, left
}

// holdersWith returns the survey's holders, and one more for each given root that is a constructor which start-up may
// skip. The survey leaves such constructors out, since they must not be suggested. If a user names one, its value is shared.
func (s *survey) holdersWith(given []root) []holder {
	holders := slices.Clone(s.holders)
	for _, r := range given {
		if v := r.variable; s.resultOf[v] != nil && s.maySuggest(v) && !s.isMade(v) && !s.mayHaveSubstitute(v) {
			holders = append(holders, holder{v, s.assetsOf(v)})
		}
	}
	return holders
}

// mayHaveSubstitute reports whether a holder of a constructor's result may get another value in its place, which each
// copy would have for itself.
func (s *survey) mayHaveSubstitute(result *types.Var) bool {
	return slices.ContainsFunc(s.holders, func(h holder) bool {
		ingredients := s.ingredientsOf(h)
		for v := range ingredients {
			if ingredients[result] && len(s.sources[v]) > 1 {
				return true
			}
		}
		return false
	})
}

// isOfMain reports whether v is a package variable of the user, or a variable of the function main.
func (o *origins) isOfMain(v *types.Var) bool {
	return v.Kind() == types.PackageVar && o.PackageOf(v).IsOwn() || strings.HasPrefix(o.nameOf(v), "main.main.")
}

func (h holder) has(v *types.Var) bool {
	return slices.ContainsFunc(h.assets, func(a asset) bool { return a.variable == v })
}

func (s *survey) distance(h holder) (longest int) {
	const ofLibrary = 100

	for _, a := range h.assets {
		longest = max(longest, len(a.path))
	}
	if !s.PackageOf(h.variable).IsOwn() || h.variable.Kind() == types.ParamVar {
		return ofLibrary + longest
	}
	return longest
}

// isCovered reports whether some roots share all assets of a holder.
func (s *survey) isCovered(h holder, roots []holder) bool {
	return !slices.ContainsFunc(h.assets, func(a asset) bool {
		return !slices.ContainsFunc(roots, func(r holder) bool { return s.shareAsset(r, h, a) })
	})
}

// shareAsset reports whether a root has the very asset of another holder.
func (s *survey) shareAsset(r, h holder, a asset) bool {
	if r.has(a.variable) && (s.ingredientsOf(r)[h.variable] || s.ingredientsOf(h)[r.variable]) {
		return true
	}

	// A map or a pointer is the same under each name that start-up has given it.
	if len(a.path) > 1 || !isReference(a.variable.Type()) || s.hasSourceWhileServing(a.variable) {
		return false
	}
	return s.ingredientsOf(r)[a.variable] || s.ingredientsOf(h)[r.variable] && types.Identical(r.variable.Type(), a.variable.Type())
}

// ingredientsOf returns the variables whose references flow into a holder, or into the fields on the way to its assets.
func (s *survey) ingredientsOf(h holder) map[*types.Var]bool {
	if found := s.ingredients[h.variable]; found != nil {
		return found
	}

	found := map[*types.Var]bool{nil: true}
	var pending []*types.Var
	add := func(_ ast.Node, v *types.Var) {
		if !found[v] {
			found[v], pending = true, append(pending, v)
		}
	}
	for _, a := range h.assets {
		for _, v := range a.path {
			add(nil, v)
		}
	}

	for ; len(pending) > 0; pending = pending[1:] {
		for _, origin := range s.sources[pending[0]] {
			if t := s.TypeOf(rangedOver(origin)); s.phaseOfSource(origin) == 0 || source.Is[*types.Basic](t.Underlying()) {
				continue
			}
			add(nil, s.RootVariable(origin))
			s.inspectIngredients(origin, add)
		}
	}
	s.ingredients[h.variable] = found
	return found
}

// isSoundRoot reports whether v is made once, before the server accepts clients, and is not merely copied into the state.
func (s *survey) isSoundRoot(v *types.Var) bool {
	if !s.maySuggest(v) || !s.isMade(v) || len(s.unmade) > 0 && slices.Contains(s.unmade, s.nameOf(v)) {
		return false
	}
	if !s.isStructOfProgram(v.Type()) && newDescriber(s.origins, nil).describe(v.Type()).ReasonAgainstRoot() != "" {
		return false
	}
	return isReference(v.Type()) || s.isAddressed(v)
}

// isMade reports whether startup makes v always, or was seen to make a value of its type. The trial shows whether that is v.
func (s *survey) isMade(v *types.Var) bool {
	fields, isStruct := source.Pointee(v.Type()).Underlying().(*types.Struct)
	wasSeen := func(field *types.Var) bool { return s.leadsToSeen[field.Origin()] }
	return isStruct && slices.ContainsFunc(slices.Collect(fields.Fields()), wasSeen) || s.isAlwaysMade(v)
}

// isAlwaysMade reports whether v exists on each path by which the program comes to accept clients.
func (l *lifecycle) isAlwaysMade(v *types.Var) bool {
	if v.Kind() == types.PackageVar {
		return true
	}

	f := l.functionOf(v)
	if l.resultOf[v] == nil && !l.runsAlways(l.names[v]) || l.takesOptional(v) {
		return false
	}

	// A library may leave its variable nil for some of its settings, and a copy would wait for that root.
	isOfLibrary := v.Kind() == types.LocalVar && f != nil && !l.isOwnCode(f.Body)
	if isOfLibrary && isReference(v.Type()) && !slices.ContainsFunc(l.sources[v], func(e ast.Expr) bool { return l.runsAlways(e) }) {
		return false
	}

	for range l.Functions { // bounds a recursion
		callers := slices.DeleteFunc(slices.Clone(l.runners[f]), func(call *ast.CallExpr) bool { return l.phaseOf(call) == 0 })
		if l.areAlternatives(callers) {
			callers = callers[1:]
		}
		switch {
		case slices.Contains(l.sideCommands, f) || l.isOptional(f):
			return false
		case f == nil || source.IsEntry(f.Object) || len(callers) == 0:
			return true
		case l.toAccept.endFrom(f.Body) != nil:
			return true // without this function, the program does not serve
		case !l.runsAlways(callers[0]) || l.IsCall(callers[0], onceDo):
			return false
		case isOfLibrary && !l.isOwnCode(f.Body) && len(l.Callees[callers[0]]) > 1:
			return false // a setting of the library chooses among these functions
		}
		f = l.FunctionAround(callers[0])
	}
	return false
}

// isOptional reports whether a constructor may return nil without an error, and so says that its feature is turned off.
func (l *lifecycle) isOptional(f *source.Function) bool {
	if f == nil || f.Signature.Results().Len() < 2 || l.toAccept.endFrom(f.Body) != nil {
		return false
	}

	isSomething := func(e ast.Expr) bool { return !l.Info.Types[e].IsNil() }
	return slices.ContainsFunc(source.Direct(f.Body), func(n ast.Node) bool {
		exit, ok := n.(*ast.ReturnStmt)
		return ok && len(exit.Results) > 0 && !slices.ContainsFunc(exit.Results, isSomething)
	})
}

// takesOptional reports whether a local variable has nothing but the result of such a constructor.
func (l *lifecycle) takesOptional(v *types.Var) bool {
	if l.resultOf[v] != nil || len(l.sources[v]) != 1 {
		return false
	}
	call, ok := l.sources[v][0].(*ast.CallExpr)
	return ok && slices.ContainsFunc(l.Callees[call], l.isOptional)
}

// runsAlways reports whether each branch around a node is one in which the server accepts clients.
func (l *lifecycle) runsAlways(node ast.Node) bool {
	for n := range l.Enclosing(node) {
		if l.isBranch(n) && l.toAccept.endFrom(n) == nil {
			return false
		}
	}
	return true
}
