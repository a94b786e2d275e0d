package member

// This file evicts. The entries are withdrawn, and a census finds the objects that nothing else
// leads to. Until the entries are restored, no goroutine can get at these objects. So they can be
// written to the store at leisure, and they are dropped once the hub has confirmed them.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

const (
	// namedFloor is the heap's size at which named maps are evicted if the user has set no memory.
	namedFloor = 48 << 20

	// leastRoom is by how many bytes the heap may grow between evictions, whatever the settings.
	leastRoom = 4 << 20

	// mostCensuses bounds one eviction, in which the program may go on dropping unstorable objects.
	mostCensuses = 6

	// hotShare is the part of a map's resident entries that may stay because they are used often.
	hotShare = 3
)

var eviction struct {
	floor    uint64 // the least value of at; 0 until a map is paged
	at       uint64 // the heap's size at which the next is due
	underWay bool
	dropsHot bool // the last one has freed too little

	kept []unsafe.Pointer // during a census
}

func beginEvictions() {
	if eviction.floor != 0 {
		return
	}
	if eviction.floor = runtime.DGPaging.Ceiling; runtime.DGPaging.Named && !paging.limited {
		eviction.floor = namedFloor
	}
	eviction.at = eviction.floor
}

// evictForProgram is a part of runtime.GC at home.
func evictForProgram() {
	if eviction.floor == 0 {
		return
	}
	for eviction.underWay {
		awaitPaging()
	}
	eviction.dropsHot = true
	evict()
}

func evict() {
	eviction.underWay = true
	for gate.users > 0 || !collection.Resting() {
		awaitPaging()
	}

	resident.withdraw()
	if p := takeCensus(); p != nil {
		p.untangle()
		w := &recordWriter{joins: p.joins}
		writeEntries(w)
		writePages(w)
		flushStore()
		dropEvicted()
	}
	resident.restore()

	runtime.GC()
	_, live := runtime.DGHeapSize()
	eviction.dropsHot = live > eviction.at/3*2
	eviction.at = max(eviction.floor, live/2*3, live+leastRoom)
	if sweepIsDue(live) {
		sweepStore(live)
	}

	eviction.underWay = false
	resident.adoptNewMaps()
	wakePaging()
	serviceNow() // a round of collection may have waited
}

// takeCensus returns nil if it gives up.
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

//go:noinline
func keepHotAndPinned() {
	for _, p := range resident.pages {
		if p.pinned {
			eviction.kept = append(eviction.kept, p.address)
		}
	}

	for _, r := range resident.maps {
		// A linked value would keep all that was followed from it.
		room := r.count / hotShare
		if eviction.dropsHot || r.typ.Elem.Elem().TFlag&runtime.DGLinkedFlag != 0 {
			room = 0
		}
		for _, e := range r.entries {
			if e.hot = e.uses >= hotUses && room > 0; e.hot || e.lent {
				eviction.kept = append(eviction.kept, e.value)
				room--
			}
			e.uses = 0
		}
	}
}

// writeEntries writes those that leave and have changed, in the store's order.
func writeEntries(w *recordWriter) {
	for _, r := range resident.maps {
		if r.isDead() {
			r.dropRecords()
			continue
		}

		var changed []*entry
		for _, e := range r.entries {
			if e.removed = e.leaves; e.removed && (e.sum == checksum{} || e.sum != sumOf(w.ofEntry(e))) {
				changed = append(changed, e)
			}
		}
		sortBy(changed, func(a, b *entry) bool { return a.key < b.key })

		r.writeDeletions()
		for _, e := range changed {
			record := w.ofEntry(e)
			if !e.listed || !r.filter.mayHave(e.key) {
				r.filter.add(e.key, r.count)
				sweep.entryBytes += uint64(len(record))
			}
			changeStore(protocol.StorePut, r.prefix, e.key, record)
			sendChangesIfMany()
		}
	}
}

func writePages(w *recordWriter) {
	leaving := leavingPages()
	sortBy(leaving, func(a, b *page) bool { return a.number < b.number })

	for _, p := range leaving {
		if record := w.ofPage(p); sumOf(record) != p.sum {
			if p.sum == (checksum{}) {
				sweep.newBytes += uint64(len(record))
			}
			changeStore(protocol.StorePut, "", pageKey(p.number), record)
			sendChangesIfMany()
		}
	}
}

func dropEvicted() {
	resident.maps = filter(resident.maps, func(r *residentMap) bool { return !r.isDead() })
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
			markFilled(p.address)
		}
	}
}
