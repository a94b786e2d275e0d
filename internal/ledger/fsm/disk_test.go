package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/table/tabletest"
	"github.com/distgear/distgear/internal/test/testkit"
)

// mapOpenings open two maps, a counter and a queue.
var mapOpenings = []proto.Op{
	{Verb: proto.VerbOpen, Handle: 1, A: uint64(proto.KindMap), Key: []byte("a")},
	{Verb: proto.VerbOpen, Handle: 2, A: uint64(proto.KindMap), Key: []byte("b")},
	{Verb: proto.VerbOpen, Handle: 3, A: uint64(proto.KindCounter), Key: []byte("c")},
	{Verb: proto.VerbOpen, Handle: 4, A: uint64(proto.KindQueue), Key: []byte("q")},
}

// newDiskState returns a writer's state in which the sessions 7 and 8 have done mapOpenings.
func newDiskState(engine table.Engine, memory int64) *State {
	s := New(Config{Engine: engine, Memory: memory, UndoRounds: 4})
	s.Lead(1)
	for _, id := range []machine.Session{7, 8} {
		s.Apply(1, opening(id))
		s.applyNext(1, id, mapOpenings...)
	}
	return s
}

// applyNext applies the next operations of a session, which acknowledges all earlier outputs.
func (s *State) applyNext(now int64, id machine.Session, ops ...proto.Op) {
	s.Apply(now, entry(id, s.sessions[id].applied+1, s.sessions[id].out.last, ops...))
}

func randomMapOps(r *rand.Rand, keys int) (ops []proto.Op) {
	verbs := []proto.Verb{
		proto.VerbMapStore, proto.VerbMapStore, proto.VerbMapStore, proto.VerbMapLoadOrStore, proto.VerbMapCompareAndSwap,
		proto.VerbMapDelete, proto.VerbMapDelete, proto.VerbMapLoad, proto.VerbMapDrop, proto.VerbMapTimeLeft,
	}
	for range 1 + keys/8 {
		op := proto.Op{Verb: verbs[r.IntN(len(verbs))], Handle: 1 + r.Uint64N(4)/3, Req: 1, A: r.Uint64N(2), B: r.Uint64N(2) * r.Uint64N(200)}
		op.Key, op.Val = fmt.Append(nil, r.IntN(keys)), fmt.Append(nil, r.IntN(1000))[1:]
		ops = append(ops, op)
	}

	handle := 1 + r.Uint64N(2)
	switch r.IntN(40) {
	case 0:
		ops = append(ops, proto.Op{Verb: proto.VerbMapClear, Handle: handle})
	case 1:
		ops = append(ops, proto.Op{Verb: proto.VerbDestroy, Handle: handle})
		fallthrough
	case 2, 3, 4, 5:
		ops = append(ops, proto.Op{Verb: proto.VerbClose, Handle: handle}, mapOpenings[handle-1])
	case 6:
		ops = append(ops, proto.Op{Verb: proto.VerbMapWatch, Handle: handle, Req: r.Uint64(), A: 1})
	}
	return append(ops,
		proto.Op{Verb: proto.VerbMapRange, Handle: handle, Req: 1, A: r.Uint64N(uint64(keys)), B: 20},
		proto.Op{Verb: proto.VerbCounterAdd, Handle: 3, A: 1},
		proto.Op{Verb: proto.VerbQueuePut, Handle: 4, Val: ops[0].Key},
	)
}

