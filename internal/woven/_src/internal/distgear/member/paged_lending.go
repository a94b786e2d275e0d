package member

// This file lets members use paged maps. Requests, answers and news travel in commits, so they are
// ordered with the memory that they point to, and with the tokens that guard the maps.
//
//  1. A goroutine of a member calls askHome, and waits.
//  2. Home's link goroutine gets the request in lending.applyNote, and starts a goroutine for serve.
//  3. Home's next commit has the answer. It shares the values, and marks their entries as lent.
//  4. The member keeps the entries, so that the next lookup takes no message.
//  5. When a lent entry changes, home's next commit names it as stale, and all members drop it. Before
//     it reclaims, home recalls all entries.

import (
	"internal/distgear/protocol"
	"internal/distgear/readahead"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// What follows ofPaging.
const (
	pagingNews byte = iota // the entries of a map that are out of date
	pagingRequest
	pagingAnswer
	pagingRecall // of all entries, before home reclaims
)

// The operations of requests.
const (
	requestGet byte = iota
	requestList
	requestFill
	requestAssign
	requestDelete
	requestClear
)

// A request is an operation of a member on a paged map. The member and home each have a copy.
type request struct {
	process   uint32 // the member
	number    uint64 // unique within the member
	operation byte
	object    unsafe.Pointer // the header of a shared map, or a hollow object
	key       string         // encoded
	value     unsafe.Pointer // of requestAssign
	span      readahead.Span // of requestList

	entries []*entry // the answer

	// In the member only.
	recalls   uint64 // lending.recalls when the answer arrived
	semaphore uint32
}

// changesMap reports whether the request must not be served twice.
func (q *request) changesMap() bool {
	return q.operation == requestAssign || q.operation == requestDelete || q.operation == requestClear
}

// readsMap reports whether the request is a lookup or a listing.
func (q *request) readsMap() bool { return q.operation == requestGet || q.operation == requestList }

// mapNews is what home has yet to tell the members about a map.
type mapNews struct {
	noted   bool     // the map is in lending.changed
	cleared bool     // all entries are out of date
	stale   []string // the keys of lent entries that have changed since then
}

// A lendingState has the messages about paged maps that are under way. Goroutines that use a map or serve a
// member add to it, any goroutine that commits empties its lists, and the link's goroutine applies
// what arrives. All hold the lock.
//
// One rule keeps members up to date: home takes the mark lent from an entry only together with news or
// a recall that makes the members drop it. Those leave with the next commit, and so no later than the
// token or value by which a member could learn of a change.
type lendingState struct {
	// For the next commit.
	changed  []*maps.Map // shared maps with news, each once
	outgoing []*request  // in a member new ones, which are in waiting too; at home answered ones

	// filled has the shared objects that are no longer hollow. Home keeps them for its next commit. A
	// member keeps them only while it applies a commit, so there it is empty when the lock is released.
	filled []unsafe.Pointer

	// In members only.
	lastRequest uint64
	waiting     map[uint64]*request // by number: those without an answer, each with a parked goroutine
	recalls     uint64              // the number of recalls that have arrived
}

var lending lendingState

// noteNews follows a change of a paged map, and lets the next commit report it. Of a private map no
// member knows.
func (l *lendingState) noteNews(header *maps.Map) {
	news := &pagedOf(header).news
	if !header.DG.Shared || news.noted {
		return
	}
	news.noted = true
	l.changed = append(l.changed, header)
}

// askHome sends a request, waits for the answer, and returns its entries. It releases the lock.
func (l *lendingState) askHome(q *request) []*entry {
	if q.changesMap() {
		finishStep()
		noteEffect("it has changed a paged map")
	}

	if l.waiting == nil {
		l.waiting = map[uint64]*request{}
	}
	l.lastRequest++
	q.process, q.number = self, l.lastRequest
	l.waiting[q.number] = q
	l.outgoing = append(l.outgoing, q)
	commitNow()
	park(&q.semaphore)

	// After a recall home no longer takes the entries for lent, and would not report their changes. They
	// are still good for this one operation.
	if len(q.entries) > 0 && q.recalls == l.recalls {
		pagedOf((*maps.Map)(q.object)).keepLent(q.entries)
	}
	return q.entries
}

// keepLent makes entries that home has lent resident in a member.
func (m *pagedMap) keepLent(entries []*entry) {
	if m.resident == nil {
		m.becomeResident()
	}
	for _, e := range entries {
		if m.find(e.key) == nil {
			m.add(e.key, e.value)
		}
	}
}

// countGuests adds 1 when a request arrives at home, and -1 when it is served. See enterToChange.
func (q *request) countGuests(delta int) {
	if !q.readsMap() {
		return
	}
	m := pagedOf((*maps.Map)(q.object))
	m.guests += delta
	if m.guests == 0 {
		gate.wake()
	}
}

// serve does what a member has requested, and puts the answer into the next commit. It runs at home,
// in a goroutine of its own, because it may wait for the store.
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

	// A lent entry is not evicted. Only a collection recalls it, so it counts towards the next.
	for _, e := range q.entries {
		e.lent = true
		noteGrowth(uintptr(len(e.key)))
	}
	q.countGuests(-1)
	lending.outgoing = append(lending.outgoing, q)
	commitNow()
}

// recallEntries makes all members forget their entries, and let go of the values.
func recallEntries() {
	beginNote(ofPaging, pagingRecall)
	endNoteToAll(&draft.maps)
	commitNow()

	for _, r := range resident.maps {
		for _, e := range r.entries {
			e.lent = false
		}
	}
}

