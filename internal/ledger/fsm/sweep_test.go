package fsm

import (
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// dueAtOnce is how many keys, entries or tasks are due at the same moment.
const dueAtOnce = 6 * sweptPerTick

func (p *hubPair) storeKeys(count int, ttl uint64) {
	p.t.Helper()
	ops := make([]proto.Op, count)
	for i := range ops {
		ops[i] = proto.Op{Verb: proto.VerbMapStore, Handle: pairMap, Key: fmt.Append(nil, i), B: ttl}
	}
	p.do(7, ops...)
}

func TestSweep_Map(t *testing.T) {
	p := newHubPair(t, proto.LevelHistory)
	p.storeKeys(dueAtOnce, 100)
	p.do(8, proto.Op{Verb: proto.VerbMapWatch, Handle: pairMap, A: 1})
	x := p.writer.mapNamed("m")

	// However many entries a round has, it sweeps one slice.
	p.now += 100
	p.round(p.entry(7, addOne), p.entry(8), p.entry(7, addOne))
	if got := dueAtOnce - x.Entries(); got != sweptPerTick {
		t.Fatalf("one round has removed %d keys, want %d", got, sweptPerTick)
	}
	p.restoreStandby()

	// A key that is overdue is gone for all who ask, and they do not wait.
	if answer, steps := p.do(7, proto.Op{Verb: proto.VerbMapLoad, Handle: pairMap, Key: fmt.Append(nil, dueAtOnce-1)}); answer.Code != machine.Refused || steps > 0 {
		t.Errorf("after %d steps a Load is answered %+v", steps, answer)
	}
	absent := proto.AppendOp(nil, &proto.Op{Verb: proto.IfMapRevision, Handle: pairMap, Key: fmt.Append(nil, dueAtOnce-2)})
	if answer, steps := p.do(7, proto.Op{Verb: proto.VerbTransact, Handle: pairTransactions, Val: absent}); answer.Aux != uint64(proto.Applied) || steps > 0 {
		t.Errorf("after %d steps a transaction is answered %+v", steps, answer)
	}
	if answer, steps := p.do(7, proto.Op{Verb: proto.VerbMapLen, Handle: pairMap}); answer.Num != 0 || steps != 5 {
		t.Errorf("after %d steps Len is %d", steps, answer.Num)
	}

	expired := 0
	for _, o := range p.answers[8] {
		if o.Code == machine.Changed && o.Aux == machine.Expired {
			expired++
		}
	}
	if expired != dueAtOnce {
		t.Errorf("the watcher has seen %d keys expire, want %d", expired, dueAtOnce)
	}
}

func TestSweep_Space(t *testing.T) {
	p := newHubPair(t, proto.LevelHistory)
	p.writeNumbers(dueAtOnce, 1000)
	p.do(7, countFrom(0)) // builds the index
	p.do(7, proto.Op{Verb: proto.VerbSpaceWrite, Handle: pairSpace, Val: tuples.AppendRecord(nil, &tuples.Record{Data: []byte(`{"N":1000000}`)})})

	p.now += 1000
	p.round(nil)
	if got := dueAtOnce + 1 - p.space().Info().Entries; got != sweptPerTick {
		t.Fatalf("one tick has removed %d entries, want %d", got, sweptPerTick)
	}
	p.restoreStandby()

	if answer, steps := p.do(8, countFrom(1_000_000)); answer.Num != 1 || steps > 0 {
		t.Errorf("a query that meets nothing overdue has %d matches after %d steps", answer.Num, steps)
	}
	p.round(p.entry(8, proto.Op{Verb: proto.VerbSpaceRenew, Handle: pairSpace, A: dueAtOnce}))
	if answer, steps := p.do(7, countFrom(0)); answer.Num != 1 || steps == 0 {
		t.Errorf("a query for all has %d matches after %d steps", answer.Num, steps)
	}
	if answer, _ := p.answer(8); answer.Code != machine.Refused {
		t.Errorf("the renewal of an overdue entry is answered %+v", answer)
	}
}

// Tasks whose deadline has passed are not leased while they wait for their sweep. A standby that was
// restored, and so has no void timers, stops at the same tasks.
func TestSweep_Executor(t *testing.T) {
	p := newHubPair(t, proto.LevelHistory)
	var specs []byte
	var cancels []proto.Op
	for i := range dueAtOnce + 1 {
		spec := taskqueue.Spec{ID: fmt.Sprint(i), Kind: "k", Deadline: 100}
		if i == dueAtOnce {
			spec.Deadline = 0
		} else if i%6 == 5 {
			cancels = append(cancels, proto.Op{Verb: proto.VerbTaskOperate, Handle: pairExecutor, A: proto.TaskCancel, Key: []byte(spec.ID)})
		}
		specs = taskqueue.AppendSpec(specs, &spec, nil, nil)
	}
	p.do(7, proto.Op{Verb: proto.VerbTaskSubmit, Handle: pairExecutor, A: proto.SubmitWatches, Val: specs})
	p.do(7, cancels...)
	p.restoreStandby()

	x := p.writer.executor("x")
	p.now += 100
	p.do(8, proto.Op{Verb: proto.VerbWorkerOffer, Handle: pairExecutor, Val: taskqueue.AppendOffer(nil, &taskqueue.Offer{Slots: 4})})
	for ticks := 1; ticks <= 5; ticks++ {
		if want := 1 + (5-ticks)*sweptPerTick; x.Len() != want {
			t.Fatalf("after %d ticks %d tasks are left, want %d", ticks, x.Len(), want)
		}
		p.step()
	}

	var started []uint64
	for _, o := range p.answers[8] {
		if o.Code == machine.Message && taskqueue.Code(o.Aux) == taskqueue.StartTask {
			started = append(started, o.Num)
		}
	}
	if len(started) != 1 || started[0] != x.Last() {
		t.Errorf("the tasks %v were started, want only the last", started)
	}
}

// A flood of keys that expire at once cannot leave more and more of them overdue.
func TestSweep_KeepsUpWithAFlood(t *testing.T) {
	p := newHubPair(t, proto.LevelHistory)
	for round := range 6 {
		ops := make([]proto.Op, 2*sweptPerTick)
		for i := range ops {
			ops[i] = proto.Op{Verb: proto.VerbMapStore, Handle: pairMap, Key: fmt.Append(nil, round, i), B: 1}
		}
		p.now++
		p.do(7, ops...)
		p.writeNumbers(2*sweptPerTick, 1)

		if keys, entries := p.writer.mapNamed("m").Entries(), p.space().Info().Entries; max(keys, entries) > 2*sweptPerTick {
			t.Fatalf("after round %d there are %d keys and %d entries", round, keys, entries)
		}
	}
}

// Older hubs remove all that is due in one tick. Their logs, and a cluster that has one, keep that.
func TestSweep_NotBelowItsLevel(t *testing.T) {
	p := newHubPair(t, proto.LevelTransactions)
	p.storeKeys(dueAtOnce, 100)
	p.writeNumbers(dueAtOnce, 100)

	p.now += 100
	p.round(nil)
	if keys, entries := p.writer.mapNamed("m").Entries(), p.space().Info().Entries; keys+entries > 0 {
		t.Errorf("%d keys and %d entries are left", keys, entries)
	}
}
