package heap

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The objects of newStateRig, which process 2 has made, and the next ID of that process.
const (
	theRoot = 2<<40 + iota
	theMap
	theChannel
	theArray
	theNext
)

// newStateRig returns a state that processes 2 and 3 hold.
func newStateRig(t *testing.T, config Config) *rig {
	r := newRig(t, config)
	r.heap.AdmitCopies()
	list := records{}.Declare(theRoot, protocol.Growing, 32).Declare(theMap, protocol.Map, 0).
		Declare(theChannel, protocol.Channel, 0).Declare(theArray, protocol.Array, 16)
	for i := range uint64(3) {
		list = list.Change(theRoot, heaptest.Pointer(8*i, theMap+i))
	}
	r.must(r.copies[2].Apply(list.Commit().Body))
	r.commit(2, list.Root("srv", theRoot))
	r.commit(3, records{}.About(protocol.RecordHold, theRoot))
	return r
}

// contents returns what the heap has of the objects of newStateRig.
func (r *rig) contents() (all []string) {
	for id := uint64(theRoot); id < theNext; id++ {
		g := group{objects: []object{*r.heap.find(id)}}
		all = append(all, string(g.append(nil)), string(r.heap.cache.read(pageKey{id, 0})))
	}
	return append(all, string(r.heap.Roots()))
}

// goodRecords changes an object of each class.
func goodRecords() records {
	return slices.Clip(records{}.Declare(theNext, protocol.Growing, 8).Change(theRoot, heaptest.Pointer(40, theNext)).
		Change(theArray, heaptest.Numbers(0, []byte("changed"))).
		Entry(theMap, protocol.Entry{Key: keyOf(1), Element: heaptest.Pointer(0, theNext)}).
		Values(theChannel, 0, 0, heaptest.Pointer(0, theArray)).Values(theChannel, 1, 1, keyOf(2)))
}

func TestABadCommitOfACopyHasNoEffect(t *testing.T) {
	const missing = theNext + 9
	for name, bad := range map[string]records{
		"cut off":           {protocol.RecordFact},
		"unknown record":    records{}.About(200, theRoot),
		"goroutine":         {protocol.RecordCarry, 1, 0},
		"missing object":    records{}.Change(missing, keyOf(1)),
		"beyond the end":    records{}.Change(theArray, heaptest.Numbers(16, []byte{1})),
		"endless growth":    records{}.Change(theRoot, heaptest.Numbers(1<<47, []byte{1})),
		"dangling pointer":  records{}.Change(theRoot, heaptest.Pointer(0, missing)),
		"dangling entry":    records{}.Entry(theMap, protocol.Entry{Key: keyOf(1), Element: heaptest.Pointer(0, missing)}),
		"dangling value":    records{}.Values(theChannel, 1, 2, heaptest.Pointer(0, missing)),
		"dangling root":     records{}.Root("srv", missing),
		"dangling hold":     records{}.About(protocol.RecordHold, missing),
		"value sent twice":  records{}.Values(theChannel, 1, 1, keyOf(2)),
		"declared twice":    records{}.Declare(theRoot, protocol.Map, 0),
		"unknown class":     records{}.Declare(missing, 99, 0),
		"drop without end":  records{protocol.RecordSurvey}.About(protocol.RecordUnreached, theMap),
		"drop out of place": {protocol.RecordDrop, 0},
	} {
		r := newStateRig(t, Config{Slice: 1})
		r.betweenSlices = r.restore
		before, sent := r.contents(), len(r.sent[3])

		r.run(func() { r.heap.Piece(2, protocol.SectionMemory, goodRecords()) })
		r.run(func() { r.heap.Commit(2, bad.Commit().Body) })
		if sender, _ := r.heap.TakeRefusal(); sender != 2 || !slices.Equal(r.contents(), before) || len(r.sent[3]) != sent {
			t.Errorf("%s: the commit of process %d is refused, and the state went from %q to %q", name, sender, before, r.contents())
		}

		r.run(func() { r.heap.Lose(2) })
		r.run(r.heap.Hurry)
		if r.commit(3, records{}.Change(theArray, keyOf(1))); r.heap.objects != theNext-theRoot {
			t.Errorf("%s: %d objects are left", name, r.heap.objects)
		}
	}
}

