package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/table/tabletest"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
)

const (
	queueHandle = 4 // of mapOpenings
	otherQueue  = 5
)

var queueOpenings = []proto.Op{mapOpenings[3], {Verb: proto.VerbOpen, Handle: otherQueue, A: uint64(proto.KindQueue), Key: []byte("r")}}

// randomQueueOps returns operations on two queues. They grow for some steps, and then shrink.
func randomQueueOps(r *rand.Rand, step int64) (ops []proto.Op) {
	which := r.Uint64N(2)
	handle, other := queueHandle+which, otherQueue-which
	for range r.IntN(30) {
		item := bytes.Repeat(fmt.Append(nil, r.IntN(1000)), []int{0, 1, 300, 3000}[r.IntN(4)])
		ops = append(ops, proto.Op{Verb: proto.VerbQueuePut, Handle: handle, Req: 1, Val: item})
	}
	if r.IntN(40) == 0 {
		ops = append(ops, proto.Op{Verb: proto.VerbDestroy, Handle: handle}, proto.Op{Verb: proto.VerbClose, Handle: handle}, queueOpenings[which])
	}

	taken := 1 + r.Uint64N([]uint64{10, 80}[step/20%2])
	return append(ops,
		proto.Op{Verb: proto.VerbQueuePeekAt, Handle: handle, Req: 1, A: r.Uint64N(100)},
		proto.Op{Verb: proto.VerbQueueTransfer, Handle: handle, Req: 1, A: other, B: 1},
		proto.Op{Verb: proto.VerbQueueTake, Handle: handle, Req: 1, A: taken, B: 1},
	)
}

// The outboxes are part of the state, so this also compares every item that is taken.
func TestBudget_QueuesOnDiskAgree(t *testing.T) {
	for seed := range testkit.Sized[uint64](3, 12) {
		r, engine := rand.New(rand.NewPCG(seed, 7)), &tabletest.Engine{}
		memory := []int64{1, 20_000, 200_000}[seed%3]
		plain, s := newDiskState(nil, 0), newDiskState(engine, memory)
		plain.applyNext(1, 7, queueOpenings[1])
		s.applyNext(1, 7, queueOpenings[1])

		var then []byte
		var parts [][]byte
		var mostOnDisk int64
		for step := range int64(120) {
			ops := randomQueueOps(r, step)
			for _, replica := range []*State{plain, s} {
				replica.applyNext(10*step, 7, ops...)
				replica.Cut()
			}
			if s.work.evictable > memory/workShare {
				t.Fatalf("seed %d step %d: %d bytes are in memory", seed, step, s.work.evictable)
			}
			if !bytes.Equal(s.whole(), plain.whole()) {
				t.Fatalf("seed %d step %d: the replicas differ", seed, step)
			}
			mostOnDisk = max(mostOnDisk, s.WaitingOnDisk())
			if r.IntN(2) == 0 {
				s.pool.Flush()
			}

			if s.activeSnapshot == nil {
				then, parts = s.whole(), nil
				s.Snapshot()
			}
			part, last := s.activeSnapshot.next(40_000)
			if parts = append(parts, bytes.Clone(part)); last {
				s.activeSnapshot.stop()
				restored := New(Config{Engine: &tabletest.Engine{}, Memory: memory})
				requireEqual(t, "error", restored.Restore(slices.Values(parts)), nil)
				requireEqual(t, "the snapshot is that of its beginning", bytes.Equal(restored.whole(), then), true)
			}
		}
		requireEqual(t, "items have been on disk", mostOnDisk > 0, true)

		if s.activeSnapshot != nil {
			s.activeSnapshot.stop()
		}
		for _, handle := range []uint64{queueHandle, otherQueue} {
			s.applyNext(2000, 7, proto.Op{Verb: proto.VerbDestroy, Handle: handle})
		}
		s.pool.Flush()
		requireEqual(t, "bytes of waiting work", s.work.budgetShare, budgetShare{})
		requireEqual(t, "keys on disk", len(engine.Entries), 0)
	}
}

