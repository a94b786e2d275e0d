package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// txKinds are the objects that each session has open, by their handles from 1.
var txKinds = []proto.Kind{proto.KindTransactions, proto.KindMap, proto.KindCounter, proto.KindQueue, proto.KindSpace}

func openTxObjects(s *State, now int64, id machine.Session) {
	s.Apply(now, opening(id))
	s.applyNext(now, id, open(1, proto.TransactionsName, proto.KindTransactions, 0), open(2, "map", proto.KindMap, 0),
		open(3, "counter", proto.KindCounter, 0), open(4, "queue", proto.KindQueue, 3), open(5, "space", proto.KindSpace, 0))
}

// randomStep returns a condition or an operation, which may or may not be allowed in a transaction.
func randomStep(r *rand.Rand, s *State) proto.Op {
	key := fmt.Append(nil, r.IntN(30))
	q := tuples.Query{Mode: tuples.Mode(r.IntN(5)), Min: r.IntN(2), Max: 1, Lease: r.Int64N(50), Tx: 1}
	recent := s.floors[proto.KindSpace]
	if o := s.names["space"]; o != nil {
		recent = o.floor()
	}
	recent -= r.Uint64N(4)

	ops := []proto.Op{
		{Verb: proto.VerbMapStore, Key: key, Val: key, B: r.Uint64N(2) * 20},
		{Verb: proto.VerbMapDelete, Key: key},
		{Verb: proto.VerbMapLoad, Key: key, A: r.Uint64N(2)},
		{Verb: proto.IfMapRevision, Key: key},
		{Verb: proto.VerbCounterStore, A: r.Uint64N(2)},
		{Verb: proto.IfCounterIs, A: r.Uint64N(2)},
		{Verb: proto.VerbQueueExchange, A: r.Uint64N(2), Val: bytes.Repeat(binenc.AppendBytes(nil, key), r.IntN(3))},
		{Verb: proto.VerbQueueTake, A: 1},
		{Verb: proto.IfQueueLen, B: r.Uint64N(3)},
		{Verb: proto.VerbSpaceWrite, Val: bytes.Repeat(tuples.AppendRecord(nil, &tuples.Record{TTL: r.Int64N(2) * 90, Data: key}), 1+r.IntN(3))},
		{Verb: proto.VerbSpaceFind, Val: q.AppendBinary(nil), A: 1, B: r.Uint64N(2)},
		{Verb: proto.VerbSpaceRemove, A: recent},
		{Verb: proto.VerbSpaceReplace, A: recent, Val: key},
		{Verb: proto.VerbSpaceWatch, Val: q.AppendBinary(nil)},
		{Verb: proto.IfSpaceAnswers, Val: q.AppendBinary(nil)},
	}
	op := ops[r.IntN(len(ops))]
	op.Handle, op.Req = uint64(slices.Index(txKinds, op.Verb.Kind())+1), 1
	return op
}

func randomTxOp(r *rand.Rand, s *State) proto.Op {
	op := proto.Op{Verb: proto.VerbTransact, Handle: 1}
	switch r.IntN(6) {
	case 0, 1:
		return randomStep(r, s)
	case 2:
		op.Verb = proto.VerbAwaitChange
	}

	for n := 1 + r.IntN(4); n > 0; {
		step := randomStep(r, s)
		if op.Verb == proto.VerbAwaitChange && !step.Verb.IsCondition() {
			continue
		}
		if kind := step.Verb.Kind(); r.IntN(8) == 0 {
			op.Val = proto.AppendOp(op.Val, &proto.Op{Verb: proto.VerbOpen, A: uint64(kind), Key: []byte(kind.String() + "2"[:r.IntN(2)])})
			step.Handle = 0
		}
		op.Val = proto.AppendOp(op.Val, &step)
		n--
	}
	if r.IntN(30) == 0 {
		op.Val[r.IntN(len(op.Val))] = byte(r.Uint32())
	}
	return op
}

// objectStates returns the encoded states of all objects.
func objectStates(s *State) string {
	states := map[string][]byte{}
	for name, o := range s.names {
		states[name] = o.AppendBinary(nil)
	}
	return fmt.Sprint(states)
}

