package tuples

import (
	"math"
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// Slice is how much Work the owner of a space should spend at once: a few milliseconds.
const Slice = 2_000_000

// The Work for an entry, beside that for its bytes.
const (
	visitWork = 100
	sortWork  = 1000
)

func indexWork(e *entry) int64 { return sortWork + int64(len(e.data)) }

func matchWork(q *Query, e *entry) int64 { return visitWork + int64(len(q.Terms)*len(e.data)) }

// Work returns how much the space has done so far, in units of roughly a nanosecond. It differs between
// replicas.
func (s *Space) Work() int64 { return s.work }

// IsSmall reports whether any query takes about a Slice at most.
func (s *Space) IsSmall() bool { return int64(s.entries.len)*sortWork+s.bytes <= Slice }

// A search has the matches of one query among the candidates that it has visited so far. The space
// keeps them up to date, so the search can go on after any change, and the query is answered as if all
// candidates were visited at that moment.
type search struct {
	owner  machine.Session
	query  Query
	source *index // has the candidates; nil: they are all entries
	next   item   // the key and the ID of the first candidate that is not visited
	done   bool   // all are visited

	matches    sorted // by key and ID; empty if countsOnly
	countsOnly bool
	found      int
	bytes      int // of the records of the matches
}

func newSearch(q *Query, source *index) search {
	r := search{query: *q, source: source, countsOnly: q.Mode == Count}
	if r.findsInOrder() {
		r.next = q.start()
	}
	return r
}

// findsInOrder reports whether the candidates come in the order of the matches.
func (r *search) findsInOrder() bool { return r.source != nil || r.query.orderTerm() == nil }

func (r *search) itemOf(e *entry) item {
	return item{key: r.query.OrderKey(e.data), id: e.id, entry: e}
}

// isMatch reports whether an entry is one of the matches that the query asks for.
func (r *search) isMatch(e *entry) bool {
	if !r.query.accepts(e) {
		return false
	}
	if r.query.After == (Position{}) {
		return true
	}
	it, start := r.itemOf(e), r.query.start()
	return !it.before(&start)
}

// hasPassed reports whether an entry is a match among the candidates that were visited.
func (r *search) hasPassed(e *entry) bool {
	if !r.isMatch(e) {
		return false
	}
	place := item{id: e.id}
	if r.source != nil {
		place = r.itemOf(e)
	}
	return r.done || place.before(&r.next)
}

func (r *search) add(e *entry) {
	r.found, r.bytes = r.found+1, r.bytes+maxRecordHead+len(e.data)
	if !r.countsOnly {
		r.matches.add(r.itemOf(e))
	}
}

func (r *search) remove(e *entry) {
	r.found, r.bytes = r.found-1, r.bytes-maxRecordHead-len(e.data)
	if !r.countsOnly {
		r.matches.remove(r.itemOf(e))
	}
}

// hasEnough reports whether the candidates that a search has not visited cannot change the answer.
func (s *Space) hasEnough(r *search) bool {
	switch q := &r.query; {
	case r.done:
		return true
	case q.Mode == Count || !r.findsInOrder():
		return false
	case q.Mode == Reserve:
		return r.found >= q.Max+len(s.reserved)
	default:
		return r.found >= q.Max || r.bytes > MaxAnswer
	}
}

// advance visits candidates until a search has enough, or Work reaches the limit.
func (s *Space) advance(r *search, limit int64) { s.advanceUntil(r, limit, 0) }

// advanceUntil is advance, but also stops before a match that is overdue at now.
func (s *Space) advanceUntil(r *search, limit, now int64) {
	if s.hasEnough(r) {
		return
	}

	stopped, first := false, true
	s.eachCandidate(&r.query, r.source, r.next, func(it *item) bool {
		stopped = !first && s.work >= limit || s.hasEnough(r) // at least one step, however large the entry is
		isMatch := !stopped && r.isMatch(it.entry)
		if stopped = stopped || isMatch && it.entry.isOverdue(now); stopped {
			r.next = item{key: it.key, id: it.id}
			return false
		}

		if first = false; isMatch {
			r.add(it.entry)
			if !r.countsOnly {
				s.work += sortWork
			}
		}
		return true
	})
	r.done = !stopped
}

// eachFound is eachMatch for the query of a search.
func (s *Space) eachFound(r *search, visit func(*entry) bool) {
	// After this, visit stops within the matches that are found, or they are all.
	s.advance(r, math.MaxInt64)
	r.matches.ascend(item{}, func(it *item) bool { return visit(it.entry) })
}

// searchOf returns the search for a query, or nil.
func (s *Space) searchOf(q *Query) *search {
	for _, r := range s.searches {
		p := &r.query
		if p.Mode == q.Mode && p.Max == q.Max && p.After == q.After && slices.Equal(p.Terms, q.Terms) && slices.Equal(p.Except, q.Except) && len(q.Only) == 0 {
			return r
		}
	}
	return nil
}

// Prepare works on a query until Work has grown by about the given amount, and reports whether the query is
// ready: whether Find and Answers would now visit few entries, and none that is overdue. It has no effects.
// The caller repeats it, with any operations in between, until the query is ready.
//
// Prepare may keep a search for the owner, and retains the slices of q then. The caller must end that
// with Forget.
func (s *Space) Prepare(owner machine.Session, q *Query, work, now int64) (ready bool) {
	overdue := s.HasOverdue(now)
	switch {
	case len(q.Only) > 0:
		return !overdue || !slices.ContainsFunc(q.Only, func(v Version) bool { return s.IsOverdue(v.ID, now) })
	case q.selectsAll() && (q.Mode == Count || !overdue):
		return !overdue
	}

	limit := s.work + work
	r := s.searchOf(q)
	if r == nil {
		x := s.indexFor(&q.Pattern)
		if x != nil {
			if s.build(x, limit); !x.isComplete() {
				return false
			}
		}

		// Most queries need no search that is kept. A short trial finds that out.
		trial := newSearch(q, x)
		trial.countsOnly = true
		if s.advanceUntil(&trial, s.work+work/8, now); s.hasEnough(&trial) || overdue {
			return s.hasEnough(&trial)
		}

		kept := newSearch(q, x)
		r, kept.owner = &kept, owner
		s.searches = append(s.searches, r)
		if x == nil {
			s.noteScan(&q.Pattern)
		}
	}

	s.advance(r, limit)
	return s.hasEnough(r) && !overdue // a match may have expired since the search has passed it
}

// Forget drops the searches that Prepare has kept for an owner.
func (s *Space) Forget(owner machine.Session) {
	s.searches = slices.DeleteFunc(s.searches, func(r *search) bool { return r.owner == owner })
}