// encode empties the lists of lending into the draft. It is a part of each commit, behind the
// changes of ordinary maps.
func (l *lendingState) encode() {
	// News come first: a goroutine that an answer wakes must not find stale entries.
	for _, header := range l.changed {
		encodeNews(header)
	}
	for _, start := range l.filled {
		draft.maps.Fact(objectAt(start).id, factOfWhole, nil)
	}
	for _, q := range l.outgoing {
		to := uint32(protocol.Home)
		if q.process != self {
			to = q.process
			q.encodeAnswer(beginNote(ofPaging, pagingAnswer))
		} else {
			q.encode(beginNote(ofPaging, pagingRequest))
		}
		endNoteTo(&draft.maps, to)
		wake(to)
	}
	l.changed, l.filled, l.outgoing = nil, nil, nil
}

// encodeIfHollow follows the content of a new object.
func (o *object) encodeIfHollow() {
	if o.kind == memoryObject && runtime.DGIsHollow(o.address) {
		draft.contents.Fact(o.id, factOfWhole, []byte{1})
	}
}

func (o *object) applyHollow(isHollow bool) {
	if isHollow {
		runtime.DGSetHollow(o.address, o.size, true)
	} else {
		lending.filled = append(lending.filled, o.address)
	}
}

// encodeNews writes that a map is paged, its length, and its news, which it then forgets.
func encodeNews(header *maps.Map) {
	m, o := pagedOf(header), objectAt(unsafe.Pointer(header))
	if runtime.DGCheckpoints && o.detail.(*sharedMap).step != nil {
		exposeAll("a map was paged while it changed")
	}
	o.detail.(*sharedMap).leaveStep() // what was logged before the map was paged must come first

	var state protocol.Writer
	writeType(&state, &m.typ.Type)
	state.Uint(header.Used())
	draft.maps.Fact(o.id, factOfWhole, state)

	w := beginNote(ofPaging, pagingNews)
	writeObject(w, o)
	w.Bool(m.news.cleared)
	w.Uint(uint64(len(m.news.stale)))
	for _, key := range m.news.stale {
		w.Text(key)
	}
	m.news = mapNews{}
	paging.side.endNews(o)
}

// encode writes a request, and shares its object and its value.
func (q *request) encode(w *protocol.Writer) {
	w.Uint(q.number)
	w.Byte(q.operation)
	encodePointer(w, q.object)
	w.Text(q.key)
	encodePointer(w, q.value)
	w.Text(q.span.From)
	w.Bool(q.span.Exclusive)
	w.Text(q.span.Before)
	w.Bool(q.span.Bounded)
	w.Uint(uint64(q.span.Limit))
}

// decodeRequest reads what request.encode writes.
func decodeRequest(from uint32, r *protocol.Reader) *request {
	return &request{
		process:   from,
		number:    r.Uint(),
		operation: r.Byte(),
		object:    decodePointer(r),
		key:       r.Text(),
		value:     decodePointer(r),
		span:      readahead.Span{From: r.Text(), Exclusive: r.Bool(), Before: r.Text(), Bounded: r.Bool(), Limit: int(r.Uint())},
	}
}

// encodeAnswer writes an answer, and shares the values of its entries.
func (q *request) encodeAnswer(w *protocol.Writer) {
	w.Uint(entriesMade)
	w.Uint(q.number)
	w.Uint(uint64(len(q.entries)))
	for _, e := range q.entries {
		e.lent = true // again, since this commit may begin with a recall
		w.Text(e.key)
		w.Uint(e.serial)
		encodePointer(w, e.value)
	}
}

func (l *lendingState) applyNote(from uint32, r *protocol.Reader) {
	switch r.Byte() {
	case pagingNews:
		applyNews(r)
	case pagingRequest:
		q := decodeRequest(from, r)
		q.countGuests(1)
		go q.serve()
	case pagingAnswer:
		l.applyAnswer(r)
	case pagingRecall:
		l.recalls++
		resident.withdraw()
		resident.maps = nil
		collection.next.recalled = true
	}
}

// applyPaged reads the fact of encodeNews. It pages the map if this process has not yet.
func applyPaged(header *maps.Map, r *protocol.Reader) {
	t := (*runtime.DGMapType)(unsafe.Pointer(readType(r)))
	if !header.DGIsPaged() {
		beginPaging(t, header)
	}
	header.DGSetLen(r.Uint())
	paging.side.followNews(header)
}

// applyNews reads the note of encodeNews, and drops the entries that are out of date.
func applyNews(r *protocol.Reader) {
	m := pagedOf((*maps.Map)(readObject(r).address))
	if r.Bool() {
		m.removeAll()
	}
	for range r.Uint() {
		if e := m.find(asText(r.Bytes())); e != nil {
			m.remove(e)
		}
	}
}

// applyAnswer reads what encodeAnswer writes, and wakes the goroutine that has asked.
func (l *lendingState) applyAnswer(r *protocol.Reader) {
	entriesMade = r.Uint()
	q := l.waiting[r.Uint()]
	delete(l.waiting, q.number)
	for range r.Uint() {
		q.entries = append(q.entries, &entry{key: r.Text(), serial: r.Uint(), value: decodePointer(r)})
	}
	q.recalls = l.recalls
	runtime.DGUnpark(&q.semaphore)
}
