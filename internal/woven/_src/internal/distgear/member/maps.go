package member

// This file shares maps. A map has no twin: each process has a table of its own, and a change is
// logged by key. Reading is native and takes no lock.

import (
	"internal/distgear/diff"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// mostLogged is the number of deleted keys from which a process commits to be rid of them.
const mostLogged = 1 << 16

// A sharedMap is the log of a shared map. The goroutine that changes the map holds the lock from before
// the change until EndMapChange, so a commit never meets half a change.
type sharedMap struct {
	*object
	typ *runtime.DGMapType // nil until something is assigned

	// The changes since the last commit, which are applied in this order. A key that was deleted and
	// then assigned is in both maps. These are not nil exactly while the map is in mapLogs.changed.
	cleared           bool
	deleted, assigned *maps.Map
	step              *mapsOfStep // with steps, this list has the map in place of mapLogs.changed

	version   mapVersion // of the log, while the map has one
	isHurried bool       // the log is to reach all holders soon

	former *formerMap // unless nil, the map has a log that one step has made and can take back
}

// A mapBook has the changes of shared maps that are not in the draft yet.
type mapBook struct {
	changed []*sharedMap // those with a log; empty with steps, which have their own lists

	// assignment is the one under way. Compiled code stores its value. Its typ is nil whenever the lock is free.
	assignment struct {
		typ             *runtime.DGMapType
		element, logged unsafe.Pointer
	}

	// scratch is for EncodeMap and encodeVersion, and empty between two maps.
	scratch struct{ key, element, identity, mapType, entries, version protocol.Writer }

	hurried map[*runtime.DGMapType]int // see beginVersion

	unequalKeys uint64 // counts the NaNs in keys, each of which differs from all
}

var mapLogs = mapBook{hurried: map[*runtime.DGMapType]int{}}

// settledMapType waits until a private map can be read, which it can until DGThawMaps, and returns its
// type, or nil if nothing was ever assigned. It keeps the lock while it waits.
func settledMapType(p unsafe.Pointer) *runtime.DGMapType {
	// After the fence no change of any map begins, and one that has begun has marked its map.
	if !runtime.DGMapsFrozen.Load() {
		runtime.DGMapsFrozen.Store(true)
		if !runtime.DGSteps { // with steps, changes pay for that order themselves
			fence()
		}
	}
	for atomic.Load8(&(*maps.Map)(p).DG.Changing) != 0 {
		runtime.Gosched()
	}

	if found := runtime.DGFind(p); found.IsMap {
		return (*runtime.DGMapType)(unsafe.Pointer(found.Type))
	}
	return nil
}

// changingMap precedes a change of a shared map, and returns its log.
func changingMap(t *runtime.DGMapType, native *maps.Map) *sharedMap {
	if !runtime.DGCheckpoints { // or the end of the step does that
		runtime.DGNoteEffect()
	}
	m := objectAt(unsafe.Pointer(native)).detail.(*sharedMap)
	if m.assigned == nil {
		m.typ = t
		m.beginFormer()
		m.beginVersion()
		m.deleted, m.assigned = maps.NewEmptyMap(), maps.NewEmptyMap()
		if !runtime.DGSteps {
			mapLogs.changed = append(mapLogs.changed, m)
		}
	} else if m.former != nil && (m.step == nil || m.former.family != currentFamily()) {
		m.former = nil
	}
	if runtime.DGSteps {
		m.addToStep()
	}
	if settings.race {
		noteWrite(extent{m.object, 0, 1}, 0)
	}
	return m
}

// Assigning logs the key of an assignment. EndMapChange copies the element, once that is stored.
func (upperHalf) Assigning(t *runtime.DGMapType, native *maps.Map, key, element unsafe.Pointer) {
	logged := runtime.DGMapAssign(t, changingMap(t, native).assigned, key)
	mapLogs.assignment.typ, mapLogs.assignment.element, mapLogs.assignment.logged = t, element, logged
}

// Deleting logs the deletion of a key, if the map has it. For a paged map the caller has found that out, and passes
// the stored key.
func (upperHalf) Deleting(t *runtime.DGMapType, native *maps.Map, key unsafe.Pointer) {
	// The caller's key may point into its stack.
	if !native.DGIsPaged() {
		key = native.DGStoredKey(t, key)
	}
	if key == nil {
		return
	}

	m := changingMap(t, native)
	m.saveEntry(key)
	m.assigned.Delete(t, key)
	runtime.DGMapAssign(t, m.deleted, key)
	if m.deleted.Used() == mostLogged {
		commitNow()
	}
}

func (upperHalf) Clearing(t *runtime.DGMapType, native *maps.Map) {
	if objectAt(unsafe.Pointer(native)) == nil {
		return // an empty map that a copy shares with its first assignment
	}

	m := changingMap(t, native)
	m.saveAllEntries()
	m.cleared = true
	m.deleted.Clear(t)
	m.assigned.Clear(t)
}

// EndMapChange completes a change of a shared or paged map, and releases the lock.
func (upperHalf) EndMapChange() {
	if a := &mapLogs.assignment; a.typ != nil {
		runtime.DGCopy(a.typ.Elem, a.logged, a.element, 1)
		a.typ = nil
	}
	Paging.EndAssignment()
	unlock()
}

// encode empties the logs into the draft.
func (b *mapBook) encode() {
	for _, m := range b.changed {
		m.encodeLog()
	}
	b.changed = b.changed[:0]
	Paging.Encode()
}

// encodeLog empties the map's log into the draft.
func (m *sharedMap) encodeLog() {
	draft.keep(m.object)
	if m.cleared {
		draft.maps.Record(protocol.RecordClear, m.id)
	}
	form.EncodeMap(m.object, m.cleared, m.deleted, m.assigned)
	m.encodeVersion()
	m.dropLog()
}

func (m *sharedMap) dropLog() {
	m.cleared, m.deleted, m.assigned, m.former = false, nil, nil, nil
}

// encodeAll encodes the whole of a map that has become shared.
func (m *sharedMap) encodeAll() {
	if header := (*maps.Map)(m.address); m.typ != nil || header.DGIsPaged() {
		draft.keep(m.object)
		form.EncodeMap(m.object, false, nil, header)
	}
}

func (nativeForm) EncodeMap(o *Object, _ bool, deleted, assigned *maps.Map) {
	if assigned.DGIsPaged() {
		Paging.EncodeNews(assigned) // its entries stay at home
		return
	}

	m := o.detail.(*sharedMap)
	b, keys, elements := &mapLogs.scratch, layoutOf(m.typ.Key), layoutOf(m.typ.Elem)
	add := func(key, element unsafe.Pointer) {
		encodeKey(&b.key, &b.identity, keys, key)
		if element != nil {
			encodeValue(&b.element, elements, element, elements.size)
			noteGrowth(keys.size + elements.size)
		}

		b.entries.Entry(protocol.Entry{Key: b.key, Element: b.element, Identity: b.identity})
		b.key, b.element, b.identity = lite.Emptied(b.key), lite.Emptied(b.element), lite.Emptied(b.identity)
		if len(b.entries) >= diff.LongRecord {
			m.endRecord()
		}
	}
	if deleted != nil {
		lite.EachEntry(m.typ, deleted, func(key, _ unsafe.Pointer) { add(key, nil) })
	}
	lite.EachEntry(m.typ, assigned, add)
	m.endRecord()
}

// endRecord moves the entries so far into the draft.
func (m *sharedMap) endRecord() {
	b := &mapLogs.scratch
	writeType(&b.mapType, &m.typ.Type)
	AddEntries(m.object, b.mapType, b.entries)
	b.mapType, b.entries = b.mapType[:0], lite.Emptied(b.entries)
}

// apply reads what endRecord writes. It changes the map without logging.
func (m *sharedMap) apply(mapType, entries []byte) {
	m.typ = (*runtime.DGMapType)(unsafe.Pointer(readType(&protocol.Reader{Rest: mapType})))
	t, native := m.typ, (*maps.Map)(m.address)

	// The map copies its keys, so one buffer serves for all.
	key := runtime.DGNew(t.Key, t.Key.Size())
	for r := (protocol.Reader{Rest: entries}); len(r.Rest) > 0; {
		e := r.Entry()
		runtime.DGZero(t.Key, key)
		decodeValue(&protocol.Reader{Rest: e.Key}, key)
		if len(e.Element) == 0 {
			native.Delete(t, key)
			continue
		}

		element := runtime.DGMapAssign(t, native, key)
		runtime.DGZero(t.Elem, element)
		decodeValue(&protocol.Reader{Rest: e.Element}, element)
		noteGrowth(t.Key.Size() + t.Elem.Size())
	}
}
