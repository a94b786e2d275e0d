package machine

import (
	"math"
	"slices"
)

// Kinds of change, in Aux of Changed.
const (
	Stored  = 1 + iota
	Deleted // by Delete
	Expired // its time to live was over
	Cleared // all entries were removed at once; Key is empty
)

// Map maps strings to values, with revisions, times to live, watchers, and invalidation of the
// sessions' caches. The zero value is empty, at revision 0.
//
//	m.Store(&out, who, "k", v, now, 0)
//	m.Load(&out, who, "k", true) // cache it: Changed follows when it changes
//	m.CompareAndSwap(&out, who, "k", rev, w, now, 0)
//
// Invariants:
//   - Each change has a higher revision than all earlier ones, also if a key is deleted and stored
//     again. An entry's revision is that of its last change.
//   - Every request is answered exactly once and at once, with one effect per entry.
//   - A session that may cache an entry receives Changed once when another session changes the
//     entry or it expires: after the answer that allowed caching, and before the answer to any
//     later operation.
//   - A watcher receives every change of the entries that it watches, in order.
//
// Only Tick and the sweeps expire entries; until then, other operations still find them. Entries remain when the
// session that stored them ends.
//
// The map retains keys and values without copying. The caller must not modify them, and a key should
// not be a substring of something large.
type Map[V any] struct {
	rev            uint64 // of the last change
	index          index  // key → slot
	slots          slots[V]
	deadlines      []deadline // see groupSize
	expiring       int        // how many entries have a time to live
	cachers        cacherTable
	keyWatchers    map[string][]Who // watchers of one key, in order
	prefixWatchers []prefixWatcher  // watchers of a prefix, in order
	frozen         *FrozenMap[V]    // the snapshot in progress, or nil
	undo           *MapUndo[V]      // see RecordInto

	thawing *cellsByHash // cells of the keys that Thaw has read; nil after Thawed
}

// MaxMapEntries is the most entries that a map has, and that Thaw accepts. An operation that would
// add another changes nothing, and is answered Invalid with Aux Full.
const MaxMapEntries = 1 << 28

// KeepTTL is added to a time to live that applies only to a new entry: an existing entry keeps
// its expiry time.
const KeepTTL = math.MinInt64

// ValidTTL reports whether ttl is a valid time to live, with or without KeepTTL.
func ValidTTL(ttl int64) bool { return ttl >= 0 || ttl-KeepTTL <= math.MaxInt64/2 }

// NewMap returns an empty map at revision rev. Pass the highest Revision of all dropped or destroyed
// maps, so that the revisions under one name never decrease.
func NewMap[V any](rev uint64) *Map[V] { return &Map[V]{rev: rev} }

// Load reads the entry of key. With cache, the session asks to cache the entry and to be notified
// when it changes.
//
//   - OK: Val is the value, Num its revision. Aux is 1 if the session may cache the entry, and 0
//     if it did not ask or a limit is reached (MaxCachersPerKey, MaxCachers).
//   - Refused: there is no entry. Num is 0. The absence must not be cached.
func (m *Map[V]) Load(out *Out[V], who Who, key string, cache bool) {
	slot, ok := m.slot(key)
	if !ok {
		out.Emit(who, Refused, 0)
		return
	}

	e := m.slots.at(slot)
	var mayCache uint64
	if cache {
		m.frozen.saveCachers(slot)
	}
	if cache && m.cachers.add(slot, who.Session) {
		mayCache = 1
	}
	out.Add(Effect[V]{To: who, Code: OK, Num: e.rev, Aux: mayCache, Val: m.slots.content(slot).v})
}

