package tuples

import (
	"math"
	"slices"
)

// MaxIndexes is how many indexes a space keeps. Patterns of further shapes visit every entry.
const MaxIndexes = 16

// minIndexed is the number of entries up to which no index is made.
const minIndexed = 16

// An index orders entries by the hash of some fields, and then by the key of another one.
//
// Indexes are not replicated state: a query has the same answer with and without one. The first query
// of a shape builds its index, and an index goes when keeping it has cost more than building it again.
//
// An index is built by ID, while the space keeps changing. Later writes go into it at once, so the
// building ends however fast they come.
type index struct {
	equal   shape
	order   Field
	ordered bool
	items   sorted
	cost    int // entries that were handled for its sake since its last query

	gapFrom, gapTo uint64 // the IDs that it lacks so far, without gapTo
}

func (x *index) isComplete() bool      { return x.gapFrom == x.gapTo }
func (x *index) covers(id uint64) bool { return id < x.gapFrom || id >= x.gapTo }

func newIndex(p *Pattern) *index {
	x := &index{equal: shapeOf(p.equalities())}
	if t := p.orderTerm(); t != nil {
		x.order, x.ordered = t.Field, true
	}
	return x
}

func (x *index) serves(p *Pattern) bool {
	t := p.orderTerm()
	return x.equal.is(p.equalities()) && x.ordered == (t != nil) && (t == nil || t.Field == x.order)
}

// itemOf returns the item of an entry. It reports false if a field of the entry has another type.
func (x *index) itemOf(e *entry) (it item, ok bool) {
	it = item{id: e.id, entry: e}
	if it.major, ok = x.equal.hashEntry(e.data); !ok || !x.ordered {
		return it, ok
	}

	var room [64]byte
	key, ok := x.order.appendKey(room[:0], e.data)
	it.key = string(key)
	return it, ok
}

// addTo adds an entry to an index, if it belongs there.
func (s *Space) addTo(x *index, e *entry) {
	s.work += indexWork(e)
	if it, ok := x.itemOf(e); ok {
		x.items.add(it)
	}
}

// indexFor returns the index in which the matches of a pattern are adjacent and in their order. It may
// be incomplete. It is nil if the pattern needs none, or the space keeps none for it.
func (s *Space) indexFor(p *Pattern) *index {
	if len(p.equalities()) == 0 && p.orderTerm() == nil {
		return nil
	}
	for _, x := range s.indexes {
		if x.serves(p) {
			x.cost = 0
			return x
		}
	}
	if s.entries.len <= minIndexed || len(s.indexes) == MaxIndexes {
		return nil
	}

	x := newIndex(p)
	x.gapTo = s.revision + 1
	s.indexes = append(s.indexes, x)
	return x
}

// noteScan records that a query visits every entry. That is what the indexes cost if they leave no room
// for another one.
func (s *Space) noteScan(p *Pattern) {
	if len(s.indexes) == MaxIndexes && (len(p.equalities()) > 0 || p.orderTerm() != nil) {
		s.ageIndexes(s.entries.len)
	}
}

// build adds the entries that an index lacks, until it is complete or Work reaches the limit.
func (s *Space) build(x *index, limit int64) {
	if x.isComplete() {
		return
	}

	next := x.gapTo
	s.entries.ascend(item{id: x.gapFrom}, func(it *item) bool {
		if it.id >= x.gapTo || s.work >= limit {
			next = min(it.id, x.gapTo)
			return false
		}
		s.addTo(x, it.entry)
		return true
	})
	x.gapFrom = next
}

// link makes an entry visible.
func (s *Space) link(e *entry) {
	s.frozen.markChanged(e.id)
	s.entries.add(item{id: e.id, entry: e})
	s.bytes += int64(len(e.data))
	s.work += visitWork
	if e.expires != 0 {
		s.expiries.add(item{major: uint64(e.expires), id: e.id, entry: e})
	}

	for _, x := range s.indexes {
		if x.covers(e.id) {
			s.addTo(x, e)
		}
	}
	for _, r := range s.searches {
		if s.work += matchWork(&r.query, e); r.hasPassed(e) {
			r.add(e)
		}
	}
}

