package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
)

// A survivor is a writer with a planted bug. It survives panics as a hub does: it logs a report, loads its state
// again, and applies the entry again, as its session would resend it.
type survivor struct {
	*world
	t      *testing.T
	now    int64
	bug    string // the state panics while it works on something with this in its description
	panics int
}

func newSurvivor(t *testing.T, sessions ...machine.Session) *survivor {
	w := &survivor{world: newWorld(), t: t, now: 1}
	w.SetTrap(func(description string) {
		if w.bug != "" && strings.Contains(description, w.bug) {
			panic("planted")
		}
	})

	w.apply(proto.AppendCluster(nil, proto.LevelChecks, 0))
	for _, id := range sessions {
		w.apply(opening(id))
	}
	return w
}

func (w *survivor) try(now int64, entry []byte) (panicked bool) {
	defer func() {
		if value := recover(); value != nil && value != "planted" {
			panic(value)
		} else if value != nil {
			panicked = true
		}
	}()
	w.Apply(now, entry)
	return false
}

// apply applies entries. Each panic passes the state through a snapshot.
func (w *survivor) apply(entries ...[]byte) {
	w.t.Helper()
	for stored := slices.Collect(w.slices(1 << 20)); len(entries) > 0; stored = slices.Collect(w.slices(1 << 20)) {
		now := w.now
		if e, _ := proto.ParseEntry(entries[0]); e.Type == proto.EntryCluster {
			now = w.Now()
		}
		if !w.try(now, entries[0]) {
			entries = entries[1:]
			continue
		}

		if w.panics++; w.panics > 1000 {
			w.t.Fatal("the panics do not end")
		}
		report := proto.Panic{Value: "planted", Stack: "stack"}
		report.Culprit, report.Description = w.Culprit()
		if err := w.State.Restore(slices.Values(stored)); err != nil {
			w.t.Fatal(err)
		}
		w.Apply(w.Now(), proto.AppendPanic(nil, &report))

		// A new term makes its own entries.
		entries = slices.DeleteFunc(entries, isParkEntry)
		entries = append(w.ParkEntries(), entries...)
	}
}

func isParkEntry(entry []byte) bool {
	e, _ := proto.ParseEntry(entry)
	return e.Type == proto.EntryCluster && binenc.UintField(e.Extension(), proto.TagPark) != 0
}

// send applies operations of a session, and returns its new outputs.
func (w *survivor) send(id machine.Session, ops ...proto.Op) []proto.Output {
	w.t.Helper()
	ses := w.sessions[id]
	w.apply(entry(id, ses.applied+1, ses.out.last, ops...))
	return w.outputs(id)
}

func (w *survivor) outputs(id machine.Session) []proto.Output {
	clear(w.sent)
	w.Greet()
	w.cut()
	all, _ := w.told(w.t, id)
	return all
}

// ask applies an operation, and returns its answer.
func (w *survivor) ask(id machine.Session, op proto.Op) proto.Output {
	w.t.Helper()
	op.Req = w.sessions[id].applied + 1
	all := w.send(id, op)
	return all[slices.IndexFunc(all, func(o proto.Output) bool { return o.Req == op.Req })]
}

func (w *survivor) wantRefused(id machine.Session, op proto.Op) {
	w.t.Helper()
	if a := w.ask(id, op); a.Code != machine.Invalid || a.Aux != proto.AuxReason || !strings.Contains(string(a.Key), "distgear quarantine") {
		w.t.Errorf("%v is answered %+v", op.Verb, a)
	}
}

func (w *survivor) wantOK(id machine.Session, op proto.Op) proto.Output {
	w.t.Helper()
	a := w.ask(id, op)
	if a.Code != machine.OK {
		w.t.Errorf("%v is answered %v %q", op.Verb, a.Code, a.Key)
	}
	return a
}

func (w *survivor) wantEffects(want ...string) {
	w.t.Helper()
	page, _ := w.Page(proto.Query{What: proto.QueryQuarantines})
	var got []string
	for _, q := range page.Quarantines {
		got = append(got, q.Effect)
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("the quarantines are %+v, want the effects %v", page.Quarantines, want)
	}
}

// fixAndLift removes the bug, and lifts the latest quarantine.
func (w *survivor) fixAndLift() {
	w.bug = ""
	w.apply(proto.AppendLift(nil, w.lastQuarantine))
}

