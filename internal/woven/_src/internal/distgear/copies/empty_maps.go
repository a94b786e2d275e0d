package copies

// This file gives the program an empty map wherever the state has nil in a field that the key empty lists.
//
// No stored value is rewritten for that, and older copies go on making values without the field. So each copy makes a
// private stand-in as a value arrives. The first copy that assigns to its stand-in, or stores a pointer to it, shares it
// and sets the field. In the other copies the shared map then takes the place of their stand-ins, because a goroutine
// may have read the field before it took the map's lock.
//
// To share a map as soon as its value arrives would not do: several copies would set the field at once, each to its own.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/diff"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// An emptyMap is such a stand-in. To the program it is the header of a map. That is marked as shared from the start, so
// that the runtime reports each assignment.
type emptyMap struct {
	maps.Map
	field *part
	value uint64 // of the field, within its object or element

	// While the state has nil in the field, owner is the memory or the map that has it. In a map, key is that of the entry.
	owner *member.Object
	key   unsafe.Pointer

	// keepsItsLock is set if the program shares the map by an assignment, or by moving its element within a slice. It then
	// holds the lock that any other copy would take to set the field.
	keepsItsLock bool

	isStale bool // another copy has set the field to a map that could not take this one's place
}

func hasEmptyMaps() bool { return len(upgradeRules.Empty) > 0 }

// isMadeEmpty reports whether the user has listed a part, or a struct around it.
func isMadeEmpty(p *part) bool {
	if p.parent == nil || !hasEmptyMaps() {
		return false
	}
	return upgradeRules.Empties(p.FullName()) || p.parent.isMadeEmpty && !isPrivateToLibrary(p.parent.typ, p.Name)
}

// conflictOfEmptyMaps refuses to fill the elements of a map while all copies serve. To set a field there rewrites the
// entry, and the goroutine may hold only the lock of the inner map.
func conflictOfEmptyMaps(field string, owner *abi.Type) string {
	if runtime.DGHasOneActive {
		return ""
	}

	for _, t := range names.Types {
		if t.Kind == catalogue.Map && names.Holds(t.Elem, storedName(owner)) {
			return describeMapOfStructs(field, t.Name)
		}
	}
	return ""
}

func describeMapOfStructs(field, mapType string) string {
	return field + " is listed in empty:, and is inside the elements of a " + mapType + ", which only a single active copy can fill; " +
		"set active: one, or make the map in your code where it is nil and move the entry to added:"
}

func newEmptyMap(field *part, value uint64, owner *member.Object, key unsafe.Pointer) unsafe.Pointer {
	e := &emptyMap{Map: *maps.NewEmptyMap(), field: field, value: value, owner: owner, key: key}
	runtime.DGTagMap((*runtime.DGMapType)(unsafe.Pointer(field.typ)), &e.Map)
	e.DG.Shared = true
	return unsafe.Pointer(e)
}

// emptyMapAt returns the emptyMap with a header, or nil. No other header has as much room.
func emptyMapAt(header unsafe.Pointer) *emptyMap {
	if header == nil || !hasEmptyMaps() || member.IsStandIn(header) || runtime.DGFind(header).Size < unsafe.Sizeof(emptyMap{}) {
		return nil
	}
	return (*emptyMap)(header)
}

// eachNilMap visits the listed maps that are nil in some elements.
func (f *form) eachNilMap(start unsafe.Pointer, size uintptr, visit func(field *part, value uint64, place unsafe.Pointer)) {
	for _, field := range f.emptyMaps {
		for value := range uint64(size/f.top.size) * field.Count {
			if place := unsafe.Add(start, field.offsetOf(value)); *(*unsafe.Pointer)(place) == nil {
				visit(field, value, place)
			}
		}
	}
}

// needsEmptyMaps reports whether values of the layout have a listed map.
func (l *layout) needsEmptyMaps() bool {
	return hasEmptyMaps() && l.size > 0 && elementOf(l.typ).Kind() == abi.Struct && len(formOf(l).emptyMaps) > 0
}

