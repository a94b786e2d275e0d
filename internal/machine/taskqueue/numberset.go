package taskqueue

import (
	"cmp"
	"math/bits"
	"slices"
)

// numberSet is a sorted set of numbers of which most have neighbours. It is a bitmap without its empty words.
type numberSet struct {
	words []numberWord // sorted by at
}

// numberWord has the members from 64*at on.
type numberWord struct {
	at   uint64
	bits uint64 // not zero
}

// findWord returns where the word of a number is or would be, and reports whether there is one.
func (s *numberSet) findWord(n uint64) (i int, found bool) {
	return slices.BinarySearchFunc(s.words, n/64, func(w numberWord, at uint64) int { return cmp.Compare(w.at, at) })
}

func (s *numberSet) add(n uint64) {
	i, found := s.findWord(n)
	if !found {
		s.words = slices.Insert(s.words, i, numberWord{at: n / 64})
	}
	s.words[i].bits |= 1 << (n % 64)
}

// remove removes a member.
func (s *numberSet) remove(n uint64) {
	i, _ := s.findWord(n)
	if s.words[i].bits &^= 1 << (n % 64); s.words[i].bits != 0 {
		return
	}

	// The oldest or the newest tasks end most often, so the words of the shorter side move.
	if i < (len(s.words)-1)/2 {
		copy(s.words[1:], s.words[:i])
		s.words = s.words[1:]
	} else {
		s.words = slices.Delete(s.words, i, i+1)
	}
}

// atLeast returns the lowest member that is not below n, and reports whether there is one.
func (s *numberSet) atLeast(n uint64) (member uint64, ok bool) {
	i, found := s.findWord(n)
	if found {
		if rest := s.words[i].bits >> (n % 64); rest != 0 {
			return n + uint64(bits.TrailingZeros64(rest)), true
		}
		i++
	}

	if i == len(s.words) {
		return 0, false
	}
	return 64*s.words[i].at + uint64(bits.TrailingZeros64(s.words[i].bits)), true
}

// atMost returns the highest member that is not above n, and reports whether there is one.
func (s *numberSet) atMost(n uint64) (member uint64, ok bool) {
	i, found := s.findWord(n)
	if found {
		if rest := s.words[i].bits << (63 - n%64); rest != 0 {
			return n - uint64(bits.LeadingZeros64(rest)), true
		}
	}

	if i == 0 {
		return 0, false
	}
	return 64*s.words[i-1].at + 63 - uint64(bits.LeadingZeros64(s.words[i-1].bits)), true
}
