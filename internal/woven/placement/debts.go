package placement

// This file decides which running goroutines move to a process that is vacant. A goroutine can move only at a
// synchronisation, so its site runs up a debt, and pays that goroutine by goroutine.

import "github.com/distgear/distgear/internal/woven/pacer"

const (
	// balanceEvery is the least time between two looks for running goroutines that vacant processes could have.
	balanceEvery = 200 * millisecond

	// mostAttempts is how many synchronisations of a site's goroutines may pass without a move until a debt is void.
	mostAttempts = 256

	// A goroutine with fewer checkpoints than poolCheckpoints is hardly the worker of a pool.
	poolCheckpoints = 3
)

// vainSearchShare paces the searches behind running goroutines that then have to stay.
var vainSearchShare = pacer.Share{Parts: 64}

// A Balancer says when to offer running goroutines, and to which processes. Only vacant ones get any: a process
// that waits between two tasks asks for goroutines too, and workers would go back and forth. Its zero value is ready
// to use.
type Balancer struct {
	vacant    []uint32 // the processes that have just joined or have said so, and have got no goroutine since
	newcomers []uint32 // those of them that have got none since they joined
	lookAt    int64

	// wasBusy is the verdict on this process in its last window. The present one began at idleSince, with idleTime.
	wasBusy             bool
	idleSince, idleTime int64
}

// NoteJoined records a process that has joined.
func (b *Balancer) NoteJoined(process uint32) {
	b.NoteVacancy(process)
	b.newcomers = append(b.newcomers, process)
}

// NoteVacancy records a process whose Vacancy has begun.
func (b *Balancer) NoteVacancy(process uint32) {
	b.vacant = append(withoutProcess(b.vacant, process), process)
}

// Forget ends the vacancy of a process, because it has work or is gone.
func (b *Balancer) Forget(process uint32) {
	b.vacant, b.newcomers = withoutProcess(b.vacant, process), withoutProcess(b.newcomers, process)
}

func withoutProcess(list []uint32, process uint32) []uint32 {
	kept := list[:0]
	for _, each := range list {
		if each != process {
			kept = append(kept, each)
		}
	}
	return kept
}

// NoteIdleTime records the sum of this process's idle times so far, at each look.
func (b *Balancer) NoteIdleTime(now, idleTime int64) {
	window := now - b.idleSince
	if b.idleSince != 0 && window < vacancyWindow {
		return
	}
	b.wasBusy = b.idleSince != 0 && 4*(idleTime-b.idleTime) < window
	b.idleSince, b.idleTime = now, idleTime
}

// TakersOfSpread returns the vacant processes that may get running goroutines of a spread site. Unless this process has
// been busy for a while, those goroutines mostly wait. The others then look vacant although they have such goroutines
// too, and all would pass them around for ever. So only newcomers get them. The list is valid until the next change.
func (b *Balancer) TakersOfSpread() []uint32 {
	if b.wasBusy {
		return b.vacant
	}
	return b.newcomers
}

// ForgetAll is for the end of a rest, in which the members were idle on purpose.
func (b *Balancer) ForgetAll() { b.vacant, b.newcomers = nil, nil }

// Vacant returns the vacant processes, the longest first. The list is valid until the next change.
func (b *Balancer) Vacant() []uint32 { return b.vacant }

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

// Offer replaces what a site owes by what it can spare for the idle processors of the vacant processes.
func (pl *Placer) Offer(p Process, s *Site, vacant []uint32) {
	all := 0
	for _, process := range vacant {
		all += pl.IdleProcessorsOf(process)
	}

	for _, process := range vacant {
		s.keepDebts(func(d goroutineDebt) bool { return d.to != process })
		if n := pl.surplus(p, s, pl.IdleProcessorsOf(process), all); n > 0 {
			s.owed = append(s.owed, goroutineDebt{to: process, goroutines: n})
		}
	}
}

// OwesGoroutines reports whether Creditor may name a member.
func (s *Site) OwesGoroutines() bool { return len(s.owed) > 0 }

// MayPayWith reports whether a member is to ask for the Creditor of a goroutine that has taken so many checkpoints.
// After a loss the first one will do, or the successor would stay idle for several tasks.
func (s *Site) MayPayWith(checkpoints int) bool {
	return s.OwesGoroutines() && (checkpoints >= poolCheckpoints || s.displaced > 0)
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
	s.travels, s.lackingToMove = true, 0
	s.displaced = max(s.displaced-1, 0)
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