// unlink undoes link.
func (s *Space) unlink(e *entry) {
	s.frozen.save(e)
	e.unlinked = true
	s.entries.remove(item{id: e.id})
	s.bytes -= int64(len(e.data))
	s.work += visitWork
	if e.expires != 0 {
		s.expiries.remove(item{major: uint64(e.expires), id: e.id})
	}
	if len(s.reserved) > 0 {
		delete(s.reserved, e.id)
	}

	for _, x := range s.indexes {
		if !x.covers(e.id) {
			continue
		}
		s.work += indexWork(e)
		if it, ok := x.itemOf(e); ok {
			x.items.remove(it)
		}
	}
	for _, r := range s.searches {
		if s.work += matchWork(&r.query, e); r.hasPassed(e) {
			r.remove(e)
		}
	}
	if len(s.indexes) > 0 {
		s.ageIndexes(1)
	}
}

// ageIndexes adds to the cost of each index, and drops those that are not worth theirs. An index stays
// while a search goes through it.
func (s *Space) ageIndexes(cost int) {
	s.indexes = slices.DeleteFunc(s.indexes, func(x *index) bool {
		x.cost += cost
		return x.cost > 4*s.entries.len+4096 && !slices.ContainsFunc(s.searches, func(r *search) bool { return r.source == x })
	})
}

// byID returns a visible entry, or nil.
func (s *Space) byID(id uint64) (e *entry) {
	s.entries.ascend(item{id: id}, func(it *item) bool {
		if it.id == id {
			e = it.entry
		}
		return false
	})
	return e
}

// eachMatch calls visit for the matches of a query, in their order, until visit returns false. If among is
// not nil, it is an index of the only entries that can match.
//
// Unless Prepare has accepted the query, eachMatch may have to visit every entry.
func (s *Space) eachMatch(q *Query, among *index, visit func(*entry) bool) {
	if len(q.Only) > 0 {
		s.eachListed(q, func(e *entry) bool { return !q.accepts(e) || visit(e) })
		return
	}

	x := among
	if x == nil {
		if r := s.searchOf(q); r != nil {
			s.eachFound(r, visit)
			return
		}
		if x = s.indexFor(&q.Pattern); x != nil {
			s.build(x, math.MaxInt64)
		} else {
			s.noteScan(&q.Pattern)
		}
	}

	if x == nil && q.orderTerm() != nil {
		r := newSearch(q, nil)
		r.countsOnly = false
		s.eachFound(&r, visit)
		return
	}
	s.eachCandidate(q, x, q.start(), func(it *item) bool { return it.entry.unlinked || !q.accepts(it.entry) || visit(it.entry) })
}

// eachCandidate calls visit for the items of an index that may match a query, from a key and an ID on,
// until visit returns false. Without an index, the candidates are all entries by their IDs.
func (s *Space) eachCandidate(q *Query, x *index, from item, visit func(*item) bool) {
	list, end := &s.entries, ""
	if x != nil {
		list, from.major = &x.items, hashTerms(q.equalities())
		if order := q.orderTerm(); order != nil {
			end = order.To
		}
	}

	list.ascend(from, func(it *item) bool {
		if it.major != from.major || end != "" && it.key >= end {
			return false
		}
		s.work += matchWork(q, it.entry)
		return visit(it)
	})
}

// eachListed calls visit for the entries of q.Only, in the order of the pattern, until visit returns
// false.
func (s *Space) eachListed(q *Query, visit func(*entry) bool) {
	after := item{key: q.After.Key, id: q.After.ID}
	items := make([]item, 0, 8)
	for _, v := range q.Only {
		if e := s.byID(v.ID); e != nil && e.is(v) {
			items = append(items, item{key: q.OrderKey(e.data), id: e.id, entry: e})
		}
	}

	slices.SortFunc(items, compareItems)
	for _, it := range slices.Compact(items) {
		if after.before(&it) && !visit(it.entry) {
			return
		}
	}
}