// A replica on a disk that is full at times has the state, the outputs and the snapshots of one in memory.
func TestDisk_ReplicasAgree(t *testing.T) {
	for seed := range testkit.Sized[uint64](6, 12) {
		r, engine := rand.New(rand.NewPCG(seed, 5)), &tabletest.Engine{}
		keys, memory := []int{6, 1200}[seed%2], []int64{1, 300, 20_000}[seed%3]
		plain, s := newDiskState(nil, 0), newDiskState(engine, memory)
		compareDigests(t, plain)
		var then []byte
		var parts [][]byte

		for step := range int64(100) {
			id, ops := machine.Session(7+r.IntN(2)), randomMapOps(r, keys)
			plain.applyNext(10*step, id, ops...)
			s.applyNext(10*step, id, ops...)
			plain.Cut() // it ends the chunks of the outboxes, as a snapshot does
			s.Cut()
			if !bytes.Equal(s.whole(), plain.whole()) {
				t.Fatalf("seed %d step %d: the replicas differ", seed, step)
			}
			if r.IntN(2) == 0 {
				engine.Full = r.IntN(4) == 0
				s.pool.Flush()
			}

			if s.activeSnapshot == nil {
				then, parts = s.whole(), nil
				s.Snapshot()
			}
			part, last := s.activeSnapshot.next(100 + 2*keys)
			if parts = append(parts, bytes.Clone(part)); !last {
				continue
			}
			s.activeSnapshot.stop()
			restored := New(Config{Engine: &tabletest.Engine{}, Memory: memory})
			if err := restored.Restore(slices.Values(parts)); err != nil || !bytes.Equal(restored.whole(), then) || restored.maps.evictable > memory {
				t.Fatalf("seed %d step %d: the snapshot differs, or takes %d bytes: %v", seed, step, restored.maps.evictable, err)
			}
		}

		got, want := s.mapNamed("a").Usage(), plain.mapNamed("a").Usage()
		if got.InMemory+got.OnDisk != want.InMemory {
			t.Errorf("seed %d: usage %+v, and %+v in memory", seed, got, want)
		}
	}
}

func (s *State) fillMap(handle uint64, entries int, value []byte) {
	for i := range entries {
		s.applyNext(1, 7, proto.Op{Verb: proto.VerbMapStore, Handle: handle, Key: fmt.Append(nil, i), Val: value, B: 1000})
	}
}

func TestDisk_SmallMapsStayInMemory(t *testing.T) {
	const memory = 200_000
	s := newDiskState(&tabletest.Engine{}, memory)
	s.fillMap(1, 100, make([]byte, 100))
	s.fillMap(2, 10_000, make([]byte, 100))

	small, large := s.objectState(s.names["a"]), s.objectState(s.names["b"])
	if small.OnDisk != 0 || large.OnDisk == 0 || small.InMemory+large.InMemory > memory {
		t.Errorf("%+v\n%+v", small, large)
	}
}

func TestDisk_MemoryPerEntry(t *testing.T) {
	const entries = 50_000
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	engine := &tabletest.Engine{}
	s := newDiskState(engine, 1)
	s.fillMap(1, entries, make([]byte, 100)) // with times to live, which cost the most
	engine.Reset()

	with := heap()
	runtime.KeepAlive(s)
	each := (with - heap()) / entries
	if t.Logf("%d bytes for each entry", each); each > 100 {
		t.Error("want at most 100")
	}
}

// What changes faster than a snapshot is taken waits on disk. The room of a destroyed object is
// free when the snapshot has it.
func TestDisk_SnapshotOfWhatIsDestroyed(t *testing.T) {
	engine := &tabletest.Engine{}
	s := newDiskState(engine, 1)
	s.fillMap(1, 100, bytes.Repeat([]byte("old"), 40_000))
	(&call{State: s, obj: s.names["a"]}).table().Put("k", "v")
	then := s.whole()

	next, stop := s.Snapshot()
	first, _ := next(10)
	parts := [][]byte{bytes.Clone(first)}
	s.fillMap(1, 90, []byte("new"))
	s.applyNext(1, 7, proto.Op{Verb: proto.VerbDestroy, Handle: 1})
	if waiting := len(s.activeSnapshot.out) - len(first); waiting > maxUntaken {
		t.Errorf("%d bytes wait in memory", waiting)
	}
	for last := false; !last; s.pool.Flush() {
		var part []byte
		part, last = next(backlogBlock)
		parts = append(parts, bytes.Clone(part))
	}
	stop()
	if s.pool.Sweep(); len(engine.Entries) != 0 {
		t.Errorf("%d keys are left on disk", len(engine.Entries))
	}

	if err := s.Restore(slices.Values(parts)); err != nil || !bytes.Equal(s.whole(), then) {
		t.Fatalf("the snapshot differs: %v", err)
	}
	if got := maps.Collect(s.tables[s.names["a"]].From("")); len(got) != 1 || got["k"] != "v" {
		t.Errorf("the table has %v", got)
	}
}