func (w *survivor) isAlive(id machine.Session) bool {
	return w.sessions[id] != nil && !w.sessions[id].isEnding()
}

func storeOp(key string) proto.Op {
	return proto.Op{Verb: proto.VerbMapStore, Handle: 1, Key: []byte(key), Val: []byte("v")}
}

func expiry(id machine.Session) []byte {
	return proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: id})
}

func TestQuarantine_AnOperationIsRefused(t *testing.T) {
	w := newSurvivor(t, 7, 8)
	w.send(7, open(1, "m", proto.KindMap, 0))
	w.send(8, open(1, "m", proto.KindMap, 0))

	w.bug = `"poison"`
	w.wantRefused(7, storeOp("poison"))
	w.wantRefused(8, storeOp("poison"))
	w.wantOK(7, storeOp("other"))
	if w.wantEffects(proto.EffectRefused); w.panics != panicsToConfirm || w.mapNamed("m").Entries() != 1 {
		t.Errorf("%d panics, %d entries", w.panics, w.mapNamed("m").Entries())
	}

	w.fixAndLift()
	w.wantOK(7, storeOp("poison"))
	w.wantEffects()
}

func TestQuarantine_OnePanicSetsNothingAside(t *testing.T) {
	w := newSurvivor(t, 7)
	w.send(7, open(1, "m", proto.KindMap, 0))
	w.SetTrap(func(string) {
		if w.panics == 0 {
			panic("planted")
		}
	})
	w.wantOK(7, storeOp("k"))
	w.wantEffects(proto.EffectNone)
}

func TestQuarantine_ManyOperationsFreezeTheirObject(t *testing.T) {
	w := newSurvivor(t, 7, 8)
	w.send(7, open(1, "m", proto.KindMap, 0), open(2, "other", proto.KindCounter, 0), open(3, proto.TransactionsName, proto.KindTransactions, 0))
	w.wantOK(7, storeOp("kept"))

	w.bug = "poison"
	for i := range 20 {
		w.wantRefused(7, storeOp(fmt.Sprint("poison", i)))
	}
	if w.panics != panicsToFreeze {
		t.Errorf("%d panics", w.panics)
	}

	step := storeOp("k")
	w.wantRefused(7, step)
	w.wantRefused(7, proto.Op{Verb: proto.VerbDestroy, Handle: 1})
	w.wantRefused(7, proto.Op{Verb: proto.VerbTransact, Handle: 3, Val: proto.AppendOp(nil, &step)})
	w.wantRefused(8, open(1, "m", proto.KindMap, 0))
	w.wantOK(7, proto.Op{Verb: proto.VerbCounterAdd, Handle: 2, A: 1})

	w.fixAndLift()
	w.wantEffects()
	if a := w.wantOK(7, proto.Op{Verb: proto.VerbMapLoad, Handle: 1, Key: []byte("kept")}); string(a.Val) != "v" {
		t.Errorf("%+v", a)
	}
}

func TestQuarantine_ATaskIsParked(t *testing.T) {
	w := newSurvivor(t, 7)
	w.send(7, open(1, "tasks", proto.KindExecutor, 0))
	for id, delay := range map[string]int64{"poison": 10, "healthy": 20} {
		w.wantOK(7, proto.Op{Verb: proto.VerbTaskSubmit, Handle: 1, Val: taskqueue.AppendSpec(nil, &taskqueue.Spec{ID: id, Kind: "k", NotBefore: delay}, nil, nil)})
	}
	state := func(id string) taskqueue.State { return w.executor("tasks").Queue().Find(id).State }

	w.bug = `task "poison"`
	for _, w.now = range []int64{15, 25} {
		w.apply(nil)
	}
	if w.wantEffects(proto.EffectParked); state("poison") != taskqueue.Parked || state("healthy") != taskqueue.Ready {
		t.Errorf("the tasks are in the states %v and %v", state("poison"), state("healthy"))
	}

	if w.fixAndLift(); state("poison") != taskqueue.Ready {
		t.Errorf("the task is in the state %v", state("poison"))
	}
}

