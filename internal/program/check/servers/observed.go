package servers

// This file finds in the source the places that a running copy has seen change. Such a change is a fact, so it overrides
// the rules of holders.go: the place is state, unless the copies keep it private on purpose.

import (
	"fmt"
	"go/ast"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/witness"
)

// A sighting is an observed change, with its steps as the source declares them.
type sighting struct {
	change witness.Change
	path   []*types.Var // without the steps that the source lacks, and so perhaps empty

	whyOwn string     // why each copy keeps its own on purpose; empty if the place is state
	owned  *types.Var // the step that whyOwn is about
}

func (seen *sighting) place() *types.Var { return seen.path[len(seen.path)-1] }

func (seen *sighting) isState() bool { return len(seen.path) > 0 && seen.whyOwn == "" }

// observing returns a survey in which the places of some changes count as state.
func (s *survey) observing(changes []witness.Change) *survey {
	if len(changes) == 0 {
		return s
	}

	other := *s
	other.seen, other.leadsToSeen = map[*types.Var]*types.Var{}, map[*types.Var]bool{}
	for _, change := range changes {
		seen := &sighting{change: change, path: s.findSteps(change.Path)}
		isKnown := slices.ContainsFunc(other.sightings, func(earlier *sighting) bool { return slices.Equal(earlier.path, seen.path) })
		if len(change.Path) == 0 || isKnown && len(seen.path) > 0 {
			continue
		}
		other.sightings = append(other.sightings, seen)
		if len(seen.path) > 0 {
			seen.owned, seen.whyOwn = s.reasonToOwn(seen.path)
		}
		if seen.isState() {
			other.markSeen(seen)
		}
	}

	other.holders, other.ingredients = nil, map[*types.Var]map[*types.Var]bool{}
	other.findHolders()
	return &other
}

// markSeen notes a place, and the variables from which it has its map or pointer: a parameter can be no root, but its
// argument can.
func (s *survey) markSeen(seen *sighting) {
	for _, v := range seen.path {
		s.leadsToSeen[v] = true
	}

	for pending := []*types.Var{seen.place()}; len(pending) > 0; pending = pending[1:] {
		v := pending[0]
		if v == nil || s.seen[v] != nil {
			continue
		}
		s.seen[v], s.leadsToSeen[v] = seen.place(), true
		if v.Kind() != types.ParamVar || !isReference(v.Type()) {
			continue
		}
		for _, origin := range s.sources[v] {
			if argument := s.ChangedVariable(origin); argument != nil && s.lasts(argument) {
				pending = append(pending, argument)
			}
		}
	}
}

// findSteps returns the variables and fields that some steps name, from the last variable of start-up on.
func (o *origins) findSteps(steps []witness.Step) (path []*types.Var) {
	var previous *types.Var
	for _, step := range steps {
		if previous = o.findStep(step, previous); previous == nil {
			continue
		}

		// The steps before a variable of start-up only lead to the closure that has captured it, as a router does.
		if !previous.IsField() && !o.isOfManyGoroutines(previous) {
			path = nil
		}
		path = append(path, previous)
	}
	return path
}

// findStep returns the declaration of a step, or nil. Only the step before it leads to a field of an unnamed struct.
func (o *origins) findStep(step witness.Step, previous *types.Var) *types.Var {
	if step.Kind == witness.Field && step.Owner == "" {
		return fieldWithin(previous, step.Name)
	}

	var found []*types.Var
	for v := range o.names {
		if (step.Name == "" || v.Name() == step.Name) && source.PackageName(v.Pkg()) == step.Package && o.isStep(v, step) {
			found = append(found, v)
		}
	}
	if len(found) == 0 {
		return nil
	}

	// Of a function's variables with one name, or of all if the name is unknown, the first that changes is the likeliest.
	slices.SortFunc(found, func(a, b *types.Var) int { return int(a.Pos() - b.Pos()) })
	isChanged := func(v *types.Var) bool {
		return slices.ContainsFunc(o.Writes[v], func(write ast.Node) bool { return o.phaseOf(write) == serving && !source.DeclaredIn(v, write) })
	}
	if i := slices.IndexFunc(found, isChanged); i >= 0 {
		return found[i]
	}
	if step.Name == "" {
		return nil
	}
	return found[0]
}

// isStep reports whether v is declared where a step says.
func (o *origins) isStep(v *types.Var, step witness.Step) bool {
	switch step.Kind {
	case witness.Variable:
		return v.Kind() == types.PackageVar
	case witness.Field:
		return v.IsField() && o.localName(v) == step.Owner+"."+v.Name()
	default:
		return source.IsLocal(v) && withoutPackage(o.Declaration(o.names[v])) == step.Owner
	}
}

// fieldWithin returns the field of the struct that v is, points to or collects, or nil.
func fieldWithin(v *types.Var, name string) *types.Var {
	if v == nil {
		return nil
	}
	if fields, ok := source.Pointee(elementType(v.Type())).Underlying().(*types.Struct); ok {
		for field := range fields.Fields() {
			if field.Name() == name {
				return field.Origin()
			}
		}
	}
	return nil
}

