package heap

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"

	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// changeSessions changes, reads and deletes sessions at random. It returns what views have seen meanwhile.
func (r *sessionRig) changeSessions(rng *rand.Rand) (seen [][]byte) {
	const count = 5 * groupSize
	r.heap.owner = r.rig
	r.must(r.copies[2].Apply(r.add(0, count).Commit().Body))
	r.commit(2, r.add(0, count))

	frozen := r.heap.Freeze(1 << 30)
	for range 1000 {
		switch n := rng.Uint64N(count); rng.IntN(4) {
		case 0:
			r.commit(2, records{}.Change(sessionID(n)+1, randomNumbers(rng, 0, 200)))
		case 1:
			r.commit(2, records{}.With(func(w *protocol.Writer) { w.Fact(sessionID(n), 1, keyOf(rng.Uint64N(200))) }))
		case 2:
			r.commit(2, records{}.Entry(theMap, protocol.Entry{Key: keyOf(n), Element: heaptest.Pointer(0, sessionID(rng.Uint64N(count)))}))
		default:
			for _, view := range []*View{r.heap.View(), frozen.View()} {
				o, _ := view.Find(sessionID(n) + rng.Uint64N(2))
				seen = append(seen, []byte(o.Rest), bytes.Clone(view.Block(o, 0)), bytes.Clone(o.Fact(1)))
			}
		}
	}

	r.run(func() { r.heap.Lose(2); r.heap.Hurry() })
	r.commit(1, records{}.About(protocol.RecordHold, theRoot))
	r.run(r.heap.Tick)
	r.heap.Save()
	return seen
}

func TestPackingChangesNoResult(t *testing.T) {
	seed := testkit.Seed(t)
	unpacked := newSessionRig(t, Config{Slice: 3000}, 100)
	want := unpacked.changeSessions(rand.New(rand.NewPCG(seed, 0)))

	for most := range 3 {
		r := newSessionRig(t, Config{Slice: 3000}, 100)
		r.heap.cache.mostUnpacked = most
		seen := r.changeSessions(rand.New(rand.NewPCG(seed, 0)))

		if !reflect.DeepEqual(r.sent, unpacked.sent) || !reflect.DeepEqual(seen, want) {
			t.Errorf("with %d unpacked groups, the heap sends or shows other bytes", most)
		}
		if !maps.Equal(r.store, unpacked.store) || !bytes.Equal(r.heap.AppendBinary(nil), unpacked.heap.AppendBinary(nil)) {
			t.Errorf("with %d unpacked groups, the heap stores other bytes", most)
		}
	}
}

// Go's collector must visit each allocation, so their number decides how often the hub can afford a collection.
func TestALargeStateTakesLittleMoreThanItsContent(t *testing.T) {
	const count, batch, size = 20_000, 100, 1024
	live := func() (bytes, allocations int64) {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc), int64(stats.HeapObjects)
	}

	r := newSessionRig(t, Config{}, size)
	r.heap.cache.mostUnpacked = mostUnpacked * count / 1_000_000
	bytesBefore, allocationsBefore := live()
	for first := uint64(0); first < count; first += batch {
		r.commit(2, r.add(first, batch))
	}
	r.run(func() { r.heap.Lose(2); r.heap.Hurry() })

	taken, allocations := live()
	taken, allocations = (taken-bytesBefore)/count, allocations-allocationsBefore
	if counted := r.heap.Usage().InMemory / count; taken > size*13/10 || allocations > count/2 || counted < taken*9/10 || r.heap.objects < 2*count {
		t.Errorf("a session takes %d bytes and counts as %d; %d objects take %d allocations", taken, counted, r.heap.objects, allocations)
	}
}
