package servers

import (
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/woven/spine"
)

// A root is a variable, or the first result of a function, under the name that the setting roots gives it.
type root struct {
	name     string
	variable *types.Var
}

// A part is a root or a field of the spine.
type part struct {
	variable  *types.Var
	name      string
	isShared  bool
	isListed  bool        // in own or shared
	isSetting bool        // in settings, or within a struct that is
	reason    string      // what the field is, if it is not shared
	held      *spine.Type // what an interface is taken to hold
}

// A state is what the copies of a server share, for one choice of roots.
type state struct {
	*describer
	rules spine.Rules

	spine []*part // the roots first
	parts map[*types.Var]*part

	// data has the fields of the structs beyond the spine, each with a part that leads to it.
	data       map[*types.Var]*part
	dataFields []*types.Var // the keys of data, in a fixed order
}

// modulesOf returns the other modules that declare the types of roots.
func (o *origins) modulesOf(roots []root) map[string]bool {
	modules := map[string]bool{}
	for _, r := range roots {
		held := o.dynamicTypes(r.variable)
		if named, ok := source.Pointee(r.variable.Type()).(*types.Named); ok && !types.IsInterface(named) {
			held = append(held, named)
		}
		for _, named := range held {
			if pkg := o.PackageOf(named.Obj()); pkg != nil && !pkg.Standard && !pkg.IsOwn() {
				modules[pkg.ModulePath()] = true
			}
		}
	}
	return modules
}

func newState(d *describer, roots []root, rules spine.Rules) *state {
	s := &state{describer: d, rules: rules, parts: map[*types.Var]*part{}, data: map[*types.Var]*part{}}

	var described []spine.Root
	for _, r := range roots {
		t := d.describeRoot(r.variable)
		described = append(described, spine.Root{Name: r.name, Type: t})
		s.addPart(&part{variable: r.variable, name: r.name, isShared: true, isSetting: rules.ListsAsSetting(r.name), held: t})
	}

	// A field of a generic struct is one part, but each instance leads to other data.
	var leads []*types.Var
	for _, v := range spine.Survey(described, rules).Verdicts {
		field := d.structs[v.Owner].Field(v.Index)
		s.addPart(&part{field.Origin(), d.nameOfField(v), !v.Own, v.Listed, v.Setting != spine.NoSetting, v.Reason, v.Owner.Fields[v.Index].Dynamic})
		if !v.Own {
			leads = append(leads, field)
		}
	}

	for _, r := range roots {
		leads = append(leads, r.variable)
	}
	visited := map[types.Type]bool{}
	for _, v := range leads {
		if from := s.parts[v.Origin()]; !types.IsInterface(v.Type()) || from.held == nil {
			s.addDataOf(v, from, visited)
		}
	}
	return s
}

// nameOfField returns the name that the settings have for a field of the spine. That begins with the path of its package
// if the short name would also mean a field of another package.
func (d *describer) nameOfField(v spine.Verdict) string {
	if v.Owner.Name == "" {
		return v.Name
	}

	field := d.structs[v.Owner].Field(v.Index)
	local := v.Owner.Name + "." + field.Name()
	isNamesake := func(pkg *source.Package) bool {
		other := pkg.Types.Scope().Lookup(v.Owner.Name)
		if other == nil || source.PackageName(pkg.Types) == v.Owner.Package || !namesMatch(v.Name, pkg.Types, local) {
			return false
		}
		found, _, _ := types.LookupFieldOrMethod(other.Type(), true, pkg.Types, field.Name())
		return source.Is[*types.Var](found)
	}
	if slices.ContainsFunc(d.Packages, isNamesake) {
		return v.Owner.Package + "." + local
	}
	return v.Name
}

func (s *state) addPart(p *part) {
	if s.parts[p.variable] == nil && p.variable.Name() != "_" {
		s.spine = append(s.spine, p)
	}
	s.parts[p.variable] = p
}

func (s *state) addDataOf(v *types.Var, from *part, visited map[types.Type]bool) {
	s.addData(v.Type(), from, visited)
	for _, named := range source.MembersOf[*types.Named](s.Cell(v)) {
		if !types.IsInterface(v.Type()) || source.Fits(named, v.Type()) {
			s.addData(named, from, visited)
		}
	}
}

func (s *state) addData(t types.Type, from *part, visited map[types.Type]bool) {
	if t = types.Unalias(t); visited[t] {
		return
	}
	visited[t] = true

	if named, ok := t.(*types.Named); ok && s.IsStandard(named.Obj()) {
		for argument := range named.TypeArgs().Types() {
			s.addData(argument, from, visited)
		}
		return
	}

	switch u := t.Underlying().(type) {
	case *types.Map:
		s.addData(u.Key(), from, visited)
		s.addData(u.Elem(), from, visited)
	case interface{ Elem() types.Type }:
		s.addData(u.Elem(), from, visited)
	case *types.Struct:
		for field := range u.Fields() {
			if s.parts[field.Origin()] != nil || s.isNamedOwn(field.Origin()) {
				continue
			}
			if s.data[field.Origin()] == nil {
				s.data[field.Origin()] = from
				s.dataFields = append(s.dataFields, field.Origin())
			}
			s.addDataOf(field, from, visited)
		}
	}
}

// shares reports whether the copies share a variable or a field.
func (s *state) shares(v *types.Var) bool {
	return s.parts[v] != nil && s.parts[v].isShared || s.data[v] != nil
}

// isNamedOwn reports whether the user has said that each copy is to have its own v.
func (s *state) isNamedOwn(v *types.Var) bool {
	if p := s.parts[v]; p != nil {
		return (p.isListed || p.isSetting) && !p.isShared
	}
	return slices.ContainsFunc(s.rules.Own, func(entry string) bool {
		return strings.HasSuffix(entry, "."+v.Name()) && namesMatch(entry, v.Pkg(), s.localName(v))
	})
}

// isSubject reports whether v belongs to the user's code, or to the module of a root's type.
func (s *state) isSubject(v types.Object) bool {
	return v != nil && v.Pkg() != nil && s.originOf(v.Pkg()) == spine.Program
}
