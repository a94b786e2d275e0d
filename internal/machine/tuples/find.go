package tuples

import (
	"bytes"
	"math"

	"github.com/distgear/distgear/internal/machine"
)

// Truncated is in Aux of the answer to a query if further matches did not fit into MaxAnswer.
const Truncated = 1

// Find answers a query. With wait, it waits for q.Min matches behind the earlier waiters. It does
// not retain q itself, but its slices.
//
//   - OK, now or later: Num is the number of matches, and Val has their records unless they were
//     only counted. The revision of a claimed entry is the token of its claim. Aux may be Truncated.
//   - Granted instead of OK for the mode Receive.
//   - Refused with Aux machine.Empty: there are fewer than q.Min matches, and the caller does not wait.
//   - Invalid with Aux Truncated: q.Min matches do not fit into an answer. Nothing is changed.
func (s *Space) Find(out *Out, who machine.Who, q *Query, wait bool, now int64) {
	switch missing := s.answer(out, who, q, nil, now); {
	case missing == 0:
	case wait && who.Req != 0 && q.Mode != Reserve && q.Mode != Count:
		w := &listener{who: who, query: *q, missing: missing}
		s.waiters.add(w)
		s.noteMatches(w, nil)
	default:
		out.Add(machine.Effect[[]byte]{To: who, Code: machine.Refused, Aux: machine.Empty})
	}
}

// answer answers a query if it has enough matches. Otherwise it returns how many are missing. among is
// as for eachMatch.
func (s *Space) answer(out *Out, who machine.Who, q *Query, among *index, now int64) (missing int) {
	if q.Mode == Count {
		out.Emit(who, machine.OK, uint64(s.count(q)))
		return 0
	}

	found, truncated := s.collect(q, among)
	defer clear(found)
	answer := machine.Effect[[]byte]{To: who, Code: machine.OK, Num: uint64(len(found))}
	if truncated {
		answer.Aux = Truncated
	}

	switch {
	case len(found) < q.Min && truncated:
		out.Add(machine.Effect[[]byte]{To: who, Code: machine.Invalid, Aux: Truncated})
		return 0
	case len(found) < q.Min:
		return q.Min - len(found)
	}

	for i, e := range found {
		switch q.Mode {
		case Take:
			s.unlink(e)
		case Receive:
			s.unlink(e)
			s.addClaim(&claim{entry: e.successor(e.revision), session: who.Session, end: onItsWay})
			answer.Code = machine.Granted
		case Claim:
			found[i] = s.claim(e, who.Session, endOf(q.Lease, now))
		case Reserve:
			s.reserve(e.id, reservation{who.Session, q.Tx})
		default:
		}
	}
	answer.Val = out.records(now, found...)
	out.Add(answer)

	for _, e := range found {
		switch q.Mode {
		case Take, Receive:
			s.notify(out, Taken, e, nil, now)
		case Claim:
			s.notify(out, Claimed, e, nil, now)
		default:
		}
	}
	return 0
}

func (s *Space) count(q *Query) (n int) {
	if q.selectsAll() {
		return s.entries.len
	}
	if r := s.searchOf(q); r != nil {
		s.advance(r, math.MaxInt64)
		return r.found
	}
	s.eachMatch(q, nil, func(*entry) bool { n++; return true })
	return n
}

// collect returns the matches that answer a query. They are valid until the next call.
func (s *Space) collect(q *Query, among *index) (found []*entry, truncated bool) {
	found = s.found[:0]
	var stolen *entry
	size := 0

	s.eachMatch(q, among, func(e *entry) bool {
		if q.Mode == Reserve && s.isReserved(e.id) {
			if stolen == nil {
				stolen = e
			}
			return true
		}
		if size += maxRecordHead + len(e.data); size > MaxAnswer {
			truncated = true
			return false
		}
		found = append(found, e)
		return len(found) < q.Max
	})

	if len(found) == 0 && q.Steal && stolen != nil {
		found = append(found, stolen)
	}
	s.found = found
	return found, truncated
}

// Answers reports whether a query has n matches now and, unless it counts, whether they have the given
// versions. It changes nothing. A transaction checks by it that what it has read still holds.
func (s *Space) Answers(q *Query, n uint64, versions []byte) bool {
	if q.Mode == Count {
		return uint64(s.count(q)) == n
	}
	return s.findsVersions(q, nil, n, versions)
}

// findsVersions is Answers for a query that does not count. among is as for eachMatch.
func (s *Space) findsVersions(q *Query, among *index, n uint64, versions []byte) bool {
	found, truncated := s.collect(q, among)
	defer clear(found)
	var room [20]byte
	for _, e := range found {
		var same bool
		if versions, same = bytes.CutPrefix(versions, AppendVersion(room[:0], Version{e.id, e.revision})); !same {
			return false
		}
	}
	return !truncated && uint64(len(found)) == n
}

// A reservation says that a transaction means to take an entry. It binds only other queries of the mode
// Reserve, so that transactions which take from one space do not all choose the same entry.
type reservation struct {
	session machine.Session
	tx      uint64
}

func (s *Space) isReserved(id uint64) bool {
	_, ok := s.reserved[id]
	return ok
}

func (s *Space) reserve(id uint64, r reservation) {
	if s.reserved == nil {
		s.reserved = map[uint64]reservation{}
	}
	if !s.isReserved(id) {
		s.reserved[id] = r
	}
}

// Unreserve ends the reservations of a transaction. It has no effects.
func (s *Space) Unreserve(out *Out, session machine.Session, tx uint64) {
	s.unreserve(out, func(r reservation) bool { return r == reservation{session, tx} })
}

func (s *Space) unreserve(out *Out, ends func(reservation) bool) {
	for id, r := range s.reserved {
		if !ends(r) {
			continue
		}
		delete(s.reserved, id)
		if e := s.byID(id); e != nil {
			out.touched = append(out.touched, touch{e, 0})
		}
	}
}
