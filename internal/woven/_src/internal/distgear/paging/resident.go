package paging

// This file holds what is resident of paged maps. Lookups read the buckets without the lock. While
// those change a lookup may miss an entry, and then asks again with the lock.

import (
	"internal/distgear/lite"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// hotUses is the number of lookups from which an entry may outlast an eviction.
const hotUses = 3

// An entry is a key of a paged map with its value, in memory. Lookups read the first four fields and
// write uses without the lock; the others need it. A member sets none of the flags but removed.
type entry struct {
	next  *entry // in its bucket
	hash  uint64
	key   string // encoded
	value unsafe.Pointer

	uses        uint8 // lookups since the last eviction, up to about hotUses
	listed      bool  // the store has its key, perhaps with an empty or an older record
	lent        bool  // a member may have it; it is not evicted then
	hot, leaves bool  // in the eviction under way; never both
	removed     bool  // it is in no bucket, and waits for compact

	serial uint64   // entriesMade when its key was added
	sum    checksum // of its record in the store; zero if that is not known to have a value
}

// A page is an object with a record of its own, because more than one record leads to it, or a
// record and the program.
type page struct {
	number  uint64         // never 0; records name the page by it
	address unsafe.Pointer // of its start; the object may be hollow
	sum     checksum       // of the record from which it was loaded, or zero
	pinned  bool           // it cannot be stored
}

// buckets is a hash table with chains. It is never resized, only replaced.
type buckets struct {
	shift uint8 // that leaves of a hash the index in heads
	heads []atomic.UnsafePointer
}

// A residentMap lists the resident entries of a map. withdraw cuts the pointer from the pagedMap to it,
// so a census that reaches the map does not reach the entries.
type residentMap struct {
	*pagedMap
	entries []*entry // in the order of their arrival, with some that were removed
	count   int      // of the entries that are not removed; only writeEntries leaves it behind
	checked int      // the entries before this index are listed or removed
}

// residents holds every pointer to paged values that must not keep them in memory.
type residents struct {
	maps   []*residentMap           // all but those in newlyPaged
	pages  map[uint64]*page         // by number; at home only
	pageAt map[unsafe.Pointer]*page // the same pages, by address
}

var (
	resident *residents // nil while gate.hidden, and within a census

	// newlyPaged has the maps that were paged during an eviction, or while the residents were hidden.
	// The census knows nothing of them, so they join the others afterwards. At other times it is empty.
	newlyPaged []*residentMap
)

func newResidents() *residents {
	return &residents{pages: map[uint64]*page{}, pageAt: map[unsafe.Pointer]*page{}}
}

// becomeResident gives the map an empty list of entries.
func (m *pagedMap) becomeResident() {
	m.resident = &residentMap{pagedMap: m}
	newlyPaged = append(newlyPaged, m.resident)
	if !gate.hidden && !eviction.underWay {
		resident.adoptNewMaps()
	}
}

func (all *residents) adoptNewMaps() {
	all.maps = append(all.maps, newlyPaged...)
	newlyPaged = nil
}

// chain returns the first entry in the bucket of a hash, or nil.
func (m *pagedMap) chain(hash uint64) *entry {
	b := (*buckets)(m.buckets.Load())
	if b == nil {
		return nil
	}
	return (*entry)(b.heads[hash>>(b.shift&63)].Load())
}

// findNumber need not compare keys, because different numbers have different hashes.
func (m *pagedMap) findNumber(hash uint64) *entry {
	e := m.chain(hash)
	for e != nil && e.hash != hash {
		e = e.next
	}
	return e
}

func (m *pagedMap) findText(key string) *entry {
	hash := runtime.DGHash(key, m.seed)
	e := m.chain(hash)
	for e != nil && (e.hash != hash || e.key != key) {
		e = e.next
	}
	return e
}

func (m *pagedMap) findFields(key unsafe.Pointer) *entry {
	return m.findText(asText(m.appendFields(make([]byte, 0, 128), key)))
}

// find returns the resident entry of an encoded key, or nil. Without the lock it may miss one.
func (m *pagedMap) find(key string) *entry {
	if m.keyKind == numberKey {
		return m.findNumber(m.hash(key))
	}
	return m.findText(key)
}

// add makes an entry resident. Other goroutines may use its value at once.
func (m *pagedMap) add(key string, value unsafe.Pointer) *entry {
	e, r := &entry{hash: m.hash(key), key: key, value: value}, m.resident
	r.entries = append(r.entries, e)
	r.count++
	if b := (*buckets)(m.buckets.Load()); b != nil && r.count <= len(b.heads)/2 {
		b.link(e)
	} else {
		r.rebuild()
	}
	return e
}

func (b *buckets) link(e *entry) {
	head := &b.heads[e.hash>>b.shift]
	e.next = (*entry)(head.Load())
	head.Store(unsafe.Pointer(e))
}

// remove drops a resident entry. That is a change of the map, so no lookup overlaps it.
func (m *pagedMap) remove(e *entry) {
	b := (*buckets)(m.buckets.Load())
	if before := m.chain(e.hash); before == e {
		b.heads[e.hash>>b.shift].Store(unsafe.Pointer(e.next))
	} else {
		for before.next != e {
			before = before.next
		}
		before.next = e.next
	}

	r := m.resident
	e.removed = true
	e.value = nil // the entry may stay in the list for long
	r.count--
	if r.count < len(r.entries)/2 {
		r.compact()
	}
}

func (m *pagedMap) removeAll() {
	m.buckets.Store(nil)
	if m.resident != nil {
		*m.resident = residentMap{pagedMap: m}
	}
}

// compact drops the removed entries from the list.
func (r *residentMap) compact() {
	r.entries = lite.Filter(r.entries, func(e *entry) bool { return !e.removed })
	r.count = len(r.entries)
	r.checked = 0 // the indices have changed
}

// rebuild makes new buckets, at least three for each entry. It relinks the entries, so a lookup in the
// old buckets may miss one.
func (r *residentMap) rebuild() {
	r.compact()
	b := &buckets{shift: 61}
	for 1<<(64-b.shift) < 3*r.count {
		b.shift--
	}
	b.heads = make([]atomic.UnsafePointer, 1<<(64-b.shift))
	for _, e := range r.entries {
		b.link(e)
	}
	r.buckets.Store(unsafe.Pointer(b))
}

// withdraw cuts all ways from the program to the entries. It also cuts the chains, so a lookup under
// way keeps one entry at most. It is not inlined, so that it leaves no pointer on the caller's stack.
//
//go:noinline
func (all *residents) withdraw() {
	for _, r := range all.maps {
		if b := (*buckets)(r.buckets.Load()); b != nil {
			clear(b.heads)
		}
		r.buckets.Store(nil)
		r.resident = nil
		r.compact()
		for _, e := range r.entries {
			e.next = nil
		}
	}
}

// restore undoes withdraw.
func (all *residents) restore() {
	for _, r := range all.maps {
		r.resident = r
		r.rebuild()
	}
}

func (all *residents) addPage(number uint64, address unsafe.Pointer) *page {
	p := &page{number: number, address: address}
	all.pages[number], all.pageAt[address] = p, p
	return p
}

func (all *residents) removePage(p *page) {
	markFilled(p.address)
	delete(all.pages, p.number)
	delete(all.pageAt, p.address)
}

// markFilled takes away the mark of a hollow object.
func markFilled(start unsafe.Pointer) {
	if runtime.DGIsHollow(start) {
		runtime.DGSetHollow(start, runtime.DGFind(start).Size, false)
	}
}
