package copies

// This file describes a copy's types to package spine, and applies its verdicts.

import (
	"internal/abi"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// An ownershipPlan says which fields each copy has for itself. The join makes it, and it is constant before the first
// object is shared: package member remembers its verdicts.
type ownershipPlan struct {
	plan    *spine.Plan // nil before the join
	rules   spine.Rules
	types   map[*abi.Type]*spine.Type
	modules map[string]spine.Origin

	// enclosing has the structs outside the spine that the spine points into, with the fields that it points to.
	enclosing map[*abi.Type][]int
}

var ownership ownershipPlan

// make makes the verdicts, from the types of the roots and from what their interfaces hold now.
func (o *ownershipPlan) make() {
	o.types, o.enclosing = map[*abi.Type]*spine.Type{}, map[*abi.Type][]int{}
	o.readModules()

	// The user has named the roots, so their modules count as the program's.
	for _, r := range thisCopy.roots {
		t, _ := unwrap(r.typ, r.address)
		if t.Kind() == abi.Pointer {
			t = t.Elem()
		}
		if _, pkg := runtime.DGTypeName(t); o.moduleOf(pkg) != "" {
			o.modules[o.moduleOf(pkg)] = spine.Program
		}
	}

	var roots []spine.Root
	visited := map[*abi.Type]bool{}
	for _, r := range thisCopy.roots {
		t, p := unwrap(r.typ, r.address)
		if reason := spineType(t).ReasonAgainstRoot(); reason != "" {
			fail("the root " + r.source + " is " + reason + ", which works in one process only; name what keeps the state")
		}
		noteDynamicTypes(t, p, visited)
		roots = append(roots, spine.Root{Name: r.source, Type: spineType(t)})
	}
	o.rules = spine.Rules{
		Own:      lite.SplitList(runtime.DGSetting(protocol.EnvOwn)),
		Shared:   lite.SplitList(runtime.DGSetting(protocol.EnvShared)),
		Settings: lite.SplitList(runtime.DGSetting(protocol.EnvSettings)),
	}
	o.plan = spine.Survey(roots, o.rules)
	for _, entry := range o.plan.UnknownPaths(roots) {
		fail("own:, shared: or settings: in distgear.yaml lists " + entry + ", and no shared struct of that root has such a field; " +
			"write a name that `distgear check` lists")
	}
	for _, entry := range o.plan.UnknownAmong(secretLists.hidden, roots) {
		if !lite.Contains(upgradeRules.Dropped, entry) {
			fail("hidden: in distgear.yaml lists " + entry + ", and no shared struct of that root has such a field; write its type and its name, as in main.Session.token")
		}
	}
}

func (o *ownershipPlan) readModules() {
	o.modules = map[string]spine.Origin{"main": spine.Program, "command-line-arguments": spine.Program}
	for rest := runtime.DGModules(); rest != ""; {
		var line string
		line, rest, _ = stringslite.Cut(rest, "\n")
		kind, line, _ := stringslite.Cut(line, "\t")
		path, version, _ := stringslite.Cut(line, "\t")

		if kind == "mod" || kind == "dep" && stringslite.HasPrefix(version, "(devel)") {
			o.modules[path] = spine.Program
		} else if kind == "dep" {
			o.modules[path] = spine.Dependency
		}
	}
}

// moduleOf returns the module of a package, and "" for the standard library.
func (o *ownershipPlan) moduleOf(pkg string) string {
	for pkg != "" {
		if _, found := o.modules[pkg]; found {
			break
		}
		pkg = pkg[:max(len(pkg)-len(lite.AfterLastSlash(pkg))-1, 0)]
	}
	return pkg
}

// unwrap returns the type and the place of the value in an interface, and its arguments for all else.
func unwrap(t *abi.Type, p unsafe.Pointer) (*abi.Type, unsafe.Pointer) {
	words := (*[2]unsafe.Pointer)(p)
	if t.Kind() != abi.Interface || words[0] == nil {
		return t, p
	}

	dynamic := (*abi.Type)(words[0])
	if t.NumMethod() > 0 {
		dynamic = (*abi.ITab)(words[0]).Type
	}
	if dynamic.IsDirectIface() {
		return dynamic, unsafe.Pointer(&words[1])
	}
	return dynamic, words[1]
}

// noteDynamicTypes records what the interfaces hold, in the first value of each struct that p leads to.
func noteDynamicTypes(t *abi.Type, p unsafe.Pointer, visited map[*abi.Type]bool) {
	if p == nil || visited[t] || t.Size() == 0 || spineType(t).Origin == spine.Library {
		return
	}

	switch t.Kind() {
	case abi.Pointer:
		target := *(*unsafe.Pointer)(p)
		visited[t] = target != nil
		noteDynamicTypes(t.Elem(), target, visited)
	case abi.Array:
		noteDynamicTypes(t.Elem(), p, visited)
	case abi.Struct:
		visited[t] = true
		for i, f := range t.StructType().Fields {
			actual, at := unwrap(f.Typ, unsafe.Add(p, f.Offset))
			if actual != f.Typ {
				spineType(t).Fields[i].Dynamic = spineType(actual)
			}
			noteDynamicTypes(actual, at, visited)
		}
	}
}

var spineKinds = [...]spine.Kind{
	abi.Struct: spine.Struct, abi.Pointer: spine.Pointer, abi.Array: spine.Array, abi.Slice: spine.Slice, abi.Map: spine.Map,
	abi.Chan: spine.Chan, abi.Func: spine.Func, abi.Interface: spine.Interface, abi.UnsafePointer: spine.Unsafe,
}

func spineType(t *abi.Type) *spine.Type {
	if s := ownership.types[t]; s != nil || t == nil {
		return s
	}
	s := &spine.Type{Kind: spineKinds[t.Kind()]}
	ownership.types[t] = s

	if text, pkg := runtime.DGTypeName(t); pkg != "" {
		text, _, _ = stringslite.Cut(text, "[")
		s.PackageName, s.Name, _ = stringslite.Cut(text, ".")
		s.Package, s.Origin = pkg, spine.Library
		if module := ownership.moduleOf(pkg); module != "" {
			s.Origin = ownership.modules[module]
		}
	} else if t.HasName() {
		s.Name = text
	}

	s.Key, s.Elem = spineType(t.Key()), spineType(t.Elem())
	if s.Kind == spine.Interface && t.NumMethod() == 0 {
		s.Kind = spine.Any
	}
	if s.Kind == spine.Struct {
		for _, f := range t.StructType().Fields {
			s.Fields = append(s.Fields, spine.Field{Name: f.Name.Name(), Type: spineType(f.Typ)})
		}
	}
	return s
}

func isOfSpine(t *abi.Type) bool { return ownership.plan.IsSpine(spineType(t)) }

// isOwnField reports whether each copy has a field of a struct for itself.
func isOwnField(t *abi.Type, field int) bool {
	if member.Native.IsOwnField(t, field) || isOwnInAnyCopy(t, field) {
		return true
	}

	if form := closedFormOf(t); form != nil {
		return !isLasting(form, t, field)
	}
	if ownership.plan == nil {
		return typeinfo.LockKindOf(t) != typeinfo.NoLock
	}
	if pointedTo, encloses := ownership.enclosing[t]; encloses {
		return !lite.Contains(pointedTo, field)
	}
	s := spineType(t)
	return s.IsLock() || ownership.plan.Verdict(s, field).Unstored
}

// isOwnInAnyCopy lists the fields that the processes of a run share, and that no state stores.
func isOwnInAnyCopy(t *abi.Type, field int) bool {
	switch typeinfo.QualifiedName(t) {
	case "google.golang.org/protobuf/internal/impl.MessageState":
		return true // it caches a pointer to the tables of its process, which are made again on demand
	case "internal/poll.FD":
		return t.StructType().Fields[field].Name.Name() == "dgForMember" // copies have no members
	}
	return isOnlyForRuns(t, field)
}

// isOnlyForRuns reports whether a field is always zero in a copy, and was added to a type that states had before. The
// catalogue does not list it, so that builds with and without it agree on the type.
func isOnlyForRuns(t *abi.Type, field int) bool {
	return t.StructType().Fields[field].Name.Name() == "dgFollower" && typeinfo.QualifiedName(t) == "context.cancelCtx"
}
