package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/test/testkit"
)

// manyEntries makes up an entry that gives a map and a queue more than maxWhole elements, if the session has them open.
func manyEntries(r *rand.Rand, next map[machine.Session]uint64) []byte {
	id := machine.Session(1 + r.IntN(3))
	if next[id] == 0 {
		return randomEntry(r, next)
	}
	e := proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOps, Session: id, First: next[id], Ack: next[id]})
	for range 8 {
		key := fmt.Append(nil, r.IntN(300))
		o := proto.Op{Req: next[id], Handle: uint64(proto.KindMap), Key: key}
		switch r.IntN(10) {
		case 0:
			o.Verb = proto.VerbMapDelete
		case 1, 2:
			o.Verb, o.A = proto.VerbMapLoad, 1
		case 3, 4, 5:
			o.Verb, o.B, o.Val = proto.VerbMapStore, r.Uint64N(2)*r.Uint64N(5000), key
		case 6, 7, 8:
			o = proto.Op{Verb: proto.VerbQueuePut, Handle: uint64(proto.KindQueue), Req: next[id], Val: key}
		default:
			o = proto.Op{Verb: proto.VerbQueueTake, Handle: uint64(proto.KindQueue), Req: next[id], A: 1 + r.Uint64N(9), B: 1}
		}
		next[id]++
		e = proto.AppendOp(e, &o)
	}
	return e
}

// TestSnapshot_WhileEntriesAreApplied: what is written in parts, between entries that change it, is the state as it was when
// that began, whatever there is in it.
func TestSnapshot_WhileEntriesAreApplied(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 3))
	snapshots := 0
	for round := range 40 {
		w := newWorld()
		compareDigests(t, w.State)
		next := map[machine.Session]uint64{}
		var (
			then  []byte // the state when the snapshot began; nil: none is being written
			parts [][]byte
			more  func(int) ([]byte, bool)
			stop  func()
		)
		for i := range 600 {
			e := randomEntry(r, next)
			if round%2 == 0 && i%2 == 0 {
				e = manyEntries(r, next)
			}
			w.Apply(int64(i*3), e)
			if r.IntN(3) == 0 {
				w.cut()
			}
			if then == nil && r.IntN(10) == 0 {
				then, parts = w.whole(), nil
				more, stop = w.State.Snapshot()
			}
			if then == nil || r.IntN(3) != 0 {
				continue
			}

			part, last := more(1 + r.IntN(400))
			if parts = append(parts, bytes.Clone(part)); !last {
				continue
			}
			stop()
			o := New(Config{})
			if err := o.Restore(slices.Values(parts)); err != nil {
				t.Fatalf("seed %d round %d entry %d: %v", seed, round, i, err)
			}
			if got := o.whole(); !bytes.Equal(got, then) {
				t.Fatalf("seed %d round %d entry %d: the snapshot is\n%q, and the state was\n%q", seed, round, i, got, then)
			}
			then = nil
			snapshots++
		}
		if w.activeSnapshot != nil {
			w.activeSnapshot.stop()
		}
	}
	if snapshots < 100 {
		t.Errorf("only %d snapshots were complete", snapshots)
	}
}

// TestSnapshot_ThatEndsEarly is no state: its writer died before it was complete.
func TestSnapshot_ThatEndsEarly(t *testing.T) {
	w := newWorld()
	r := rand.New(rand.NewPCG(4, 1))
	next := map[machine.Session]uint64{}
	for i := range 300 {
		w.Apply(int64(i), randomEntry(r, next))
	}
	parts := slices.Collect(w.slices(1 << 10))
	for n := range parts {
		o := newWorld()
		if err := o.State.Restore(slices.Values(parts[:n])); err == nil {
			t.Errorf("the first %d of %d parts are a state", n, len(parts))
		}
		if len(o.sessions)+len(o.names) != 0 {
			t.Error("something is left of it")
		}
	}
}

// TestSnapshot_TheThirdFormatIsRead: testdata/snapshot-3 was written by the last program that wrote that format. It has
// objects of every kind, tasks, runs, members, and sessions that were not told everything.
func TestSnapshot_TheThirdFormatIsRead(t *testing.T) {
	old, err := os.ReadFile("testdata/snapshot-3")
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld()
	if err := w.Restore(old); err != nil {
		t.Fatal(err)
	}
	if len(w.sessions) != 5 || len(w.names) != 14 || w.RosterVersion() != 1 {
		t.Errorf("%d sessions, %d objects, view %d", len(w.sessions), len(w.names), w.RosterVersion())
	}
	if b := w.Snapshot(); !bytes.Equal(b, old) {
		t.Errorf("it is read as another state:\n%q, not\n%q", b, old)
	}
}
