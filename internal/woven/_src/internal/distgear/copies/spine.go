package copies

// This file lists the objects of a copy's spine, with the paths by which all copies know them.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

// mostSpineElements is the length of the longest array whose elements belong to the spine.
const mostSpineElements = 1024

// A spineObject is an object that this copy has made during its start, and that every other copy makes too.
// The copy keeps it for good: the hub could not send its own fields again.
type spineObject struct {
	path, name string // in the state, and for the user
	start      unsafe.Pointer
	isVariable bool
	needsLock  bool // a change without a shared lock ends the copy
	fields     []spineField
	ownFields  []spineField // those that the stored types lack
	hidden     hiddenParts
	isInWhole  bool           // earlier builds take it for a part of a value that the state keeps: see mayGiveUp
	shared     *member.Object // nil until the join, and after it if the state has something else in its place
}

// A spineField is a field of a spineObject, or the whole of one that is no struct of the spine.
type spineField struct {
	path, name string // the path begins at the object
	expression string // it begins at a root: see own_values.go
	address    unsafe.Pointer
	target     *spineObject // what it points to, or nil
	typ        *abi.Type
	owner      *abi.Type // the struct that has the field, or nil
	isListed   bool      // the user has said that it is shared, or own
	isNew      bool      // the state has no value for it

	// At most one of these is set, for a field that follows the deployment: see settings.go.
	isSetting, isGenerated bool

	// Digests of its value at this copy's start: see replaced_settings.go.
	first, whole  uint64
	texts         uint64 // 0 unless it may be a credential
	isReadable    bool   // whole covers all of the value
	variesByStart bool
	adoptsDigest  bool // the state lacks the whole digest, and gets this copy's
}

func (f *spineField) place() place { return place{f.expression, f.typ, f.address} }

type spineLock struct {
	name    string
	address unsafe.Pointer
	kind    typeinfo.LockKind
}

type typedAddress struct {
	typ     *abi.Type
	address uintptr
}

// A spineListing has the spine as it was at the join, and is constant afterwards. Each object comes behind one that leads
// to it, and is in byStart.
type spineListing struct {
	objects []*spineObject
	byStart map[unsafe.Pointer]*spineObject
	locks   []spineLock
	visited map[typedAddress]bool

	// ofSettings has the structs that settings point to, and without a type their other references. Any other field that
	// leads there means the setting too.
	ofSettings map[typedAddress]bool
}

var ownSpine spineListing

// list begins anew. The world is stopped.
func (l *spineListing) list() {
	// Another field may lead to a struct of settings before the listed one does.
	l.ofSettings = map[typedAddress]bool{}
	for known := -1; known < len(l.ofSettings); {
		known = len(l.ofSettings)
		l.listOnce()
	}
}

func (l *spineListing) hasPath(path string) bool {
	for _, s := range l.objects {
		if s.path == path {
			return true
		}
	}
	return false
}

func (l *spineListing) isVariable(p unsafe.Pointer) bool {
	s := l.byStart[startOfObject(p)]
	return s != nil && s.isVariable
}

func (l *spineListing) isOfSetting(p unsafe.Pointer) bool {
	return l.ofSettings[typedAddress{nil, uintptr(p)}]
}

func (l *spineListing) listOnce() {
	l.objects, l.locks = nil, nil
	l.byStart, l.visited = map[unsafe.Pointer]*spineObject{}, map[typedAddress]bool{}

	// The variables come first: one that another root points to must still be known by its own name.
	for _, r := range thisCopy.roots {
		v := l.addObject(r.source, r.address)
		if v == nil {
			fail("the root " + r.source + " has no content that copies could share")
		} else {
			v.path, v.isVariable, v.needsLock = r.storedName(), true, true
		}
		restoreType(r.address, r.typ)
	}
	for _, r := range thisCopy.roots {
		isListed := lite.Contains(lite.SplitList(runtime.DGSetting(protocol.EnvShared)), r.source)
		l.byStart[r.address].addValue(spineField{
			name: r.source, expression: r.storedName(), address: r.address, typ: r.typ,
			isListed: isListed, isSetting: !isListed && ownership.rules.ListsAsSetting(r.source),
		})
	}
}

// addObject returns the entry for the object around p, or nil if that is a constant or has no size.
func (l *spineListing) addObject(name string, p unsafe.Pointer) *spineObject {
	start := startOfObject(p)
	s := l.byStart[start]
	if s == nil && start != nil {
		s = &spineObject{name: name, start: start}
		l.objects, l.byStart[start] = append(l.objects, s), s
	}
	return s
}

func startOfObject(p unsafe.Pointer) unsafe.Pointer {
	if v := image.VariableAt(p); v != nil {
		return v.Address
	}
	return runtime.DGFind(p).Start
}

// addValue adds a value that lies in the object, and what it points to.
func (s *spineObject) addValue(v spineField) {
	t, key := v.typ, typedAddress{v.typ, uintptr(v.address)}
	if t.Size() == 0 || ownSpine.visited[key] {
		return
	}
	ownSpine.visited[key] = true
	v.isSetting = v.isSetting || ownSpine.ofSettings[key]

	switch {
	case isOfSpine(t), isStructOfProgram(t) && (v.isSetting || leadsToSetting(t, map[*abi.Type]bool{})):
		s.needsLock = s.needsLock || isOfSpine(t)
		for i, f := range t.StructType().Fields {
			if !f.Name.IsBlank() {
				s.addField(v, i)
			}
		}

	case t.Kind() == abi.Array && (t.Pointers() || isOfSpine(elementOf(t))) && t.Size()/elementOf(t).Size() <= mostSpineElements:
		for i := range t.Len() {
			element := v
			element.path, element.typ = v.path+"["+lite.Decimal(i)+"]", t.Elem()
			element.expression += element.path[len(v.path):]
			element.address = unsafe.Add(v.address, uintptr(i)*t.Elem().Size())
			s.addValue(element)
		}

	default:
		eachLockIn(t, v.address, func(lock unsafe.Pointer, kind typeinfo.LockKind) { ownSpine.addLock(v.name, lock, kind) })
		if v.classify(); v.isSetting {
			s.hide(v)
		}
		v.target = followSpine(v)
		s.fields = append(s.fields, v)
	}
}