// Store sets the entry of key to v. It expires at now+ttl, in ms, or never if ttl is 0. This
// replaces its former expiry time, unless KeepTTL is added to ttl.
//
//   - OK: Num is the new revision; Aux is 1 if the entry existed. Changed with Aux Stored follows.
//   - Invalid: ttl is negative. Nothing is changed.
//
// For all methods, Changed has the key in Key, the revision in Num and the kind of change in Aux.
// Its recipients are, in this order:
//
//  1. Each other session that caches the entry, in order of loading, with Req 0 and no value. The
//     session then no longer caches it. The caller's session keeps caching the value that it
//     stored, at the revision of the answer.
//  2. Each watcher of the key, oldest first, with the stored value in Val.
//  3. Each watcher of a prefix of the key, likewise.
func (m *Map[V]) Store(out *Out[V], who Who, key string, v V, now, ttl int64) {
	if !ValidTTL(ttl) {
		out.Emit(who, Invalid, 0)
		return
	}
	if m.refuseIfFull(out, who, key) {
		return
	}

	answer, entries := len(out.Effects), m.index.n
	out.Emit(who, OK, m.rev+1)
	m.set(out, who.Session, key, v, now, ttl)
	if existed := m.index.n == entries; existed {
		out.Effects[answer].Aux = 1
	}
}

// LoadOrStore reads the entry of key, or stores v if there is none.
//
//   - OK with Aux 1: there is one; Val is its value, Num its revision.
//   - OK with Aux 0: v is stored; Num is its revision. Then Changed, as for Store.
//   - Invalid: ttl is negative.
func (m *Map[V]) LoadOrStore(out *Out[V], who Who, key string, v V, now, ttl int64) {
	if !ValidTTL(ttl) {
		out.Emit(who, Invalid, 0)
		return
	}

	if slot, ok := m.slot(key); ok {
		e := m.slots.at(slot)
		out.Add(Effect[V]{To: who, Code: OK, Num: e.rev, Aux: 1, Val: m.slots.content(slot).v})
		return
	}
	if m.refuseIfFull(out, who, key) {
		return
	}

	out.Emit(who, OK, m.rev+1)
	m.set(out, who.Session, key, v, now, ttl)
}

// CompareAndSwap sets the entry of key to v if its revision is rev. Revision 0 stands for no entry.
//
//   - OK: Num is the new revision. Changed follows, as for Store.
//   - Refused: Num is the current revision, and Val the current value. Nothing is changed.
//   - Invalid: ttl is negative.
func (m *Map[V]) CompareAndSwap(out *Out[V], who Who, key string, rev uint64, v V, now, ttl int64) {
	if !ValidTTL(ttl) {
		out.Emit(who, Invalid, 0)
		return
	}
	if m.refuseMismatch(out, who, key, rev) || m.refuseIfFull(out, who, key) {
		return
	}

	out.Emit(who, OK, m.rev+1)
	m.set(out, who.Session, key, v, now, ttl)
}

// Delete removes the entry of key; if rev is not 0, only one of that revision.
//
//   - OK: done; Num is the revision of the change. Then Changed with Aux
//     Deleted, as for Store.
//   - Refused: as for CompareAndSwap. Nothing is changed.
func (m *Map[V]) Delete(out *Out[V], who Who, key string, rev uint64) {
	slot, ok := m.slot(key)
	if !ok || rev != 0 {
		if m.refuseMismatch(out, who, key, rev) {
			return
		}
		if !ok {
			out.Emit(who, Refused, 0)
			return
		}
	}

	out.Emit(who, OK, m.rev+1)
	m.remove(out, who.Session, slot, Deleted)
}

// Clear removes all entries, and answers OK with the revision of the change in Num and the number of
// entries in Aux. Clearing an empty map changes nothing.
//
// Otherwise Changed follows, with Aux Cleared, the same Num and no key: once to each other caching
// session, by number, with Req 0; then to each watcher of a key, by key, whether it had an entry or
// not; then to each watcher of a prefix. Afterwards no session caches anything, not even the
// caller's.
func (m *Map[V]) Clear(out *Out[V], who Who) {
	n := m.index.n
	if n > 0 {
		m.rev++
	}
	out.Add(Effect[V]{To: who, Code: OK, Num: m.rev, Aux: uint64(n)})
	if n == 0 {
		return
	}

	m.eachRecipient(func(to Who) {
		if to.Req != 0 || to.Session != who.Session {
			out.Add(Effect[V]{To: to, Code: Changed, Num: m.rev, Aux: Cleared})
		}
	})
	m.undo.lose()
	*m = Map[V]{rev: m.rev, slots: m.dropSlots(), keyWatchers: m.keyWatchers, prefixWatchers: m.prefixWatchers}
}

