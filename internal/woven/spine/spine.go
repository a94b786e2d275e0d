// Package spine decides which fields of a server's roots its copies share, and which each has for itself.
//
// The spine of a root is its value, the structs that its fields point to, and so on. It mixes state with
// what belongs to one process, such as loggers and connections. It ends at maps, slices and channels; all
// beyond it is data, which is shared whole.
//
//	plan := spine.Survey(roots, rules)
//	for _, v := range plan.Verdicts { ... }
//
// The woven runtime and `distgear check` both describe their types to this package, so they agree. It
// imports no standard package, because it is also compiled into woven programs, below package sync.
package spine

// Kind is the kind of a type, as far as it matters here.
type Kind uint8

// The kinds.
const (
	Basic Kind = iota // numbers, truth values and strings
	Struct
	Pointer
	Array
	Slice
	Map
	Chan
	Func
	Interface // with methods
	Any       // without
	Unsafe    // unsafe.Pointer
)

// Origin says whose package declares a type.
type Origin uint8

// The origins.
const (
	Program    Origin = iota // the main module, or that of a root or its type; also a type without a name
	Dependency               // another module
	Library                  // the standard library
)

// A Type describes a Go type. Identical types must have the same Type.
type Type struct {
	Kind                       Kind
	Origin                     Origin
	Package, PackageName, Name string // the import path; the name is without type arguments
	Key, Elem                  *Type
	Fields                     []Field
}

// A Field is a field of a struct.
type Field struct {
	Name    string
	Type    *Type
	Dynamic *Type // what an interface holds when the copy joins, or nil
}

// A Root is a root's name in the source, and its type. For an interface that is the type of its value.
type Root struct {
	Name string
	Type *Type
}

// Rules are the user's lists. An entry is a type and a field, "main.server.addr", or a path from a root,
// "main.main.srv.config.addr". One of Settings may also be a root.
type Rules struct{ Own, Shared, Settings []string }

// A Verdict is about one field of a struct in the spine. It holds for all values of that struct's type.
type Verdict struct {
	Owner  *Type
	Index  int
	Name   string // as Rules would list it
	Path   string // from a root
	Own    bool
	Listed bool   // in Own or Shared of Rules
	Reason string // what the field is, if it is own

	// A setting is Own, unless the copy finds that it has generated the value.
	Setting Setting

	// Unstored is Own as it would be without Settings. That list changes no stored type, only which values are stored.
	Unstored bool
}

// Setting says whether a field follows the deployment, and why.
type Setting uint8

// The values of a Setting.
const (
	NoSetting     Setting = iota
	ListedSetting         // in Settings of Rules
	PartOfSetting         // some listed field or root holds a struct of this type, or points to one
)

// A Plan has the verdicts for some roots.
type Plan struct {
	Verdicts []Verdict

	rules     Rules
	first     map[*Type]int // the index in Verdicts for the first field of each struct of the spine
	data      map[*Type]bool
	ofRoots   map[*Type]bool
	ancestors map[*Type]bool // the structs that lead from the root to the present field
}

// Survey finds the spine of the roots.
func Survey(roots []Root, rules Rules) *Plan {
	p := &Plan{rules: rules, data: map[*Type]bool{}, ofRoots: map[*Type]bool{}, ancestors: map[*Type]bool{}}

	// A struct may be met as a field before it is met as an element, so the first pass only finds the data.
	for range 2 {
		p.Verdicts, p.first = nil, map[*Type]int{}
		for _, root := range roots {
			p.follow(root.Type, root.Name, true)
		}
	}

	for _, root := range roots {
		p.ofRoots[root.Type.target()] = true
	}
	for _, root := range roots {
		if rules.ListsAsSetting(root.Name) {
			p.markSettings(root.Type.target())
		}
	}
	for _, v := range p.Verdicts {
		if v.Setting == ListedSetting {
			p.markSettings(v.Owner.Fields[v.Index].actual().target())
		}
	}
	return p
}

// ListsAsSetting reports whether Settings has the name of a root or of another variable.
func (r Rules) ListsAsSetting(variable string) bool {
	for _, entry := range r.Settings {
		if endsWith("/"+variable, "/"+entry) || endsWith("/"+entry, "/"+variable) {
			return true
		}
	}
	return false
}

// markSettings makes settings of the fields of a struct of the spine that a setting holds or points to.
func (p *Plan) markSettings(t *Type) {
	first, isSpine := p.first[t]
	for i := 0; isSpine && i < len(t.Fields); i++ {
		if v, inner := &p.Verdicts[first+i], t.Fields[i].actual().target(); v.Setting == NoSetting && !v.Listed && p.MayBePartOfSetting(inner) {
			v.makeSetting(PartOfSetting)
			p.markSettings(inner)
		}
	}
}

// MayBePartOfSetting reports whether a field of a struct of settings is a setting too, by the type of its value. A lock,
// a struct with one, and the struct of a root are state.
func (p *Plan) MayBePartOfSetting(t *Type) bool {
	t = t.target()
	return !t.keepsState() && (t.Kind != Struct || !p.ofRoots[t])
}

func (v *Verdict) makeSetting(why Setting) {
	v.Own, v.Setting = true, why
	if why == ListedSetting && !v.Unstored {
		v.Reason = "listed in settings"
	} else if !v.Unstored {
		v.Reason = "a part of a setting"
	}
}