// This finds a record that passes the check, and then fails or panics.
func TestADamagedCommitIsAppliedWhollyOrNotAtAll(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	good := append(goodRecords().Root("other", theNext).Name(3, theMap).Lazy(1<<20).Change(theRoot, randomNumbers(rng, 0, 32)), protocol.RecordSurvey)
	good = append(good.About(protocol.RecordUnreached, theArray), protocol.RecordDrop, protocol.DropPlain).Change(theArray, keyOf(3))
	good = append(good.About(protocol.RecordQuery, theMap), protocol.QueryKeys, 0, 2, 1, 1).About(protocol.RecordClear, theMap)

	for round := range 500 {
		r, list := newStateRig(t, Config{}), slices.Clone(good)
		r.heap.owner = new(deaf)
		for range min(round, 1+rng.IntN(3)) {
			list[rng.IntN(len(list))] = byte(rng.IntN(1 << rng.IntN(9)))
		}

		before := r.contents()
		r.run(func() { r.heap.Commit(2, list.Commit().Body) })
		if sender, reason := r.heap.TakeRefusal(); sender != 0 && (round == 0 || !slices.Equal(r.contents(), before)) {
			t.Fatalf("the records %x are good, or have changed the state: %s", list, reason)
		}

		r.run(func() { r.heap.Lose(2) })
		r.run(r.heap.Hurry)
		r.commit(1, records{}.About(protocol.RecordHold, theRoot))
	}
}

func TestAnObjectGrowsAndKeepsItsFields(t *testing.T) {
	r := newStateRig(t, Config{Slice: 1})
	r.betweenSlices = r.restore
	const far = 2*protocol.BlockSize + 8
	r.commit(2, records{}.Change(theRoot, heaptest.Numbers(protocol.BlockSize-3, []byte("across"))).Change(theRoot, heaptest.Pointer(far, theMap)))
	r.commit(2, append(records{}.About(protocol.RecordContent, theRoot), heaptest.Numbers(24, []byte("old"))...))
	r.commit(1, records{}.About(protocol.RecordHold, theRoot))

	early, late := r.copies[3].Objects[theRoot], r.copies[1].Objects[theRoot]
	pointers := map[uint64]uint64{0: theMap, 8: theChannel, 16: theArray, far: theMap}
	if !reflect.DeepEqual(early, late) || !maps.Equal(late.Pointers, pointers) || !bytes.Contains(late.Numbers, []byte("across")) {
		t.Errorf("an early holder has %v, and a late one %v", early, late)
	}
	if got := r.heap.Usage().Bytes; got != far+8+16 {
		t.Errorf("the heap counts %d bytes", got)
	}
}

// An older build lets go of what only an unknown field leads to, and may copy that field with the rest of a value.
func TestWhatACopySkipsIsNotFreed(t *testing.T) {
	for _, from := range []uint64{theRoot, theMap} {
		store := func(list records, in, target uint64) records {
			if in == theRoot {
				return list.Change(in, heaptest.Pointer(16, target))
			}
			return list.Entry(in, protocol.Entry{Key: keyOf(1), Element: heaptest.Pointer(0, target)})
		}

		for steps, collecting := 1, true; collecting; steps++ {
			r := newStateRig(t, Config{Slice: 1})
			r.commit(2, store(store(nil, theRoot, 0), from, theArray))
			r.drop(3, records{}.About(protocol.RecordUnreached, theArray), protocol.DropPlain)
			r.run(func() { r.heap.Lose(2) })

			r.heap.Hurry()
			for range steps {
				r.heap.BeginSlice()
				r.heap.Collect(true)
			}
			collecting = r.heap.Collecting()
			if r.commit(3, store(store(nil, from, 0), theRoot+theMap-from, theArray)); r.heap.find(theArray) == nil {
				t.Fatalf("the object is freed if it moves after %d steps of a collection", steps)
			}
		}
	}
}
