package placement

// This file decides which running goroutines move to a member that has joined. A goroutine can move only at a
// synchronisation, so its site runs up a debt, and pays that goroutine by goroutine.

import "github.com/distgear/distgear/internal/woven/pacer"

const (
	// balanceEvery is the least time between two looks for running goroutines that newcomers could have.
	balanceEvery = 200 * millisecond

	// mostAttempts is how many synchronisations of a site's goroutines may pass without a move until a debt is void.
	mostAttempts = 256

	// A goroutine with fewer checkpoints than poolCheckpoints is hardly the worker of a pool.
	poolCheckpoints = 3
)

// vainSearchShare paces the searches behind running goroutines that then have to stay.
var vainSearchShare = pacer.Share{Parts: 64}

// A Balancer says when to offer running goroutines, and to which members. Only newcomers get any: another member
// that is idle between two tasks counts as idle too, and workers would go back and forth. Its zero value is ready
// to use.
type Balancer struct {
	newcomers []uint32 // the members that have joined the running program, and have got no goroutine yet
	lookAt    int64
}

// NoteNewcomer records a member that has joined the running program.
func (b *Balancer) NoteNewcomer(member uint32) { b.newcomers = append(b.newcomers, member) }

// Forget ends a member's time as a newcomer, because it has work or is gone.
func (b *Balancer) Forget(member uint32) {
	kept := b.newcomers[:0]
	for _, each := range b.newcomers {
		if each != member {
			kept = append(kept, each)
		}
	}
	b.newcomers = kept
}

// Newcomers returns them in the order of their arrival. The list is valid until the next Forget.
func (b *Balancer) Newcomers() []uint32 { return b.newcomers }

// LookSoon makes the next look due at once, for a member that has become ready.
func (b *Balancer) LookSoon() { b.lookAt = 0 }

// BeginsLook reports whether to offer goroutines now.
func (b *Balancer) BeginsLook(now int64) bool {
	if now < b.lookAt {
		return false
	}
	b.lookAt = now + balanceEvery
	return true
}

// NoteVainSearch delays the next look after a search that has taken some time, and has let no goroutine move.
func (b *Balancer) NoteVainSearch(now, time int64) {
	b.lookAt = max(b.lookAt, now+vainSearchShare.Gap(time))
}

// A goroutineDebt is the number of a site's running goroutines that an idle member is to get.
type goroutineDebt struct {
	to                   uint32
	goroutines, attempts int
}

// Offer replaces what a site owes a member by what the site can spare for the member's idle processors.
func (pl *Placer) Offer(p Process, s *Site, member uint32, processors int) {
	s.keepDebts(func(d goroutineDebt) bool { return d.to != member })
	if n := pl.surplus(p, s, processors); n > 0 {
		s.owed = append(s.owed, goroutineDebt{to: member, goroutines: n})
	}
}

// OwesGoroutines reports whether Creditor may name a member.
func (s *Site) OwesGoroutines() bool { return len(s.owed) > 0 }

// MayPayWith reports whether a member is to ask for the Creditor of a goroutine that has taken so many checkpoints.
func (s *Site) MayPayWith(checkpoints int) bool {
	return s.OwesGoroutines() && checkpoints >= poolCheckpoints
}

// Creditor counts an attempt to move, and returns the member that is to get a goroutine of the site now, or 0.
func (pl *Placer) Creditor(p Process, s *Site) uint32 {
	s.keepDebts(func(d goroutineDebt) bool {
		return d.goroutines > 0 && d.attempts < mostAttempts && s.Live > p.Processors() && !s.AtHome
	})

	// Other processes may have been quicker, so the member need not be idle any more.
	for i := range s.owed {
		d := &s.owed[i]
		d.attempts++
		if pl.IdleProcessorsOf(d.to) > 0 {
			return d.to
		}
	}
	return 0
}

// Pay records that a goroutine of the site moves to a member, which thereby has work.
func (pl *Placer) Pay(s *Site, member uint32) {
	for i := range s.owed {
		if d := &s.owed[i]; d.to == member {
			d.goroutines, d.attempts = d.goroutines-1, 0
		}
	}
	pl.NoteIdle(member, 0)
}

// CancelDebts is for a site whose goroutines cannot move.
func (s *Site) CancelDebts() { s.owed = nil }

func (s *Site) keepDebts(keep func(goroutineDebt) bool) {
	kept := s.owed[:0]
	for _, d := range s.owed {
		if keep(d) {
			kept = append(kept, d)
		}
	}
	s.owed = kept
}
