package taskqueue

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func TestNumberIndex_YieldsInOrderFromAnyNumber(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	draw := func() uint64 { return 1 + rnd.Uint64N(12)*4090 + rnd.Uint64N(3)*60 + rnd.Uint64N(2)*3 } // near the ends of chunks and words

	var x numberIndex[string]
	model := map[uint64]bool{}
	for range 3000 {
		if n := draw(); model[n] {
			x.remove(n)
			delete(model, n)
		} else if rnd.IntN(4) == 0 { // so that chunks and words become empty
			x.add(&Task[string]{Number: n})
			model[n] = true
		}

		from := draw() - 1
		var above, below []uint64
		for task := range x.above(from) {
			above = append(above, task.Number)
		}
		for task := range x.below(from) {
			below = append(below, task.Number)
		}
		slices.Reverse(below)

		wantAbove := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(n uint64) bool { return n <= from })
		wantBelow := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(n uint64) bool { return from != 0 && n >= from })
		if !slices.Equal(above, wantAbove) || !slices.Equal(below, wantBelow) {
			t.Fatalf("above %d: %v, want %v; below: %v, want %v", from, above, wantAbove, below, wantBelow)
		}
	}
}

// A page that collected or sorted the chunks would make a whole list take quadratic time.
func TestNumberIndex_APageCostsNothingForTheOtherTasks(t *testing.T) {
	const chunks = 1024
	var x numberIndex[string]
	for i := range uint64(chunks) {
		x.add(&Task[string]{Number: 1 + i*chunkSize})
	}

	allocations := testing.AllocsPerRun(100, func() {
		for range x.below(chunks * chunkSize / 2) {
			break
		}
		for range x.above(chunks * chunkSize / 2) {
			break
		}
	})
	if allocations != 0 || len(x.places.words) != chunks/64 {
		t.Errorf("two pages take %v allocations, and the order takes %d words", allocations, len(x.places.words))
	}
}
