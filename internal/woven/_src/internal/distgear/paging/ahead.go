package paging

// This file loads the spans of entries that package readahead names: for ranges, and for lookups
// whose keys ascend. During a long run the hub reads the next span while the program works on this one.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/readahead"
)

type readAhead struct {
	readahead.Window

	// next is a scan that was begun before anybody asked for it, or nil. Its answer is of use only for
	// exactly nextSpan, and only if the store has not changed since.
	next     *storeRead
	nextSpan readahead.Span
}

// readAheadFor is called for each fault, and reports whether it has loaded the key's entry.
// It may release the lock.
func (m *pagedMap) readAheadFor(key string) bool {
	s, readsAhead := m.ahead.Fault(key, m.isUnused)
	if !readsAhead {
		return false
	}
	if entries := m.loadSpan(s); len(entries) > 0 {
		m.ahead.Loaded(s, entries[len(entries)-1].key)
	}
	return m.find(key) != nil
}

func (m *pagedMap) isUnused(key string) bool {
	e := m.find(key)
	return e != nil && e.uses == 0
}

// loadSpan returns the first entries of a span, among those that the store has, and makes them
// resident. It may release the lock.
func (m *pagedMap) loadSpan(s readahead.Span) []*entry {
	m.writeDeletions() // or the scan would bring deleted keys back

	read := m.ahead.next
	m.ahead.next = nil // only one goroutine can wait for a read
	if read == nil || read.version != store.version || m.ahead.nextSpan != s {
		read = m.beginScan(s)
	}

	answer := read.wait()
	var stored []storedEntry
	for r := (protocol.Reader{Rest: answer}); len(r.Rest) > 0; {
		stored = append(stored, storedEntry{key: string(r.Bytes()[len(m.prefix):]), record: r.Bytes()})
	}
	if len(stored) > 0 {
		if following, worthwhile := s.Following(stored[len(stored)-1].key); worthwhile {
			m.ahead.next, m.ahead.nextSpan = m.beginScan(following), following
		}
	}

	m.loadEntries(stored)
	store.spare = lite.Emptied(answer) // the records pointed into it

	entries := make([]*entry, len(stored))
	for i := range stored {
		entries[i] = stored[i].entry
	}
	return entries
}

// beginScan asks the store for a span. It may release the lock.
func (m *pagedMap) beginScan(s readahead.Span) *storeRead {
	before := endOfPrefix(m.prefix)
	if s.Bounded {
		before = m.prefix + s.Before
	}
	return store.beginScan(m.prefix+s.From, s.Exclusive, before, m.ahead.Affordable(s, batchSize))
}
