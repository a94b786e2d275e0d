package placement

// This file places goroutines that have begun: those of a member that is gone, and those for a vacant process.

// Resume starts a goroutine that has begun in another process. It cannot wait, because it may hold a lock.
// It becomes a probe, because its siblings may have done other work when they were measured.
func (pl *Placer) Resume(p Process, s *Site, g Goroutine) {
	s.watched = 0
	s.start(p, g)
}

// NoteDisplaced records a goroutine that is here only because its member is gone. One goroutine of the site may then leave
// although its probes use many locks or files. An inspection has cleared those before, and needs a
// goroutine that has not begun.
func (s *Site) NoteDisplaced() { s.displaced++ }

// movable returns how many running goroutines the verdict lets go.
func (s *Site) movable() int {
	switch {
	case s.Spread || !s.verdict.Stays():
		return s.Live
	case s.verdict == Locking || s.verdict == Calling:
		return s.displaced
	}
	return 0
}

// NoteRecall keeps running goroutines from leaving again, for as long as the program has placed goroutines so far.
// So a program that runs n times as long makes only log n further attempts.
func (pl *Placer) NoteRecall(now int64) { pl.movesFrom = now + (now - pl.firstAt) }

// Refuge chooses one of some members, which must not be none, for a goroutine that has lost its own. An idle
// member gets one for each of its processors, and then all take turns.
func (pl *Placer) Refuge(members []uint32) uint32 {
	for _, idle := range pl.idle {
		for _, member := range members {
			if member == idle.number {
				pl.NoteIdle(member, idle.processors-1)
				return member
			}
		}
	}
	pl.refuges++
	return members[pl.refuges%len(members)]
}

// IdleProcessorsOf returns the processors of a process that asks for goroutines, or 0.
func (pl *Placer) IdleProcessorsOf(process uint32) int {
	for _, idle := range pl.idle {
		if idle.number == process {
			return idle.processors
		}
	}
	return 0
}

// surplus returns how many running goroutines of a site are to move to a process with some idle processors. All
// vacant processes together have so many.
func (pl *Placer) surplus(p Process, s *Site, processors, vacant int) int {
	own := p.Processors()
	if s.Live <= own || s.AtHome || processors == 0 || len(s.waiting) >= vacant {
		return 0 // a goroutine that has not begun travels more cheaply
	}
	if !s.Spread {
		budget := pl.BudgetOfMove(p, s)
		if pl.Resting || p.Now() < pl.movesFrom || budget == 0 || budget < max(s.lacking, s.lackingToMove) {
			return 0
		}
	}
	return min(s.Live-own, s.movable(), max(s.Live*processors/(own+vacant), 1))
}

// BudgetOfMove returns what it may cost to share all that a running goroutine leads to.
func (pl *Placer) BudgetOfMove(p Process, s *Site) int64 {
	if s.Spread {
		return Unlimited
	}

	// The goroutine is likely to go on for as long as it has run, or as its siblings did. The site's past work says
	// nothing about that.
	live := s.judge()
	return min(pl.budget(s, live, 1, p.Now()), max(live.worked, s.typical)/pastShare)
}

// BookMove enters an attempt to move a running goroutine, which had a budget.
func (pl *Placer) BookMove(s *Site, shipped Shipment, budget int64) {
	pl.ForeseeCost(s, shipped.Cost)
	s.largest = max(s.largest, shipped.Cost)
	s.lackingToMove = shipped.budgetOfNextAttempt(budget)
}
