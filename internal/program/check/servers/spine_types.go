package servers

import (
	"go/types"

	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/woven/spine"
)

// A describer describes types to package spine, as a copy does when it joins. A copy sees what its
// interfaces hold; the describer takes what they may hold, and prefers a store.
type describer struct {
	*origins
	modules   map[string]bool // those that count as the program's, beside the main modules
	described map[typeKey]*spine.Type
	structs   map[*spine.Type]*types.Struct
	pending   []*spine.Type // structs whose interfaces have no dynamic types yet
}

// typeKey is equal for identical types, which go/types may represent by different values.
type typeKey struct {
	declaration *types.TypeName // tells local types of the same name apart
	text        string
}

func newDescriber(o *origins, modules map[string]bool) *describer {
	return &describer{origins: o, modules: modules, described: map[typeKey]*spine.Type{}, structs: map[*spine.Type]*types.Struct{}}
}

// describeRoot describes the type of a root, or of its value if the root is an interface.
func (d *describer) describeRoot(v *types.Var) *spine.Type {
	t := d.describe(v.Type())
	if dynamic := d.dynamicType(v); dynamic != nil {
		t = dynamic
	}

	for ; len(d.pending) > 0; d.pending = d.pending[1:] {
		holder := d.pending[0]
		for i := range holder.Fields {
			if field := d.structs[holder].Field(i); d.lasts(field.Origin()) {
				holder.Fields[i].Dynamic = d.dynamicType(field)
			}
		}
	}
	return t
}

// dynamicTypes returns the types that a variable may hold, if it is an interface.
func (s *server) dynamicTypes(v *types.Var) (held []*types.Named) {
	for _, named := range source.MembersOf[*types.Named](s.Cell(v)) {
		if source.Fits(named, v.Type()) {
			held = append(held, named)
		}
	}
	return held
}

func (d *describer) dynamicType(v *types.Var) (chosen *spine.Type) {
	best := -1
	for _, named := range d.dynamicTypes(v) {
		t := d.describe(types.NewPointer(named))
		holder := &spine.Type{Kind: spine.Struct, Fields: []spine.Field{{Type: d.describe(v.Type()), Dynamic: t}}}

		// Of several stores, such as one in memory and one on disk, the user means the one with maps.
		score := 0
		for _, verdict := range spine.Survey([]spine.Root{{Type: holder}}, spine.Rules{}).Verdicts {
			if !verdict.Own && (verdict.Owner == holder || verdict.Owner.Fields[verdict.Index].Type.Kind == spine.Map) {
				score++
			}
		}
		if score > best {
			chosen, best = t, score
		}
	}
	return chosen
}

func (d *describer) describe(t types.Type) *spine.Type {
	t = types.Unalias(t)
	key := typeKey{text: t.String()}
	if named, ok := source.Pointee(t).(*types.Named); ok {
		key.declaration = named.Obj()
	}
	if s := d.described[key]; s != nil {
		return s
	}
	s := &spine.Type{}
	d.described[key] = s

	if named, ok := t.(*types.Named); ok && named.Obj().Pkg() != nil {
		pkg := named.Obj().Pkg()
		s.Package, s.PackageName, s.Name, s.Origin = source.PackageName(pkg), pkg.Name(), named.Obj().Name(), d.originOf(pkg)
	} else if basic, ok := t.(*types.Basic); ok {
		s.Name = types.Typ[basic.Kind()].Name() // uint8 for byte
	}

	switch u := t.Underlying().(type) {
	case *types.Pointer:
		s.Kind, s.Elem = spine.Pointer, d.describe(u.Elem())
	case *types.Array:
		s.Kind, s.Elem = spine.Array, d.describe(u.Elem())
	case *types.Slice:
		s.Kind, s.Elem = spine.Slice, d.describe(u.Elem())
	case *types.Chan:
		s.Kind, s.Elem = spine.Chan, d.describe(u.Elem())
	case *types.Map:
		s.Kind, s.Key, s.Elem = spine.Map, d.describe(u.Key()), d.describe(u.Elem())
	case *types.Signature:
		s.Kind = spine.Func
	case *types.Interface:
		s.Kind = spine.Interface
		if u.NumMethods() == 0 {
			s.Kind = spine.Any
		}
	case *types.Basic:
		if u.Kind() == types.UnsafePointer {
			s.Kind = spine.Unsafe
		}
	case *types.Struct:
		s.Kind, d.structs[s], d.pending = spine.Struct, u, append(d.pending, s)
		for field := range u.Fields() {
			s.Fields = append(s.Fields, spine.Field{Name: field.Name(), Type: d.describe(field.Type())})
		}
	}
	return s
}

func (d *describer) originOf(pkg *types.Package) spine.Origin {
	origin := d.ByPath[pkg.Path()]
	switch {
	case origin == nil || origin.Standard:
		return spine.Library
	case origin.IsOwn() || d.modules[origin.ModulePath()]:
		return spine.Program
	}
	return spine.Dependency
}
