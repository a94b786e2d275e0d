package fsm

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/test/testkit"
)

// Sessions open, use and close one object with random sizes. The size in force is always the largest of the
// openers, and a standby that restores its own snapshots has the writer's state.
func TestSizes_RandomHistories(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 8))

	for round := range 40 {
		kind, fill, free := proto.KindQueue, proto.VerbQueuePut, proto.VerbQueueTake
		if round%2 == 1 {
			kind, fill, free = proto.KindSemaphore, proto.VerbSemaphoreAcquire, proto.VerbSemaphoreRelease
		}

		writer, standby := newWorld(), newWorld()
		compareDigests(t, writer.State)
		apply := func(e []byte) { writer.Apply(1, e); standby.Apply(1, e) }
		apply(proto.AppendCluster(nil, proto.LevelDeploys, 0))

		asked := map[machine.Session]uint64{}
		do := func(id machine.Session, op proto.Op) {
			apply(opening(id))
			op.Handle, op.Req = 1, writer.sessions[id].applied+1
			apply(entry(id, op.Req, 0, op))
		}

		for step := range 200 {
			before := taken(writer.names["x"])
			switch id, k := machine.Session(1+r.IntN(4)), r.IntN(10); {
			case asked[id] == 0:
				asked[id] = 1 + r.Uint64N(5)
				do(id, proto.Op{Verb: proto.VerbOpen, A: uint64(kind), B: asked[id], Key: []byte("x")})
			case k == 0:
				delete(asked, id)
				do(id, proto.Op{Verb: proto.VerbClose})
			case k == 1:
				delete(asked, id)
				apply(proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: id}))
			case k < 7:
				do(id, proto.Op{Verb: fill, A: 1})
			default:
				do(id, proto.Op{Verb: free, A: 1})
			}

			if len(asked) > 0 {
				o, want := writer.names["x"], slices.Max(slices.Collect(maps.Values(asked)))
				if o.param != want || taken(o) > max(before, want) {
					t.Fatalf("seed %d round %d step %d: size %d with %d taken, after %d; asked: %v", seed, round, step, o.param, taken(o), before, asked)
				}
			}
			if r.IntN(10) > 0 {
				continue
			}

			// Restore also refuses waiters that should have been served.
			if err := standby.State.Restore(slices.Values(slices.Collect(standby.slices(1 << 10)))); err != nil {
				t.Fatalf("seed %d round %d step %d: %v", seed, round, step, err)
			}
			if !bytes.Equal(logical(t, writer), logical(t, standby)) || !maps.Equal(smallerOf(writer), smallerOf(standby)) {
				t.Fatalf("seed %d round %d step %d: the states differ", seed, round, step)
			}
		}
	}
}

func smallerOf(w *world) map[machine.Session]uint64 {
	if o := w.names["x"]; o != nil {
		return o.stateMachine.(resizable).sizes().smaller
	}
	return nil
}

// taken returns the length of a queue, or the held permits of a semaphore up to its size. o may be nil.
func taken(o *object) uint64 {
	if o == nil {
		return 0
	}
	if x, ok := o.stateMachine.(*queue); ok {
		return uint64(x.Length())
	}
	x := o.stateMachine.(*semaphore)
	return uint64(x.Size() - x.Free())
}

// The permits of the last large session do not go to waiters by the size that ends with it.
func TestSizes_ShrinkBeforePermitsAreFreed(t *testing.T) {
	w := newWorld()
	w.Apply(1, proto.AppendCluster(nil, proto.LevelDeploys, 0))
	open := func(size uint64) proto.Op {
		return proto.Op{Verb: proto.VerbOpen, Handle: 1, A: uint64(proto.KindSemaphore), B: size, Key: []byte("s")}
	}
	acquire := func(req, permits uint64) proto.Op {
		return proto.Op{Verb: proto.VerbSemaphoreAcquire, Handle: 1, Req: req, A: permits}
	}

	w.Apply(1, opening(7))
	w.Apply(1, opening(8))
	w.Apply(1, entry(7, 1, 0, open(3), acquire(2, 3)))
	w.Apply(1, entry(8, 1, 0, open(1), acquire(2, 1), acquire(3, 1)))
	w.Apply(1, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: 7}))
	w.cut()
	if all, _ := w.told(t, 8); len(all) != 1 || all[0].Req != 2 || all[0].Code != machine.OK || all[0].Aux == 0 {
		t.Errorf("want one grant with a token: %+v", all)
	}
}

// A read beside the log is refused exactly when opening would be.
func TestSizes_Read(t *testing.T) {
	open := proto.Op{Verb: proto.VerbOpen, Handle: 1, A: uint64(proto.KindQueue), B: 2, Key: []byte("q")}
	for level, accepted := range map[proto.Level]bool{proto.LevelDeploys - 1: false, proto.LevelDeploys: true} {
		w := newWorld()
		w.Apply(1, proto.AppendCluster(nil, level, 0))
		w.Apply(1, opening(7))
		w.Apply(1, entry(7, 1, 0, open))

		larger, length := open, proto.Op{Verb: proto.VerbQueueLen}
		larger.B = 3
		if same := bytes.Equal(w.Read(larger, length), w.Read(open, length)); same != accepted {
			t.Errorf("level %d: accepted is %t", level, same)
		}
	}
}
