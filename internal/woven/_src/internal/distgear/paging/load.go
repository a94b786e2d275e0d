package paging

// This file turns records into objects. A loader first fetches all pages that it needs, and then
// decodes without releasing the lock, so that no other loader meets a half-made object. Nothing is
// evicted in between.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// The greatest number of pages in one request, and the bytes that a batch of them should have.
const (
	pagesPerRead = 256
	batchSize    = 512 << 10
)

// A storedEntry is a record on its way to being an entry. The caller of loadEntries sets key and record.
type storedEntry struct {
	key    string
	record []byte // empty for a key that is only listed, whose entry is resident
	serial uint64
	value  unsafe.Pointer
	entry  *entry
}

// A loader serves one operation at home, on its goroutine. Its steps are need, fetchPages, decodePages,
// the records of entries if any, and finish. Only fetchPages may release the lock. So another loader may
// load the same pages meanwhile, and the first to decode a page wins.
type loader struct {
	needed  map[uint64]bool // the set of numbers
	numbers []uint64        // of the pages that were not loaded when they were met
	records [][]byte        // of numbers, as far as they are fetched

	// Of the record at hand.
	protocol.Reader
	pieces []piece // in the order of their declarations

	// Maps are filled last, because the hash of a key may depend on other objects.
	fillings []mapFilling
	filled   []unsafe.Pointer // objects that were hollow
}

// A mapFilling is an ordinary map within a record, with its keys and elements in two arrays.
type mapFilling struct {
	piece
	count          uintptr
	keys, elements unsafe.Pointer
}

// loadEntries makes entries resident, and sets their field entry. An entry that is resident already
// overrides its record. It may release the lock.
func (m *pagedMap) loadEntries(stored []storedEntry) {
	var l loader
	for i := range stored {
		s := &stored[i]
		s.entry = m.find(s.key)
		if s.entry == nil {
			l.needReferences(s.record)
		}
	}
	l.fetchPages()
	if len(l.records) > 0 {
		m.ahead.Weigh(len(stored), sizeOf(l.records))
	}
	l.decodePages()

	for i := range stored {
		s := &stored[i]
		if len(l.numbers) > 0 {
			s.entry = m.find(s.key) // the lock was released
		}
		if s.entry == nil {
			l.begin(s.record)
			s.serial = l.Uint()
			s.value = l.pointer(l.Byte())
			l.fillPieces()
		}
	}
	l.finish()

	// Last, because lookups find an entry without the lock, and must find its value complete.
	for i := range stored {
		if s := &stored[i]; s.entry == nil {
			s.entry = m.add(s.key, s.value)
			s.entry.sum = sumOf(s.record)
			s.entry.serial = s.serial
			s.entry.listed = true
			m.evicted--
			faults++
		}
	}
}

func sizeOf(records [][]byte) (size int) {
	for _, record := range records {
		size += len(record)
	}
	return size
}

func isLoaded(number uint64) bool {
	p := resident.pages[number]
	return p != nil && !runtime.DGIsHollow(p.address)
}

// need notes that a page must be fetched, unless it has its content.
func (l *loader) need(number uint64) {
	if isLoaded(number) || l.needed[number] {
		return
	}
	if l.needed == nil {
		l.needed = map[uint64]bool{}
	}
	l.needed[number] = true
	l.numbers = append(l.numbers, number)
}

// needReferences needs the pages that a record points to, but for those that may stay hollow.
func (l *loader) needReferences(record []byte) {
	eachReference(record, func(number uint64, linked *abi.Type) {
		if linked == nil {
			l.need(number)
		}
	})
}

// fetchPages reads the records of the needed pages, and of all that those need in turn.
// It may release the lock.
func (l *loader) fetchPages() {
	for done := 0; done < len(l.numbers); done = len(l.records) {
		for _, record := range store.getPages(l.numbers[done:min(done+pagesPerRead, len(l.numbers))]) {
			if record == nil {
				fail("the hub has lost an object of a paged map")
			}
			l.records = append(l.records, record)
			l.needReferences(record)
		}
	}
}

