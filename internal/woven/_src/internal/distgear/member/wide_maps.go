package member

// This file gives maps the wider elements that this build has for them.
//
// The entries of a map name only its stored type, which other fields of this build may still have. So the first pointer
// to a map decides. The hub may send the entries before that, and they wait for the end of their update.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A mapWidth is the part of a sharedMap that only a copy with widenings uses.
type mapWidth struct {
	// These are the types of the field that leads to the map, if this build has widened that.
	narrow *catalogue.Type
	wide   *abi.Type

	isUndecided bool // no pointer to it has arrived
	isDecided   bool // one has, or it has had entries
	postponed   protocol.Writer
}

var postponedMaps struct {
	all          []*sharedMap
	isConcluding bool // all records of the update are there
}

// postponeRecord takes the next record if that is for a map which is undecided, or was so within this update.
func postponeRecord(r *protocol.Reader) bool {
	ahead := *r
	kind := ahead.Byte()
	if kind != protocol.RecordEntries && kind != protocol.RecordStale && kind != protocol.RecordClear {
		return false
	}
	m := readObject(&ahead).detail.(*sharedMap)
	if len(m.width.postponed) == 0 && (!m.width.isUndecided || m.width.isDecided) {
		return false
	}

	switch kind {
	case protocol.RecordEntries:
		_, _ = ahead.Bytes(), ahead.Bytes()
	case protocol.RecordStale:
		_, _, _ = ahead.Bytes(), ahead.Uint(), ahead.Bytes()
	}
	if len(m.width.postponed) == 0 {
		postponedMaps.all = append(postponedMaps.all, m)
	}
	m.width.postponed = append(m.width.postponed, r.Rest[:len(r.Rest)-len(ahead.Rest)]...)
	*r = ahead
	return true
}

func (m *sharedMap) applyPostponed() {
	r := &protocol.Reader{Rest: m.width.postponed}
	for m.width.postponed = nil; len(r.Rest) > 0; {
		applyRecord(r)
	}
}

// concludeWithMaps applies the postponed records around an update's conclusion, whose values may lead to maps too.
func concludeWithMaps(conclude func()) {
	p := &postponedMaps
	p.isConcluding = true
	for _, m := range p.all {
		if !m.width.isUndecided {
			m.applyPostponed()
		}
	}
	conclude()

	// Only fields that this build lacks lead to the others.
	for _, m := range p.all {
		if !m.isFreed() {
			m.applyPostponed()
		}
	}
	p.all, p.isConcluding = nil, false
}

// fitMap follows a pointer to an object, in either direction. The first to a map decides its width.
func (to pointee) fitMap(o *object) {
	m, isMap := o.detail.(*sharedMap)
	if !isMap || to.mapType == nil {
		return
	}

	w := &m.width
	if !w.isDecided {
		w.narrow, w.wide, w.isDecided = to.stored, to.mapType, true
	}
	if (w.narrow == nil) != (to.stored == nil) || w.narrow != nil && w.wide.Elem() != to.mapType.Elem() {
		refuseSharedMap(storedName(to.mapType))
	}
	if w.isUndecided = false; postponedMaps.isConcluding {
		m.applyPostponed()
	}
}

// storedType returns the type that the map's entries name. The hub keeps one for all of them.
func (m *sharedMap) storedType() *catalogue.Type {
	if m.width.isDecided = true; m.width.narrow != nil {
		return m.width.narrow
	}
	return storedType(&m.typ.Type)
}

// layoutOfElements is layoutOf for them.
func (m *sharedMap) layoutOfElements() *layout {
	if !runtime.DGIsCopy {
		return layoutOf(m.typ.Elem)
	}

	storedType(m.typ.Elem) // this may find a widening
	if stored := m.storedType(); hasWidenings() {
		return viewOf(m.typ.Elem, names.Type(stored.Elem))
	}
	return layoutOf(m.typ.Elem)
}

// adoptType sets the map's type for a record of entries that names a stored one.
func (m *sharedMap) adoptType(number uint64) {
	t := m.width.wide
	if m.width.narrow == nil {
		t = mapTypeByNumber(number)

		// The name of the stored type may be that of a widened one, although the field has none.
		if t != nil && hasWidenings() && !m.width.isUndecided && storedName(t.Elem()) != names.TypeAt(number).Elem {
			refuseSharedMap(storedName(t))
		}
	}
	m.typ = (*runtime.DGMapType)(unsafe.Pointer(t))
}

func refuseSharedMap(name string) {
	refuseState([]string{"one " + name + " is stored in a field that this build has widened, and also elsewhere; widen both alike, or store a clone of the map"})
}