// fillMemory follows the content of an object, before any goroutine can see that.
func (m memory) fillMemory() {
	formOf(m.layout).eachNilMap(m.Address(), m.Size(), func(field *part, value uint64, place unsafe.Pointer) {
		diff.StoreLeaf(place, newEmptyMap(field, value, m.Object, nil), true)
	})
}

// fillValueOfChannel needs no stand-ins, since only one copy receives the value.
func fillValueOfChannel(l *layout, p unsafe.Pointer) {
	formOf(l).eachNilMap(p, l.size, func(_ *part, _ uint64, place unsafe.Pointer) {
		*(*unsafe.Pointer)(place) = unsafe.Pointer(maps.NewEmptyMap())
	})
}

// fillElement follows the arrival of an entry.
func (m *storedMap) fillElement(l *layout, key, element unsafe.Pointer) {
	t, earlier := m.typ(), m.filledElement(key)

	var ownKey unsafe.Pointer
	formOf(l).eachNilMap(element, l.size, func(field *part, value uint64, place unsafe.Pointer) {
		if !runtime.DGHasOneActive { // the first such map has come after this copy's join
			warnOnce(describeMapOfStructs(field.FullName(), storedName(&t.Type)))
			return
		}
		if ownKey == nil {
			ownKey = clone(t.Key, key, 1)
		}

		// A lazy map may fetch an entry again while the program still holds the stand-in of the first time.
		if earlier != nil {
			*(*unsafe.Pointer)(place) = *(*unsafe.Pointer)(unsafe.Add(earlier, field.offsetOf(value)))
		} else {
			*(*unsafe.Pointer)(place) = newEmptyMap(field, value, m.Object, ownKey)
		}
	})

	if ownKey != nil {
		if m.filled == nil {
			m.filled = maps.NewEmptyMap()
		}
		runtime.DGCopy(t.Elem, runtime.DGMapAssign(t, m.filled, key), element, 1)
	}
}

func (m *storedMap) filledElement(key unsafe.Pointer) (element unsafe.Pointer) {
	if m.filled != nil {
		_, element = m.filled.DGStoredEntry(m.typ(), key)
	}
	return element
}

// forgetFilled follows a change of a stored entry, by any copy.
func (m *storedMap) forgetFilled(key unsafe.Pointer) {
	if m.filled != nil {
		m.filled.Delete(m.typ(), key)
	}
}

// forgetFilledWithIdentity is forgetFilled for an operator's change of a lazy map, which names no key.
func (m *storedMap) forgetFilledWithIdentity(identity string) {
	if m.filled != nil {
		lite.EachEntry(m.typ(), m.filled, func(key, _ unsafe.Pointer) {
			if identityOfKey(m.typ().Key, key) == identity {
				m.forgetFilled(key)
			}
		})
	}
}

// storeFilled stores the stand-ins of all entries, so that a lazy map can let go of them. A commit must follow.
func (m *storedMap) storeFilled() {
	// The answer to an open query would bring an entry with nil again.
	if filled := m.filled; filled != nil && len(queries.open) == 0 {
		m.filled = nil
		entryWriter.write(m, nil, filled)
		member.ShareReachable()
	}
}

// shareIfEmptyMap precedes an assignment to a map that is marked as shared.
func shareIfEmptyMap(header *maps.Map) {
	if header.Used() > 0 {
		return
	}
	e := emptyMapAt(unsafe.Pointer(header))
	if e == nil || objectAt(unsafe.Pointer(e)) != nil {
		return
	}

	if e.isStale {
		fail("this copy assigns to the empty map that " + e.field.FullName() + " had before another copy set that field; " +
			"read the field under its lock, or make the map in your code where it is nil and move the entry from empty: to added:")
	}

	// The map is shared while it is empty, so that the assignment stays a part of its step.
	e.keepsItsLock = true
	storeWord(new(protocol.Writer), e.field, unsafe.Pointer(e))
	member.ShareReachable()
}

