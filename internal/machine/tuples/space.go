// Package tuples is the state machine of a tuple space: entries of JSON that are found by patterns.
// It is pure, like the machines of package machine, whose conventions it follows.
//
//	s.Write(&out, who, records, now)
//	s.Find(&out, other, &query, true, now) // waits for a match
//	s.Settle(&out, now)                    // after each operation, or each transaction
//
// # Files
//
//   - space.go: the state, and the operations on single entries
//   - find.go, query.go: queries, their answers, and reservations for transactions
//   - claims.go: entries that a session works on
//   - listeners.go: waiting queries and watchers
//   - pattern.go, key.go, number.go, json.go, lenient.go: what matches
//   - index.go, sorted.go, segment.go: how matches are found
//   - search.go: queries that are prepared in slices, because they visit many entries
//   - recheck.go: queries that are asked again after a change
//   - expiry.go: the ends of leases
//   - snapshot.go: the encoding of the state
package tuples

import (
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine"
)

// The limits of a space.
const (
	MaxEntries   = 10_000_000
	MaxEntrySize = 512 << 10 // bytes of JSON
	MaxAnswer    = 690 << 10 // bytes of the records in one answer, and in one Write
	MaxLease     = 1 << 50   // ms
)

// A Space is a tuple space. The zero value is empty.
//
// Invariants:
//   - An entry is visible (in entries, expiries and each index) or claimed, never both.
//   - Each write, replacement, claim and return has a new revision. An entry's ID is the revision of
//     its write, so IDs grow in the order of writing.
//   - After Settle, no waiting query has enough matches. So a new query cannot overtake a waiter.
//   - An entry never changes, it is replaced by a copy.
//   - Indexes and searches only save time: no effect and no snapshot depends on them.
//
// Writes do not serve waiters themselves: the later steps of a transaction would miss the entries that
// its earlier steps have handed over.
type Space struct {
	revision uint64
	entries  sorted // by ID
	expiries sorted // by the time at which they expire
	indexes  []*index
	searches []*search
	bytes    int64   // of the visible entries
	work     int64   // see Work
	frozen   *Frozen // the snapshot in progress, or nil

	claims    map[uint64]*claim // by the entry's ID
	claimEnds sorted            // by the end of their leases
	reserved  map[uint64]reservation

	waiters, watchers listeners

	fresh        []*entry // that have become visible since Settle
	freshIndexes []*index // of fresh; only during Settle

	// Scratch.
	found    []*entry
	arrivals []arrival
	cursors  []cursor
	notified []*listener
}

type entry struct {
	id, revision uint64
	data         string
	expires      int64 // ms; 0: never
	attempts     uint32
	unlinked     bool // it is not visible any more; not part of snapshots
}

func (e *entry) is(v Version) bool {
	return e.id == v.ID && (v.Revision == 0 || v.Revision == e.revision)
}

// successor returns a copy of e that can be linked.
func (e *entry) successor(revision uint64) *entry {
	next := *e
	next.revision, next.unlinked = revision, false
	return &next
}

func (e *entry) appendRecord(b []byte, now int64) []byte {
	var ttl int64
	if e.expires != 0 {
		ttl = max(e.expires-now, 1)
	}
	return binenc.AppendBytes(appendRecordHead(b, Version{e.id, e.revision}, ttl, uint64(e.attempts)), e.data)
}

// endOf returns the time at which a lease ends that begins now; 0 is never.
func endOf(lease, now int64) int64 {
	if lease <= 0 {
		return 0
	}
	return now + min(lease, MaxLease)
}

// Out collects effects. Their values are lists of records, and are valid until Reset.
type Out struct {
	machine.Out[[]byte]
	values  []byte
	touched []touch // in any order
}

// A touch is an entry that has come, gone or lost a reservation.
type touch struct {
	*entry
	growth int // by how much that has changed the number of visible entries
}

