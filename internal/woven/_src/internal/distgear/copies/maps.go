package copies

// This file writes and applies the entries of maps in the stored form. Package member logs their changes.

import (
	"internal/distgear/diff"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A storedMap is the field Stored of a shared map.
type storedMap struct {
	*member.Object
	lazy  *lazyMap   // nil while the copy has all entries
	zoned *zonedKeys // nil until the copy meets a key with a time zone
	width mapWidth

	// These are for empty_maps.go.
	filled   *maps.Map // the entries that have got a stand-in for nil, and have not changed since; may be nil
	isUnseen bool      // it has arrived, and no pointer to it has
}

// mapOf returns what the copy keeps about a shared map. It makes that for one that the copy has shared itself.
func mapOf(o *member.Object) *storedMap {
	if o.Stored == nil {
		o.Stored = &storedMap{Object: o}
	}
	return o.Stored.(*storedMap)
}

// typ returns nil until something is assigned, or if only fields that this build lacks lead to the map.
func (m *storedMap) typ() *runtime.DGMapType { return (*runtime.DGMapType)(unsafe.Pointer(m.Type())) }

func (m *storedMap) header() *maps.Map { return (*maps.Map)(m.Address()) }
func (m *storedMap) isFreed() bool     { return m.ID() == 0 }

func (*storedForm) EncodeMap(o *member.Object, cleared bool, deleted, assigned *maps.Map) {
	if assigned.DGIsPaged() {
		fail(lostLazyMap) // a map that was lazy is being shared a second time
	}

	m := mapOf(o)
	if cleared {
		m.zoned, m.filled = nil, nil
	}
	entryWriter.write(m, deleted, assigned)
	if e := emptyMapAt(o.Address()); e != nil {
		e.setField()
	}
	if m.lazy != nil {
		m.lazy.endStep()
	}
}

// An entryEncoder has the scratch for writing entries. All of it is empty between two maps.
type entryEncoder struct{ key, element, identity, mapType, entries protocol.Writer }

var entryWriter entryEncoder

// write adds deletions and assignments to the draft. deleted may be nil.
func (e *entryEncoder) write(m *storedMap, deleted, assigned *maps.Map) {
	t := m.typ()
	keys, elements := layoutOf(t.Key), m.layoutOfElements()
	add := func(key, element unsafe.Pointer) {
		m.forgetFilled(key)
		e.add(m, keys, elements, key, element)
	}

	if deleted != nil {
		lite.EachEntry(t, deleted, func(key, _ unsafe.Pointer) { add(key, nil) })
	}
	lite.EachEntry(t, assigned, add)
	e.endRecord(m)
}

// add writes an assignment, or without an element a deletion. endRecord must follow the last.
func (e *entryEncoder) add(m *storedMap, keys, elements *layout, key, element unsafe.Pointer) {
	if hasZone(m.typ().Key, key) {
		m.encodeZonedKey(&e.key, &e.identity, key, element != nil)
	} else {
		encodeKey(&e.key, &e.identity, keys, key)
	}
	if element != nil {
		storeValue(&e.element, elements, element)
		member.NoteGrowth(keys.size+elements.size, 1)
	}

	e.entries.Entry(protocol.Entry{Key: e.key, Element: e.element, Identity: e.identity})
	e.key, e.element, e.identity = lite.Emptied(e.key), lite.Emptied(e.element), lite.Emptied(e.identity)
	if len(e.entries) >= diff.LongRecord {
		e.endRecord(m)
	}
}

// endRecord moves the entries so far into the draft.
func (e *entryEncoder) endRecord(m *storedMap) {
	t := m.typ()
	_, _ = storedType(t.Key), storedType(t.Elem) // `distgear state show` has only the catalogue
	e.mapType.Uint(m.storedType().Number)

	member.AddEntries(m.Object, e.mapType, e.entries)
	e.mapType, e.entries = e.mapType[:0], lite.Emptied(e.entries)
}

// apply reads what endRecord writes. It changes the map without logging.
func (m *storedMap) apply(mapType, entries []byte) {
	if m.lazy != nil {
		m.refuseRace() // the hub has counted fewer entries than this copy
	}
	m.adoptType((&protocol.Reader{Rest: mapType}).Uint())
	t := m.typ()
	if t == nil {
		return
	}
	keys, elements := layoutOf(t.Key), m.layoutOfElements()

	// The map copies its keys, so one buffer serves for all.
	buffer := runtime.DGNew(t.Key, t.Key.Size())
	for r := (protocol.Reader{Rest: entries}); len(r.Rest) > 0; {
		e, key := r.Entry(), buffer
		runtime.DGZero(t.Key, key)
		decodeKey(e.Key, keys, key)
		if hasZone(t.Key, key) {
			key = m.receiveZonedKey(e, key)
		}

		if key != nil {
			m.forgetFilled(key)
		}

		switch {
		case key == nil: // the deletion of an entry that this copy lacks
		case len(e.Element) == 0:
			m.header().Delete(t, key)
		default:
			element := runtime.DGMapAssign(t, m.header(), key)
			runtime.DGZero(t.Elem, element)
			m.restoreElement(e.Element, elements, key, element)
			member.NoteGrowth(keys.size+elements.size, 1)
		}
	}
}

func (m *storedMap) restoreElement(encoded []byte, l *layout, key, element unsafe.Pointer) {
	restoreValue(encoded, l, element)
	if l.needsEmptyMaps() {
		m.fillElement(l, key, element)
	}
}

func (m *storedMap) applyClear() {
	m.filled = nil
	if m.lazy != nil {
		m.lazy.clear()
	} else if t := m.typ(); t != nil {
		m.header().Clear(t)
		m.zoned = nil
	}
}