// decodePages gives the fetched pages their content. A hollow one keeps its mark until finish.
func (l *loader) decodePages() {
	// All get their addresses first, since they may point to each other.
	for i, number := range l.numbers {
		if isLoaded(number) {
			l.records[i] = nil // another loader was faster, and the program may have changed the page since
		} else if resident.pages[number] == nil {
			l.Rest = skipReferences(l.records[i])
			resident.addPage(number, l.declared(l.Byte(), nil))
		}
	}

	for i, record := range l.records {
		if record == nil {
			continue
		}
		p := resident.pages[l.numbers[i]]
		p.sum = sumOf(record)
		l.begin(record)
		l.declared(l.Byte(), p.address)

		// A hollow object may have become shared, and then the members need its content too.
		if o := member.SharedAt(p.address); o != nil {
			o.Change(l.fillPieces)
			lending.filled = append(lending.filled, p.address)
		} else {
			l.fillPieces()
		}

		if runtime.DGIsHollow(p.address) {
			l.filled = append(l.filled, p.address)
			faults++
		}
	}
}

// begin makes a record the one at hand, and hollow objects for those of its pages that are still missing.
func (l *loader) begin(record []byte) {
	l.pieces = l.pieces[:0]
	l.Rest = eachReference(record, func(number uint64, linked *abi.Type) {
		if resident.pages[number] == nil {
			p := resident.addPage(number, runtime.DGNew(linked, linked.Size()))
			runtime.DGSetHollow(p.address, linked.Size(), true)
		}
	})
}

// declared reads the declaration of a piece, and allocates it unless it has an address.
func (l *loader) declared(form byte, address unsafe.Pointer) unsafe.Pointer {
	p, typ := piece{address: address}, image.Pointer(l.Uint())
	if form == slotNewMap {
		p.mapType = (*runtime.DGMapType)(typ)
	} else {
		p.format, p.size = formatOf((*abi.Type)(typ)), uintptr(l.Uint())
	}

	switch {
	case address != nil:
	case p.format == nil:
		p.address = unsafe.Pointer(maps.NewEmptyMap())
	default:
		p.address = runtime.DGNew(p.format.typ, p.size)
	}
	l.pieces = append(l.pieces, p)
	return p.address
}

// pointer reads what recordWriter.pointer writes. The caller has read the form.
func (l *loader) pointer(form byte) unsafe.Pointer {
	var start unsafe.Pointer
	switch form {
	case slotAddress:
		return image.Pointer(l.Uint())
	case slotPiece:
		start = l.pieces[l.Uint()].address
	case slotPage:
		start = resident.pages[l.Uint()].address
	default:
		start = l.declared(form, nil)
	}
	return unsafe.Add(start, l.Uint())
}

// fillPieces reads the rest of the record at hand: the contents of its pieces, which may declare more.
func (l *loader) fillPieces() {
	for i := 0; i < len(l.pieces); i++ {
		if p := l.pieces[i]; p.format != nil {
			l.value(p.format, p.address, p.size)
		} else if p.mapType != nil {
			l.readMap(p)
		}
	}
	if l.Failed || len(l.Rest) > 0 {
		fail("an entry of a paged map is damaged, or the program has used the map while changing it")
	}
}

// value reads what recordWriter.value writes, into a row of elements.
func (l *loader) value(s *format, start unsafe.Pointer, size uintptr) {
	memory, done := lite.BytesAt(start, size), uintptr(0)
	s.eachSlot(size, func(_ *slot, offset uintptr) {
		copy(memory[done:offset], l.Take(uint64(offset-done)))
		done = offset + wordSize
		if p, form := unsafe.Add(start, offset), l.Byte(); form == slotText {
			*(*string)(p) = l.Text()
			done += wordSize
		} else {
			*(*unsafe.Pointer)(p) = l.pointer(form)
		}
	})
	copy(memory[done:], l.Take(uint64(size-done)))
}

// readMap reads the entries of an ordinary map, which finish puts into it.
func (l *loader) readMap(p piece) {
	keys, elements, count := formatOf(p.mapType.Key), formatOf(p.mapType.Elem), uintptr(l.Uint())
	f := mapFilling{p, count, runtime.DGNew(keys.typ, count*keys.size), runtime.DGNew(elements.typ, count*elements.size)}
	for i := range count {
		l.value(keys, unsafe.Add(f.keys, i*keys.size), keys.size)
		l.value(elements, unsafe.Add(f.elements, i*elements.size), elements.size)
	}
	l.fillings = append(l.fillings, f)
}

// finish fills the maps, and only then lets the program into the objects that were hollow.
func (l *loader) finish() {
	for _, f := range l.fillings {
		t, native := f.mapType, (*maps.Map)(f.address)
		runtime.DGTagMap(t, native)
		for i := range f.count {
			element := runtime.DGMapAssign(t, native, unsafe.Add(f.keys, i*t.Key.Size()))
			runtime.DGCopy(t.Elem, element, unsafe.Add(f.elements, i*t.Elem.Size()), 1)
		}
	}
	for _, start := range l.filled {
		markFilled(start)
	}
}
