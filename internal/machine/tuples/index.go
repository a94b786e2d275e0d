package tuples

import "slices"

// MaxIndexes is how many indexes a space keeps. Patterns of further shapes visit every entry.
const MaxIndexes = 16

// minIndexed is the number of entries up to which no index is made.
const minIndexed = 16

// An index orders entries by the hash of some fields, and then by the key of another one.
//
// Indexes are not replicated state: a query has the same answer with and without one. The first query
// of a shape builds its index, and an index goes when keeping it has cost more than building it again.
type index struct {
	equal   shape
	order   Field
	ordered bool
	items   sorted
	cost    int // entries that were handled for its sake since its last query
}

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

// indexFor returns a list in which the matches of a pattern are adjacent and in their order.
func (s *Space) indexFor(p *Pattern) *sorted {
	for _, x := range s.indexes {
		if x.serves(p) {
			x.cost = 0
			return &x.items
		}
	}

	// The scan that follows is what the other indexes cost if there is no room for this one.
	if len(s.indexes) == MaxIndexes {
		s.ageIndexes(s.entries.len)
	}

	keep := s.entries.len > minIndexed && len(s.indexes) < MaxIndexes
	if !keep && p.orderTerm() == nil {
		return &s.entries
	}

	x := newIndex(p)
	var items []item
	if keep {
		items = make([]item, 0, s.entries.len)
	}
	s.entries.ascend(item{}, func(it *item) bool {
		if indexed, ok := x.itemOf(it.entry); ok && (keep || p.Matches(it.entry.data)) {
			items = append(items, indexed)
		}
		return true
	})

	slices.SortFunc(items, compareItems)
	for _, it := range items {
		x.items.add(it)
	}
	if keep {
		s.indexes = append(s.indexes, x)
	}
	return &x.items
}

// link makes an entry visible.
func (s *Space) link(e *entry) {
	s.entries.add(item{id: e.id, entry: e})
	s.bytes += int64(len(e.data))
	if e.expires != 0 {
		s.expiries.add(item{major: uint64(e.expires), id: e.id, entry: e})
	}

	for _, x := range s.indexes {
		if it, ok := x.itemOf(e); ok {
			x.items.add(it)
		}
	}
}

// unlink undoes link.
func (s *Space) unlink(e *entry) {
	e.unlinked = true
	s.entries.remove(item{id: e.id})
	s.bytes -= int64(len(e.data))
	if e.expires != 0 {
		s.expiries.remove(item{major: uint64(e.expires), id: e.id})
	}
	if len(s.reserved) > 0 {
		delete(s.reserved, e.id)
	}

	for _, x := range s.indexes {
		if it, ok := x.itemOf(e); ok {
			x.items.remove(it)
		}
	}
	if len(s.indexes) > 0 {
		s.ageIndexes(1)
	}
}

// ageIndexes adds to the cost of each index, and drops those that are not worth theirs.
func (s *Space) ageIndexes(cost int) {
	s.indexes = slices.DeleteFunc(s.indexes, func(x *index) bool {
		x.cost += cost
		return x.cost > 4*s.entries.len+4096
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

// eachMatch calls visit for the matches of a query, in their order, until visit returns false.
func (s *Space) eachMatch(q *Query, visit func(*entry) bool) {
	try := func(e *entry) bool {
		_, excepted := slices.BinarySearch(q.Except, e.id)
		return excepted || !q.Matches(e.data) || visit(e)
	}
	if len(q.Only) > 0 {
		s.eachListed(q, try)
		return
	}

	list, from, order := &s.entries, item{key: q.After.Key, id: q.After.ID + 1}, q.orderTerm()
	if equalities := q.equalities(); len(equalities) > 0 || order != nil {
		if list = s.indexFor(&q.Pattern); list != &s.entries {
			from.major = hashTerms(equalities)
		}
	}
	switch {
	case order == nil:
		from.key = ""
	case from.key < order.From:
		from.key, from.id = order.From, 0
	}

	list.ascend(from, func(it *item) bool {
		beyond := it.major != from.major || order != nil && order.To != "" && it.key >= order.To
		return !beyond && try(it.entry)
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