// reasonToOwn returns the step of a path that each copy has for itself on purpose, and why. It returns "" for state.
func (s *survey) reasonToOwn(path []*types.Var) (*types.Var, string) {
	place := path[len(path)-1]
	for _, v := range path {
		// A logger or a client may call the user's code, and so lead to the user's state.
		if s.isForeign(v) && (v == place || !s.PackageOf(place).IsOwn()) {
			return place, "package " + v.Pkg().Name() + " describes one process, or keeps its data elsewhere"
		}
	}

	// An entry of a set often points back to its server, so only the steps after the last lasting one count.
	from := 0
	for i, v := range path {
		if s.lasts(v) {
			from = i
		}
	}
	for _, v := range path[from:] {
		if set := s.connectionsIn(v); set != nil {
			return v, fmt.Sprintf("the %s of clients end with their copy", set.tie)
		}
	}

	for _, a := range s.allAssets(tracksProcess) {
		if a.variable == place {
			return place, fmt.Sprintf("this describes one process (%s)%s", s.Where(a.at), s.guessBehind(a))
		}
	}

	switch t := place.Type(); {
	case s.isOfOneProcess(t):
		return place, "a " + types.TypeString(t, (*types.Package).Name) + " works in one process only"
	case source.Is[*types.Chan](t.Underlying()) && s.workSentOn(place) == nil:
		return place, "the channel connects the goroutines of one process"
	case !s.PackageOf(place).IsOwn() && s.describesTypes(place):
		return place, "it describes the types of one build"
	case s.isOfOneRequest(path):
		return path[0], "it ends with its request or connection"
	}
	return nil, ""
}

// describesTypes reports whether the program changes v with values of package reflect, as an encoder does its tables.
func (s *survey) describesTypes(v *types.Var) bool {
	return slices.ContainsFunc(s.mutationsOf(v), func(m mutation) bool {
		return slices.ContainsFunc(source.Direct(m.node), func(n ast.Node) bool {
			e, ok := n.(ast.Expr)
			return ok && strings.Contains(s.TypeOf(e).String(), "reflect.")
		})
	})
}

// isOfOneRequest reports whether only a goroutine that serves one client leads to a place. A goroutine that a request
// starts, and that then serves channels as a room does, keeps state.
func (s *survey) isOfOneRequest(path []*types.Var) bool {
	if !s.isOfManyGoroutines(path[0]) || slices.ContainsFunc(path, s.lasts) {
		return false
	}

	f := s.functionOf(path[0])
	isStarted := slices.ContainsFunc(s.runners[f], s.startsGoroutine)
	servesChannel := slices.ContainsFunc(source.Direct(f.Body), func(n ast.Node) bool { return s.isEndless(n) && len(s.waitsOf(n)) > 0 })
	hasClient := slices.ContainsFunc(source.Direct(f.Body), func(n ast.Node) bool {
		e, ok := n.(ast.Expr)
		return ok && s.isSocket(s.TypeOf(e))
	})
	return !isStarted || !servesChannel || hasClient
}

// addSeenHolders adds the observed paths to whose ends the rules have found no way. They lose it at an interface whose
// value has passed through reflection, for example.
func (s *survey) addSeenHolders() {
	for _, seen := range s.sightings {
		if !seen.isState() || seen.path[0].IsField() || s.isOfManyGoroutines(seen.path[0]) {
			continue
		}

		// All that lies behind a collection is shared with it.
		path := seen.path
		if i := slices.IndexFunc(path, isContainer); i >= 0 {
			path = path[:i+1]
		}
		if slices.ContainsFunc(s.holders, func(h holder) bool { return h.has(path[len(path)-1]) }) {
			continue
		}

		i := slices.IndexFunc(s.holders, func(h holder) bool { return h.variable == path[0] })
		if i < 0 {
			i, s.holders = len(s.holders), append(s.holders, holder{variable: path[0]})
		}
		s.holders[i].assets = append(s.holders[i].assets, asset{path[len(path)-1], holdsState, s.likelyChangeOf(seen.place()), path, seen.place()})
	}
}

func isContainer(v *types.Var) bool { return isCollection(v.Type()) || holdsAnyType(v.Type()) }

// isOfManyGoroutines reports whether v is a local variable of a function that requests run. No root can name its values.
func (o *origins) isOfManyGoroutines(v *types.Var) bool {
	return source.IsLocal(v) && o.phases[o.functionOf(v)] == serving
}

// likelyChangeOf returns a write of v that may come after start-up, or else the declaration of v.
func (s *survey) likelyChangeOf(v *types.Var) ast.Node {
	for _, m := range s.mutationsOf(v) {
		if m.isSure && (m.stage == whileServing || m.stage == unseen) {
			return m.node
		}
	}
	return s.names[v]
}