// A transaction that fails changes nothing, and no wait outlives its conditions. A hub that starts from a
// snapshot, which was written while the state changed, goes on with the same outputs.
func TestTransact_AtomicAndReplicated(t *testing.T) {
	applied := 0
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 16))
		w, standby := newWorld(), newWorld()
		compareDigests(t, w.State)
		both := func(f func(*State)) { f(w.State); f(standby.State); w.cut(); standby.cut() }
		sessions := []machine.Session{2, 3, 4}
		for _, id := range sessions {
			both(func(s *State) { openTxObjects(s, 1, id) })
		}

		step := func(now int64) {
			i := r.IntN(len(sessions))
			if r.IntN(60) == 0 {
				ended := proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: sessions[i]})
				sessions[i] = slices.Max(sessions) + 1
				both(func(s *State) { s.Apply(now, ended); openTxObjects(s, now, sessions[i]) })
			}
			both(func(s *State) { s.Apply(now, nil) })
			clear(w.sent)
			clear(standby.sent)

			op, before := randomTxOp(r, w.State), objectStates(w.State)
			op.Req = w.sessions[sessions[i]].applied + 1
			both(func(s *State) { s.applyNext(now, sessions[i], op) })

			for _, id := range sessions {
				outputs, _ := w.told(t, id)
				if others, _ := standby.told(t, id); fmt.Sprint(others) != fmt.Sprint(outputs) {
					t.Fatalf("seed %d, time %d: the standby has the outputs %v, want %v", seed, now, others, outputs)
				}
				if id != sessions[i] || op.Verb != proto.VerbTransact {
					continue
				}
				if done := outputs[len(outputs)-1]; done.Code != machine.Done {
					t.Fatalf("seed %d, time %d: the last answer is %v", seed, now, done)
				} else if done.Aux == uint64(proto.Applied) {
					applied++
				} else if len(outputs) != 1 || objectStates(w.State) != before {
					t.Fatalf("seed %d, time %d: a transaction with the verdict %d has had effects", seed, now, done.Aux)
				}
			}
			checkWaitsHold(t, w.State)
		}

		for now := int64(2); now < 300; now++ {
			step(now)
			if now%40 != 0 {
				continue
			}
			if err := standby.Restore(w.Snapshot()); err != nil {
				t.Fatal(err)
			}
			standby.Lead(1)

			then, restored := objectStates(w.State), New(Config{})
			next, stop := w.State.Snapshot()
			var parts [][]byte
			for last := false; !last; step(now) {
				var part []byte
				part, last = next(300)
				parts = append(parts, bytes.Clone(part))
			}
			stop()
			if err := restored.Restore(slices.Values(parts)); err != nil || objectStates(restored) != then {
				t.Fatalf("seed %d, time %d: the snapshot is not the state of its beginning: %v", seed, now, err)
			}
		}
	}

	if applied < 200 {
		t.Errorf("only %d transactions were applied", applied)
	}
}

func checkWaitsHold(t *testing.T, s *State) {
	t.Helper()
	for who, w := range s.transactions.stateMachine.(*transactions).waits {
		for _, c := range w.conditions {
			if o := s.names[c.object]; o != nil && !s.holds(o, &c.op) {
				t.Fatalf("%v still waits, although its condition on %s does not hold", who, c.object)
			}
		}
	}
}

// A space that is empty and unused is dropped. The IDs of its successor must be new, or a late Cancel would hit
// another entry.
func TestSpace_IDsAreNotReused(t *testing.T) {
	w := newWorld()
	openTxObjects(w.State, 1, 2)
	write := proto.Op{Verb: proto.VerbSpaceWrite, Handle: 5, Req: 9, Val: tuples.AppendRecord(nil, &tuples.Record{Data: []byte("1")})}
	w.applyNext(1, 2, write, proto.Op{Verb: proto.VerbSpaceCancel, Handle: 5, A: 1}, proto.Op{Verb: proto.VerbClose, Handle: 5})

	next, stop := w.State.Snapshot()
	snapshot, _ := next(1 << 20)
	snapshot = bytes.Clone(snapshot)
	stop()
	if err := w.State.Restore(slices.Values([][]byte{snapshot})); err != nil || w.names["space"] != nil {
		t.Fatal(err, w.names)
	}

	w.applyNext(2, 2, open(5, "space", proto.KindSpace, 0), write)
	if id := w.names["space"].floor(); id != 2 {
		t.Errorf("the new entry has the ID %d, want 2", id)
	}
}
