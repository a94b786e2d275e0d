package member

// This file lets members use paged maps. Requests, answers and news travel in commits, so they are
// ordered with the memory that they point to, and with the tokens that guard the maps.

import (
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// What follows recordPaging.
const (
	pagingNews byte = iota // a map is paged, with its length and the entries that are out of date
	pagingRequest
	pagingAnswer
	pagingRecall // of all entries, before a round of collection
	pagingHollow
	pagingFilled
)

// The operations of requests. Those from requestAssign on change the map.
const (
	requestGet byte = iota
	requestList
	requestFill
	requestAssign
	requestDelete
	requestClear
)

type request struct {
	process   uint32
	number    uint64
	operation byte
	object    unsafe.Pointer // the header of a shared map, or a hollow object
	key       string
	value     unsafe.Pointer
	span      span

	entries   []*entry // the answer
	recalls   uint64   // lending.recalls when it arrived
	semaphore uint32
}

// mapNews is what home has yet to tell the members about a map.
type mapNews struct {
	noted, cleared bool
	stale          []string
}

var lending struct {
	// For the next commit.
	changed  []*maps.Map
	outgoing []*request // at home, answered ones

	// filled has the shared objects that are no longer hollow: at home for the next commit, and in a
	// member once the present one is applied.
	filled []unsafe.Pointer

	// In members only.
	lastRequest uint64
	waiting     map[uint64]*request
	recalls     uint64
}

func beginPagingRecord(w *protocol.Writer, kind byte) *protocol.Writer {
	w.Byte(recordPaging)
	w.Byte(kind)
	return w
}

// noteNews follows a change of a paged map.
func noteNews(header *maps.Map) {
	if news := &pagedOf(header).news; header.DG.Shared && !news.noted {
		news.noted, lending.changed = true, append(lending.changed, header)
	}
}

// askHome waits for the answer to a request, and keeps its entries.
func askHome(q *request) []*entry {
	if q.operation >= requestAssign {
		runtime.DGMarkSeen()
	}
	if lending.waiting == nil {
		lending.waiting = map[uint64]*request{}
	}
	lending.lastRequest++
	q.process, q.number = self, lending.lastRequest
	lending.waiting[q.number], lending.outgoing = q, append(lending.outgoing, q)
	commitNow()
	park(&q.semaphore)

	if len(q.entries) > 0 && q.recalls == lending.recalls {
		m := pagedOf((*maps.Map)(q.object))
		if m.resident == nil {
			m.becomeResident()
		}
		for _, e := range q.entries {
			if m.find(e.key) == nil {
				m.add(e.key, e.value)
			}
		}
	}
	return q.entries
}

func (q *request) countGuests(delta int) {
	if q.operation == requestGet || q.operation == requestList {
		m := pagedOf((*maps.Map)(q.object))
		if m.guests += delta; m.guests == 0 {
			wakePaging()
		}
	}
}

// serve runs at home, in a goroutine of its own.
func (q *request) serve() {
	lock()
	defer unlock()

	switch header := (*maps.Map)(q.object); q.operation {
	case requestGet:
		if e := pagedOf(header).get(q.key); e != nil {
			q.entries = []*entry{e}
		}
	case requestList:
		q.entries = pagedOf(header).list(q.span)
	case requestFill:
		fillHollow(q.object)
	case requestAssign:
		q.entries = []*entry{assignEntry(header, q.key)}
		q.entries[0].value = q.value
	case requestDelete:
		deleteEntry(header, q.key)
	case requestClear:
		clearEntries(header)
	}

	for _, e := range q.entries {
		e.lent = true
		noteGrowth(uintptr(len(e.key)))
	}
	q.countGuests(-1)
	lending.outgoing = append(lending.outgoing, q)
	commitNow()
}

func recallEntries() {
	beginPagingRecord(&draft.maps, pagingRecall).Bool(gate.reclaiming)
	for _, r := range resident.maps {
		for _, e := range r.entries {
			e.lent = false
		}
	}
}

// encodePaging is a part of each commit, behind the changes of ordinary maps.
func encodePaging() {
	for _, header := range lending.changed {
		encodeNews(header)
	}
	for _, start := range lending.filled {
		encodePointer(beginPagingRecord(&draft.maps, pagingFilled), start)
	}
	for _, q := range lending.outgoing {
		if isHome() {
			q.encodeAnswer(beginPagingRecord(&draft.maps, pagingAnswer))
		} else {
			q.encode(beginPagingRecord(&draft.maps, pagingRequest))
		}
	}
	lending.changed, lending.filled, lending.outgoing = nil, nil, nil
}

// declareIfHollow follows the declaration of an object.
func declareIfHollow(w *protocol.Writer, o *object) {
	if o.kind == memoryObject && runtime.DGIsHollow(o.address) {
		writeObject(beginPagingRecord(w, pagingHollow), o)
	}
}

func encodeNews(header *maps.Map) {
	m, w := pagedOf(header), beginPagingRecord(&draft.maps, pagingNews)
	encodePointer(w, unsafe.Pointer(header))
	writeType(w, &m.typ.Type)
	w.Uint(header.Used())
	w.Bool(m.news.cleared)
	w.Uint(uint64(len(m.news.stale)))
	for _, key := range m.news.stale {
		w.Text(key)
	}
	m.news = mapNews{}
}

func (q *request) encode(w *protocol.Writer) {
	w.Uint(q.number)
	w.Byte(q.operation)
	encodePointer(w, q.object)
	w.Text(q.key)
	encodePointer(w, q.value)
	w.Text(q.span.from)
	w.Bool(q.span.exclusive)
	w.Text(q.span.before)
	w.Bool(q.span.bounded)
	w.Uint(uint64(q.span.limit))
}

func decodeRequest(from uint32, r *protocol.Reader) *request {
	return &request{
		process: from, number: r.Uint(), operation: r.Byte(), object: decodePointer(r), key: r.Text(), value: decodePointer(r),
		span: span{from: r.Text(), exclusive: r.Bool(), before: r.Text(), bounded: r.Bool(), limit: int(r.Uint())},
	}
}

func (q *request) encodeAnswer(w *protocol.Writer) {
	var entries protocol.Writer
	for _, e := range q.entries {
		e.lent = true // again, since this commit may begin with a recall
		entries.Text(e.key)
		entries.Uint(e.serial)
		encodePointer(&entries, e.value)
	}
	w.Uint(entriesMade)
	w.Uint(uint64(q.process))
	w.Uint(q.number)
	w.Bytes(entries)
}

func applyPaging(from uint32, r *protocol.Reader) {
	switch r.Byte() {
	case pagingNews:
		applyNews(r)
	case pagingRequest:
		if q := decodeRequest(from, r); isHome() {
			q.countGuests(1)
			go q.serve()
		}
	case pagingAnswer:
		applyAnswer(r)
	case pagingRecall:
		gate.reclaiming = r.Bool()
		lending.recalls++
		resident.withdraw()
		resident.maps = nil
	case pagingHollow:
		o := readObject(r)
		runtime.DGSetHollow(o.address, o.size, true)
	case pagingFilled:
		lending.filled = append(lending.filled, decodePointer(r))
	}
}

func applyNews(r *protocol.Reader) {
	header, t := (*maps.Map)(decodePointer(r)), (*runtime.DGMapType)(unsafe.Pointer(readType(r)))
	if !header.DGIsPaged() {
		beginPaging(t, header)
	}

	m := pagedOf(header)
	header.DGSetLen(r.Uint())
	if r.Bool() {
		m.removeAll()
	}
	for range r.Uint() {
		if e := m.find(asText(r.Bytes())); e != nil {
			m.remove(e)
		}
	}
}

func applyAnswer(r *protocol.Reader) {
	entriesMade = r.Uint()
	process, number, entries := uint32(r.Uint()), r.Uint(), protocol.Reader{Rest: r.Bytes()}
	if process != self {
		return
	}

	q := lending.waiting[number]
	delete(lending.waiting, number)
	for len(entries.Rest) > 0 {
		q.entries = append(q.entries, &entry{key: entries.Text(), serial: entries.Uint(), value: decodePointer(&entries)})
	}
	q.recalls = lending.recalls
	runtime.DGUnpark(&q.semaphore)
}

// markFilledObjects is called when all changes of a commit are in place.
func markFilledObjects() {
	if !isHome() {
		for _, start := range lending.filled {
			markFilled(start)
		}
		lending.filled = nil
	}
}
