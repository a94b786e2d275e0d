package machine

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// An entry that is stored with Keep expires when it would have; a new one when it is said.
func TestKeep(t *testing.T) {
	var x Map[string]
	var o Out[string]
	left := func(key string, now int64) uint64 {
		t.Helper()
		o.Reset()
		x.TTL(&o, who(1), key, now)
		if o.Effects[0].Code != OK {
			t.Fatalf("%+v", o.Effects[0])
		}
		return o.Effects[0].Aux
	}
	x.Store(&o, who(1), "timed", "a", 10, 100)
	x.Store(&o, who(1), "timed", "b", 50, KeepTTL)
	x.CompareAndSwap(&o, who(1), "timed", x.Revision(), "c", 60, KeepTTL+5)
	x.Store(&o, who(1), "for ever", "a", 10, 0)
	x.Store(&o, who(1), "for ever", "b", 10, KeepTTL+5)
	x.Store(&o, who(1), "new", "a", 10, KeepTTL+500)
	x.LoadOrStore(&o, who(1), "newer", "a", 10, KeepTTL)
	for key, want := range map[string]uint64{"timed": 50, "for ever": 0, "new": 450, "newer": 0} {
		if got := left(key, 60); got != want {
			t.Errorf("%s has %d ms left, not %d", key, got, want)
		}
	}
	if x.Due() != 110 {
		t.Errorf("due at %d", x.Due())
	}
	x.Tick(&o, 110)
	o.Reset()
	if x.TTL(&o, who(1), "timed", 110); o.Effects[0].Code != Refused {
		t.Errorf("it is there after its time: %+v", o.Effects[0])
	}
}

// Entries of many groups expire by their times, and then by their revisions, and the heap never has more
// than one deadline for each group.
func TestMap_ExpiresInOrder(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	var x Map[string]
	var o Out[string]
	x.Watch(&o, who(2), "", true)
	want := map[string]deadline{}

	for now := int64(1); now < 400; now++ {
		for range 100 {
			key, ttl := strconv.Itoa(r.IntN(3000)), r.Int64N(10)*10
			delete(want, key)
			if r.IntN(5) == 0 {
				x.Delete(&o, who(1), key, 0)
			} else if x.Store(&o, who(1), key, "v", now, ttl); ttl > 0 {
				want[key] = deadline{at: now + ttl, rev: x.Revision()}
			}
		}

		due := slices.DeleteFunc(slices.Collect(maps.Keys(want)), func(key string) bool { return want[key].at > now })
		slices.SortFunc(due, func(a, b string) int {
			return cmp.Or(cmp.Compare(want[a].at, want[b].at), cmp.Compare(want[a].rev, want[b].rev))
		})
		due = due[:min(len(due), 20+int(now%50))]
		o.Reset()
		x.Sweep(&o, now, 20+int(now%50))

		var got []string
		for _, e := range o.Effects {
			got = append(got, e.Key)
			delete(want, e.Key)
		}
		if !slices.Equal(got, due) || len(x.deadlines) > x.Slots()/groupSize+1 {
			t.Fatalf("at %d, %v expire, want %v; the heap has %d deadlines", now, got, due, len(x.deadlines))
		}
	}
}
