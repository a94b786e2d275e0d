package archive

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/test/testkit"
)

// The counts are compared with a map, through removals, expiry, reprieves and restarts.
func TestCount_Model(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	a, model, added := newArchive(), map[string]Record{}, 0
	a.KeepTallies()
	reprieve := func(r *Record) bool { // it is kept for another record, and counts no more
		r.Until = 1000 * minute
		return rng.IntN(2) == 0
	}

	for now := int64(minute); now < 300*minute; now += minute {
		var records []Record
		for range 1 + rng.IntN(40) {
			until := now + 1 + rng.Int64N(100*minute)
			r := Record{ID: strconv.Itoa(added), Class: byte(rng.IntN(Classes)), Until: until, CountedUntil: until, Dependent: rng.IntN(50) == 0}
			records, model[r.ID], added = append(records, r), r, added+1
		}
		a.Add(now, records)
		a.Expire(now, 1<<30, reprieve)

		removed := strconv.Itoa(rng.IntN(added))
		a.Remove(removed)
		delete(model, removed)
		if rng.IntN(20) == 0 {
			a = Open(a.table, a.codec)
		}
		if rng.IntN(3) == 0 {
			continue // nobody asks for a while
		}

		var want [Classes]int
		for _, r := range model {
			if r.CountedUntil > now {
				want[r.Class]++
			}
		}
		if got, unknown := a.Count(now); got != want || unknown != 0 {
			t.Fatalf("at minute %d: %v and %d unknown; want %v", now/minute, got, unknown, want)
		}
	}

	a.Expire(2000*minute, 1<<30, neverNeeded)
	if a.table.Len() != 0 || len(a.tallies.byEnd) != 0 {
		t.Errorf("after the last expiry: %d entries in the table, sums for %d minutes", a.table.Len(), len(a.tallies.byEnd))
	}
}

func TestCount_ReportsRecordsWithoutATally(t *testing.T) {
	a, like := newArchive(), Record{Class: 3, Until: minute, CountedUntil: minute}
	a.Add(0, numbered("old", 5, like))
	if _, ok := a.firstKey(keyTally); ok {
		t.Error("the table has a key that earlier releases do not know")
	}

	a.KeepTallies()
	a.Add(0, numbered("new", 2, like))
	a.Remove("old0")
	if counts, unknown := a.Count(0); counts != [Classes]int{3: 2} || unknown != 4 {
		t.Errorf("%v and %d unknown", counts, unknown)
	}
}

func TestCount_ReadsNothing(t *testing.T) {
	a := Open(table.NewPool(nil).NewMap(), &Codec{})
	a.KeepTallies()
	a.Add(0, numbered("run", 10_000, Record{Until: 9 * minute, CountedUntil: 9 * minute}))

	a.table, a.codec = nil, nil
	if counts, _ := a.Count(2 * minute); counts[0] != 10_000 || len(a.tallies.byEnd) != 1 {
		t.Errorf("%v, from %d sums", counts, len(a.tallies.byEnd))
	}
}

func BenchmarkCount_OfAMillion(b *testing.B) {
	a := newArchive()
	a.KeepTallies()
	for i := range int64(1000) {
		until := (2000 + i) * minute
		a.Add(0, numbered(strconv.FormatInt(i, 10)+"-", 1000, Record{Until: until, CountedUntil: until}))
	}

	b.Run("count", func(b *testing.B) {
		for b.Loop() {
			a.Count(minute)
		}
	})
	b.Run("load", func(b *testing.B) {
		for b.Loop() {
			a.tallies = tallies{}
			a.loadTallies()
		}
	})
}
