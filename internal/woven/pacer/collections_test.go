package pacer

import (
	"math/rand/v2"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func TestCollections_GrowthMakesARoundDue(t *testing.T) {
	for _, test := range []struct {
		name   string
		heap   Heap
		needed int64
	}{
		{"a small heap", Heap{Live: mib, Percent: 100}, 32 * mib},
		{"a large heap", Heap{Live: 1000 * mib, Percent: 100}, 250 * mib},
		{"GOGC=200", Heap{Live: mib, Percent: 200}, 64 * mib},
		{"GOGC=50", Heap{Live: mib, Percent: 50}, 8 * mib},
		{"GOGC=0", Heap{Live: mib}, 0},
	} {
		var c Collections
		c.Grow(test.needed)
		early, _ := c.IsDue(1, test.heap, false)
		c.Grow(1)
		due, _ := c.IsDue(1, test.heap, false)
		c.Begin(1)
		again, _ := c.IsDue(1, test.heap, false)

		if early || !due || again || c.Growth() != 0 {
			t.Errorf("%s: due at %d bytes: %v; at one more: %v; after Begin: %v", test.name, test.needed, early, due, again)
		}
	}
}

func TestCollections_ARoundInVainDelaysTheNext(t *testing.T) {
	heap := Heap{Live: 400 * mib, Percent: 100}
	var c Collections
	c.Grow(100 * mib)
	for _, round := range []struct{ freed, needed int64 }{{0, 400 * mib}, {mib, 400 * mib}, {100 * mib, 100 * mib}} {
		c.Begin(1)
		c.Ended(2, heap.Cycles)
		c.Freed(round.freed, heap.Live)

		c.Grow(round.needed)
		early, _ := c.IsDue(3, heap, false)
		c.Grow(1)
		if due, _ := c.IsDue(3, heap, false); early || !due {
			t.Errorf("after %d bytes were freed: due at %d bytes: %v; at one more: %v", round.freed, round.needed, early, due)
		}
	}
}

func TestCollections_IsDueAfterARound(t *testing.T) {
	const began, took, ended, cycles = 1000, 10, 1010, 7
	const afterShortRest, afterLongRest = ended + shortRest*took, ended + longRest*took + 1
	collected := Heap{Live: 100 * mib, Percent: 100, Cycles: cycles + 1}

	for _, test := range []struct {
		name           string
		before, since  int64 // the growth before and since that round
		now            int64
		heap           Heap
		requested, due bool
		askAgainAt     int64
	}{
		{"requested during the rest", 0, 0, afterShortRest - 1, collected, true, false, afterShortRest},
		{"requested after the rest", 0, 0, afterShortRest, collected, true, true, 0},
		{"growth does not rest", 0, 100 * mib, ended, collected, true, true, 0},
		{"growth with GOGC=off", 0, 1000 * mib, afterLongRest, Heap{Percent: -1}, false, false, 0},
		{"requested with GOGC=off", 0, 0, afterShortRest, Heap{Percent: -1}, true, true, 0},
		{"after a garbage collection", 100 * mib, 0, afterLongRest, collected, false, true, 0},
		{"but too soon", 100 * mib, 0, afterLongRest - 1, collected, false, false, 0},
		{"but little was ever shared", mib, 0, afterLongRest, collected, false, false, 0},
		{"but the heap is small", 100 * mib, 0, afterLongRest, Heap{Live: mib, Percent: 100, Cycles: cycles + 1}, false, false, 0},
		{"without a garbage collection", 100 * mib, 0, afterLongRest, Heap{Live: 100 * mib, Percent: 100, Cycles: cycles}, false, false, 0},
	} {
		var c Collections
		c.Grow(test.before)
		c.Begin(began)
		c.Ended(ended, cycles)
		c.Grow(test.since)

		due, askAgainAt := c.IsDue(test.now, test.heap, test.requested)
		if due != test.due || askAgainAt != test.askAgainAt || c.Took() != took {
			t.Errorf("%s: due is %v and askAgainAt %d, want %v and %d", test.name, due, askAgainAt, test.due, test.askAgainAt)
		}
	}
}

func TestReclaims_MostRoundsReclaim(t *testing.T) {
	var r Reclaims
	kinds := ""
	for range 2 * plainRoundEvery {
		r.Begin(false, true)
		kinds += map[bool]string{true: "r", false: "p"}[r.Reclaiming]
	}
	if want := "rrrrrrrprrrrrrrp"; kinds != want {
		t.Errorf("the rounds are %s, want %s", kinds, want)
	}
}

// Members give back their entries in every round, and a request is served by a plain round, at once or next.
func TestReclaims_ARequestGetsAPlainRound(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	var r Reclaims
	for range 10_000 {
		owed := r.PlainFollows
		requested, hasPagedMaps := owed || random.IntN(4) == 0, random.IntN(8) > 0
		told := r.Begin(requested, hasPagedMaps)

		switch {
		case told && !hasPagedMaps:
			t.Fatal("home waits for the members without a paged map")
		case hasPagedMaps && !told:
			t.Fatal("the members keep their entries")
		case r.Reclaiming && (owed || !hasPagedMaps):
			t.Fatalf("a round reclaims; a plain one was owed: %v", owed)
		case r.PlainFollows != (requested && r.Reclaiming):
			t.Fatalf("requested: %v, reclaiming: %v, but PlainFollows: %v", requested, r.Reclaiming, r.PlainFollows)
		}
	}
}
