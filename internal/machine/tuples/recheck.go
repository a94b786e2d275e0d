package tuples

import (
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
)

// A query that waits, in the space or in a transaction, is asked again by the operations of other
// sessions. Nobody can prepare it then, and the space may have grown by millions of entries. So it is
// asked among the few entries that can match: its earlier matches, and the entries that have changed.

// candidatesOf returns an index that has all matches of a waiter, or nil if the whole space does as well.
func (s *Space) candidatesOf(w *listener, arrivals []arrival) *index {
	q := &w.query
	if s.entries.len <= minIndexed || len(q.Terms) == 0 || len(q.Only) > 0 {
		return nil
	}
	if q.Min > 1 {
		for _, a := range arrivals {
			w.matched = append(w.matched, a.entry.id)
		}
		return s.indexOfIDs(&q.Pattern, w.matched)
	}

	// The waiter had no match before. All waiters of its shape share one index of the fresh entries.
	for _, x := range s.freshIndexes {
		if x.serves(&q.Pattern) {
			return x
		}
	}
	x := newIndex(&q.Pattern)
	for _, e := range s.fresh {
		if !e.unlinked {
			s.addTo(x, e)
		}
	}
	s.freshIndexes = append(s.freshIndexes, x)
	return x
}

// noteMatches records the matches of a waiter that has too few. among is as for eachMatch.
func (s *Space) noteMatches(w *listener, among *index) {
	if w.matched = nil; w.query.Min > 1 {
		s.eachMatch(&w.query, among, func(e *entry) bool {
			w.matched = append(w.matched, e.id)
			return true
		})
	}
}

// indexOfIDs returns an index for a pattern, of the visible entries among some IDs. It reorders ids.
func (s *Space) indexOfIDs(p *Pattern, ids []uint64) *index {
	x := newIndex(p)
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if e := s.byID(id); e != nil {
			s.addTo(x, e)
		}
	}
	return x
}

// StillAnswers is Answers for a caller that knows that Answers held before the operations since out.Reset.
// Its time does not grow with the space.
func (s *Space) StillAnswers(out *Out, q *Query, n uint64, versions []byte) bool {
	// A new reservation touches no entry, so the matches of a Reserve may have changed unnoticed.
	if len(q.Only) > 0 || q.selectsAll() || q.Mode == Reserve && n > 0 {
		return s.Answers(q, n, versions)
	}

	var ids []uint64
	growth, asked := 0, newSearch(q, nil)
	for _, t := range out.touched {
		if asked.isMatch(t.entry) {
			ids, growth = append(ids, t.id), growth+t.growth
		}
	}
	if q.Mode == Count {
		return growth == 0
	}

	for r, i := binenc.NewReader(versions), uint64(0); i < n; i++ {
		ids = append(ids, r.Uvarint())
		r.Uvarint() // the revision
	}
	return s.findsVersions(q, s.indexOfIDs(&q.Pattern, ids), n, versions)
}