// snapshotParts writes a whole snapshot, and calls meanwhile when it has begun.
func (s *State) snapshotParts(meanwhile func()) (parts [][]byte) {
	next, stop := s.Snapshot()
	defer stop()
	meanwhile()
	for {
		part, last := next(100)
		if parts = append(parts, bytes.Clone(part)); last {
			return parts
		}
	}
}

func TestDisk_Shrinkage(t *testing.T) {
	s := newDiskState(&tabletest.Engine{}, 1)
	want := func(when string, bytes int64) {
		t.Helper()
		if got := s.Shrinkage(); got != bytes {
			t.Errorf("%s: %d bytes, want %d", when, got, bytes)
		}
	}
	s.fillMap(1, 10, make([]byte, 99))
	(&call{State: s, obj: s.names["a"]}).table().Put("k", "v")
	want("filled", 0)

	full := s.snapshotParts(func() { s.applyNext(1, 7, proto.Op{Verb: proto.VerbMapClear, Handle: 1}) })
	want("cleared during a snapshot", 1000)
	_, stop := s.Snapshot()
	stop()
	want("after a snapshot that was given up", 1000)
	s.snapshotParts(func() {})
	want("after a complete one", 0)

	if err := s.Restore(slices.Values(full)); err != nil {
		t.Fatal(err)
	}
	s.applyNext(1, 7, proto.Op{Verb: proto.VerbDestroy, Handle: 1})
	want("restored and destroyed", 1002)
}

// A map that was large is written in parts, even if few entries are left or none.
func TestDisk_SnapshotOfFreeSlots(t *testing.T) {
	const slots = 200
	for left := range 2 {
		s := newDiskState(&tabletest.Engine{}, 1)
		s.fillMap(1, slots, nil)
		for i := range slots - left {
			s.applyNext(1, 7, proto.Op{Verb: proto.VerbMapDelete, Handle: 1, Key: fmt.Append(nil, i)})
		}
		then := s.whole()

		var written *snapshot
		parts := s.snapshotParts(func() { written = s.activeSnapshot })
		if written.numLarge != 1 {
			t.Errorf("%d left: the map was written at once", left)
		}
		if err := s.Restore(slices.Values(parts)); err != nil || !bytes.Equal(s.whole(), then) {
			t.Fatalf("%d left: the snapshot differs: %v", left, err)
		}
		s.fillMap(1, 3, nil)
		if n := s.mapNamed("a").Entries(); n != left+3 {
			t.Errorf("%d left and 3 stored: %d entries", left, n)
		}
	}
}

func TestDisk_ReadRate(t *testing.T) {
	s := newDiskState(&tabletest.Engine{}, 1)
	forAllKeys := func(verb proto.Verb) {
		for key := range 50 {
			s.applyNext(1, 7, proto.Op{Verb: verb, Handle: 1, Req: 1, Key: fmt.Append(nil, key), Val: []byte("value")})
		}
		s.Pool().Flush()
	}
	listed := func() proto.ObjectState { return s.objectState(s.names["a"]) }

	forAllKeys(proto.VerbMapStore)
	s.SampleReads(time.Unix(0, 0))
	before := listed().DiskReads
	forAllKeys(proto.VerbMapLoad)
	reads := float64(listed().DiskReads - before)
	if reads == 0 {
		t.Fatal("nothing was read from disk")
	}

	for second, want := range []float64{reads, reads / 2, reads / 3, reads / 4, reads / 5, 0} {
		s.SampleReads(time.Unix(int64(second+1), 0))
		if got := listed().DiskReadsPerSecond; got != want {
			t.Errorf("after %d s the rate is %v, want %v", second+1, got, want)
		}
	}

	s.freeDisk(s.names["a"])
	if len(s.readSamples) > 0 {
		t.Error("a map that was removed is still sampled")
	}
}
