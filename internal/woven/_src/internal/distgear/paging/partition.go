package paging

// This file divides what a census has not reached into records, so that each object is in one.
//
// It walks from each entry and page, and takes every object that no earlier walk has taken. If a
// later walk meets an object of an earlier one, that record is tangled, and each of its objects with
// several pointers to it becomes a page. A value whose parts only point to each other stays whole,
// unless it is large and has objects of linked types, which can come as they are followed.

import (
	"internal/abi"
	"internal/distgear/lite"
	"runtime"
	"unsafe"
)

// largeRecord is the size in bytes from which a record takes no more objects of linked types.
const largeRecord = 32 << 10

// A partition is made by the evicting goroutine after a census, without releasing the lock. It looks
// only at objects that the census has not reached, which no goroutine can change.
type partition struct {
	owners  map[uintptr]int32      // by address: the walk that has taken an object; pages have none
	tangled []bool                 // by walk: a later walk has met one of its objects
	joins   map[unsafe.Pointer]int // the objects in owners that were met again; see recordWriter.joins
	pages   []*page                // that leave; each gets a walk after the entries

	// Of the walk under way, which is the last in tangled.
	pending []piece // taken, and not looked into yet
	size    uintptr // of all that it has taken

	// unstorable objects stay, and so must all that they lead to. That takes another census.
	unstorable []unsafe.Pointer
}

// chooseLeaving decides which entries are evicted after the last census. One whose value stays in
// memory leaves only if that value has many keys, because the value must become a page then.
func (r *residentMap) chooseLeaving() {
	const manyKeys = 4

	keys := map[unsafe.Pointer]int{}
	for _, e := range r.entries {
		switch {
		case e.lent || e.hot:
			e.leaves = false
		case runtime.DGWasReached(e.value):
			keys[e.value]++
			e.leaves = keys[e.value] >= manyKeys
		default:
			e.leaves = true
		}
	}
}

// isDead reports whether the last census has not reached the map.
func (r *residentMap) isDead() bool { return !runtime.DGWasReached(unsafe.Pointer(r.pagedMap)) }

// newPartition walks from all entries and pages that leave. It is not inlined, so that it leaves no
// pointer to their objects on the stack of the next census.
//
//go:noinline
func newPartition() *partition {
	entries, _ := countEntries()
	p := &partition{owners: make(map[uintptr]int32, entries), joins: map[unsafe.Pointer]int{}, pages: leavingPages()}
	for _, r := range resident.maps {
		if r.isDead() {
			continue
		}
		r.chooseLeaving()
		for _, e := range r.entries {
			if e.leaves {
				p.beginWalk()
				p.meet(e.value, nil)
				p.walk()
			}
		}
	}

	// A walk may add pages.
	for i := 0; i < len(p.pages); i++ {
		p.beginWalk()
		p.pages[i].pinned = !p.take(runtime.DGFind(p.pages[i].address))
		p.walk()
	}
	return p
}

// leavingPages returns those with content that are evicted after the last census.
func leavingPages() (leaving []*page) {
	for _, p := range resident.pages {
		if !runtime.DGWasReached(p.address) && !runtime.DGIsHollow(p.address) {
			leaving = append(leaving, p)
		}
	}
	return leaving
}

func (p *partition) beginWalk() {
	p.tangled = append(p.tangled, false)
	p.size = 0
}

// meet follows a pointer for the walk under way. linked is the type that it points to, if objects of
// that type may be hollow.
func (p *partition) meet(pointer unsafe.Pointer, linked *abi.Type) {
	found := runtime.DGFind(pointer)
	switch {
	case found.Start == nil:
		return // outside the heap, so the address itself is stored
	case runtime.DGWasReached(pointer):
		return // it stays in memory, and becomes a page when the record is written
	case resident.pageAt[found.Start] != nil:
		return // it has a record of its own
	}

	walk := int32(len(p.tangled) - 1)
	if owner, taken := p.owners[uintptr(found.Start)]; taken {
		p.joins[found.Start] = 0
		p.tangled[owner] = p.tangled[owner] || owner != walk
		return
	}

	// Cut a long list or a large tree, so that it can be loaded in parts.
	if linked != nil && p.size > largeRecord && isSingle(found, linked) {
		p.pages = append(p.pages, sweep.newPage(found.Start))
		return
	}
	p.owners[uintptr(found.Start)] = walk
	p.take(found)
}

// take adds an object to the record of the walk under way, and reports whether it can be stored.
func (p *partition) take(found runtime.DGObject) bool {
	taken, storable := pieceOf(found)
	if storable {
		p.pending = append(p.pending, taken)
		p.size += found.Size
	} else {
		p.unstorable = append(p.unstorable, found.Start)
	}
	return storable
}

// walk meets all that the pending objects point to. It does not recurse, since a list may be long.
func (p *partition) walk() {
	for len(p.pending) > 0 {
		next := p.pending[len(p.pending)-1]
		p.pending = p.pending[:len(p.pending)-1]
		next.eachValue(func(s *format, start unsafe.Pointer, size uintptr) {
			s.eachSlot(size, func(at *slot, offset uintptr) {
				if word := unsafe.Add(start, offset); !at.holdsText(word) {
					p.meet(*(*unsafe.Pointer)(word), at.linked)
				}
			})
		})
	}
}

// untangle makes the pages, in the order of their addresses: neighbours are often used together.
func (p *partition) untangle() {
	var cuts []unsafe.Pointer
	for start := range p.joins {
		if p.tangled[p.owners[uintptr(start)]] {
			cuts = append(cuts, start)
		}
	}
	lite.SortBy(cuts, func(a, b unsafe.Pointer) bool { return uintptr(a) < uintptr(b) })
	for _, start := range cuts {
		sweep.newPage(start)
	}
}
