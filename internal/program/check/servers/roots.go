package servers

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/types"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
)

// localName returns the name that the settings have for a variable, a field or a first result,
// without its package: "store", "main.srv", "server.carts", "newStore".
func (o *origins) localName(v *types.Var) string {
	if f := o.resultOf[v]; f != nil {
		return withoutPackage(f)
	}
	if v.Kind() == types.PackageVar || o.names[v] == nil {
		return v.Name()
	}

	name := v.Name()
	for n := o.Parents[o.Parents[o.names[v]]]; n != nil && v.IsField(); n = o.Parents[n] {
		if spec, ok := n.(*ast.TypeSpec); ok {
			return spec.Name.Name + "." + name
		}
		if outer, ok := n.(*ast.Field); ok && len(outer.Names) > 0 {
			name = outer.Names[0].Name + "." + name
		}
	}
	return withoutPackage(o.Declaration(o.names[v])) + "." + name
}

// functionName returns the name of the declared function around node, as the settings would give it.
func (s *server) functionName(node ast.Node) string {
	declared := s.Declaration(node)
	return declared.Pkg().Name() + "." + withoutPackage(declared)
}

func withoutPackage(object types.Object) string {
	if object == nil {
		return ""
	}
	return strings.NewReplacer("(*", "", ")", "").Replace(strings.TrimPrefix(source.FullName(object), source.PackageName(object.Pkg())+"."))
}

// nameOf returns the shortest name that the settings have for v.
func (o *origins) nameOf(v *types.Var) string { return o.packageNameOf(v.Pkg()) + "." + o.localName(v) }

// packageNameOf returns the name of a package, or its path if the program has a namesake.
func (s *server) packageNameOf(pkg *types.Package) string {
	if slices.ContainsFunc(s.Packages, func(other *source.Package) bool { return other.Types != pkg && other.Types.Name() == pkg.Name() }) {
		return source.PackageName(pkg)
	}
	return pkg.Name()
}

// namesMatch reports whether an entry of the settings names something in a package, which it may
// give by its name or by the end of its path.
func namesMatch(entry string, pkg *types.Package, local string) bool {
	prefix, ok := strings.CutSuffix(entry, "."+local)
	return ok && (prefix == pkg.Name() || strings.HasSuffix("/"+pkg.Path(), "/"+prefix))
}

// rootVariables returns all that the setting roots can name, in the order of the source.
func (o *origins) rootVariables() []*types.Var {
	variables := slices.Collect(maps.Keys(o.resultOf))
	for v := range o.names {
		if !v.IsField() && v.Name() != "_" && o.resultOf[v] == nil {
			variables = append(variables, v)
		}
	}
	slices.SortFunc(variables, func(a, b *types.Var) int { return int(a.Pos() - b.Pos()) })
	return variables
}

// mayRepeat reports whether the source suggests that a function runs more than once in a process.
func (o *origins) mayRepeat(f *source.Function) bool {
	for range o.Functions { // bounds a recursion
		if f == nil || source.IsEntry(f.Object) {
			return false
		}
		callers := f.Callers // also those whose phase is not known: reflection may run them
		if o.phases[f] == serving || len(callers) > 0 && o.EnclosingLoop(callers[0]) != nil || len(callers) > 1 && !o.areAlternatives(callers) {
			return true
		}
		if len(callers) == 0 {
			return false
		}

		// A library that calls the user's code at start-up parses a command line, and calls it once.
		next := o.FunctionAround(callers[0])
		if o.isOwnCode(f.Body) && !o.isOwnCode(callers[0]) {
			return false
		}
		f = next
	}
	return true
}

// areAlternatives reports whether there are two calls, of which the second follows a branch that makes the first and returns.
func (s *server) areAlternatives(calls []*ast.CallExpr) bool {
	if len(calls) != 2 || s.EnclosingBody(calls[0]) != s.EnclosingBody(calls[1]) || s.EnclosingLoop(calls[1]) != nil {
		return false
	}
	for n := range s.Enclosing(calls[0]) {
		if branch, ok := n.(*ast.BlockStmt); ok {
			return branch.End() < calls[1].Pos() && source.Is[*ast.ReturnStmt](branch.List[len(branch.List)-1])
		}
	}
	return false
}

func (s *server) isOwnCode(node ast.Node) bool {
	pkg := s.PackageOf(s.Declaration(node))
	return pkg != nil && pkg.IsOwn()
}

