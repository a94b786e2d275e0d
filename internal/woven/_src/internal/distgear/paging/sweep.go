package paging

// This file numbers pages, and frees those that no record leads to any more, cycles included. A sweep
// reads the whole store, so it waits until the new pages are a good part of that. It takes two bits
// of memory for each page, and the numbers of those that it has yet to read.

import (
	"internal/abi"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/pacer"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A sweepState is used at home only, by the evicting goroutine.
type sweepState struct {
	inUse bitset // the numbers of all pages, in memory and in the store
	next  uint64 // no lesser number is free
	pace  pacer.Sweeps
}

var sweep sweepState

type bitset []uint64

func (s bitset) has(n uint64) bool { return n/64 < uint64(len(s)) && s[n/64]>>(n%64)&1 != 0 }

func (s *bitset) add(n uint64) {
	for n/64 >= uint64(len(*s)) {
		*s = append(*s, 0)
	}
	(*s)[n/64] |= 1 << (n % 64)
}

// newPage makes an object a page, with the least free number. 0 is none: it ends the list in a record.
func (w *sweepState) newPage(start unsafe.Pointer) *page {
	for w.next == 0 || w.inUse.has(w.next) {
		w.next++
	}
	w.inUse.add(w.next)
	w.pace.AddPage()

	p := resident.addPage(w.next, start)
	if member.SharedAt(start) == nil {
		_, storable := pieceOf(runtime.DGFind(start))
		p.pinned = !storable
	}
	return p
}

// A sweeper is the state of one sweep. That is a part of an eviction, so no operation changes the store
// while it waits for records.
type sweeper struct {
	live    bitset   // the pages that were found in use
	pending []uint64 // those of them whose records are not read yet
	batch   int      // the number of pages to read at once

	unread []*pagedMap        // in use, and their records are not read yet
	buried map[*pagedMap]bool // maps that only records can lead to, and none has so far
}

// isDue reports whether to sweep. It is given the size of the heap after an eviction.
func (w *sweepState) isDue(heap uint64) bool {
	var pinned pacer.Pinned
	for _, p := range resident.pages {
		if p.pinned {
			pinned.Any = true
			pinned.Map = pinned.Map || p.asMap() != nil
		}
	}
	return w.pace.IsDue(heap, eviction.Floor(), pinned)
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

// markAll finds the pages and maps in use. It begins at the maps that the program reaches, and at the
// hollow pages. A page that has its content needs no number for the program's sake.
// It may release the lock.
func (s *sweeper) markAll() {
	keepAllButMaps()
	runtime.DGCensus((*unsafe.Pointer)(unsafe.Pointer(&resident)))
	eviction.kept = nil
	for _, r := range resident.maps {
		s.buried[r.pagedMap] = r.isDead()
		if !r.isDead() {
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

// run deletes the pages and maps that nothing leads to. It may release the lock.
func (w *sweepState) run(heap uint64) {
	w.pace.Begin(heap)
	s := sweeper{batch: 1, buried: map[*pagedMap]bool{}}
	s.markAll()

	resident.maps = lite.Filter(resident.maps, func(r *residentMap) bool {
		if s.buried[r.pagedMap] {
			r.dropRecords()
		}
		return !s.buried[r.pagedMap]
	})
	for number := range uint64(64 * len(w.inUse)) {
		if w.inUse.has(number) && !s.live.has(number) {
			if p := resident.pages[number]; p != nil {
				resident.removePage(p)
			}
			store.change(protocol.StoreDelete, "", pageKey(number), nil)
			store.sendChangesIfMany()
		}
	}
	store.flush()

	w.inUse = s.live
	w.next = 0
}

// mark notes that a page is in use. If it is the header of a buried map, that map is in use too.
func (s *sweeper) mark(number uint64, _ *abi.Type) {
	if s.live.has(number) {
		return
	}
	s.live.add(number)
	s.pending = append(s.pending, number)
	if p := resident.pages[number]; p != nil && s.buried[p.asMap()] {
		s.buried[p.asMap()] = false
		s.unread = append(s.unread, p.asMap())
	}
}

func (s *sweeper) read(record []byte) {
	sweep.pace.Read(len(record))
	eachReference(record, s.mark)
}

// readEntries marks the pages that the records of a map point to. It releases the lock.
func (s *sweeper) readEntries(prefix string) {
	for from, exclusive := prefix, false; ; exclusive = true {
		answer := store.beginScan(from, exclusive, endOfPrefix(prefix), scanSize).wait()
		if len(answer) == 0 {
			return
		}

		var key []byte
		for r := (protocol.Reader{Rest: answer}); len(r.Rest) > 0; {
			key = r.Bytes()
			s.read(r.Bytes())
		}
		from = string(key)
		store.spare = lite.Emptied(answer)

		// Only full requests for now: following a list to its end takes one for each element.
		for len(s.pending) >= pagesPerRead {
			s.readSome()
		}
	}
}

// readSome reads a batch of the pending pages, and marks those that they point to. It releases the lock.
func (s *sweeper) readSome() {
	rest := max(len(s.pending)-s.batch, 0)
	records := store.getPages(s.pending[rest:])
	s.pending = s.pending[:rest]

	// The sizes of pages are not known beforehand, so the next batch goes by those of this one.
	s.batch = min(2*s.batch, pagesPerRead, 1+batchSize*len(records)/(1+sizeOf(records)))
	for _, record := range records {
		s.read(record)
	}
}