// Touches reports whether the operations since Reset may have changed the matches of a pattern.
func (o *Out) Touches(p *Pattern) bool {
	return slices.ContainsFunc(o.touched, func(t touch) bool { return p.Matches(t.data) })
}

// Unchanged reports whether Touches is false for all patterns.
func (o *Out) Unchanged() bool { return len(o.touched) == 0 }

// Reset empties o and keeps its buffers.
func (o *Out) Reset() {
	o.Out.Reset()
	clear(o.touched)
	o.touched = o.touched[:0]
	if o.values = o.values[:0]; cap(o.values) > 2*MaxAnswer {
		o.values = nil
	}
}

// records returns the records of entries.
func (o *Out) records(now int64, entries ...*entry) []byte {
	start := len(o.values)
	for _, e := range entries {
		o.values = e.appendRecord(o.values, now)
	}
	return o.values[start:]
}

// New returns an empty space whose revisions begin above the given one.
func New(revision uint64) *Space { return &Space{revision: revision} }

func (s *Space) nextRevision() uint64 {
	s.revision++
	return s.revision
}

// Write adds a list of records, all or none. A record with a Version puts an entry back that was taken.
//
//   - OK: Num is the ID of the first entry; those of the others follow it.
//   - Refused with Aux machine.Full: the space would have more than MaxEntries.
//   - Invalid: the list is malformed, or an entry is too large.
func (s *Space) Write(out *Out, who machine.Who, records []byte, now int64) {
	n, ok := CountRecords(records)
	switch {
	case !ok:
		out.Emit(who, machine.Invalid, 0)
		return
	case n > s.Room():
		out.Add(machine.Effect[[]byte]{To: who, Code: machine.Refused, Aux: machine.Full})
		return
	}

	out.Emit(who, machine.OK, s.revision+1)
	for r := (Record{}); len(records) > 0; {
		records, _ = r.Next(records)
		revision, why := s.nextRevision(), Written
		e := &entry{id: revision, revision: revision, data: string(r.Data), expires: endOf(r.TTL, now)}
		if r.ID != 0 && r.ID < revision && s.byID(r.ID) == nil && s.claims[r.ID] == nil {
			e.id, e.attempts, why = r.ID, uint32(r.Attempts), Returned
		}
		s.add(out, e, why, now)
	}
}

// add makes an entry visible, and notifies the watchers.
func (s *Space) add(out *Out, e *entry, why Change, now int64) {
	s.link(e)
	s.offer(e)
	s.notify(out, why, e, nil, now)
}

// offer has the next Settle offer an entry to the waiters.
func (s *Space) offer(e *entry) {
	if s.waiters.len() > 0 {
		s.fresh = append(s.fresh, e)
	}
}

// Has reports whether an entry is visible in a version.
func (s *Space) Has(v Version) bool {
	e := s.byID(v.ID)
	return e != nil && e.is(v)
}

// Remove takes a visible entry, without returning it. It answers OK, or Refused if the space does not
// have that version.
func (s *Space) Remove(out *Out, who machine.Who, v Version, now int64) {
	e := s.byID(v.ID)
	if e == nil || !e.is(v) {
		out.Emit(who, machine.Refused, 0)
		return
	}

	out.Emit(who, machine.OK, 0)
	s.unlink(e)
	s.notify(out, Taken, e, nil, now)
}

// Cancel removes an entry, even a claimed one. It answers OK, or Refused if there is none.
func (s *Space) Cancel(out *Out, who machine.Who, id uint64, now int64) {
	e := s.byID(id)
	switch c := s.claims[id]; {
	case e != nil:
		s.unlink(e)
	case c != nil && c.end != onItsWay:
		e = c.entry
		s.removeClaim(c)
	default:
		out.Emit(who, machine.Refused, 0)
		return
	}

	out.Emit(who, machine.OK, 0)
	s.notify(out, Cancelled, e, nil, now)
}