// addField adds a field of a struct that lies in the object.
func (s *spineObject) addField(outer spineField, i int) {
	verdict, inner := ownership.plan.Verdict(spineType(outer.typ), i), outer.place().field(i)
	suffix := inner.expression[len(outer.expression):]
	v := spineField{
		path: outer.path + suffix, name: verdict.Name, expression: inner.expression,
		address: inner.address, typ: inner.typ, owner: outer.typ, isListed: verdict.Listed,
	}
	if v.name == "" {
		v.name = outer.name + suffix
	}

	actual, _ := unwrap(v.typ, v.address)
	v.isSetting = verdict.Setting == spine.ListedSetting || outer.isSetting && !verdict.Listed && ownership.plan.MayBePartOfSetting(spineType(actual))
	if !verdict.Unstored {
		s.addValue(v)
	} else if v.typ.Size() > 0 {
		s.ownFields = append(s.ownFields, v)
		s.hide(v)
	}
}

func (l *spineListing) addLock(name string, address unsafe.Pointer, kind typeinfo.LockKind) {
	if key := (typedAddress{nil, uintptr(address)}); !l.visited[key] {
		l.visited[key] = true
		l.locks = append(l.locks, spineLock{name, address, kind})
	}
}

// followSpine adds and returns the object that a field points to, if there is one.
func followSpine(v spineField) *spineObject {
	t, p := v.typ, v.address
	if v.isSetting && v.pointsToSettings() {
		ownSpine.ofSettings[typedAddress{t.Elem(), uintptr(*(*unsafe.Pointer)(p))}] = true
	} else if reference := valueAt(v.place()).target; v.isSetting || ownSpine.isOfSetting(reference) {
		if startOfObject(reference) != nil && !ownSpine.isVariable(reference) {
			ownSpine.ofSettings[typedAddress{nil, uintptr(reference)}] = true
		}
		return nil // it stays private, and has a name
	}

	if typeinfo.QualifiedName(t) == "sync.Cond" {
		locker := t.StructType().Fields[typeinfo.FieldAt(t, 0)]
		t = locker.Typ
	}
	t, p = unwrap(t, p)
	if !isReference(t) || t.Kind() == abi.Pointer && t.Elem() == zones.typ {
		return nil // a graft would change a zone for all its users
	}

	v.address, v.typ = *(*unsafe.Pointer)(p), t.Elem()
	target := ownSpine.addObject(v.name, v.address)
	switch {
	case target == nil:
	case t.Kind() == abi.Pointer:
		restoreType(v.address, v.typ)
		v.path = target.enter(v)
		target.addValue(v)
	default:
		target.needsLock = true
	}
	return target
}

// enter returns the path of a value within the object. If the value is a field of a struct that is not shared
// for another reason, the other fields of that stay each copy's own.
func (s *spineObject) enter(v spineField) (path string) {
	t := runtime.DGFind(s.start).Type
	if variable := image.VariableAt(s.start); variable != nil {
		t = variable.Type
	}

	for offset := uintptr(v.address) - uintptr(s.start); t != nil; {
		if offset >= t.Size() {
			path, offset = path+"["+lite.Decimal(int(offset/t.Size()))+"]", offset%t.Size()
		}

		switch {
		case t != v.typ && t.Kind() == abi.Array:
			t = t.Elem()
		case t != v.typ && t.Kind() == abi.Struct && typeinfo.FieldAt(t, offset) >= 0:
			i := typeinfo.FieldAt(t, offset)
			if outer := spineType(t); outer.Origin != spine.Library && !isOfSpine(t) && !ownership.plan.IsData(outer) {
				ownership.enclosing[t] = append(ownership.enclosing[t], i)
			}
			f := t.StructType().Fields[i]
			path, t, offset = path+"."+storedNameOfField(t, i), f.Typ, offset-f.Offset
		default:
			return path
		}
	}
	return path
}

// assignPaths gives a path to the objects that have none, if it is acceptable. Several may lead to one object, and
// builds that order their fields differently find another one first.
func (l *spineListing) assignPaths(acceptable func(path string) bool) {
	for again := true; again; {
		again = false
		for _, s := range l.objects {
			for _, f := range s.fields {
				if path := s.path + f.path + "*"; s.path != "" && f.target != nil && f.target.path == "" && acceptable(path) {
					f.target.path, again = path, true
				}
			}
		}
	}
}

// eachLockIn visits the locks that lie within a value.
func eachLockIn(t *abi.Type, p unsafe.Pointer, visit func(lock unsafe.Pointer, kind typeinfo.LockKind)) {
	switch kind := typeinfo.LockKindOf(t); {
	case kind != typeinfo.NoLock:
		visit(p, kind)
	case t.Kind() == abi.Struct:
		for _, f := range t.StructType().Fields {
			eachLockIn(f.Typ, unsafe.Add(p, f.Offset), visit)
		}
	case t.Kind() == abi.Array && !typeinfo.IsNumberOrBool(t.Elem().Kind()):
		for i := range uintptr(t.Len()) {
			eachLockIn(t.Elem(), unsafe.Add(p, i*t.Elem().Size()), visit)
		}
	}
}
