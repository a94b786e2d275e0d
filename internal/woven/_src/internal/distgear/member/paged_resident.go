package member

// This file holds what is resident of paged maps. Lookups read the buckets without the lock. While
// those change a lookup may miss an entry, and then asks again with the lock.

import (
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// hotUses is the number of lookups from which an entry may outlast an eviction.
const hotUses = 3

type entry struct {
	next  *entry
	hash  uint64
	key   string
	value unsafe.Pointer

	uses        uint8
	listed      bool // the store has its key
	lent        bool // a member may have it
	hot, leaves bool // in the eviction under way
	removed     bool

	serial uint64   // entriesMade when its key was added
	sum    checksum // of its record in the store; zero if that has no value
}

// A page is an object with a record of its own, because more than one record leads to it, or a
// record and the program.
type page struct {
	number  uint64
	address unsafe.Pointer
	sum     checksum
	pinned  bool // it cannot be stored
}

type buckets struct {
	shift uint8
	heads []atomic.UnsafePointer
}

type residentMap struct {
	*pagedMap
	entries []*entry // in the order of their arrival, with some that were removed
	count   int
	checked int // the entries before this index are listed
}

// residents holds every pointer to paged values that must not keep them in memory.
type residents struct {
	maps   []*residentMap
	pages  map[uint64]*page
	pageAt map[unsafe.Pointer]*page
}

var (
	resident *residents

	// newlyPaged has the maps that were paged while the others were withdrawn.
	newlyPaged []*residentMap
)

func newResidents() *residents {
	return &residents{pages: map[uint64]*page{}, pageAt: map[unsafe.Pointer]*page{}}
}

func (m *pagedMap) becomeResident() {
	m.resident = &residentMap{pagedMap: m}
	if newlyPaged = append(newlyPaged, m.resident); !gate.hidden && !eviction.underWay {
		resident.adoptNewMaps()
	}
}

func (all *residents) adoptNewMaps() {
	all.maps, newlyPaged = append(all.maps, newlyPaged...), nil
}

func (m *pagedMap) chain(hash uint64) *entry {
	b := (*buckets)(m.buckets.Load())
	if b == nil {
		return nil
	}
	return (*entry)(b.heads[hash>>(b.shift&63)].Load())
}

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
	e.removed, e.value = true, nil
	if r.count--; r.count < len(r.entries)/2 {
		r.compact()
	}
}

func (m *pagedMap) removeAll() {
	m.buckets.Store(nil)
	if m.resident != nil {
		*m.resident = residentMap{pagedMap: m}
	}
}

func (r *residentMap) compact() {
	r.entries = filter(r.entries, func(e *entry) bool { return !e.removed })
	r.count, r.checked = len(r.entries), 0
}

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

// withdraw cuts all ways from the program to the entries. A lookup under way keeps one entry at most.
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
