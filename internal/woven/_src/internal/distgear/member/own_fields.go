package member

// This file describes a copy's types to package spine, and applies its verdicts.

import (
	"internal/abi"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

var ownership struct {
	plan    *spine.Plan // nil before the join
	types   map[*abi.Type]*spine.Type
	modules map[string]spine.Origin

	// enclosing has the structs outside the spine that the spine points into, with the fields that it points to.
	enclosing map[*abi.Type][]int
}

// planOwnFields makes the verdicts, from the types of the roots and from what their interfaces hold now.
func planOwnFields() {
	ownership.types, ownership.enclosing = map[*abi.Type]*spine.Type{}, map[*abi.Type][]int{}
	readModules()

	// The user has named the roots, so their modules count as the program's.
	for _, r := range thisCopy.roots {
		t, _ := unwrap(r.typ, r.address)
		if t.Kind() == abi.Pointer {
			t = t.Elem()
		}
		if _, pkg := runtime.DGTypeName(t); moduleOf(pkg) != "" {
			ownership.modules[moduleOf(pkg)] = spine.Program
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
	ownership.plan = spine.Survey(roots, spine.Rules{
		Own:    splitList(runtime.DGSetting(protocol.EnvOwn)),
		Shared: splitList(runtime.DGSetting(protocol.EnvShared)),
	})
	for _, entry := range ownership.plan.UnknownPaths(roots) {
		fail("own: or shared: in distgear.yaml lists " + entry + ", and no shared struct of that root has such a field; " +
			"write a name that `distgear check` lists")
	}
}

func readModules() {
	ownership.modules = map[string]spine.Origin{"main": spine.Program, "command-line-arguments": spine.Program}
	for rest := runtime.DGModules(); rest != ""; {
		var line string
		line, rest, _ = stringslite.Cut(rest, "\n")
		kind, line, _ := stringslite.Cut(line, "\t")
		path, version, _ := stringslite.Cut(line, "\t")

		if kind == "mod" || kind == "dep" && stringslite.HasPrefix(version, "(devel)") {
			ownership.modules[path] = spine.Program
		} else if kind == "dep" {
			ownership.modules[path] = spine.Dependency
		}
	}
}

// moduleOf returns the module of a package, and "" for the standard library.
func moduleOf(pkg string) string {
	for pkg != "" {
		if _, found := ownership.modules[pkg]; found {
			break
		}
		pkg = pkg[:max(len(pkg)-len(afterLastSlash(pkg))-1, 0)]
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
		if module := moduleOf(pkg); module != "" {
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

// isOwnInCopy reports whether each copy has a field of a struct for itself, beside those of isOwnField.
func isOwnInCopy(t *abi.Type, field int) bool {
	if ownership.plan == nil {
		return runtime.DGIsCopy && lockKindOf(t) != noLock
	}
	if pointedTo, encloses := ownership.enclosing[t]; encloses {
		return !contains(pointedTo, field)
	}
	s := spineType(t)
	return s.IsLock() || ownership.plan.Verdict(s, field).Own
}

func lockKindOf(t *abi.Type) lockKind {
	switch qualifiedName(t) {
	case "sync.Mutex":
		return mutexLock
	case "sync.RWMutex":
		return rwMutexLock
	}
	return noLock
}

// fieldAt returns the index of the field that has a byte of a struct, or -1.
func fieldAt(t *abi.Type, offset uintptr) int {
	for i, f := range t.StructType().Fields {
		if offset-f.Offset < f.Typ.Size() {
			return i
		}
	}
	return -1
}

// A wordKind says what a word is that goroutines synchronise by.
type wordKind struct {
	own  bool
	lock lockKind
}

type wordInType struct {
	typ    *abi.Type
	offset uintptr
}

var wordKinds = map[wordInType]wordKind{}

// kindOfWord describes a word of shared memory in a copy.
func (o *object) kindOfWord(word unsafe.Pointer) wordKind {
	if o.layout.plain {
		return wordKind{}
	}

	key := wordInType{o.layout.typ, uintptr(o.offsetOf(word)) % o.layout.size}
	kind, known := wordKinds[key]
	if !known {
		kind = kindOfWordIn(key.typ, key.offset)
		wordKinds[key] = kind
	}
	return kind
}

func kindOfWordIn(t *abi.Type, offset uintptr) wordKind {
	switch {
	case t.Kind() == abi.Array:
		return kindOfWordIn(t.Elem(), offset%t.Elem().Size())
	case t.Kind() != abi.Struct || lockKindOf(t) != noLock || fieldAt(t, offset) < 0:
		return wordKind{lock: lockKindOf(t)}
	}

	i := fieldAt(t, offset)
	f := t.StructType().Fields[i]
	if isOwnInCopy(t, i) || isOwnField(qualifiedName(t), f.Name.Name()) {
		return wordKind{own: true}
	}
	return kindOfWordIn(f.Typ, offset-f.Offset)
}
