package copies

// This file ranges over lazy maps. The first range scans the hub's map. If the entries fit into memory, later
// ones fetch only what other copies have assigned since.

import (
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// keysAtOnce is the number of keys in one query.
const keysAtOnce = 256

// A lazyRange lists keys ahead, and looks each up when its turn comes: the loop may have changed it by then.
type lazyRange struct {
	ahead          []*cachedEntry
	clears, losses uint64 // of the map, at the beginning

	scans  bool
	cursor uint64
	listed map[string]bool // before the scan, because the hub did not have their changes
}

// advanceLazily returns the next entry, or nil. The caller does not hold the lock.
func advanceLazily(header *maps.Map, cursor *unsafe.Pointer) (key, element unsafe.Pointer) {
	m := lazyOf(header)
	if *cursor == nil {
		*cursor = unsafe.Pointer(m.beginRange())
	}

	// After a clear all entries are new, and a range may leave those out.
	for r := (*lazyRange)(*cursor); r.clears == m.clears && (len(r.ahead) > 0 || r.scans); {
		if len(r.ahead) == 0 {
			m.scan(r)
			continue
		}

		e := r.ahead[0]
		r.ahead = r.ahead[1:]
		if m.typ.Key.Equal(e.key, e.key) { // no lookup finds a NaN
			e = m.current(e)
		}
		if e.element != nil {
			return e.key, e.element
		}
	}
	return nil, nil
}

// current returns the entry that has the key of an earlier one. The caller does not hold the lock.
func (m *lazyMap) current(earlier *cachedEntry) *cachedEntry {
	if e := m.cache.find(m.typ, earlier.hash, earlier.key); e != nil && e.isCertain() {
		return e
	}

	member.Lock()
	defer member.Unlock()
	return m.entryOf(earlier.key)
}

// beginRange takes the lock.
func (m *lazyMap) beginRange() *lazyRange {
	member.Lock()
	defer member.Unlock()

	m.fetchMissing()
	member.NoteRange(m.header().Used())

	r := &lazyRange{clears: m.clears, losses: m.losses, scans: m.missing == nil}
	if r.scans {
		r.listed = map[string]bool{}
		for _, e := range m.changed {
			r.ahead, r.listed[e.identity] = append(r.ahead, e), true
		}
		return r
	}

	r.ahead = make([]*cachedEntry, 0, m.header().Used())
	for _, e := range m.cache.byIdentity {
		if e.element != nil {
			r.ahead = append(r.ahead, e)
		}
	}
	return r
}

// fetchMissing may release the lock.
func (m *lazyMap) fetchMissing() {
	for len(m.missing) > 0 {
		identities := someKeys(m.missing)
		m.fetch(identities)
		for _, identity := range identities {
			delete(m.missing, identity)
		}
	}
}

// someKeys returns as many identities of a set as one query may have.
func someKeys(set map[string]bool) (identities []string) {
	for identity := range set {
		identities = append(identities, identity)
		if len(identities) == keysAtOnce {
			break
		}
	}
	return identities
}

// scan takes the lock, and lists the hub's next entries.
func (m *lazyMap) scan(r *lazyRange) {
	member.Lock()
	defer member.Unlock()

	q := &query{of: m, cursor: r.cursor}
	q.send(protocol.QueryEntries, nil)
	member.Park(&q.done)

	r.ahead = lite.Filter(q.found, func(e *cachedEntry) bool { return !r.listed[e.identity] })
	r.cursor, r.scans = q.cursor, q.cursor != 0

	// A scan that has lost no key on its way has cached them all.
	if !r.scans && r.losses == m.losses && m.missing == nil {
		m.missing = map[string]bool{}
	}
}

// Clone returns a private map with all entries. The caller does not hold the lock.
func (lazyPager) Clone(header *maps.Map) *maps.Map {
	t, clone := lazyOf(header).typ, maps.NewEmptyMap()
	runtime.DGTagMap(t, clone)

	var cursor unsafe.Pointer
	for key, element := advanceLazily(header, &cursor); key != nil; key, element = advanceLazily(header, &cursor) {
		runtime.DGCopy(t.Elem, runtime.DGMapAssign(t, clone, key), element, 1)
	}
	return clone
}