// TTL reads the remaining time to live of the entry of key.
//
//   - OK: Num is its revision; Aux is the time in ms, at least 1, or 0 if it never expires.
//   - Refused: there is no entry.
func (m *Map[V]) TTL(out *Out[V], who Who, key string, now int64) {
	slot, ok := m.slot(key)
	if !ok {
		out.Emit(who, Refused, 0)
		return
	}

	e := m.slots.at(slot)
	var left uint64
	if e.at != 0 {
		left = uint64(max(e.at-now, 1))
	}
	out.Add(Effect[V]{To: who, Code: OK, Num: e.rev, Aux: left})
}

// Len answers OK with the number of entries in Num.
func (m *Map[V]) Len(out *Out[V], who Who) {
	out.Emit(who, OK, uint64(m.index.n))
}

// maxSkippedSlots limits the number of free slots that one page of Range skips.
const maxSkippedSlots = 4096

// Range reads a page of up to limit entries, in arbitrary order. cursor is 0 for the first page, and
// then the cursor that the previous page returned; it stays valid across changes and on another hub.
// An entry that exists from the first page to the last is in exactly one page; one that is stored or
// deleted meanwhile may be missed. A short or empty page need not be the last.
//
//   - OK for each entry: Key, Val, and the revision in Num. Aux, never 0, is the number of effects
//     of this answer that follow.
//   - A final OK: Aux is 0; Num is the cursor of the next page, or 0 after the last page.
//   - Invalid: limit is not positive.
func (m *Map[V]) Range(out *Out[V], who Who, cursor uint64, limit int) {
	if limit <= 0 {
		out.Emit(who, Invalid, 0)
		return
	}

	first := len(out.Effects)
	slot := cursor
	for end := uint64(m.slots.n); slot < end && limit > 0 && slot-cursor < maxSkippedSlots+uint64(len(out.Effects)-first); slot++ {
		if e := m.slots.at(uint32(slot)); e.rev != 0 {
			c := m.slots.contentInOrder(uint32(slot))
			out.Add(Effect[V]{To: who, Code: OK, Num: e.rev, Key: c.key, Val: c.v})
			limit--
		}
	}
	if slot >= uint64(m.slots.n) {
		slot = 0
	}

	n := len(out.Effects)
	for i := first; i < n; i++ {
		out.Effects[i].Aux = uint64(n - i)
	}
	out.Emit(who, OK, slot)
}

// Expire removes a session that has ended from the watchers and cachers. It has no effects.
func (m *Map[V]) Expire(_ *Out[V], s Session) {
	if m.frozen != nil && m.cachers.bySession[s] > 0 {
		for slot, ks := range m.cachers.bySlot { // any order: slots are encoded independently
			if slices.Contains(ks, s) {
				m.frozen.saveCachers(slot)
			}
		}
	}

	m.cachers.expire(s)
	m.removeWatchers(func(w Who) bool { return w.Session == s })
}

// Destroy drops all entries and keeps the revision. It sends Gone, with the revision in Num, to
// every caching session and watcher, in the order of Clear.
func (m *Map[V]) Destroy(out *Out[V]) {
	m.eachRecipient(func(to Who) { out.Emit(to, Gone, m.rev) })
	m.undo.lose()
	*m = Map[V]{rev: m.rev, slots: m.dropSlots()}
}

