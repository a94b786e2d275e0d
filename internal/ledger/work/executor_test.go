package work

import (
	"slices"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/archive"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

const day = runlog.DefaultRetain

// testLedger is a Ledger with one executor, which keeps four ended tasks in memory. Its one session submits tasks and
// works on them.
type testLedger struct {
	t     testing.TB
	x     *Executor
	level proto.Level
	now   int64

	sent    uint64
	outputs []proto.Output // of the last call
	leases  map[string]taskqueue.Lease
}

func newTestLedger(t testing.TB, name string, level proto.Level) *testLedger {
	l := &testLedger{t: t, x: NewExecutor(name, 0), level: level, now: 1, leases: map[string]taskqueue.Lease{}}
	l.do(proto.Op{Verb: proto.VerbExecutorConfigure, Val: taskqueue.AppendLimits(nil, &taskqueue.Limits{Retain: day, MaxRetained: 4})})
	l.offer(1000)
	return l
}

// newRunsLedger returns a testLedger of runs, whose session knows rounds.
func newRunsLedger(t testing.TB) *testLedger {
	return newTestLedger(t, proto.RunsExecutor, proto.LevelWorkflows)
}

func (l *testLedger) Publish(*LifecycleEvent)                     {}
func (l *testLedger) NoteDeletion()                               {}
func (l *testLedger) Timekeeper(int64) machine.Session            { return 0 }
func (l *testLedger) Node(machine.Session) string                 { return "node" }
func (l *testLedger) Unacknowledged(machine.Session) int          { return 0 }
func (l *testLedger) Serves(string, []string) bool                { return false }
func (l *testLedger) HasOlderHandler(string) bool                 { return false }
func (l *testLedger) Knows(string) uint64                         { return 0 }
func (l *testLedger) Executor(string) *Executor                   { return nil }
func (l *testLedger) CallExecutor(string, func(*Executor, *Call)) {}

func (l *testLedger) Table() (*table.Map, *archive.Codec) {
	return table.NewPool(nil).NewMap(), &archive.Codec{}
}

func (l *testLedger) Emit(to machine.Who, o *proto.Output) {
	output := *o
	output.Req, output.Key, output.Val = to.Req, slices.Clone(o.Key), slices.Clone(o.Val)
	l.outputs = append(l.outputs, output)

	if to.Req == 0 && taskqueue.Code(o.Aux) == taskqueue.StartTask {
		g, _ := taskqueue.ParseGrant(o.Num, o.Val)
		l.leases[g.ID] = g.Lease
	}
}

func (l *testLedger) call(op proto.Op) *Call {
	l.outputs = nil
	return &Call{
		Op: op, By: 7, Now: l.now, Ledger: l, Rules: max(l.level, proto.LevelRetention).Rules(),
	}
}

// do applies an operation and returns its answer.
func (l *testLedger) do(op proto.Op) proto.Output {
	l.sent++
	op.Req = l.sent
	l.x.Apply(l.call(op))
	l.x.NotifyOtherExecutor(l)
	return l.outputs[slices.IndexFunc(l.outputs, func(o proto.Output) bool { return o.Req == op.Req })]
}

// pass lets time pass, with all its ticks.
func (l *testLedger) pass(ms int64) {
	for l.now += ms; l.x.Due() != 0 && l.x.Due() <= l.now; {
		l.x.Sweep(l.call(proto.Op{}), 1000)
	}
}

func (l *testLedger) offer(slots int) {
	o := taskqueue.Offer{Slots: slots, Labels: map[string]string{runlog.RoundsLabel: "1"}}
	l.do(proto.Op{Verb: proto.VerbWorkerOffer, Val: taskqueue.AppendOffer(nil, &o)})
}

func (l *testLedger) raise(id string) {
	val := taskqueue.AppendSpec(nil, &taskqueue.Spec{ID: id, Kind: "order", Idempotent: true}, nil, []byte("in"))
	l.do(proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns, Val: val})
}

// release appends an entry that ends the lease of a run.
func (l *testLedger) release(id string, e runlog.Entry, talk runlog.EntryTalk) {
	e.Lease = l.leases[id]
	delete(l.leases, id)
	extension := talk.Extension()
	l.do(proto.Op{Verb: proto.VerbRunAppend, B: uint64(len(extension)), Val: runlog.AppendEntry(extension, &e)})
}

func (l *testLedger) end(id string) {
	l.release(id, runlog.Entry{Unit: []byte("unit"), Reason: runlog.Ended, Outcome: taskqueue.OK}, runlog.EntryTalk{})
}

func (l *testLedger) nextRound(id string) {
	l.release(id, runlog.Entry{Reason: runlog.Suspended}, runlog.EntryTalk{Continues: true, NextInput: []byte("next")})
}

// archiveRuns raises and ends so many runs that all earlier ones are in the archive.
func (l *testLedger) archiveRuns() {
	for range 10 {
		id := "other-" + strconv.FormatUint(l.sent, 10)
		l.raise(id)
		l.end(id)
	}
}
