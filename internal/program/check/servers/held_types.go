package servers

// This file finds the types behind an interface, a type parameter, or a container such as a sync.Map.

import (
	"cmp"
	"go/ast"
	"go/types"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
)

// holdsAnyType reports whether t is a container of the standard library whose elements are of the type any.
func holdsAnyType(t types.Type) bool {
	return slices.Contains([]string{"sync.Map", "sync/atomic.Value", "container/list.List"}, typeName(t))
}

// typesHeldBy returns the types that a part of v with type t may be, point to, or keep as a container of any type.
func (s *survey) typesHeldBy(v *types.Var, t types.Type) (held []types.Type) {
	if !types.IsInterface(source.Pointee(t)) && !holdsAnyType(t) {
		return []types.Type{source.Pointee(t)}
	}

	for _, named := range source.MembersOf[*types.Named](s.Cell(v)) {
		if holdsAnyType(t) || source.Fits(named, t) {
			held = append(held, named)
		}
	}

	// A generic constructor passes its own parameter on.
	visited := map[*types.TypeParam]bool{}
	for pending := []types.Type{t}; len(pending) > 0; pending = pending[1:] {
		argument := source.Pointee(elementType(pending[0]))
		if param, ok := argument.(*types.TypeParam); ok && !visited[param] {
			visited[param], pending = true, append(pending, s.arguments[param]...)
		} else if !types.IsInterface(argument) && len(visited) > 0 {
			held = append(held, argument)
		}
	}
	return held
}

// findTypeArguments notes the instances in the user's code. Those within a library would mix all its users.
func (s *survey) findTypeArguments() {
	type generic interface{ TypeParams() *types.TypeParamList }

	s.arguments = map[*types.TypeParam][]types.Type{}
	names := slices.SortedFunc(maps.Keys(s.Info.Instances), func(a, b *ast.Ident) int { return cmp.Compare(a.Pos(), b.Pos()) })
	for _, name := range names {
		if s.Parents[name] == nil || !s.isOwnCode(name) {
			continue
		}
		if declared, ok := s.Object(name).Type().(generic); ok {
			for i := range declared.TypeParams().Len() {
				param := declared.TypeParams().At(i)
				s.arguments[param] = append(s.arguments[param], s.Info.Instances[name].TypeArgs.At(i))
			}
		}
	}
}