// noteMoveOfEmptyMap precedes the encoding of a listed map.
func noteMoveOfEmptyMap(field *part, header unsafe.Pointer) {
	if e := emptyMapAt(header); e != nil && e.owner != nil && e.key == nil && asMemory(e.owner).isRow && e.field.FullName() == field.FullName() {
		e.keepsItsLock = true
	}
}

// setField follows the sharing of the map, and adds its field to the draft if the state still has nil there.
func (e *emptyMap) setField() {
	owner, key := e.owner, e.key
	e.owner, e.key = nil, nil

	if owner != nil && !e.keepsItsLock && !runtime.DGHasOneActive {
		warnOnce("this copy stores the empty map of " + e.field.FullName() + " in a second place. If another copy does that at the same time, " +
			"under another lock, the places get different maps; make the map in your code where it is nil, and move the entry from empty: to added:")
	}

	switch {
	case owner == nil:
	case key == nil:
		var changes protocol.Writer
		diff.BeginChange(&changes, protocol.ChangePointer, uintptr(e.field.Place(asMemory(owner).elements, e.value)))
		storeWord(&changes, e.field, unsafe.Pointer(e))
		member.AddChanges(owner, changes)
	default:
		// The entry is written as the state has it. An open step may have changed it here, and follows later.
		m := mapOf(owner)
		if element := m.filledElement(key); element != nil && *(**emptyMap)(unsafe.Add(element, e.field.offsetOf(e.value))) == e {
			entryWriter.add(m, layoutOf(m.typ().Key), m.layoutOfElements(), key, element)
			entryWriter.endRecord(m)
		}
	}
}

// noteChangeOfEmptyMap accompanies the encoding of a change of a listed map in shared memory.
func (s *storer) noteChangeOfEmptyMap(field *part, offset uintptr, now, before unsafe.Pointer) {
	if e := emptyMapAt(before); e != nil && e.owner == s.object && e.field.offsetOf(e.value) == offset {
		e.owner = nil
	}

	// Programs clear the spare elements of their slices.
	if now == nil && before != nil && !asMemory(s.object).isRow {
		warnOnce("this copy sets " + field.FullName() + " to nil, and other copies find an empty map there; " +
			"if nil means something to your code, move the entry from empty: to added:")
	}
}

// replaceEmptyMap precedes a change of a listed map in shared memory, and returns the map that the field is to have.
func (d *restorer) replaceEmptyMap(field *part, place unsafe.Pointer, stored storedPointer, storedPlace uint64) unsafe.Pointer {
	e := emptyMapAt(*(*unsafe.Pointer)(place))
	if e != nil && (e.owner != d.object || e.field.offsetOf(e.value) != offsetIn(d.object, place)) {
		e = nil
	}

	switch {
	case stored == storedPointer{to: protocol.ToImage} && e != nil:
		return unsafe.Pointer(e)
	case stored == storedPointer{to: protocol.ToImage}:
		_, value, _ := d.form.AtPlace(d.elements, storedPlace)
		return newEmptyMap(field, value, d.object, nil)
	case e != nil:
		e.yieldTo(stored)
	}
	return stored.resolve(field.pointee(), false)
}

// yieldTo moves the map that another copy has stored in the field to the address of this one.
func (e *emptyMap) yieldTo(stored storedPointer) {
	e.owner, e.isStale = nil, true
	if stored.to != protocol.ToObject || joining.pairs != nil {
		return
	}

	o := heldObject(stored.number)
	if m, isMap := o.Stored.(*storedMap); isMap && m.isUnseen && objectAt(unsafe.Pointer(e)) == nil {
		o.Graft(describePrivate(unsafe.Pointer(e)), nil)
		e.isStale = false
	}
}

// noteSeen precedes a pointer to an object, which must stay where it is from then on.
func noteSeen(o *member.Object) {
	if m, isMap := o.Stored.(*storedMap); isMap {
		m.isUnseen = false
	}
}

func (u *updateState) fillArrivals() {
	for _, o := range u.unfilled {
		asMemory(o).fillMemory()
	}
	u.unfilled = nil
}
