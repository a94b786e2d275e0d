package copies

// This file gives maps the wider elements that this build has for them.
//
// The entries of a map name only its stored type, which other fields of this build may still have. So the first pointer
// to a map decides. The hub may send the entries before that, and they wait for the end of their update.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A mapWidth is the part of a storedMap that only a copy with widenings uses.
type mapWidth struct {
	// These are the types of the field that leads to the map, if this build has widened that.
	narrow *catalogue.Type
	wide   *abi.Type

	isUndecided bool // no pointer to it has arrived
	isDecided   bool // one has, or it has had entries
	postponed   protocol.Writer
}

// postpone takes the next record if that is for a map which is undecided, or was so within this update.
func (u *updateState) postpone(r *protocol.Reader) bool {
	ahead := *r
	kind := ahead.Byte()
	if kind != protocol.RecordEntries && kind != protocol.RecordStale && kind != protocol.RecordClear {
		return false
	}
	m := mapOf(heldObject(ahead.Object()))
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
		u.postponedMaps = append(u.postponedMaps, m)
	}
	m.width.postponed = append(m.width.postponed, r.Rest[:len(r.Rest)-len(ahead.Rest)]...)
	*r = ahead
	return true
}

func (m *storedMap) applyPostponed() {
	r := &protocol.Reader{Rest: m.width.postponed}
	m.width.postponed = nil
	for len(r.Rest) > 0 {
		arriving.apply(r)
	}
}

// fitMap follows a pointer to an object, in either direction. The first to a map decides its width.
func (to pointee) fitMap(o *member.Object) {
	if to.mapType == nil || o.Class() != protocol.Map {
		return
	}

	m := mapOf(o)
	w := &m.width
	if !w.isDecided {
		w.narrow, w.wide, w.isDecided = to.stored, to.mapType, true
	}
	if (w.narrow == nil) != (to.stored == nil) || w.narrow != nil && w.wide.Elem() != to.mapType.Elem() {
		refuseSharedMap(storedName(to.mapType))
	}

	// Before the conclusion the entries go on waiting, so that they stay in their order.
	w.isUndecided = false
	if arriving.isConcluding {
		m.applyPostponed()
	}
}

// storedType returns the type that the map's entries name. The hub keeps one for all of them.
func (m *storedMap) storedType() *catalogue.Type {
	m.width.isDecided = true
	if m.width.narrow != nil {
		return m.width.narrow
	}
	return storedType(m.Type())
}

// layoutOfElements is layoutOf for them.
func (m *storedMap) layoutOfElements() *layout {
	t := m.typ().Elem
	storedType(t) // this may find a widening
	stored := m.storedType()
	if hasWidenings() {
		return viewOf(t, names.Type(stored.Elem))
	}
	return layoutOf(t)
}

// adoptType sets the map's type for a record of entries that names a stored one.
func (m *storedMap) adoptType(number uint64) {
	t := m.width.wide
	if m.width.narrow == nil {
		t = typeIndex.mapTypeByNumber(number)

		// The name of the stored type may be that of a widened one, although the field has none.
		if t != nil && hasWidenings() && !m.width.isUndecided && storedName(t.Elem()) != names.TypeAt(number).Elem {
			refuseSharedMap(storedName(t))
		}
	}
	m.SetMapType((*runtime.DGMapType)(unsafe.Pointer(t)))
}

func refuseSharedMap(name string) {
	refuseState([]string{"one " + name + " is stored in a field that this build has widened, and also elsewhere; widen both alike, or store a clone of the map"})
}
