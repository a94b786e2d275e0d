package copies

// This file has what the stored form keeps about each type of this build, and about each object of memory.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/resources"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

// A layout says how the values of one type are stored. Each type has one. Those of its views say that they are stored
// as another type: see wide_objects.go.
type layout struct {
	typ    *abi.Type
	kind   catalogue.Kind
	size   uintptr
	shapes []*shape // of the small objects with such elements

	plain     bool // it is a number, or an array of them
	isClosure bool // its first word is the address of code
	isType    bool // it begins with the description of a type
	isShape   bool // see isNameOfShape

	isUndecided bool // see wide_objects.go
	isWhole     bool // see late_fields.go
	isService   bool // see warnOfUnnamedService

	knowsCut, isCut                          bool // see closedFormOf
	isJudged, isMachinery, isPartOfFramework bool // see judgeValueOfContext

	// These are filled when they are needed.
	stored   *catalogue.Type
	form     *form
	reliedOn uint16 // a bit for each catalogue.Subject
}

// A layoutCache has the layouts that this copy has needed, and never loses one. Each entry of recent is nil or in all.
type layoutCache struct {
	all    map[*abi.Type]*layout
	recent [127]*layout // by the address of the type; quicker than the map

	// views has the layouts of types that are stored as other ones. With its own stored type, a type is undecided.
	views map[viewKey]*layout
}

var layouts = layoutCache{all: map[*abi.Type]*layout{}, views: map[viewKey]*layout{}}

func layoutOf(t *abi.Type) *layout {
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

func newLayout(t *abi.Type) *layout {
	text, _ := runtime.DGTypeName(t)
	return &layout{
		typ: t, kind: findStoredKind(t), size: t.Size(), plain: isPlain(elementOf(t)),
		isClosure: typeinfo.IsClosure(t), isType: typeinfo.IsDescription(t), isShape: isNameOfShape(text),
		isService: resources.OfType(typeinfo.QualifiedName(t)).Service != "",
	}
}

// isPlain reports whether a type is a number, and none of those by which goroutines wait for each other.
func isPlain(t *abi.Type) bool {
	kind := findStoredKind(t)
	return typeinfo.IsNumberOrBool(t.Kind()) && kind != catalogue.Counter && kind != catalogue.Tickets
}

// isStoredAsIs reports whether records have the offsets of memory, so that the native form can write them.
func (l *layout) isStoredAsIs() bool { return l.plain && !l.hasWiderNumbers() }

// A shape is the field Stored of an object of memory, or of a variable. It is never changed.
type shape struct {
	layout   *layout // of its elements
	elements uint64  // as its maker has counted them
	isRow    bool    // it is a slice or an array, whose elements a program may move
}

// largestClass is the size up to which Go's allocator has only a few sizes.
const largestClass = 32 << 10

// shapeOf returns the shape for some elements. Large objects have too many sizes to keep them all.
func (l *layout) shapeOf(elements uint64, isRow bool) *shape {
	for _, s := range l.shapes {
		if s.elements == elements && s.isRow == isRow {
			return s
		}
	}

	s := &shape{l, elements, isRow}
	if s.size() <= largestClass {
		l.shapes = append(l.shapes, s)
	}
	return s
}

func (s *shape) size() uintptr { return uintptr(s.elements) * s.layout.size }

// giveTo makes an object memory of this shape.
func (s *shape) giveTo(o *member.Object) { o.Reshape(s.layout.typ, s.size(), s) }

// A memory is an object of memory, or a variable, with its shape.
type memory struct {
	*member.Object
	*shape
}

// memoryOf reports false for any other kind of object.
func memoryOf(o *member.Object) (memory, bool) {
	s, isMemory := o.Stored.(*shape)
	return memory{o, s}, isMemory
}

// asMemory is memoryOf for an object that is known to be memory.
func asMemory(o *member.Object) memory { return memory{o, o.Stored.(*shape)} }

func isVariable(o *member.Object) bool {
	class := o.Class()
	return class == protocol.Variable || class == protocol.ArrayVariable
}

// offsetIn returns where p points to in an object.
func offsetIn(o *member.Object, p unsafe.Pointer) uintptr { return uintptr(p) - uintptr(o.Address()) }

// describePrivate returns the description with which the private object or variable around p would be shared.
func describePrivate(p unsafe.Pointer) member.Object {
	o := member.Describe(p, runtime.DGFind(p))
	if s := naturalShape(&o); s != nil {
		s.giveTo(&o)
	}
	return o
}

// naturalShape returns the shape for a description of package member, or nil unless that is of memory.
func naturalShape(o *member.Object) *shape {
	if class := o.Class(); class == protocol.Map || class == protocol.Channel || class == protocol.Immovable {
		return nil
	}

	// Another build may lack the type of an array. The least slot has room to spare for one small value.
	const leastSlot = 2 * wordSize
	whole := o.Type()
	element, size := layoutOf(elementOf(whole)), o.Size()/whole.Size()*whole.Size()
	return element.shapeOf(uint64(size/element.size), element.typ != whole || size > max(whole.Size(), leastSlot))
}

// heldObject returns an object that the hub has named.
func heldObject(id uint64) *member.Object {
	o := member.Find(id)
	member.Require(o != nil, "the hub names an object that this process does not hold")
	return o
}

// objectAt returns the shared object that p points into, or nil.
func objectAt(p unsafe.Pointer) *member.Object { return member.ObjectAt(p, runtime.DGFind(p)) }
