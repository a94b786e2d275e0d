package member

// This file numbers pages, and frees those that no record leads to any more, cycles included. A sweep
// reads the whole store, so it waits until the new pages are a good part of that. It takes two bits
// of memory for each page, and the numbers of those that it has yet to read.

import (
	"internal/abi"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// pageWeight is what a record counts as beside its bytes.
const pageWeight = 128

var sweep struct {
	inUse bitset
	next  uint64 // no lesser number is free

	newBytes, entryBytes uint64 // of the new pages and entries since the last sweep
	lastCost             uint64 // the bytes that the last sweep has read
	leastHeap            uint64 // after an eviction, since the last sweep
}

type bitset []uint64

func (s bitset) has(n uint64) bool { return n/64 < uint64(len(s)) && s[n/64]>>(n%64)&1 != 0 }

func (s *bitset) add(n uint64) {
	for n/64 >= uint64(len(*s)) {
		*s = append(*s, 0)
	}
	(*s)[n/64] |= 1 << (n % 64)
}

func newPage(start unsafe.Pointer) *page {
	for sweep.next == 0 || sweep.inUse.has(sweep.next) {
		sweep.next++
	}
	sweep.inUse.add(sweep.next)
	sweep.newBytes += pageWeight

	p := resident.addPage(sweep.next, start)
	if objectAt(start) == nil {
		_, storable := pieceOf(runtime.DGFind(start))
		p.pinned = !storable
	}
	return p
}

type sweeper struct {
	live    bitset
	pending []uint64
	batch   int // the number of pages to read at once

	unread []*pagedMap
	buried map[*pagedMap]bool // maps that only records can lead to, and none has so far
}

// sweepIsDue is given the size of the heap after an eviction.
func sweepIsDue(heap uint64) bool {
	sweep.leastHeap = min(sweep.leastHeap, heap)
	worth := max(sweep.lastCost, eviction.floor/8)

	// A pinned page may keep any amount: in memory, and on disk if it is a paged map.
	for _, p := range resident.pages {
		if p.pinned && (heap > max(eviction.floor/2, sweep.leastHeap/2*3) || p.asMap() != nil && sweep.entryBytes >= worth) {
			return true
		}
	}
	return sweep.newBytes >= worth
}

// asMap returns the paged map whose header the page is, or nil.
func (p *page) asMap() *pagedMap {
	if header := (*maps.Map)(p.address); p.pinned && runtime.DGFind(p.address).IsMap && header.DGIsPaged() {
		return pagedOf(header)
	}
	return nil
}

// keepAllButMaps prepares the census that finds the buried maps.
//
//go:noinline
func keepAllButMaps() {
	for _, p := range resident.pages {
		if p.asMap() == nil {
			eviction.kept = append(eviction.kept, p.address)
		}
	}
	for _, r := range resident.maps {
		for _, e := range r.entries {
			eviction.kept = append(eviction.kept, e.value)
		}
	}
}

// markAll begins at the maps and the hollow pages that are in use. A page that has its content needs
// no number for the program's sake.
func (s *sweeper) markAll() {
	keepAllButMaps()
	runtime.DGCensus((*unsafe.Pointer)(unsafe.Pointer(&resident)))
	eviction.kept = nil
	for _, r := range resident.maps {
		if s.buried[r.pagedMap] = r.isDead(); !r.isDead() {
			s.unread = append(s.unread, r.pagedMap)
		}
	}
	for _, p := range resident.pages {
		if runtime.DGIsHollow(p.address) {
			s.mark(p.number, nil)
		}
	}

	for len(s.unread)+len(s.pending) > 0 {
		if len(s.unread) == 0 {
			s.readSome()
			continue
		}
		m := s.unread[0]
		s.unread = s.unread[1:]
		s.readEntries(m.prefix)
	}
}

func sweepStore(heap uint64) {
	sweep.newBytes, sweep.entryBytes, sweep.lastCost, sweep.leastHeap = 0, 0, 0, heap
	s := sweeper{batch: 1, buried: map[*pagedMap]bool{}}
	s.markAll()

	resident.maps = filter(resident.maps, func(r *residentMap) bool {
		if s.buried[r.pagedMap] {
			r.dropRecords()
		}
		return !s.buried[r.pagedMap]
	})
	for number := range uint64(64 * len(sweep.inUse)) {
		if sweep.inUse.has(number) && !s.live.has(number) {
			if p := resident.pages[number]; p != nil {
				resident.removePage(p)
			}
			changeStore(protocol.StoreDelete, "", pageKey(number), nil)
			sendChangesIfMany()
		}
	}
	flushStore()
	sweep.inUse, sweep.next = s.live, 0
}

func (s *sweeper) mark(number uint64, _ *abi.Type) {
	if s.live.has(number) {
		return
	}
	s.live.add(number)
	s.pending = append(s.pending, number)
	if p := resident.pages[number]; p != nil && s.buried[p.asMap()] {
		s.buried[p.asMap()], s.unread = false, append(s.unread, p.asMap())
	}
}

func (s *sweeper) read(record []byte) {
	sweep.lastCost += uint64(len(record)) + pageWeight
	eachReference(record, s.mark)
}

func (s *sweeper) readEntries(prefix string) {
	for from, exclusive := prefix, false; ; exclusive = true {
		answer := beginScan(from, exclusive, endOfPrefix(prefix), scanSize).wait()
		if len(answer) == 0 {
			return
		}

		var key []byte
		for r := (protocol.Reader{Rest: answer}); len(r.Rest) > 0; {
			key = r.Bytes()
			s.read(r.Bytes())
		}
		from, store.spare = string(key), emptied(answer)

		// Only full requests for now: following a list to its end takes one for each element.
		for len(s.pending) >= pagesPerRead {
			s.readSome()
		}
	}
}

func (s *sweeper) readSome() {
	rest := max(len(s.pending)-s.batch, 0)
	records := getPages(s.pending[rest:])
	s.pending = s.pending[:rest]
	s.batch = min(2*s.batch, pagesPerRead, 1+batchSize*len(records)/(1+sizeOf(records)))
	for _, record := range records {
		s.read(record)
	}
}
