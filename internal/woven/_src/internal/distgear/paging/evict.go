package paging

// This file evicts. The entries are withdrawn, and a census finds the objects that nothing else
// leads to. Until the entries are restored, no goroutine can get at these objects. So they can be
// written to the store at leisure, and they are dropped once the hub has confirmed them.

import (
	"internal/distgear/keyfilter"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/pacer"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// mostCensuses bounds one eviction, in which the program may go on dropping unstorable objects.
const mostCensuses = 6

// An evictionState is used at home only. gate says how an eviction is kept apart from operations and collections.
type evictionState struct {
	pacer.Evictions

	// underWay is set from the decision to evict until the end of evict, so also while that waits for
	// its turn. There is one eviction at a time.
	underWay bool

	// kept has what a census is to take as reached. It is nil whenever the lock is released.
	kept []unsafe.Pointer

	filters keyfilter.Budget // of all maps
}

var eviction evictionState

// hashForFilter needs no seed: keys that collide cost a read, and are never mistaken for each other.
func hashForFilter(key string) uint64 { return runtime.DGHash(key, 0) }

// begin is called whenever home pages a map.
func (v *evictionState) begin() {
	v.Begin(settings.memory)
	v.filters.Bytes = v.FilterBytes()
}

// runForProgram evicts all that can be evicted. It is a part of runtime.GC at home.
// It may release the lock.
func (v *evictionState) runForProgram() {
	if !v.Begun() {
		return
	}
	for v.underWay {
		gate.await()
	}
	v.DropHot()
	v.run()
}

// run moves to the store what only paged maps lead to, and sweeps the store if that is due. No other
// eviction may be under way, and the caller must not be within an operation. It may release the lock.
func (v *evictionState) run() {
	defer member.TracePause("evict", runtime.DGNow())
	v.underWay = true
	for gate.users > 0 || member.HasAnnouncedCollection() {
		gate.await()
	}

	resident.withdraw()
	if p := takeCensus(); p != nil {
		p.untangle()
		w := &recordWriter{joins: p.joins}
		writeEntries(w)
		writePages(w)
		store.flush()
		dropEvicted()
	}
	resident.restore()

	// Only a garbage collection frees what was dropped, and shows how much is left.
	runtime.GC()
	_, live := runtime.DGHeapSize()
	v.Ended(live)
	if sweep.isDue(live) {
		sweep.run(live)
	}

	v.underWay = false
	resident.adoptNewMaps()
	gate.wake()
	member.ServiceNow() // a collection may have waited
}

// takeCensus finds what can be evicted, and divides it into records. It returns nil if it gives up. It
// keeps the lock during its garbage collections.
func takeCensus() *partition {
	defer func() { eviction.kept = nil }()
	keepHotAndPinned()

	for range mostCensuses {
		runtime.DGCensus((*unsafe.Pointer)(unsafe.Pointer(&resident)))
		p := newPartition()
		if len(p.unstorable) == 0 {
			return p
		}
		eviction.kept = append(eviction.kept, p.unstorable...)
	}
	return nil
}

// keepHotAndPinned fills eviction.kept with what must stay or had better stay, and begins a new count
// of uses. It is not inlined, so that it leaves no pointer to other values on the stack of the census.
//
//go:noinline
func keepHotAndPinned() {
	for _, p := range resident.pages {
		if p.pinned {
			eviction.kept = append(eviction.kept, p.address)
		}
	}

	for _, r := range resident.maps {
		room := eviction.HotRoom(r.count, r.typ.Elem.Elem().TFlag&runtime.DGLinkedFlag != 0)
		for _, e := range r.entries {
			e.hot = e.uses >= hotUses && room > 0
			if e.hot || e.lent {
				eviction.kept = append(eviction.kept, e.value)
				room--
			}
			e.uses = 0
		}
	}
}

// writeEntries marks the entries that leave as removed, and writes those whose records have changed,
// in the store's order. It may release the lock.
func writeEntries(w *recordWriter) {
	for _, r := range resident.maps {
		if r.isDead() {
			r.dropRecords()
			continue
		}

		var changed []*entry
		for _, e := range r.entries {
			e.removed = e.leaves
			if e.leaves && !e.isStored(w) {
				changed = append(changed, e)
			}
		}
		lite.SortBy(changed, func(a, b *entry) bool { return a.key < b.key })

		r.writeDeletions() // first, because a deleted key may have been added again
		for _, e := range changed {
			record := w.ofEntry(e)

			// A key that leaves again must not use up the filter's room. A range lists keys without
			// adding them, so listed alone does not tell.
			if !e.listed || !r.filter.MayHave(e.key, hashForFilter) {
				r.filter.Add(e.key, hashForFilter, r.count, &eviction.filters)
				sweep.pace.AddEntryRecord(len(record))
			}
			store.change(protocol.StorePut, r.prefix, e.key, record)
			store.sendChangesIfMany()
		}
	}
}

// isStored reports whether the store has the entry's record as it would be written now.
func (e *entry) isStored(w *recordWriter) bool {
	return e.sum != checksum{} && e.sum == sumOf(w.ofEntry(e))
}

// writePages writes the pages that leave and have changed, in the store's order.
// It may release the lock.
func writePages(w *recordWriter) {
	leaving := leavingPages()
	lite.SortBy(leaving, func(a, b *page) bool { return a.number < b.number })

	for _, p := range leaving {
		if record := w.ofPage(p); sumOf(record) != p.sum {
			if p.sum == (checksum{}) {
				sweep.pace.AddPageRecord(len(record))
			}
			store.change(protocol.StorePut, "", pageKey(p.number), record)
			store.sendChangesIfMany()
		}
	}
}

// dropEvicted forgets the entries and pages that the store has confirmed, and the maps that are dead.
func dropEvicted() {
	resident.maps = lite.Filter(resident.maps, func(r *residentMap) bool { return !r.isDead() })
	for _, r := range resident.maps {
		before := r.count
		r.compact()
		r.evicted += uint64(before - r.count)
	}

	// Go's maps do not shrink.
	pages := resident.pages
	resident.pages, resident.pageAt = map[uint64]*page{}, map[unsafe.Pointer]*page{}
	for _, p := range pages {
		if runtime.DGWasReached(p.address) {
			resident.pages[p.number], resident.pageAt[p.address] = p, p
		} else {
			markFilled(p.address) // the mark must not pass to the next object at this address
		}
	}
}