func TestQuarantine_ASweepFreezesItsMap(t *testing.T) {
	w := newSurvivor(t, 7)
	expiring := proto.Op{Verb: proto.VerbMapStore, Key: []byte("k"), B: 10}
	for i, name := range []string{"a", "bad", "c"} {
		expiring.Handle = uint64(i + 1)
		w.send(7, open(expiring.Handle, name, proto.KindMap, 0), expiring)
	}

	w.bug, w.now = `object "bad"`, 100
	w.apply(nil)
	if w.wantEffects(proto.EffectFrozen); w.mapNamed("a").Entries()+w.mapNamed("c").Entries() != 0 || w.mapNamed("bad").Entries() != 1 || w.ObjectsDue() != 0 {
		t.Errorf("the other maps are not swept, or the state is due at %d", w.ObjectsDue())
	}

	w.fixAndLift()
	if w.apply(nil); w.mapNamed("bad").Entries() != 0 {
		t.Error("the map is not swept")
	}
}

func TestQuarantine_TheEndOfASessionWaitsForAFrozenObject(t *testing.T) {
	for _, padding := range []uint64{0, 2 * closedPerTick} { // with so many handles, the session ends in slices
		w := newSurvivor(t, 7, 8)
		for _, id := range []machine.Session{7, 8} {
			for i, name := range []string{"good", "bad"} {
				h := padding + uint64(i+1)
				w.send(id, open(h, name, proto.KindSemaphore, 1), proto.Op{Verb: proto.VerbSemaphoreAcquire, Handle: h, Req: uint64(i + 1), A: 1})
			}
		}
		w.send(8) // it acknowledges the answers so far
		granted := func() (requests []uint64) {
			for _, o := range w.outputs(8) {
				requests = append(requests, o.Req)
			}
			return requests
		}
		passTime := func() {
			for range 4 {
				w.now++
				w.apply(nil)
			}
		}

		w.bug = `object "bad"`
		w.apply(expiry(7))
		passTime()
		if w.wantEffects(proto.EffectFrozen); w.isAlive(7) || !slices.Equal(granted(), []uint64{1}) || w.ObjectsDue() != 0 {
			t.Fatalf("the requests %v are granted, and the state is due at %d", granted(), w.ObjectsDue())
		}

		w.fixAndLift()
		if passTime(); w.sessions[7] != nil || !slices.Equal(granted(), []uint64{1, 2}) {
			t.Errorf("after the quarantine, the requests %v are granted", granted())
		}
	}
}

func TestQuarantine_AnOperationWithoutAnswerEndsItsSession(t *testing.T) {
	w := newSurvivor(t, 7, 8, 9)
	w.bug = "poison"
	for _, id := range []machine.Session{7, 8} {
		w.send(id, open(1, "m", proto.KindMap, 0), storeOp("before"))
		if w.send(id, storeOp("poison"), storeOp("after")); w.isAlive(id) || w.mapNamed("m").Entries() != 1 {
			t.Fatalf("session %d goes on, and the map has %d entries", id, w.mapNamed("m").Entries())
		}
	}

	// No further session is lost.
	w.wantEffects(proto.EffectRefused, proto.EffectFrozen)
	w.wantRefused(9, open(1, "m", proto.KindMap, 0))
}

func TestQuarantine_NeedsItsLevel(t *testing.T) {
	s := New(Config{})
	s.Apply(1, proto.AppendCluster(nil, proto.LevelChecks-1, 0))
	s.Apply(1, proto.AppendPanic(nil, &proto.Panic{Culprit: proto.Culprit{Object: "m"}}))
	if s.HasQuarantine(1) {
		t.Error("older replicas would not have it")
	}
}

// Whatever is frozen and lifted, snapshots can be restored, replicas agree, and no session is left over.
func TestQuarantine_RandomHistories(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range testkit.Sized(20, 400) {
		w := newWorld()
		w.Apply(1, proto.AppendCluster(nil, proto.LevelChecks, 0))
		compareDigests(t, w.State)

		next := map[machine.Session]uint64{}
		for now := range int64(400) {
			switch r.IntN(20) {
			case 0, 1:
				name := fmt.Sprint("o", 1+r.IntN(int(proto.KindEnd)-1), r.IntN(2))
				w.Apply(now, proto.AppendPanic(nil, &proto.Panic{Culprit: proto.Culprit{Object: name}}))
			case 2:
				w.Apply(now, proto.AppendLift(nil, r.Uint64N(w.lastQuarantine+1)))
			default:
				w.Apply(now, randomEntry(r, next))
			}
		}

		for len(w.quarantines) > 0 {
			w.Apply(400, proto.AppendLift(nil, w.quarantines[0].id))
		}
		for id, ses := range w.sessions {
			if ses.isEnding() {
				t.Fatalf("session %d still lingers", id)
			}
		}
	}
}
