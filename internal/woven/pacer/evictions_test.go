package pacer

import (
	"math/rand/v2"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

const mib = 1 << 20

func TestMemory(t *testing.T) {
	for _, test := range []struct {
		name string
		Memory
		ceiling, floor uint64
	}{
		{"nothing is known", Memory{}, 0, 0},
		{"the machine", Memory{Machine: 1000 * mib}, 600 * mib, 600 * mib},
		{"the user's limit", Memory{Limit: 100 * mib, Machine: 1000 * mib}, 40 * mib, 40 * mib},
		{"a limit of a few bytes", Memory{Limit: 9, Machine: 1000 * mib}, 600 * mib, 600 * mib},
		{"named maps", Memory{Machine: 1000 * mib, NamedMaps: true}, 600 * mib, namedFloor},
		{"named maps on an unknown machine", Memory{NamedMaps: true}, 0, namedFloor},
		{"named maps and a limit", Memory{Limit: 1000 * mib, NamedMaps: true}, 400 * mib, 400 * mib},
	} {
		if test.Ceiling() != test.ceiling || test.Floor() != test.floor {
			t.Errorf("%s: ceiling %d and floor %d, want %d and %d", test.name, test.Ceiling(), test.Floor(), test.ceiling, test.floor)
		}
	}
}

// evictionsFrom returns Evictions with a floor, which must be a multiple of 4.
func evictionsFrom(floor uint64) *Evictions {
	e := new(Evictions)
	e.Begin(Memory{Limit: floor / 4 * 10})
	return e
}

func TestEvictions_Thresholds(t *testing.T) {
	e := evictionsFrom(60 * mib)
	if !e.Begun() || new(Evictions).Begun() || e.FilterBytes() != 12*mib {
		t.Errorf("begun: %v, with %d bytes for filters", e.Begun(), e.FilterBytes())
	}
	if e.IsDue(60*mib) || !e.IsDue(60*mib+1) {
		t.Error("an eviction is not due exactly above the floor")
	}
	if e.IsDueUnasked(45*mib) || !e.IsDueUnasked(45*mib+1) {
		t.Error("an unasked eviction is not due exactly above three quarters of the floor")
	}
	if e.IsReclaimingDue(15*mib) || !e.IsReclaimingDue(15*mib+1) {
		t.Error("reclaiming is not due exactly above a quarter of the floor")
	}
}

func TestEvictions_Ended(t *testing.T) {
	for _, test := range []struct {
		name            string
		floor, live, at uint64
		hotRoom         int // of 90 entries
	}{
		{"much was freed", 60 * mib, 10 * mib, 60 * mib, 30},
		{"just enough was freed", 60 * mib, 40 * mib, 60 * mib, 30},
		{"too little was freed", 60 * mib, 50 * mib, 75 * mib, 0},
		{"the memory is tiny", mib, 2 * mib, 2*mib + leastRoom, 0},
	} {
		e := evictionsFrom(test.floor)
		e.DropHot() // holds for one eviction
		e.Ended(test.live)
		e.Begin(Memory{Limit: 1000 * mib}) // a further map changes nothing

		if e.at != test.at || e.Floor() != test.floor || e.HotRoom(90, false) != test.hotRoom {
			t.Errorf("%s: the next is due at %d with room for %d, want %d and %d", test.name, e.at, e.HotRoom(90, false), test.at, test.hotRoom)
		}
	}
}

func TestEvictions_HotRoom(t *testing.T) {
	e := evictionsFrom(60 * mib)
	if got := e.HotRoom(90, true); got != 0 {
		t.Errorf("%d linked values may stay", got)
	}
	e.DropHot()
	if got := e.HotRoom(90, false); got != 0 {
		t.Errorf("%d values may stay after DropHot", got)
	}
}

// However little an eviction frees, the program can allocate before the next one.
func TestEvictions_NeverFollowAtOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	size := func() uint64 { return 1 + random.Uint64N(1<<random.IntN(40)) }
	for range 1000 {
		e := evictionsFrom(4 * size())
		for range 10 {
			live := size()
			e.Ended(live)
			if e.IsDue(live+leastRoom) || e.IsDueUnasked(live) || e.IsDue(e.Floor()) {
				t.Fatalf("with the floor %d and %d bytes live, the next eviction is due at %d", e.Floor(), live, e.at)
			}
		}
	}
}
