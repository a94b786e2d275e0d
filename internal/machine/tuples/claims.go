package tuples

import (
	"cmp"
	"math"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine"
)

// A claim is an entry that is hidden while a session works on it. The Version of the entry names the
// claim: its revision is new with each one.
type claim struct {
	entry   *entry
	session machine.Session
	end     int64 // ms; 0: with the session
}

// onItsWay is the end of a claim that stands for a take until its taker has received the entry. To all others
// the entry is gone.
const onItsWay = math.MaxInt64

func (c *claim) hasLease() bool { return c.end != 0 && c.end != onItsWay }

func (c *claim) endItem() item { return item{major: uint64(c.end), id: c.entry.id} }

// claim hides a visible entry, and returns it as it is claimed.
func (s *Space) claim(e *entry, session machine.Session, end int64) *entry {
	s.unlink(e)
	e = e.successor(s.nextRevision())
	e.attempts++
	s.addClaim(&claim{e, session, end})
	return e
}

func (s *Space) addClaim(c *claim) {
	if s.claims == nil {
		s.claims = map[uint64]*claim{}
	}
	s.claims[c.entry.id] = c
	if c.hasLease() {
		s.claimEnds.add(c.endItem())
	}
}

func (s *Space) removeClaim(c *claim) {
	delete(s.claims, c.entry.id)
	if c.hasLease() {
		s.claimEnds.remove(c.endItem())
	}
}

// giveBack ends a claim. Its entry is visible at its old place, unless it has expired meanwhile.
func (s *Space) giveBack(out *Out, c *claim, now int64) {
	s.removeClaim(c)
	if c.entry.isOverdue(now) {
		s.notify(out, Expired, c.entry, nil, now)
		return
	}
	s.add(out, c.entry.successor(s.nextRevision()), Returned, now)
}

// claimsInOrder returns the claims that are wanted, by ID.
func (s *Space) claimsInOrder(wanted func(*claim) bool) (claims []*claim) {
	for _, c := range s.claims {
		if wanted(c) {
			claims = append(claims, c)
		}
	}
	slices.SortFunc(claims, func(a, b *claim) int { return cmp.Compare(a.entry.id, b.entry.id) })
	return claims
}

// Holds reports whether a session holds a claim.
func (s *Space) Holds(session machine.Session, v Version) bool {
	c := s.claims[v.ID]
	return c != nil && c.session == session && c.entry.revision == v.Revision
}

// held answers an operation on a claim with OK and returns the claim, or with Stale if the caller
// does not hold it.
func (s *Space) held(out *Out, who machine.Who, v Version) *claim {
	if !s.Holds(who.Session, v) {
		out.Emit(who, machine.Stale, 0)
		return nil
	}
	out.Emit(who, machine.OK, 0)
	return s.claims[v.ID]
}

// Confirm removes a claimed entry. It answers OK, or Stale if the caller does not hold the claim.
func (s *Space) Confirm(out *Out, who machine.Who, v Version, now int64) {
	if c := s.held(out, who, v); c != nil {
		s.removeClaim(c)
		s.notify(out, Taken, c.entry, nil, now)
	}
}

// Received removes the entries that a query of the mode Receive was granted, given as a list of versions, and
// answers OK. Watchers were notified at the grant.
func (s *Space) Received(out *Out, who machine.Who, versions []byte) {
	for r := binenc.NewReader(versions); len(r.Rest()) > 0; {
		if v := (Version{ID: r.Uvarint(), Revision: r.Uvarint()}); s.Holds(who.Session, v) {
			s.removeClaim(s.claims[v.ID])
		}
	}
	out.Emit(who, machine.OK, 0)
}

// Release gives a claimed entry back. It answers like Confirm.
func (s *Space) Release(out *Out, who machine.Who, v Version, now int64) {
	if c := s.held(out, who, v); c != nil {
		s.giveBack(out, c, now)
	}
}

// Extend has a claim end lease ms from now, or with its session if lease is 0. It answers like Confirm.
func (s *Space) Extend(out *Out, who machine.Who, v Version, lease, now int64) {
	if c := s.held(out, who, v); c != nil {
		s.removeClaim(c)
		c.end = endOf(lease, now)
		s.addClaim(c)
	}
}
