package member

// This file loads runs of entries: for ranges, and for lookups whose keys ascend. During a long run
// the hub reads the next batch while the program works on this one.

import "internal/distgear/protocol"

const (
	// A map reads ahead once so many faults have had ascending keys.
	ascentsToReadAhead = 8

	// The numbers of entries that a map reads ahead.
	leastAhead = 4
	mostAhead  = 1024
)

type readAhead struct {
	lastFault string
	ascents   int
	window    int    // grows while the program uses what is read
	weight    int    // the bytes of the pages that an entry has brought along
	lastRead  string // the last key of the window

	next     *storeRead // under way or answered
	nextSpan span
}

// A span is a part of a map, in the store's order.
type span struct {
	from      string
	exclusive bool // of from
	before    string
	bounded   bool // before counts
	limit     int
}

// readAheadFor is called for each fault, and reports whether it has loaded the key's entry.
func (m *pagedMap) readAheadFor(key string) bool {
	a := &m.ahead
	if a.ascents++; key <= a.lastFault || a.window > 0 && m.isUnused(a.lastRead) {
		a.ascents, a.window = 0, 0
	}
	if a.lastFault = key; a.ascents < ascentsToReadAhead {
		return false
	}

	s := span{from: key, limit: min(max(2*a.window, leastAhead), mostAhead)}
	if a.window == mostAhead && key > a.lastRead {
		s.from, s.exclusive = a.lastRead, true
	}
	if entries := m.loadSpan(s); len(entries) > 0 {
		a.window, a.lastRead = s.limit, entries[len(entries)-1].key
	}
	return m.find(key) != nil
}

func (m *pagedMap) isUnused(key string) bool {
	e := m.find(key)
	return e != nil && e.uses == 0
}

// loadSpan returns the first entries of a span, among those that the store has.
func (m *pagedMap) loadSpan(s span) []*entry {
	m.writeDeletions()
	read := m.ahead.next
	if m.ahead.next = nil; read == nil || read.version != store.version || m.ahead.nextSpan != s {
		read = m.beginScan(s)
	}

	answer := read.wait()
	var stored []storedEntry
	for r := (protocol.Reader{Rest: answer}); len(r.Rest) > 0; {
		stored = append(stored, storedEntry{key: string(r.Bytes()[len(m.prefix):]), record: r.Bytes()})
	}
	if s.limit == mostAhead && len(stored) > 0 {
		s.from, s.exclusive = stored[len(stored)-1].key, true
		m.ahead.next, m.ahead.nextSpan = m.beginScan(s), s
	}
	m.loadEntries(stored)
	store.spare = emptied(answer)

	entries := make([]*entry, len(stored))
	for i := range stored {
		entries[i] = stored[i].entry
	}
	return entries
}

func (m *pagedMap) beginScan(s span) *storeRead {
	before := endOfPrefix(m.prefix)
	if s.bounded {
		before = m.prefix + s.before
	}
	return beginScan(m.prefix+s.from, s.exclusive, before, min(s.limit, 1+batchSize/(1+m.ahead.weight)))
}