// UnknownPaths returns the entries of Rules that begin with a root and name no field.
func (p *Plan) UnknownPaths(roots []Root) []string {
	return p.UnknownAmong(append(append(append([]string(nil), p.rules.Own...), p.rules.Shared...), p.rules.Settings...), roots)
}

// UnknownAmong is UnknownPaths for the entries of another list.
func (p *Plan) UnknownAmong(entries []string, roots []Root) (unknown []string) {
	paths := map[string]bool{}
	for _, v := range p.Verdicts {
		paths[v.Path] = true
	}

	for _, entry := range entries {
		for _, root := range roots {
			if n := len(root.Name) + 1; len(entry) >= n && entry[:n] == root.Name+"." && !paths[entry] {
				unknown = append(unknown, entry)
			}
		}
	}
	return unknown
}

// Lists reports whether some entries name a field of any struct, as those of Rules would.
func (p *Plan) Lists(entries []string, t *Type, field int) bool {
	return lists(entries, t, field, p.Verdict(t, field).Path)
}

// IsListed reports whether some entries name the type.
func (t *Type) IsListed(entries []string) bool {
	for _, entry := range entries {
		if t.Package != "" && (entry == t.PackageName+"."+t.Name || endsWith("/"+t.Package+"."+t.Name, "/"+entry)) {
			return true
		}
	}
	return false
}

// IsSpine reports whether the fields of a struct have verdicts.
func (p *Plan) IsSpine(t *Type) bool {
	_, found := p.first[t]
	return found
}

// IsData reports whether a struct occurs in a collection that is shared.
func (p *Plan) IsData(t *Type) bool { return p.data[t] }

// Verdict returns the verdict for a field of any struct. In data, only Rules make a field own.
func (p *Plan) Verdict(t *Type, field int) Verdict {
	if first, found := p.first[t]; found {
		return p.Verdicts[first+field]
	}
	own := lists(p.rules.Own, t, field, "")
	v := Verdict{Owner: t, Index: field, Own: own, Unstored: own, Listed: own || lists(p.rules.Shared, t, field, "")}
	if t.Name != "" {
		v.Name = t.PackageName + "." + t.Name + "." + t.Fields[field].Name
	}

	// Only a value that the roots point to at the join has settings, so this field is not Own in all values.
	if !v.Listed && lists(p.rules.Settings, t, field, "") {
		v.Setting = ListedSetting
	}
	return v
}

// follow adds what a shared value leads to.
func (p *Plan) follow(t *Type, path string, isRoot bool) {
	t = t.target()
	switch {
	case t.isCollection():
		p.markData(t)
	case t.Kind != Struct, t.Origin == Library, p.IsSpine(t):
	case isRoot || !p.data[t] && !t.pointsToItself():
		p.addStruct(t, path)
	}
}

func (p *Plan) addStruct(t *Type, path string) {
	p.first[t] = len(p.Verdicts)
	for i := range t.Fields {
		p.Verdicts = append(p.Verdicts, p.judge(t, i, path+"."+t.Fields[i].Name))
	}

	p.ancestors[t] = true
	for i, f := range t.Fields {
		if !p.Verdict(t, i).Unstored {
			p.follow(f.actual(), path+"."+f.Name, false)
		}
	}
	delete(p.ancestors, t)
}

// markData marks the structs in a collection. Data often points back to its server or to one of that
// server's services, and those stay in the spine.
func (p *Plan) markData(t *Type) {
	if t = t.target(); p.data[t] || p.ancestors[t] || t.Origin == Library {
		return
	}
	p.data[t] = true

	for _, part := range [...]*Type{t.Key, t.Elem} {
		if part != nil {
			p.markData(part)
		}
	}
	for _, f := range t.Fields {
		if f.Type.Kind != Pointer || !f.Type.target().isService() {
			p.markData(f.Type)
		}
	}
}

func (p *Plan) judge(t *Type, field int, path string) Verdict {
	v := Verdict{Owner: t, Index: field, Name: path, Path: path}
	if t.Name != "" {
		v.Name = t.PackageName + "." + t.Name + "." + t.Fields[field].Name
	}

	switch {
	case lists(p.rules.Own, t, field, path):
		v.Listed, v.Reason = true, "listed in own"
	case lists(p.rules.Shared, t, field, path):
		v.Listed = true
	default:
		v.Reason = reasonToOwn(t.Fields[field])
	}
	v.Own, v.Unstored = v.Reason != "", v.Reason != ""

	if !v.Listed && lists(p.rules.Settings, t, field, path) {
		v.makeSetting(ListedSetting)
	}
	return v
}

// lists reports whether an entry names a field: by its package's name, by the end of its import path, or by path.
func lists(entries []string, t *Type, field int, path string) bool {
	for _, entry := range entries {
		name := "." + t.Name + "." + t.Fields[field].Name
		if entry == t.PackageName+name || endsWith("/"+t.Package+name, "/"+entry) || endsWith("/"+path, "/"+entry) {
			return true
		}
	}
	return false
}

func endsWith(text, end string) bool {
	return len(text) >= len(end) && text[len(text)-len(end):] == end
}
