package paging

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
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/readahead"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// The kinds of notes.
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
	process   uint32 // the member; 0 in its own copy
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
		member.BeforeEffectAtHome("it has changed a paged map")
	}

	if l.waiting == nil {
		l.waiting = map[uint64]*request{}
	}
	l.lastRequest++
	q.number = l.lastRequest
	l.waiting[q.number] = q
	l.outgoing = append(l.outgoing, q)
	member.CommitNow()
	member.Park(&q.semaphore)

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
	member.Lock()
	defer member.Unlock()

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
		member.NoteGrowth(uintptr(len(e.key)), 1)
	}
	q.countGuests(-1)
	lending.outgoing = append(lending.outgoing, q)
	member.CommitNow()
}

// recallEntries makes all members forget their entries, and let go of the values.
func recallEntries() {
	member.BeginPagingNote(pagingRecall)
	member.EndPagingNoteToAll()
	member.CommitNow()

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
		member.AddFilled(start)
	}
	for _, q := range l.outgoing {
		to := uint32(protocol.Home)
		if q.process != 0 {
			to = q.process
			q.encodeAnswer(member.BeginPagingNote(pagingAnswer))
		} else {
			q.encode(member.BeginPagingNote(pagingRequest))
		}
		member.EndPagingNote(to)
		member.Wake(to)
	}
	l.changed, l.filled, l.outgoing = nil, nil, nil
}

// encodeNews writes that a map is paged, its length, and its news, which it then forgets.
func encodeNews(header *maps.Map) {
	m, o := pagedOf(header), member.SharedAt(unsafe.Pointer(header))
	member.AddPaged(o, m.typ)

	w := member.BeginPagingNote(pagingNews)
	o.WriteID(w)
	w.Bool(m.news.cleared)
	w.Uint(uint64(len(m.news.stale)))
	for _, key := range m.news.stale {
		w.Text(key)
	}
	m.news = mapNews{}
	settings.side.endNews(o)
}

// encode writes a request, and shares its object and its value.
func (q *request) encode(w *protocol.Writer) {
	w.Uint(q.number)
	w.Byte(q.operation)
	member.EncodePointer(w, q.object)
	w.Text(q.key)
	member.EncodePointer(w, q.value)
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
		object:    member.DecodePointer(r),
		key:       r.Text(),
		value:     member.DecodePointer(r),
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
		member.EncodePointer(w, e.value)
	}
}

// applyNote reports whether home has recalled all entries.
func (l *lendingState) applyNote(from uint32, r *protocol.Reader) (isRecall bool) {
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
		return true
	}
	return false
}

// ApplyPaged follows the fact of encodeNews. It pages the map if this process has not yet.
func (pager) ApplyPaged(header *maps.Map, t *runtime.DGMapType, length uint64) {
	if !header.DGIsPaged() {
		beginPaging(t, header)
	}
	header.DGSetLen(length)
	settings.side.followNews(header)
}

// applyNews reads the note of encodeNews, and drops the entries that are out of date.
func applyNews(r *protocol.Reader) {
	m := pagedOf((*maps.Map)(member.ReadObject(r).Address()))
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
		q.entries = append(q.entries, &entry{key: r.Text(), serial: r.Uint(), value: member.DecodePointer(r)})
	}
	q.recalls = l.recalls
	runtime.DGUnpark(&q.semaphore)
}
