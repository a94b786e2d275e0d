package copies

// This file asks the hub about lazy maps. The queries of several goroutines overlap, and are answered in order.

import (
	"internal/distgear/keyfilter"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
)

const lostLazyMap = "a finalizer uses a large map that has left the state, and whose entries are gone"

// A queryQueue has the queries that the hub has yet to answer: sent - answered of them, in their order.
type queryQueue struct {
	sent, answered uint64
	open           []*query
}

var queries queryQueue

type query struct {
	of      *lazyMap
	digests *keyDigests // which it fills; no goroutine waits for such a query
	warms   bool        // nor for this one: see lazy_map_warming.go
	table   *dutyTable  // in place of the map, for a scan by an heir

	done   uint32 // a semaphore
	found  []*cachedEntry
	cursor uint64
}

// send sends a query behind all finished steps.
func (q *query) send(kind protocol.Query, keys []byte) {
	if q.of.shared.isFreed() {
		fail(lostLazyMap)
	}

	// A commit would tear the exposed turns. Single keys do without one: the changed ones are cached, see forget.
	if kind != protocol.QueryKeys || member.MayCommit() {
		member.CommitMaps()
	}
	q.post(kind, keys)
	member.Flush()
}

func (q *query) post(kind protocol.Query, keys []byte) {
	queries.sent++
	queries.open = append(queries.open, q)

	// The query travels alone. Behind a drop, its answer could declare what the same update takes away.
	var w protocol.Writer
	if q.table != nil {
		w.Record(protocol.RecordQuery, q.table.stored.ID())
	} else {
		w.Record(protocol.RecordQuery, q.of.shared.ID())
	}
	w.Byte(kind)
	w.Uint(q.cursor)
	w.Bytes(keys)
	member.SendRecords(w, thisCopy.number)
}

// fetch caches the entries that the hub has of some keys, and reports whether it had any. It releases the lock.
func (m *lazyMap) fetch(identities []string) bool {
	var keys protocol.Writer
	for _, identity := range identities {
		keys.Text(identity)
	}

	if heir.mayUseMuchOf(m) {
		warming.add(m)
	}

	q := &query{of: m}
	q.send(protocol.QueryKeys, keys)
	member.Park(&q.done)
	if len(q.found) == 0 {
		m.noteQueryInVain()
	}
	return len(q.found) > 0
}

// applyAnswer applies the rest of a RecordAnswer.
func (l *queryQueue) applyAnswer(cursor uint64, found []byte) {
	q := l.open[0]
	l.open[0], l.open = nil, l.open[1:]
	l.answered++

	q.cursor = cursor
	if q.digests != nil {
		q.addDigests(found)
		return
	}
	if q.warms {
		warming.applyAnswer(found)
		return
	}
	for r := (protocol.Reader{Rest: found}); len(r.Rest) > 0; {
		if q.table != nil {
			heir.adopt(q.table.read(r.Entry()))
		} else {
			q.found = append(q.found, q.of.adopt(r.Entry()))
		}
	}
	runtime.DGUnpark(&q.done)
}

// adopt caches an entry of the hub. One that is cached already is as new, or newer.
func (m *lazyMap) adopt(e protocol.Entry) *cachedEntry {
	t := m.typ
	key, identity := runtime.DGNew(t.Key, t.Key.Size()), string(e.ID())
	decodeKey(e.Key, layoutOf(t.Key), key)

	// The hub returns only a digest of a long identity, and lookups compute the whole.
	if len(identity) > protocol.LongIdentity && t.Key.Equal(key, key) {
		identity = identityOfKey(t.Key, key)
	}

	if m.cache.byIdentity[identity] == nil {
		if hasZone(t.Key, key) {
			key = m.adoptZonedKey(e, key)
		}
		element := runtime.DGNew(t.Elem, t.Elem.Size())
		m.shared.restoreElement(e.Element, m.shared.layoutOfElements(), key, element)
		member.NoteGrowth(t.Key.Size()+t.Elem.Size(), 1)
		m.add(identity, key, element)
	}
	return m.cache.byIdentity[identity]
}

// A keyDigests knows most keys that a lazy map lacks. Without it, each new key would cost a round trip under the
// program's lock. It is filled by a scan, and has every key that any copy has assigned since that began.
type keyDigests struct {
	filter   keyfilter.Filter
	budget   keyfilter.Budget
	expected int
	added    uint64
	isFilled bool
}

const (
	// One query in vain is worth the scan of so many keys.
	keysPerQuery = 4096

	mostDigestBytes = 64 << 20
)

func (m *lazyMap) noteQueryInVain() {
	length := m.header().Used()
	m.inVain++
	if m.digests != nil || m.inVain <= length/keysPerQuery {
		return
	}

	m.digests = &keyDigests{budget: keyfilter.Budget{Bytes: mostDigestBytes}, expected: int(length / 2)}
	for _, e := range m.changed {
		m.digests.add(digestOf(e.identity))
	}
	(&query{of: m, digests: m.digests}).send(protocol.QueryDigests, nil)
}

func (q *query) addDigests(digests []byte) {
	for ; len(digests) > 0; digests = digests[protocol.DigestSize:] {
		q.digests.add(string(digests[:protocol.DigestSize]))
	}
	q.digests.isFilled = q.cursor == 0
	if !q.digests.isFilled {
		q.post(protocol.QueryDigests, nil)
	}
}

// noteKey follows an assignment by any copy.
func (m *lazyMap) noteKey(identity string) {
	if m.digests == nil {
		return
	}

	m.digests.add(digestOf(identity))

	// A filter cannot remove keys, so it is made anew when most of its keys are gone.
	if m.digests.added > 4*m.header().Used()+keysPerQuery {
		m.digests, m.inVain = nil, 0
	}
}

func (d *keyDigests) add(digest string) {
	if !d.filter.MayHave(digest, hashOfDigest) {
		d.filter.Add(digest, hashOfDigest, d.expected, &d.budget)
		d.added++
	}
}

func (d *keyDigests) mayHave(identity string) bool {
	return d == nil || !d.isFilled || d.filter.MayHave(digestOf(identity), hashOfDigest)
}

func digestOf(identity string) string {
	digest := protocol.Digest([]byte(identity))
	return string(digest[:])
}

func hashOfDigest(digest string) (hash uint64) {
	for i := range len(digest) {
		hash = hash<<8 | uint64(digest[i])
	}
	return hash
}