// functionOf returns the function that declares a local variable, a parameter or a result, if the program can run it.
func (o *origins) functionOf(v *types.Var) *source.Function {
	if f := o.resultOf[v]; f != nil {
		return o.ByBody[o.Bodies[f]]
	}
	if declared, ok := o.Parents[o.EnclosingBody(o.names[v])].(*ast.FuncDecl); ok {
		return o.ByBody[declared.Body] // a parameter lies outside the body
	}
	return o.FunctionAround(o.names[v])
}

// maySuggest reports whether v would be a sound root: it is made once, and is not copied afterwards.
func (o *origins) maySuggest(v *types.Var) bool {
	if source.Is[*types.Signature](v.Type().Underlying()) || source.IsPlainInterface(v.Type()) {
		return false
	}
	if v.Kind() == types.PackageVar {
		return true
	}

	f := o.functionOf(v)
	if o.phases[f] == 0 || o.mayRepeat(f) {
		return false
	}
	if o.resultOf[v] != nil {
		return isReference(v.Type())
	}
	if v.Kind() == types.ParamVar {
		return o.namesLiteral(v) && !o.hasNamesake(v)
	}
	if statement := o.Parents[o.names[v]]; !source.Is[*ast.ValueSpec](statement) && !source.Is[*ast.BlockStmt](o.Parents[statement]) {
		return false // a root is declared by a statement of its own
	}
	isCopied := !isReference(v.Type()) && slices.ContainsFunc(o.sources[firstResult(f.Signature)], func(e ast.Expr) bool { return o.Variable(e) == v })
	return !isCopied && o.EnclosingLoop(o.names[v]) == nil && !o.hasNamesake(v)
}

// hasNamesake reports whether the function that declares v has another variable of the same name.
func (o *origins) hasNamesake(v *types.Var) bool {
	body := o.Bodies[o.Declaration(o.names[v])]
	if body == nil {
		return true // the variable is in the initial value of a package variable, and has no name
	}
	for node := range ast.Preorder(o.Parents[body]) {
		if name, ok := node.(*ast.Ident); ok && name.Name == v.Name() && o.Info.Defs[name] != nil && name != o.names[v] {
			return true
		}
	}
	return false
}

// A suggestion is a root, and the private variables and fields that it would share.
type suggestion struct {
	root
	covered []*types.Var
	cost    int // the size of its spine: every further field may be a setting that all copies then have alike
}

// suggestRoots returns few roots that share as many of the wanted variables and fields as possible.
func (c *copyChecker) suggestRoots(wanted []*types.Var) (chosen []suggestion) {
	candidates := c.candidatesFor(wanted)
	for len(candidates) > 0 {
		best := slices.MinFunc(candidates, func(a, b suggestion) int {
			return cmp.Or(len(b.covered)-len(a.covered), a.cost-b.cost, c.awkwardness(a.variable)-c.awkwardness(b.variable))
		})
		best.covered = slices.Clone(best.covered)
		chosen = append(chosen, best)

		for i := range candidates {
			candidates[i].covered = slices.DeleteFunc(candidates[i].covered, func(v *types.Var) bool { return slices.Contains(best.covered, v) })
		}
		candidates = slices.DeleteFunc(candidates, func(s suggestion) bool { return len(s.covered) == 0 })
	}
	return chosen
}

func (c *copyChecker) candidatesFor(wanted []*types.Var) (candidates []suggestion) {
	if len(wanted) == 0 {
		return nil
	}

	describers := map[string]*describer{}
	for _, v := range c.rootVariables() {
		if !c.PackageOf(v).IsOwn() || c.state.parts[v] != nil || !c.maySuggest(v) || !c.isAlwaysMade(v) {
			continue
		}

		roots := []root{{c.nameOf(v), v}}
		modules := c.modulesOf(roots)
		key := fmt.Sprint(modules)
		if describers[key] == nil {
			describers[key] = newDescriber(c.origins, modules)
		}

		s := newState(describers[key], roots, c.state.rules)
		covered := slices.DeleteFunc(slices.Clone(wanted), func(w *types.Var) bool { return !s.shares(w) })
		if len(covered) > 0 {
			candidates = append(candidates, suggestion{roots[0], covered, len(s.spine)})
		}
	}
	return candidates
}

// awkwardness orders the names of one object: the lowest is the one that its user knows best.
func (o *origins) awkwardness(v *types.Var) int {
	tests := []bool{
		types.IsInterface(v.Type()), v.Kind() != types.PackageVar,
		!strings.HasPrefix(o.nameOf(v), "main.main."), o.resultOf[v] == nil,
	}
	rank := 0
	for _, failed := range tests {
		if rank *= 2; failed {
			rank++
		}
	}
	return rank
}
