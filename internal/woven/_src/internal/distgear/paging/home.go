package paging

// This file has the operations on a paged map at home, for its own goroutines and for members.

import (
	"internal/distgear/protocol"
	"internal/distgear/readahead"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// mostDeleted is the number of deleted keys from which a map sends the deletions to the store.
const mostDeleted = 4096

// entriesMade lets a range leave out the entries that are added meanwhile, so that it ends.
var entriesMade uint64

// mayBeEvicted reports whether the store must be asked for a key that is not resident.
func (m *pagedMap) mayBeEvicted(key string) bool {
	return m.evicted > 0 && m.filter.MayHave(key, hashForFilter) && !m.deleted[key]
}

// get returns the entry of a key, or nil, and makes it resident. It may release the lock.
func (m *pagedMap) get(key string) *entry {
	gate.enter()
	defer gate.leave()

	if e := m.find(key); e != nil {
		return e
	}
	if !m.mayBeEvicted(key) {
		return nil
	}

	if !m.readAheadFor(key) {
		if record := store.getRecord(m.prefix + key); record != nil {
			m.loadEntries([]storedEntry{{key: key, record: record}})
		}
	}
	return m.find(key)
}

// list returns the first entries of a span, and makes them resident. It may release the lock.
func (m *pagedMap) list(s readahead.Span) []*entry {
	gate.enter()
	defer gate.leave()

	// With all keys in the store, evictions do not change the order of a range. The records are empty,
	// since a resident entry overrides its record. The place in the list is kept in the map, because
	// other goroutines list too while this one waits.
	m.writeDeletions()
	for m.resident.checked < len(m.resident.entries) {
		e := m.resident.entries[m.resident.checked]
		m.resident.checked++
		if !e.listed && !e.removed {
			e.listed = true
			store.change(protocol.StorePut, m.prefix, e.key, nil)
			store.sendChangesIfMany()
		}
	}
	return m.loadSpan(s)
}

// writeDeletions adds the deleted keys to the store's next write.
func (m *pagedMap) writeDeletions() {
	for key := range m.deleted {
		store.change(protocol.StoreDelete, m.prefix, key, nil)
	}
	m.deleted = nil
}

// enterToChange is gate.enter for a change. No lookup of the program overlaps a change, but that of a
// dead member may still be under way, and could bring a deleted entry back. It may release the lock.
func (m *pagedMap) enterToChange() {
	for m.guests > 0 {
		gate.await()
	}
	gate.enter()
}

// findToChange returns the entry of a key, or nil, and takes it back from the members. It does not load
// the value of an evicted one, which the caller replaces or deletes. It may release the lock.
func (m *pagedMap) findToChange(key string) *entry {
	e := m.find(key)
	if e == nil && m.mayBeEvicted(key) {
		record := store.getRecord(m.prefix + key)
		if m.find(key) != nil {
			runtime.DGFatal("concurrent map writes")
		}
		if record == nil {
			return nil
		}

		// The entry keeps its age, or a range under way would take it for a new one.
		e = m.add(key, nil)
		e.listed = true
		e.serial = (&protocol.Reader{Rest: skipReferences(record)}).Uint()
		m.evicted--
	}

	if e != nil && e.lent {
		e.lent = false
		m.news.stale = append(m.news.stale, key)
	}
	return e
}

// assignEntry returns the entry of a key, which it adds if need be. It may release the lock. After that,
// the caller must set the value before it releases the lock itself.
func assignEntry(header *maps.Map, key string) *entry {
	m := pagedOf(header)
	m.enterToChange()
	defer gate.leave()

	e := m.findToChange(key)
	if e == nil {
		entriesMade++
		e = m.add(key, nil)
		e.serial = entriesMade
		header.DGSetLen(header.Used() + 1)
	}
	lending.noteNews(header)
	return e
}

// deleteEntry deletes a key, if the map has it. It may release the lock.
func deleteEntry(header *maps.Map, key string) {
	m := pagedOf(header)
	m.enterToChange()
	defer gate.leave()

	e := m.findToChange(key)
	if e == nil {
		return
	}
	m.remove(e)
	header.DGSetLen(header.Used() - 1)
	lending.noteNews(header)

	// The store learns of deletions in batches.
	if !e.listed {
		return
	}
	if m.deleted == nil {
		m.deleted = map[string]bool{}
	}
	m.deleted[key] = true
	if len(m.deleted) == mostDeleted {
		m.writeDeletions()
		store.sendChanges()
	}
}

// clearEntries deletes all keys, in memory and in the store. It may release the lock.
func clearEntries(header *maps.Map) {
	m := pagedOf(header)
	m.enterToChange()
	defer gate.leave()

	m.removeAll()
	m.dropRecords()
	header.DGSetLen(0)
	m.news.cleared = true
	m.news.stale = nil
	lending.noteNews(header)
	store.sendChanges()
}

// dropRecords adds the deletion of all the map's records to the store's next write. The pages that they
// lead to stay until a sweep.
func (m *pagedMap) dropRecords() {
	store.change(protocol.StoreDrop, m.prefix, "", nil)
	m.evicted = 0
	m.deleted = nil
	m.filter.Reset(&eviction.filters)
}

// fillHollow loads the content of an object, unless another goroutine has done so.
// It may release the lock.
func fillHollow(start unsafe.Pointer) {
	gate.enter()
	defer gate.leave()

	if runtime.DGIsHollow(start) {
		var l loader
		l.need(resident.pageAt[start].number)
		l.fetchPages()
		l.decodePages()
		l.finish()
	}
}
