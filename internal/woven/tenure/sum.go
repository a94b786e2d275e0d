package tenure

// This file decides when several processes may add to one word at once.

const (
	// firstPatience is the number of tenures with nothing but additions after which a word is summed.
	// With one, a word to which two processes have added once would be summed for all its readers.
	firstPatience = 2

	// maxSetbacks bounds how often the patience doubles.
	maxSetbacks = 5
)

// Rivals says what the processes want that wait for a word's token.
type Rivals struct {
	OnlyAdd bool // all of them want to make an addition whose result is unused
	Load    bool // one of them wants to load a word that is summed
}

// A Sum is what a process knows about the additions to one atomic word. An addition here is one whose
// result is unused, and a width is a word's size in bytes. The zero value is a word that is not summed.
//
// A token has one writer, or any number of processes share it. Those may load an ordinary word. To
// a summed word they may add instead, and a load needs the writer's right. Only the writer changes
// which of the two a word is, and tells all other processes.
//
//	sum.NoteAddition(width) // or NoteOther, for each use that the upper half sees
//	next := sum.EndTenure(rivals)
//	sum.Become(next)        // in the writer if next differs from Width, and then in all others
//
// A word is summed after it has passed between processes that did nothing but add. It becomes
// ordinary again when it passes between loads, which could have shared it. Each such setback doubles
// the evidence that is needed, so a word that is added to and loaded in turns stays ordinary.
type Sum struct {
	width     uint8 // 0 unless the word is summed
	isLasting bool  // it stays summed

	// The present tenure: from a grant, or the end of the last tenure, to a release.
	added uint8 // the width of its additions, or 0
	other bool  // it has had another use

	everOther bool  // some tenure has had another use
	calm      uint8 // the tenures in a row with nothing but additions, up to firstPatience
	evidence  uint8 // those in a row that were also ended by nothing but additions
	setbacks  uint8
}

// Width returns the width of a summed word, and 0 for an ordinary one.
func (s *Sum) Width() uint8 { return s.width }

// Become records the writer's decision: the word is summed with a width, or with 0 it is ordinary.
func (s *Sum) Become(width uint8) {
	if width == 0 && s.width != 0 {
		s.setbacks = min(s.setbacks+1, maxSetbacks)
	}
	s.width, s.evidence = width, 0
}

// Last records the writer's decision that a summed word never becomes ordinary again.
func (s *Sum) Last() { s.isLasting = true }

// IsLasting reports whether Last was called.
func (s *Sum) IsLasting() bool { return s.isLasting }

// NoteAddition records an addition.
func (s *Sum) NoteAddition(width uint8) {
	if s.added != 0 && s.added != width || s.width != 0 && s.width != width {
		s.NoteOther() // additions of different widths do not commute
	}
	s.added = width
}

// NoteOther records any other use.
func (s *Sum) NoteOther() { s.other, s.everOther = true, true }

// OnlyAdded returns the width of the additions if the present tenure has had no other use, and else 0.
func (s *Sum) OnlyAdded() uint8 {
	if s.other {
		return 0
	}
	return s.added
}

// AsksToShare reports whether a process without a right asks to share the token for an addition. One
// that is likely to load next asks for the writer's right at once, and so waits only once.
func (s *Sum) AsksToShare(width uint8) bool {
	return s.width == width && (!s.everOther || s.calm == firstPatience)
}

// EndTenure records a release, and returns the width that a writer is to give the word.
func (s *Sum) EndTenure(rivals Rivals) (width uint8) {
	added, other := s.added, s.other
	s.added, s.other = 0, false

	switch {
	case other:
		s.calm, s.evidence = 0, 0
		if rivals.Load && !s.isLasting {
			return 0
		}
		return s.width
	case added == 0:
		return s.width // the token was not used
	}

	s.calm = min(s.calm+1, firstPatience)
	if s.width != 0 || !rivals.OnlyAdd {
		s.evidence = 0
		return s.width
	}
	if s.evidence++; s.evidence < firstPatience<<s.setbacks {
		return 0
	}
	s.evidence = 0
	return added
}
