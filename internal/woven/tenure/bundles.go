package tenure

// This file decides when the mutexes of one kind get one token for all, which is called a bundle.

const (
	// firstCall is the number of misses in one sweep after which a process calls for a bundle.
	firstCall = 8

	// A call asks each process for mutexesPerMiss mutexes for each miss so far. So a few random uses bundle little
	// of a huge table, and a sweep over all of it needs few calls.
	mutexesPerMiss = 512
	mostPerCall    = 1 << 18
)

// A Sweep is what one process has done with the mutexes of one kind. The zero value has used none.
type Sweep struct {
	lastWord uintptr
	usedAt   int64
	misses   int
}

// NoteEndOfUse records the end of a Lock or Unlock.
func (s *Sweep) NoteEndOfUse(word uintptr, now int64) { s.lastWord, s.usedAt = word, now }

// GoesOn reports whether a Lock that begins now follows closely on the use of another mutex of the kind.
func (s *Sweep) GoesOn(word uintptr, now int64) bool {
	return s.lastWord != 0 && word != s.lastWord && now-s.usedAt <= gapWithTokens
}

// NoteMiss records a Lock whose token is elsewhere. It returns how many mutexes to call for, which is mostly 0.
func (s *Sweep) NoteMiss(goesOn bool) (mutexes int) {
	if !goesOn {
		if !s.HasCalled() {
			s.misses = max(s.misses-1, 0) // on a busy machine a sweep has a few gaps
		}
		return 0
	}

	s.misses++
	if isDoubled := s.misses&(s.misses-1) == 0; s.HasCalled() && isDoubled {
		return min(s.misses*mutexesPerMiss, mostPerCall)
	}
	return 0
}

// HasCalled reports whether the process has called for a bundle.
func (s *Sweep) HasCalled() bool { return s.misses >= firstCall }

const (
	// One mutex in witnessEvery is a witness: all processes know which of them has locked it last.
	witnessEvery = 8

	// verdictEvery is the number of a bundle's arrivals from which a process judges it.
	verdictEvery = 16

	// quietGap is the time without a use after which a sweep counts as over.
	quietGap = 500_000
)

// IsWitness reports whether the mutex at an offset of an object is a witness.
func IsWitness(object, offset uint64) bool {
	const scatter = 0x9e3779b97f4a7c15
	return (object*scatter+offset)*scatter>>32%witnessEvery == 0
}

// A Bundle is what one process knows about the use of a bundle. The zero value has never had it.
//
// A bundle is right for mutexes that all processes use. If each process has its own, they would have needed no message,
// and now take turns. The witnesses tell the two cases apart.
type Bundle struct {
	arrivedAt, usedAt int64

	arrivals     int // since the last verdict
	own, foreign int // the witnesses that it has locked in that time, by who had locked them before
	isDissolved  bool
}

// NoteArrival records that the token has come from another process.
func (b *Bundle) NoteArrival(now int64) {
	b.arrivedAt = now
	b.arrivals++
	if b.arrivals < verdictEvery {
		return
	}

	// Single tokens would have moved about witnessEvery times for each foreign witness.
	if b.own >= b.arrivals && b.foreign*witnessEvery < b.arrivals {
		b.isDissolved = true
	}
	b.arrivals, b.own, b.foreign = 0, 0, 0
}

// NoteWitness records the Lock of a witness that some process has locked before.
func (b *Bundle) NoteWitness(wasOwn bool) {
	if wasOwn {
		b.own++
	} else {
		b.foreign++
	}
}

// IsDissolved reports whether the process takes the mutexes that it uses out of the bundle. That is final.
func (b *Bundle) IsDissolved() bool { return b.isDissolved }

// NoteUse records an operation on one of the mutexes.
func (b *Bundle) NoteUse(now int64) { b.usedAt = now }

// NoteEndOfSweep lets the token leave at once.
func (b *Bundle) NoteEndOfSweep() { b.usedAt = 0 }

// TurnEnds returns the time from which even a sweep has to give way to another process.
func (b *Bundle) TurnEnds() int64 { return b.arrivedAt + longestTurn }

// Stays is Process.Stays for a bundle, which stays for a whole sweep.
func (b *Bundle) Stays(now int64, allIdle bool) (end int64, stays bool) {
	end = min(b.usedAt+quietGap, b.TurnEnds())
	return end, now < end && !allIdle
}