// Replace changes the data of a visible entry, which keeps its ID and its time to live.
//
//   - OK: Num is the new revision.
//   - Refused: the space does not have that version.
//   - Invalid: the data are too large.
func (s *Space) Replace(out *Out, who machine.Who, v Version, data []byte, now int64) {
	old := s.byID(v.ID)
	switch {
	case len(data) > MaxEntrySize:
		out.Emit(who, machine.Invalid, 0)
		return
	case old == nil || !old.is(v):
		out.Emit(who, machine.Refused, 0)
		return
	}

	e := old.successor(s.nextRevision())
	e.data = string(data)
	out.Emit(who, machine.OK, e.revision)

	s.unlink(old)
	s.link(e)
	s.offer(e)
	s.notify(out, Replaced, e, old, now)
}

// Renew has an entry, even a claimed one, expire ttl ms from now, or never if ttl is 0. It answers OK,
// or Refused if there is none.
func (s *Space) Renew(out *Out, who machine.Who, id uint64, ttl, now int64) {
	renewed := func(old *entry) *entry {
		e := old.successor(old.revision)
		e.expires = endOf(ttl, now)
		return e
	}

	old := s.byID(id)
	switch c := s.claims[id]; {
	case old != nil:
		r, isReserved := s.reserved[id]
		s.unlink(old)
		s.link(renewed(old))
		if isReserved {
			s.reserved[id] = r
		}
	case c != nil && c.end != onItsWay:
		c.entry = renewed(c.entry)
	default:
		out.Emit(who, machine.Refused, 0)
		return
	}
	out.Emit(who, machine.OK, 0)
}

// Expire forgets a session that has ended. The entries that it has claimed are visible again.
func (s *Space) Expire(out *Out, session machine.Session, now int64) {
	s.waiters.removeSession(session)
	s.watchers.removeSession(session)
	s.unreserve(out, func(r reservation) bool { return r.session == session })

	for _, c := range s.claimsInOrder(func(c *claim) bool { return c.session == session }) {
		s.giveBack(out, c, now)
	}
}

// Destroy sends Gone to waiters and watchers, and empties the space. It keeps its revision.
func (s *Space) Destroy(out *Out) {
	for _, l := range append(s.waiters.inOrder(), s.watchers.inOrder()...) {
		out.Emit(l.who, machine.Gone, 0)
	}
	s.frozen.takeOverEntries()
	*s = Space{revision: s.revision, work: s.work}
}

// Idle reports whether the space has no entries, waiters or watchers.
func (s *Space) Idle() bool { return s.entries.len+len(s.claims)+s.waiters.len()+s.watchers.len() == 0 }

// Revision returns the last revision.
func (s *Space) Revision() uint64 { return s.revision }

// SkipRevisions makes later revisions higher than the given one.
func (s *Space) SkipRevisions(revision uint64) { s.revision = max(s.revision, revision) }

// Room returns how many more entries the space accepts.
func (s *Space) Room() int { return MaxEntries - s.entries.len - len(s.claims) }

// Info describes a space.
type Info struct {
	Entries, Claimed, Waiting, Watchers, Indexes int
	Bytes                                        int64 // of the visible entries
}

// Info describes the space, in constant time.
func (s *Space) Info() Info {
	return Info{s.entries.len, len(s.claims), s.waiters.len(), s.watchers.len(), len(s.indexes), s.bytes}
}

// Browse calls visit with the ID and the data of the entries after the ID cursor, until visit returns
// false. It returns the next cursor, or 0 after the last entry.
func (s *Space) Browse(cursor uint64, visit func(id uint64, data string) bool) (next uint64) {
	more := true
	s.entries.ascend(item{id: cursor + 1}, func(it *item) bool {
		if !more {
			next = cursor
			return false
		}
		cursor, more = it.id, visit(it.id, it.entry.data)
		return true
	})
	return next
}