// Idle reports whether the map has no entries and no watchers. It may then be dropped; pass its
// Revision to NewMap for its successor.
func (m *Map[V]) Idle() bool {
	return m.index.n == 0 && len(m.keyWatchers) == 0 && len(m.prefixWatchers) == 0
}

// Revision returns the revision of the last change.
func (m *Map[V]) Revision() uint64 { return m.rev }

// RevisionOf returns the revision of the entry of key, or 0 if there is none.
func (m *Map[V]) RevisionOf(key string) uint64 {
	slot, ok := m.slot(key)
	if !ok {
		return 0
	}
	return m.slots.at(slot).rev
}

// Entries returns the number of entries.
func (m *Map[V]) Entries() int { return m.index.n }

// Slots returns the number of entries and free slots. A snapshot has both.
func (m *Map[V]) Slots() int { return int(m.slots.n) }

// refuseIfFull answers Invalid if key would exceed MaxMapEntries, and reports whether it did. A node
// would take Refused for a failed comparison, and try again.
func (m *Map[V]) refuseIfFull(out *Out[V], who Who, key string) bool {
	if m.index.n < MaxMapEntries {
		return false
	}

	_, exists := m.slot(key)
	if !exists {
		out.Add(Effect[V]{To: who, Code: Invalid, Aux: Full})
	}
	return !exists
}

// refuseMismatch answers Refused if the revision of key is not rev, and reports whether it did.
func (m *Map[V]) refuseMismatch(out *Out[V], who Who, key string, rev uint64) bool {
	slot, ok := m.slot(key)
	if !ok {
		if rev != 0 {
			out.Emit(who, Refused, 0)
		}
		return rev != 0
	}

	e := m.slots.at(slot)
	if e.rev != rev {
		out.Add(Effect[V]{To: who, Code: Refused, Num: e.rev, Val: m.slots.content(slot).v})
	}
	return e.rev != rev
}

// set stores an entry on behalf of session s, and notifies cachers and watchers.
func (m *Map[V]) set(out *Out[V], s Session, key string, v V, now, ttl int64) {
	m.rev++
	slot, ok := m.slot(key)
	if !ok {
		m.index.init()
		m.beforeChange(m.slots.nextFree(), key)
		slot = m.slots.alloc()
		m.index.add(m.index.hash(key), slot)
		m.slots.putContent(slot, content[V]{key, v})
	} else {
		m.beforeChange(slot, "")
		m.slots.setValue(slot, v)
	}

	e := m.slots.at(slot)
	if e.at != 0 {
		m.expiring--
	}
	e.rev, e.at = m.rev, expiryTime(now, ttl, ok, e.at)
	if e.at != 0 {
		m.expiring++
	}

	m.updateDeadline(slot)
	m.notifyChanged(out, s, slot, Stored)
}

// expiryTime returns when an entry stored with ttl expires, or 0 for never. If the entry existed,
// old is its former expiry time.
func expiryTime(now, ttl int64, existed bool, old int64) int64 {
	if ttl < 0 {
		if existed {
			return old
		}
		ttl -= KeepTTL
	}

	switch {
	case ttl == 0:
		return 0
	case now > math.MaxInt64-ttl:
		return math.MaxInt64
	}
	return max(now+ttl, 1)
}

// remove deletes an entry on behalf of session s, and notifies cachers and watchers.
func (m *Map[V]) remove(out *Out[V], s Session, slot uint32, why uint64) {
	m.rev++
	m.beforeChange(slot, "")
	m.notifyChanged(out, s, slot, why)

	e := m.slots.at(slot)
	if e.at != 0 {
		m.expiring--
	}
	m.index.remove(m.index.hash(m.slots.content(slot).key), slot)
	m.slots.deleteContent(slot)
	m.slots.free(slot)
	m.updateDeadline(slot)

	if m.index.n == 0 && m.slots.n > chunkSize { // the index and the slots never shrink by themselves
		m.index, m.slots, m.cachers, m.frozen = index{}, m.dropSlots(), cacherTable{}, nil
	}
}
