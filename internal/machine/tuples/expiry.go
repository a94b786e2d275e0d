package tuples

import "math"

// Due returns the time at which Tick has something to do, or 0 for never.
func (s *Space) Due() (due int64) {
	for _, first := range [...]*item{s.expiries.first(), s.claimEnds.first()} {
		if first != nil && (due == 0 || int64(first.major) < due) {
			due = int64(first.major)
		}
	}
	return due
}

// Tick removes all entries that have expired, and returns those whose claims have ended.
func (s *Space) Tick(out *Out, now int64) { s.Sweep(out, now, math.MaxInt) }

// sweptBytes is the size for which an entry counts once more in Sweep.
const sweptBytes = 512

// Sweep is Tick for about the given number of entries and as many claims, earliest first. The others
// are overdue: operations still find them, and Due is not after now.
//
// The amount depends only on the entries. Work would be more exact, but replicas have different indexes.
func (s *Space) Sweep(out *Out, now int64, most int) {
	for left := most; left > 0 && s.HasOverdue(now); {
		e := s.expiries.first().entry
		s.unlink(e)
		s.notify(out, Expired, e, nil, now)
		left -= 1 + len(e.data)/sweptBytes
	}

	for left := most; left > 0 && s.claimEnds.len > 0 && int64(s.claimEnds.first().major) <= now; {
		c := s.claims[s.claimEnds.first().id]
		s.giveBack(out, c, now)
		left -= 1 + len(c.entry.data)/sweptBytes
	}
}

// HasOverdue reports whether a visible entry has expired and is not swept yet.
func (s *Space) HasOverdue(now int64) bool {
	return s.expiries.len > 0 && int64(s.expiries.first().major) <= now
}

// IsOverdue reports whether an entry or its claim has expired and is not swept yet.
func (s *Space) IsOverdue(id uint64, now int64) bool {
	if c := s.claims[id]; c != nil {
		return c.end != 0 && c.end <= now
	}
	e := s.byID(id)
	return e != nil && e.isOverdue(now)
}

func (e *entry) isOverdue(now int64) bool { return e.expires != 0 && e.expires <= now }

// MayHandOverOverdue reports whether a new entry may have a waiter served with an overdue one. Only
// waiters for several entries can be: the others have no match among the entries that are there.
func (s *Space) MayHandOverOverdue(now int64) bool {
	return s.waiters.forSeveral > 0 && s.HasOverdue(now)
}
