package together

// This file decides when a goroutine asks for all tokens of one kind.
//
// A range over a map has a random order, so a batch that is only a part of the tokens would save few misses: the next
// session is most likely outside it. A goroutine therefore pays for single tokens until it has missed a fair share of those
// that its copy lacks, and then asks for all. Twelve sessions among a million move nothing but themselves. A range over a
// large map need not pay first, because the map's length says how many uses will come.

const (
	// leastMisses is the number of misses of one kind that must precede a pass.
	leastMisses = 8

	// boldest is the number of tokens that a pass may ask for, for each use before it. Each setback leaves a quarter.
	boldest      = 64
	mostSetbacks = 3

	// mostKinds bounds the sweeps of one trail.
	mostKinds = 16
)

// A Kind is a place in the objects of one type, and what its tokens are needed for. The package only compares kinds.
type Kind struct {
	Type, Offset uintptr
	Writes       bool
}

// Kin is the tokens of one kind in all objects that the copy holds. They have ascending positions, with gaps, and
// those of an object that arrives come last.
type Kin interface {
	// End returns the position behind the last.
	End() uint64

	// Lacking estimates how many of them the copy lacks. That takes as long as a small batch of guesses.
	Lacking() uint64

	// Guess asks for at most so many of those that the copy lacks from a position on. It returns the position at which
	// it has stopped, and the number of its guesses.
	Guess(from uint64, most int) (next uint64, guesses int)

	// Habit returns the record of the code that the goroutine is running.
	Habit() *Habit
}

// A Habit records whether the passes of one piece of code were of use. A request for twenty keys begins just like a
// sweep, and only that tells them apart. The zero value has made no pass.
type Habit struct {
	guessed, used uint64 // in the latest pass, and in those of the same sweep that have paid
	setbacks      uint8  // the passes in a row before that which were wasted
}

// wastedPasses includes the latest pass, as far as it has come.
func (h *Habit) wastedPasses() uint8 {
	if 4*h.used >= h.guessed {
		return 0
	}
	return min(h.setbacks+1, mostSetbacks)
}

// A Sweep is what a trail has done with one kind of token. A *pass* asks for all of them, one batch at each miss.
type Sweep struct {
	kind     Kind
	lastWord uintptr
	misses   int    // since the beginning of the pass, or of the sweep
	uses     uint64 // likewise, with those that the pass has guessed
	expected uint64 // see Trail.Expect

	lacking     uint64
	estimatedAt int // the misses when lacking was estimated, or 0

	habit     *Habit // of the pass; nil before the first
	next, end uint64 // the positions that the pass has yet to look at
}

// SweepOf returns the trail's record of a kind. The result is valid until the next call.
func (t *Trail) SweepOf(kind Kind) *Sweep {
	idlest := 0
	for i := range t.sweeps {
		if t.sweeps[i].kind == kind {
			t.sweeps[i].expected = t.expected
			return &t.sweeps[i]
		}
		if t.sweeps[i].uses < t.sweeps[idlest].uses {
			idlest = i
		}
	}

	if len(t.sweeps) < mostKinds {
		idlest, t.sweeps = len(t.sweeps), append(t.sweeps, Sweep{})
	}
	t.sweeps[idlest] = Sweep{kind: kind, expected: t.expected}
	return &t.sweeps[idlest]
}

// NoteHit records the use of a token that the pass has guessed.
func (s *Sweep) NoteHit() {
	if s.habit != nil {
		s.uses++
		s.habit.used++
	}
}

// NoteMiss records the need for a token that was not guessed, and may make guesses. It leaves kin alone until the
// goroutine has missed several tokens.
func (s *Sweep) NoteMiss(word uintptr, kin Kin) {
	if word == s.lastWord {
		return // one lock that goes back and forth is no sweep
	}
	s.lastWord = word
	s.misses++
	s.uses++
	if s.habit == nil && s.misses < leastMisses {
		return
	}

	end := kin.End()
	switch {
	case s.next < s.end:
	case s.habit != nil && s.next < end && 2*s.habit.used >= s.habit.guessed && end-s.next <= boldest*s.uses:
		s.end = end // objects have arrived since, as they do during the first range over a lazy map
	case s.misses < leastMisses || !s.beginPass(kin):
		return
	}

	next, guesses := kin.Guess(s.next, AtOnce)
	s.next = next
	s.habit.guessed += uint64(guesses)
}

// beginPass reports whether the uses so far justify a pass, and if so begins it.
func (s *Sweep) beginPass(kin Kin) bool {
	if s.misses >= 2*s.estimatedAt {
		s.lacking, s.estimatedAt = kin.Lacking(), s.misses
	}

	// Code that has wasted a pass may leave its range early, or lock only a few of the entries.
	habit, uses := kin.Habit(), s.uses
	setbacks := habit.wastedPasses()
	if setbacks == 0 {
		uses = max(uses, s.expected)
	}
	if uses*max(uint64(boldest)>>(2*setbacks), 2) < s.lacking {
		return false
	}

	// A further pass fetches what others have taken back meanwhile, of which the sweep has had much. Alone it would
	// count as wasted.
	if habit.setbacks = setbacks; s.habit != habit || setbacks > 0 {
		habit.guessed, habit.used = 0, 0
	}
	s.misses, s.uses, s.estimatedAt = 0, 0, 0
	s.habit, s.next, s.end = habit, 0, kin.End()
	return true
}
