package masks

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"unsafe"

	"github.com/distgear/distgear/internal/test/testkit"
)

func bytesOf(words []uint64) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(words))), 8*len(words))
}

func randomWords(random *rand.Rand, n int) []uint64 {
	words := make([]uint64, n)
	for i := range words {
		words[i] = random.Uint64()
	}
	return words
}

// The model compares number by number. Store goes to memory with other content, as if another process
// had changed all that is not in the mask.
func TestMask_AgreesWithAModel(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 5000 {
		count, unit, density := 1+random.IntN(Words), 1<<random.IntN(4), random.Float64()*random.Float64()*1.5
		twin, elsewhere := randomWords(random, count), randomWords(random, count)
		now := slices.Clone(twin)
		for i := range bytesOf(now) {
			if random.Float64() < density {
				bytesOf(now)[i] ^= 1 << random.IntN(8)
			}
		}

		var runs [][2]int
		want, changed := slices.Clone(elsewhere), 0
		for at := 0; at < 8*count; at += unit {
			if number := bytesOf(now)[at:][:unit]; !bytes.Equal(number, bytesOf(twin)[at:][:unit]) {
				changed += copy(bytesOf(want)[at:], number)
				if len(runs) == 0 || runs[len(runs)-1][1] != at {
					runs = append(runs, [2]int{at, at})
				}
				runs[len(runs)-1][1] += unit
			}
		}

		m := Mask{1, 2, 3, 4, 5, 6, 7, 8}
		m.Compare(now, twin, uintptr(unit))
		if !slices.Equal(now, twin) {
			t.Fatalf("unit %d: the twin is %x, want %x", unit, twin, now)
		}

		var gotRuns [][2]int
		for start, end := m.Run(0); start < Size; start, end = m.Run(end) {
			gotRuns = append(gotRuns, [2]int{start, end})
		}
		if size, number := m.Count(); size != changed || number != len(runs) || !slices.Equal(gotRuns, runs) {
			t.Fatalf("unit %d: %d bytes in %d runs %v, want %d in %v", unit, size, number, gotRuns, changed, runs)
		}

		first, end := m.Span()
		if len(runs) > 0 && (first != runs[0][0]/8 || end != (runs[len(runs)-1][1]+7)/8) || len(runs) == 0 && first != end {
			t.Fatalf("the runs %v span the words from %d to %d", runs, first, end)
		}
		Store(elsewhere[first:], m.Bytes()[first:end], bytesOf(twin[first:end]))
		if !slices.Equal(elsewhere, want) {
			t.Fatalf("unit %d: stored %x, want %x", unit, elsewhere, want)
		}
	}
}
