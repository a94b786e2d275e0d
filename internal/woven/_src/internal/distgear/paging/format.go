package paging

// This file describes objects as records need them. Only the process that wrote a record reads it,
// so all but pointers into the heap is stored as it is.

import (
	"internal/abi"
	"internal/distgear/diff"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/resources"
	"internal/distgear/typeinfo"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

const wordSize = 8

// A format says where the values of a type have pointers and strings. It is constant once it is made.
type format struct {
	typ    *abi.Type
	size   uintptr
	slots  []slot // by ascending offset
	pinned bool   // objects of this type stay in memory
}

// A slot is the place of a pointer or a string.
type slot struct {
	offset   uintptr
	isString bool
	linked   *abi.Type // what the pointer leads to, if that may be hollow
}

// A piece is an object on the heap that a record can hold.
type piece struct {
	address unsafe.Pointer
	size    uintptr
	format  *format            // nil for a map
	mapType *runtime.DGMapType // nil if nothing was ever assigned
}

var formats = map[*abi.Type]*format{}

// formatOf returns the format of a type, and for nil that of a byte.
func formatOf(t *abi.Type) *format {
	s := formats[t]
	if s == nil {
		typ := t
		if t == nil {
			typ = abi.TypeOf(byte(0))
		}
		s = &format{typ: typ, size: typ.Size(), pinned: member.IsTiedToProcess(typ)}
		s.addSlots(typ, 0)
		formats[t] = s
	}
	return s
}

// addSlots adds the slots of a part of the type, which lies at an offset.
func (s *format) addSlots(t *abi.Type, offset uintptr) {
	if !t.Pointers() {
		return
	}

	s.pinned = s.pinned || resources.OfType(typeinfo.QualifiedName(t)).Resident

	switch t.Kind() {
	case abi.Array:
		for i := range uintptr(t.Len()) {
			s.addSlots(t.Elem(), offset+i*t.Elem().Size())
		}
	case abi.Struct:
		for _, f := range t.StructType().Fields {
			s.addSlots(f.Typ, offset+f.Offset)
		}
	case abi.Interface: // types and method tables are never freed
		s.slots = append(s.slots, slot{offset: offset + wordSize})
	default:
		added := slot{offset: offset, isString: t.Kind() == abi.String}
		if t.Kind() == abi.Pointer && t.Elem().TFlag&runtime.DGLinkedFlag != 0 {
			added.linked = t.Elem()
		}
		s.slots = append(s.slots, added)
	}
}

// pieceOf describes a private object, and reports whether it can be stored.
func pieceOf(found runtime.DGObject) (p piece, storable bool) {
	p.address = found.Start
	switch {
	case found.Unknown:
		return p, false // its type was made by package reflect, and was not recorded
	case found.IsMap:
		p.mapType = (*runtime.DGMapType)(unsafe.Pointer(found.Type))
		return p, !(*maps.Map)(p.address).DGIsPaged() && !formatOf(p.mapType.Key).pinned && !formatOf(p.mapType.Elem).pinned
	case found.Type == abi.TypeOf((*maps.Map)(nil)).Elem():
		// A map gets its type with the first assignment. Without one, only an empty map can be stored.
		return p, (*maps.Map)(p.address).Used() == 0 && !(*maps.Map)(p.address).DGIsPaged()
	}

	p.format = formatOf(found.Type)
	p.size = found.Size / p.format.size * p.format.size
	return p, !p.format.pinned
}

// eachValue visits the elements of a piece as one row, or the keys and elements of a map in turn.
func (p piece) eachValue(visit func(s *format, start unsafe.Pointer, size uintptr)) {
	if p.format != nil {
		visit(p.format, p.address, p.size)
	} else if p.mapType != nil {
		keys, elements := formatOf(p.mapType.Key), formatOf(p.mapType.Elem)
		lite.EachEntry(p.mapType, (*maps.Map)(p.address), func(key, element unsafe.Pointer) {
			visit(keys, key, keys.size)
			visit(elements, element, elements.size)
		})
	}
}

// eachSlot visits the slots in a row of elements.
func (s *format) eachSlot(size uintptr, visit func(at *slot, offset uintptr)) {
	for start := uintptr(0); start < size && len(s.slots) > 0; start += s.size {
		for i := range s.slots {
			visit(&s.slots[i], start+s.slots[i].offset)
		}
	}
}

// holdsText reports whether the slot, which lies at p, is a string that is stored by value. A long one
// is an object, since many values may have it, unless it is a small part of that object.
func (at *slot) holdsText(p unsafe.Pointer) bool {
	if !at.isString {
		return false
	}
	s := *(*string)(p)
	return len(s) < diff.LongString || uintptr(len(s)) < runtime.DGFind(unsafe.Pointer(unsafe.StringData(s))).Size/4
}
