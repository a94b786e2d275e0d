package tenure

import (
	"math/rand/v2"
	"testing"
)

var (
	adders  = Rivals{OnlyAdd: true}
	loaders = Rivals{Load: true}
)

// tenuresUntilSummed lets a writer do nothing but add until it decides to sum the word.
func tenuresUntilSummed(t *testing.T, s *Sum) int {
	t.Helper()
	for n := 1; n < 1000; n++ {
		s.NoteAddition(8)
		if width := s.EndTenure(adders); width != 0 {
			s.Become(width)
			return n
		}
	}
	t.Fatal("the word is never summed")
	return 0
}

func TestSum_EachSetbackDoublesThePatience(t *testing.T) {
	var s Sum
	for _, want := range []int{2, 4, 8, 16, 32, 64, 64} {
		if got := tenuresUntilSummed(t, &s); got != want || s.Width() != 8 {
			t.Fatalf("summed with width %d after %d tenures, want 8 after %d", s.Width(), got, want)
		}

		s.NoteOther()
		if width := s.EndTenure(loaders); width != 0 {
			t.Fatal("the word stays summed although it passes between loads")
		}
		s.Become(0)
	}
}

func TestSum_OneLoaderLeavesItSummed(t *testing.T) {
	var adder, loader Sum
	tenuresUntilSummed(t, &adder)
	loader.Become(8)

	adder.NoteAddition(8)
	loader.NoteOther()
	if adder.EndTenure(loaders) != 8 || loader.EndTenure(Rivals{}) != 8 {
		t.Fatal("the word has become ordinary")
	}
}

func TestSum_AProcessThatAlsoLoadsAsksToWrite(t *testing.T) {
	var s Sum
	s.Become(4)
	if !s.AsksToShare(4) || s.AsksToShare(8) {
		t.Fatal("a new process must share the token for additions of the word's width only")
	}

	s.NoteOther()
	s.EndTenure(Rivals{})
	for range firstPatience {
		if s.AsksToShare(4) {
			t.Fatal("it shares the token although it has just loaded")
		}
		s.NoteAddition(4)
		s.EndTenure(Rivals{})
	}
	if !s.AsksToShare(4) {
		t.Fatal("it has stopped loading, and does not share the token")
	}
}

// A word is summed only after two tenures in a row with additions of one width, ended by adders.
func TestSum_AnyOtherUseKeepsItOrdinary(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var s Sum
		for pure := 0; pure < firstPatience; {
			rivals := adders
			s.NoteAddition(8)
			pure++

			switch random.IntN(5) {
			case 0:
				s.NoteOther()
				pure = 0
			case 1:
				s.NoteAddition(4)
				pure = 0
			case 2:
				rivals, pure = Rivals{}, 0
			}

			if summed := s.EndTenure(rivals) != 0; summed != (pure == firstPatience) {
				t.Fatalf("seed %d: summed is %v after %d pure tenures", seed, summed, pure)
			}
		}
	}
}
