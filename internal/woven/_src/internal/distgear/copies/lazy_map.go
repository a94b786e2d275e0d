package copies

// This file has the operations on lazy maps: the large maps of copies, whose entries stay at the hub until they
// are used. protocol/lazy_maps.go has the messages. To the runtime such a map is a paged one.

import (
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A lazyMap is a cache of the hub's map. Changes go through the log of package member, like those of any other.
//
// For a goroutine that may use the map without a race the following holds, and lazyMap.check tests what it can of it:
//
//   - The length in the header is exact. So an assignment must know whether its key is new: see keyDigests.
//   - Every cached entry is current. The hub names the keys that another copy has changed before it passes on
//     whatever that copy has released.
//   - The hub is right about every other key. A query follows all finished steps, and the entries that an open
//     step has changed stay cached.
type lazyMap struct {
	maps.DGPaged
	shared *storedMap // a join changes its address
	typ    *runtime.DGMapType
	seed   uintptr
	cache  entryCache
	absent int // entries that have come to lack an element since those were last forgotten

	changed      []*cachedEntry // those in the log
	clearedUntil uint64         // like pinnedUntil, for all entries
	clears       uint64

	// Unless missing is nil, the map has no keys but these and the cached ones. A range then needs no scan.
	missing map[string]bool
	losses  uint64 // counts the events that leave a key in neither

	digests *keyDigests // nil until many queries were in vain
	inVain  uint64

	isWarmed bool // see lazy_map_warming.go
}

// lazyPager receives the calls of package runtime.
type lazyPager struct{}

func configureLazyMaps() {
	runtime.DGPager, runtime.DGBeforeAssign = lazyPager{}, beforeAssign
	maps.DGLookUp, maps.DGAdvance = lookUpLazily, advanceLazily
	shedding.configure()
}

func lazyOf(header *maps.Map) *lazyMap { return (*lazyMap)(header.DGState()) }

func (m *lazyMap) header() *maps.Map { return m.shared.header() }

func beforeAssign(header *maps.Map) {
	shareIfEmptyMap(header)
	makeLazyIfLarge(header)
}

func makeLazyIfLarge(header *maps.Map) {
	if header.Used() < protocol.LazyEntries || header.DGIsPaged() {
		return
	}

	// The hub lacks the entries of a log, so they must not be forgotten.
	if o := objectAt(unsafe.Pointer(header)); !o.HasLog() {
		mapOf(o).makeLazy()
	}
}

// makeLazy forgets all entries. It is a part of a change, since only then no goroutine is reading the map.
func (m *storedMap) makeLazy() {
	m.lazy = &lazyMap{shared: m, typ: m.typ(), seed: runtime.DGSeed()}
	m.lazy.cache.rebuild(map[string]*cachedEntry{})
	m.lazy.header().DGPage(&m.lazy.DGPaged, new(maps.Map))
	if runtime.DGHasOneActive && m.Type() != dutyMapType {
		warming.add(m.lazy)
	}
}

// lookUpLazily returns the place of an element, or nil. The caller does not hold the lock.
func lookUpLazily(header *maps.Map, key unsafe.Pointer) unsafe.Pointer {
	m := lazyOf(header)
	if e := m.cache.find(m.typ, m.typ.Hasher(key, m.seed), key); e != nil && e.isCertain() {
		if !e.used {
			e.used = true
		}
		return e.element
	}

	member.Lock()
	defer member.Unlock()
	return m.elementOf(key)
}

// elementOf may release the lock.
func (m *lazyMap) elementOf(key unsafe.Pointer) unsafe.Pointer {
	if e := m.entryOf(key); e != nil {
		return e.element
	}
	return nil
}

// entryOf returns the cached entry of a key, or nil if that points to a stack. It may release the lock.
func (m *lazyMap) entryOf(key unsafe.Pointer) *cachedEntry {
	if e := m.cache.find(m.typ, m.typ.Hasher(key, m.seed), key); e != nil && e.isCertain() {
		return e
	}

	own := runtime.DGNew(m.typ.Key, m.typ.Key.Size())
	isCopied := copyKey(m.typ.Key, own, key)
	if !isCopied {
		return nil
	}
	if hasZone(m.typ.Key, own) {
		return m.zonedEntryOf(own)
	}
	identity := identityOfKey(m.typ.Key, own)

	// The entry may be forgotten again before this goroutine has the lock back.
	for m.cache.byIdentity[identity] == nil {
		isFound := m.mayHave(identity) && m.fetch([]string{identity})
		if !isFound && m.cache.byIdentity[identity] == nil {
			m.noteAbsentKey()
			m.add(identity, own, nil)
		}
	}
	return m.cache.byIdentity[identity]
}

// isCertain reports whether a cached entry is current. The hub's notice of a new key with a zone names other bytes
// than this copy would, so such a key may have come since it was found absent.
func (e *cachedEntry) isCertain() bool { return e.element != nil || !e.hasZone }

// mayHave reports whether the hub must be asked for a key that is not cached.
func (m *lazyMap) mayHave(identity string) bool {
	if m.missing != nil {
		return m.missing[identity]
	}
	return m.digests.mayHave(identity)
}

func (m *lazyMap) add(identity string, key, element unsafe.Pointer) {
	m.cache.add(&cachedEntry{hash: m.typ.Hasher(key, m.seed), key: key, element: element, identity: identity, hasZone: hasZone(m.typ.Key, key)})
	delete(m.missing, identity)
	shedding.added++
}

func (m *lazyMap) noteLoss() {
	m.missing = nil
	m.losses++
}

func (m *lazyMap) pin(e *cachedEntry) {
	if e.pinnedUntil != inOpenStep {
		e.pinnedUntil = inOpenStep
		m.changed = append(m.changed, e)
	}
}

// Assign returns the place of a key's element. It may release the lock.
func (lazyPager) Assign(header *maps.Map, key unsafe.Pointer) unsafe.Pointer {
	m := lazyOf(header)
	e := m.entryOf(key)
	m.pin(e)
	if e.element == nil {
		e.element = runtime.DGNew(m.typ.Elem, m.typ.Elem.Size())
		header.DGSetLen(header.Used() + 1)
		m.absent = max(m.absent-1, 0)
		m.noteKey(e.identity)
	}

	runtime.DGCopy(m.typ.Key, e.key, key, 1) // equal keys may differ, as 0 and -0 do
	runtime.DGUpper.Assigning(m.typ, header, e.key, e.element)
	return e.element
}

// Delete may release the lock.
func (lazyPager) Delete(header *maps.Map, key unsafe.Pointer) {
	m := lazyOf(header)
	e := m.entryOf(key)
	if e == nil || e.element == nil {
		return
	}

	m.pin(e)
	e.element = nil
	header.DGSetLen(header.Used() - 1)
	m.noteAbsentKey()
	runtime.DGUpper.Deleting(m.typ, header, e.key)
}

func (lazyPager) Clear(header *maps.Map) {
	m := lazyOf(header)
	runtime.DGUpper.Clearing(m.typ, header)
	m.clear()
	m.clearedUntil = inOpenStep
}

func (m *lazyMap) clear() {
	m.cache.rebuild(map[string]*cachedEntry{})
	m.changed, m.missing, m.shared.zoned = nil, map[string]bool{}, nil
	m.clears++
	m.header().DGSetLen(0)
}

// endStep follows the move of the map's log into the draft.
func (m *lazyMap) endStep() {
	m.clearedUntil = min(m.clearedUntil, queries.sent)
	for _, e := range m.changed {
		e.pinnedUntil = queries.sent

		// A key with a NaN has got another identity in the draft.
		if !m.typ.Key.Equal(e.key, e.key) {
			m.cache.remove(e)
			m.noteLoss()
		}
	}
	m.changed = nil
}

// applyStale applies the rest of a RecordStale.
func (m *storedMap) applyStale(mapType []byte, length uint64, keys []byte) {
	if m.HasLog() {
		m.refuseRace()
	}
	if m.lazy == nil {
		m.apply(mapType, nil) // for its type
		if m.typ() == nil {
			return
		}
		m.makeLazy()
	}

	m.lazy.header().DGSetLen(length)
	for r := (protocol.Reader{Rest: keys}); len(r.Rest) > 0; {
		m.lazy.invalidate(r.Text(), r.Bool())
	}
}

func (m *storedMap) refuseRace() {
	name, _ := runtime.DGTypeName(m.Type())
	fail("concurrent map writes: this copy and another have changed a " + name + " concurrently; guard it with a lock that is reachable from the roots")
}

func (m *lazyMap) invalidate(identity string, exists bool) {
	if e := m.cache.byIdentity[identity]; e != nil {
		m.cache.remove(e)
	}
	m.shared.forgetFilledWithIdentity(identity)
	if z := m.shared.zoned; z != nil {
		z.noteStale(identity, exists, m.header())
	}
	if !exists {
		delete(m.missing, identity)
		return
	}

	// To list more missing keys than are cached would cost more than the scan that the list saves.
	m.noteKey(identity)
	if m.missing == nil || len(m.missing) > len(m.cache.byIdentity)+protocol.LazyEntries {
		m.noteLoss()
	} else {
		m.missing[identity] = true
	}
}