func TestBudget_MapsAndWorkShareIt(t *testing.T) {
	const memory = 200_000
	s := newDiskState(&tabletest.Engine{}, memory)
	s.fillMap(1, 3000, make([]byte, 100))
	requireEqual(t, "maps alone use more than half", s.maps.evictable > memory/2, true)

	for range 1000 {
		s.applyNext(1, 7, proto.Op{Verb: proto.VerbQueuePut, Handle: queueHandle, Val: make([]byte, 1000)})
	}
	q, m := s.objectState(s.names["q"]), s.objectState(s.names["a"])
	if q.InMemory+m.InMemory > memory || q.InMemory+q.OnDisk != 1000*1000 || m.InMemory == 0 {
		t.Errorf("%+v\n%+v", q, m)
	}
}

// newSleepers returns a ledger with runs that sleep for a day. Each has an input and a journal of size bytes.
func newSleepers(t *testing.T, engine *tabletest.Engine, count, size int) *runsLedger {
	l := newRunsLedger(t)
	l.cfg.Engine, l.cfg.Memory = engine, 1
	l.pool = table.NewPool(engine)
	l.apply(proto.AppendCluster(nil, proto.LevelChecks, 0))

	for i := range count {
		id := fmt.Sprint("sleeper-", i)
		l.raiseWith(id, sleeperValue("input", i, size))
		sleep := runlog.Entry{Lease: l.leases[id], Reason: runlog.Suspended, Unit: sleeperValue("unit", i, size), WakeIn: day}
		l.do(proto.Op{Verb: proto.VerbRunAppend, Val: runlog.AppendEntry(nil, &sleep)})
		delete(l.leases, id)
	}
	l.log = nil
	l.pool.Flush()
	return l
}

func sleeperValue(what string, i, size int) []byte {
	return fmt.Appendf(nil, "%*s %9d", size-10, what, i)
}

func TestBudget_MemoryPerSleepingRun(t *testing.T) {
	const count = 10_000
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	engine := &tabletest.Engine{}
	l := newSleepers(t, engine, count, 1000)
	engine.Reset()

	with := heap()
	runtime.KeepAlive(l)
	each := (with - heap()) / count
	if t.Logf("%d bytes for each run", each); each > 400 {
		t.Error("want at most 400")
	}
}

func TestBudget_SleepersStayOnDiskUntilTheyAreLeased(t *testing.T) {
	const count, size = 3 * sweptPerTick, 100
	engine := &tabletest.Engine{}
	l := newSleepers(t, engine, count, size)
	all := l.WaitingOnDisk()
	requireEqual(t, "bytes on disk", all, count*(2*size+1))

	view, err := runlog.ParseView(l.do(proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadRun, Key: []byte("sleeper-7")}).Val)
	requireEqual(t, "error", err, nil)
	requireEqual(t, "input in a view", string(view.Input), string(sleeperValue("input", 7, size)))
	requireEqual(t, "journal in a view", bytes.HasSuffix(view.Journal, sleeperValue("unit", 7, size)), true)
	_, refers := l.Refers(proto.RunsExecutor, "sleeper-8", string(sleeperValue("unit", 8, size)))
	requireEqual(t, "a large value in a shelved journal is needed", refers, true)

	// The first tick leaves timers overdue. Its runs are leased nevertheless, as far as the worker has slots.
	l.now += day
	leased := 0
	for _, o := range l.apply(nil) {
		if taskqueue.Code(o.Aux) != taskqueue.StartTask {
			continue
		}
		grant, _ := taskqueue.ParseGrant(o.Num, o.Val)
		lease, _ := runlog.ParseLease(o.Key)
		i := int(o.Num - 1)
		requireEqual(t, "input", string(grant.Input), string(sleeperValue("input", i, size)))
		requireEqual(t, "journal", string(lease.Units[0]), string(sleeperValue("unit", i, size)))
		leased++
	}
	requireEqual(t, "runs are leased while others are overdue", leased > 0, true)

	l.pass(0)
	requireEqual(t, "bytes on disk when all are due", l.WaitingOnDisk(), all-int64(len(l.leases))*(2*size+1))

	l.do(proto.Op{Verb: proto.VerbDestroy})
	l.pool.Flush()
	requireEqual(t, "bytes on disk in the end", l.WaitingOnDisk(), 0)
	requireEqual(t, "keys on disk in the end", len(engine.Entries), 0)
}

func requireEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}
