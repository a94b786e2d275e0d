package member

// This file describes types as commits need them: as leaves that each travel by themselves. The
// words of a slice or an interface are separate leaves, so a commit may catch one half written.

import (
	"internal/abi"
	"internal/distgear/resources"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

type layoutKind uint8

const (
	kindNumbers layoutKind = iota // one or more numbers of the same size
	kindPointer                   // also a map, a channel, a function, or the type in an interface
	kindWeak                      // the handle in a weak pointer, which holds an address as a number
	kindString
	kindMethods // the method table in an interface
	kindCounter
	kindTickets
	kindStruct
	kindArray
)

const wordSize = 8

// A layout is a tree whose inner nodes are structs and arrays. Each type has one, which is constant once
// it is made, but for its caches. The parts of slices and interfaces have layouts without a type.
//
// The tree is as flat as can be. A struct has the fields of the structs in it, and adjacent numbers of one
// size are one leaf, so that a slice of pixels or vectors is compared as a row of numbers.
type layout struct {
	typ     *abi.Type
	kind    layoutKind
	size    uintptr
	unit    uintptr  // of numbers
	fields  []field  // of a struct, by ascending offset, without those that each process has for itself
	element *layout  // of an array
	shapes  []*shape // of the small memory objects with such elements

	plain        bool // nothing but numbers
	hasCounter   bool // a DGCounter lies somewhere in it
	isClosure    bool // its first word is the address of code
	hasFile      bool // a descriptor lies somewhere in it
	hasOwnState  bool // a descriptor, a timer or a connection does, which a process cannot make again from a copy
	hasClient    bool // a client does, whose private fields only home has: see clients.go
	isWeakHandle bool // an object of this type is what a weak pointer leads to
	isOfRuntime  bool // this package or package paging declares the type
	isType       bool // it begins with the description of a type

	// anchor says what the type is, if a goroutine that uses it is to stay in its process. An
	// immovable object is not even copied to others.
	anchor    string
	immovable bool
}

type field struct {
	offset uintptr
	*layout
}

// A layoutCache has the one layout of each type that the process has met, and never loses one. Each entry of
// recent is nil or in all.
type layoutCache struct {
	all    map[*abi.Type]*layout
	recent [127]*layout // by the address of the type; quicker than the map
}

var layouts = layoutCache{all: map[*abi.Type]*layout{}}

var (
	pointerLayout = &layout{kind: kindPointer, size: wordSize}
	methodsLayout = &layout{kind: kindMethods, size: wordSize}
	lengthsLayout = &layout{kind: kindNumbers, size: 2 * wordSize, unit: wordSize, plain: true}
)

// layoutOf returns the layout of a type, and for nil that of a byte.
func layoutOf(t *abi.Type) *layout {
	if t == nil {
		t = abi.TypeOf(byte(0))
	}
	recent := &layouts.recent[uintptr(unsafe.Pointer(t))/32%uintptr(len(layouts.recent))]
	if l := *recent; l != nil && l.typ == t {
		return l
	}

	l := layouts.all[t]
	if l == nil {
		l = newLayout(t)
		layouts.all[t] = l
	}
	*recent = l
	return l
}

// newLayout describes a type. It does not follow pointers, so it ends for recursive types too.
func newLayout(t *abi.Type) *layout {
	l := &layout{typ: t, size: t.Size()}
	name := typeinfo.QualifiedName(t)

	switch kind := t.Kind(); {
	case name == "runtime.DGCounter":
		l.kind, l.hasCounter = kindCounter, true
	case name == "runtime.DGTickets":
		l.kind = kindTickets
	case name == "weak.Pointer":
		l.kind = kindWeak
	case typeinfo.IsNumberOrBool(kind), typeinfo.IsOpaquePointer(t) && !runtime.DGIsCopy && !anywhere.isSet(): // C runs at home only
		l.kind, l.unit, l.plain = kindNumbers, uintptr(t.Align()), true
	case kind == abi.String:
		l.kind = kindString
	case kind == abi.Slice:
		l.kind, l.fields = kindStruct, []field{{0, pointerLayout}, {wordSize, lengthsLayout}}
	case kind == abi.Interface && t.NumMethod() == 0:
		l.kind, l.fields = kindStruct, []field{{0, pointerLayout}, {wordSize, pointerLayout}}
	case kind == abi.Interface:
		l.kind, l.fields = kindStruct, []field{{0, methodsLayout}, {wordSize, pointerLayout}}
	case kind == abi.Array:
		l.kind, l.element, l.plain = kindArray, layoutOf(t.Elem()), true
		l.inherit(l.element)
		if l.element.kind == kindNumbers {
			l.kind, l.unit = kindNumbers, l.element.unit
		}
	case kind == abi.Struct:
		l.addFields()
	default:
		l.kind = kindPointer
	}

	// The description of a type is on the heap only if package reflect has made it.
	l.isType = typeinfo.IsDescription(t)
	if l.isType {
		l.anchor, l.immovable = reflectAnchor, true
	}
	l.isWeakHandle = name == "runtime.weakHandleBox" || name == "internal/runtime/atomic.Uintptr"
	l.isOfRuntime = stringslite.HasPrefix(name, "internal/distgear/member.") || stringslite.HasPrefix(name, "internal/distgear/paging.")
	l.hasFile = l.hasFile || name == "internal/poll.FD"
	l.hasClient = l.hasClient || isClient(name)
	l.hasOwnState = l.hasOwnState || l.hasFile || name == "runtime.timeTimer"
	if row := resources.OfType(name); row.Anchor != "" {
		l.anchor, l.immovable = row.Anchor, row.Immovable
	}
	return l
}

// addFields makes l the layout of a struct.
func (l *layout) addFields() {
	l.kind, l.isClosure = kindStruct, typeinfo.IsClosure(l.typ)
	l.plain = form.HasPlainStructs()
	ofClient := isClient(typeinfo.QualifiedName(l.typ))
	for i, f := range l.typ.StructType().Fields {
		switch {
		case f.Typ.Size() == 0:
		case form.IsOwnField(l.typ, i), ofClient && isFieldOfHome(l.typ, i):
			l.plain = false // or the field would be copied with the others
			l.hasOwnState = l.hasOwnState || runtime.DGIsCopy && runtime.DGClosedFormOf(typeinfo.QualifiedName(l.typ)) != nil
		default:
			part := layoutOf(f.Typ)
			l.addField(f.Offset, part)
			l.inherit(part)
		}
	}

	if len(l.fields) == 1 && l.fields[0].kind == kindNumbers && l.fields[0].size == l.size {
		l.kind, l.unit, l.fields = kindNumbers, l.fields[0].unit, nil
	}
}

// addField adds the leaves and arrays of a struct's next field.
func (l *layout) addField(offset uintptr, part *layout) {
	if part.kind == kindStruct {
		for _, f := range part.fields {
			l.addField(offset+f.offset, f.layout)
		}
		return
	}

	if n := len(l.fields); n > 0 && part.kind == kindNumbers {
		if last := &l.fields[n-1]; last.kind == kindNumbers && last.unit == part.unit && last.offset+last.size == offset {
			last.layout = &layout{kind: kindNumbers, size: last.size + part.size, unit: part.unit, plain: true}
			return
		}
	}
	l.fields = append(l.fields, field{offset, part})
}

// inherit gives a struct or an array the properties of one of its parts.
func (l *layout) inherit(part *layout) {
	l.plain = l.plain && part.plain
	l.hasCounter = l.hasCounter || part.hasCounter
	l.hasFile = l.hasFile || part.hasFile
	l.hasClient = l.hasClient || part.hasClient
	if l.anchor == "" {
		l.anchor = part.anchor
	}
}

// IsOwnField lists the fields of the standard library that mean nothing in another process.
func (nativeForm) IsOwnField(t *abi.Type, field int) bool {
	name := t.StructType().Fields[field].Name.Name()
	switch typeinfo.QualifiedName(t) {
	case "runtime.timeTimer":
		return name != "c" && name != "timer"
	case "runtime.timer":
		return name != "arg" // the function of AfterFunc: the hub must know all that an object leads to
	case "sync.Pool":
		return name != "New"
	case "internal/poll.FD":
		return name != "Sysfd" && name != "IsStream" && name != "ZeroReadIsEOF" && name != "dgPosition" && name != "dgForMember"
	}
	return false
}

// eachLeaf calls visit for the leaves that touch the range from low to high, in a row of elements
// that begins at start. A row of numbers is one leaf, cut to the range.
func (l *layout) eachLeaf(start, low, high uintptr, visit func(leaf *layout, offset, size uintptr)) {
	switch l.kind {
	case kindNumbers:
		visit(l, low, high-low)
		return
	case kindArray:
		l.element.eachLeaf(start, low, high, visit)
		return
	}

	if low > start {
		start += (low - start) / l.size * l.size
	}
	for ; start < high; start += l.size {
		if l.kind != kindStruct {
			visit(l, start, l.size)
		}
		for _, f := range l.fields {
			switch at := start + f.offset; {
			case at >= high || at+f.size <= low:
			case f.kind == kindArray || f.kind == kindNumbers:
				f.eachLeaf(at, max(low, at), min(high, at+f.size), visit)
			default:
				visit(f.layout, at, f.size)
			}
		}
	}
}
