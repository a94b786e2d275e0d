package member

// This file has the operations on a paged map at home, for its own goroutines and for members.

import (
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// mostDeleted is the number of deleted keys from which a map tells the store.
const mostDeleted = 4096

// entriesMade lets a range leave out the entries that are added meanwhile, so that it ends.
var entriesMade uint64

func (m *pagedMap) mayBeEvicted(key string) bool {
	return m.evicted > 0 && m.filter.mayHave(key) && !m.deleted[key]
}

// get returns the entry of a key, or nil.
func (m *pagedMap) get(key string) *entry {
	enterPaging()
	defer leavePaging()

	if e := m.find(key); e != nil || !m.mayBeEvicted(key) {
		return e
	}
	if !m.readAheadFor(key) {
		if record := getRecord(m.prefix + key); record != nil {
			m.loadEntries([]storedEntry{{key: key, record: record}})
		}
	}
	return m.find(key)
}

// list returns the first entries of a span.
func (m *pagedMap) list(s span) []*entry {
	enterPaging()
	defer leavePaging()

	// With all keys in the store, evictions do not change the order of a range.
	m.writeDeletions()
	for m.resident.checked < len(m.resident.entries) {
		e := m.resident.entries[m.resident.checked]
		if m.resident.checked++; !e.listed && !e.removed {
			e.listed = true
			changeStore(protocol.StorePut, m.prefix, e.key, nil)
			sendChangesIfMany()
		}
	}
	return m.loadSpan(s)
}

func (m *pagedMap) writeDeletions() {
	for key := range m.deleted {
		changeStore(protocol.StoreDelete, m.prefix, key, nil)
	}
	m.deleted = nil
}

// enterToChange is enterPaging for a change. The lookups of a dead member may still be under way.
func (m *pagedMap) enterToChange() {
	for m.guests > 0 {
		awaitPaging()
	}
	enterPaging()
}

// findToChange returns the entry of a key, or nil. It does not load the value of an evicted one.
func (m *pagedMap) findToChange(key string) *entry {
	e := m.find(key)
	if e == nil && m.mayBeEvicted(key) {
		record := getRecord(m.prefix + key)
		if m.find(key) != nil {
			runtime.DGFatal("concurrent map writes")
		}
		if record == nil {
			return nil
		}
		e = m.add(key, nil)
		e.listed, e.serial = true, (&protocol.Reader{Rest: skipReferences(record)}).Uint()
		m.evicted--
	}

	if e != nil && e.lent {
		e.lent, m.news.stale = false, append(m.news.stale, key)
	}
	return e
}

// assignEntry returns the entry whose value the caller must set before it releases the lock.
func assignEntry(header *maps.Map, key string) *entry {
	m := pagedOf(header)
	m.enterToChange()
	defer leavePaging()

	e := m.findToChange(key)
	if e == nil {
		entriesMade++
		e = m.add(key, nil)
		e.serial = entriesMade
		header.DGSetLen(header.Used() + 1)
	}
	noteNews(header)
	return e
}

func deleteEntry(header *maps.Map, key string) {
	m := pagedOf(header)
	m.enterToChange()
	defer leavePaging()

	e := m.findToChange(key)
	if e == nil {
		return
	}
	m.remove(e)
	header.DGSetLen(header.Used() - 1)
	noteNews(header)

	if !e.listed {
		return
	}
	if m.deleted == nil {
		m.deleted = map[string]bool{}
	}
	if m.deleted[key] = true; len(m.deleted) == mostDeleted {
		m.writeDeletions()
		sendChanges()
	}
}

func clearEntries(header *maps.Map) {
	m := pagedOf(header)
	m.enterToChange()
	defer leavePaging()

	m.removeAll()
	m.dropRecords()
	header.DGSetLen(0)
	m.news.cleared, m.news.stale = true, nil
	noteNews(header)
	sendChanges()
}

func (m *pagedMap) dropRecords() {
	changeStore(protocol.StoreDrop, m.prefix, "", nil)
	m.evicted, m.deleted = 0, nil
	m.filter.reset()
}

func fillHollow(start unsafe.Pointer) {
	enterPaging()
	defer leavePaging()

	if runtime.DGIsHollow(start) {
		var l loader
		l.need(resident.pageAt[start].number)
		l.fetchPages()
		l.decodePages()
		l.finish()
	}
}
