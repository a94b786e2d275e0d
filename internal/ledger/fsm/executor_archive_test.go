package fsm

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table/tabletest"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/test/testkit"
)

const day = runlog.DefaultRetain

// runsLedger is a ledger at proto.LevelRetention that keeps four ended runs in memory. Its one session raises
// runs and owns them.
type runsLedger struct {
	t *testing.T
	*world
	now, sent, acked int64

	leases  map[string]taskqueue.Lease
	members uint64
	log     []loggedEntry
}

// loggedEntry is an entry with the outputs that it has caused.
type loggedEntry struct {
	now     int64
	entry   []byte
	outputs []proto.Output
}

func newRunsLedger(t *testing.T) *runsLedger {
	l := &runsLedger{t: t, world: newWorld(), now: 1, leases: map[string]taskqueue.Lease{}}
	l.apply(proto.AppendCluster(nil, proto.LevelRetention, 0))
	l.apply(opening(7))
	l.do(proto.Op{Verb: proto.VerbOpen, A: uint64(proto.KindExecutor), Key: []byte(proto.RunsExecutor)})
	l.do(proto.Op{Verb: proto.VerbExecutorConfigure, Val: taskqueue.AppendLimits(nil, &taskqueue.Limits{Retain: day, MaxRetained: 4})})
	l.do(proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1000), Key: runlog.AppendRetention(nil, runlog.Retention{Kind: "brief", OK: 1000, Failed: 1000})})
	return l
}

// apply applies an entry, and notes the leases that come and go.
func (l *runsLedger) apply(entry []byte) []proto.Output {
	l.Apply(l.now, entry)
	l.cut()
	outputs, _ := l.told(l.t, 7)
	l.acked += int64(len(outputs))
	l.log = append(l.log, loggedEntry{l.now, entry, outputs})

	for _, o := range outputs {
		if o.Req == 0 && taskqueue.Code(o.Aux) == taskqueue.StartTask {
			g, _ := taskqueue.ParseGrant(o.Num, o.Val)
			l.leases[g.ID] = g.Lease
		}
	}
	return outputs
}

// do applies an operation and returns its answer.
func (l *runsLedger) do(op proto.Op) proto.Output {
	l.sent++
	op.Handle, op.Req = 1, uint64(l.sent)
	outputs := l.apply(entry(7, op.Req, uint64(l.acked), op))
	return outputs[slices.IndexFunc(outputs, func(o proto.Output) bool { return o.Req == op.Req })]
}

// pass lets time pass, with all its ticks.
func (l *runsLedger) pass(ms int64) {
	l.now += ms
	for l.apply(nil); l.due != 0 && l.due <= l.now; {
		l.apply(nil)
	}
}

func (l *runsLedger) raise(id, kind string, flags uint64) proto.Output {
	val := taskqueue.AppendSpec(nil, &taskqueue.Spec{ID: id, Kind: kind, Idempotent: true}, nil, []byte("in"))
	return l.do(proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns | flags, Val: val})
}

func (l *runsLedger) release(id string, e runlog.Entry, s runlog.Suspension) {
	e.Lease, e.Unit = l.leases[id], []byte("unit")
	delete(l.leases, id)
	l.do(proto.Op{Verb: proto.VerbRunAppend, Val: runlog.AppendEntry(nil, &e), Key: runlog.AppendSuspension(nil, &s)})
}

func (l *runsLedger) end(id string, o taskqueue.Outcome) {
	l.release(id, runlog.Entry{Reason: runlog.Ended, Outcome: o, Report: []byte("result of " + id)}, runlog.Suspension{})
}

func (l *runsLedger) suspend(id, wait string, children ...uint64) {
	l.release(id, runlog.Entry{Reason: runlog.Suspended, Signals: []string{wait}}, runlog.Suspension{Children: children})
}

// others raises and ends so many runs that all earlier ones are in the archive.
func (l *runsLedger) others(flags uint64) {
	for range 10 {
		id := "other-" + strconv.FormatInt(l.sent, 10)
		l.raise(id, "order", flags)
		l.end(id, taskqueue.OK)
	}
}

func (l *runsLedger) setWorker(state members.State) {
	l.members++
	change := members.Changed{Version: l.members, Member: members.Member{Name: "w", Life: 1, State: state, Kinds: []string{"pay"}}}
	e, err := AppendDecisions(nil, &members.Decisions{Changes: []members.Changed{change}})
	if err != nil {
		l.t.Fatal(err)
	}
	l.apply(e)
	l.pass(1)
}

func (l *runsLedger) wantKnown(want bool, ids ...string) {
	l.t.Helper()
	for _, id := range ids {
		if known := l.do(proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadRun, Key: []byte(id)}).Code == machine.OK; known != want {
			l.t.Errorf("on day %d run %s is known: %v", l.now/day, id, known)
		}
	}
}

func (l *runsLedger) wantLeased(want bool, id string) {
	l.t.Helper()
	if _, leased := l.leases[id]; leased != want {
		l.t.Errorf("run %s is leased: %v", id, leased)
	}
}

func TestArchive_RunsAreKeptForTheirTimes(t *testing.T) {
	l := newRunsLedger(t)
	for id, outcome := range map[string]taskqueue.Outcome{"ok": taskqueue.OK, "failed": taskqueue.Dirty} {
		l.raise(id, "order", 0)
		l.end(id, outcome)
	}
	l.others(0)

	l.pass(day - 1)
	l.raise("ok", "order", 0)
	l.wantLeased(false, "ok")
	if answer := l.raise("ok", "another event", 0); answer.Aux != taskqueue.ErrorNumber(taskqueue.ErrConflict) {
		t.Errorf("another event with the ID: %+v", answer)
	}

	l.pass(1)
	l.wantKnown(false, "ok")
	l.wantKnown(true, "failed")

	l.pass(6 * day)
	l.wantKnown(false, "failed")
	if bytes := l.ArchivedBytes(); bytes > 20 { // the retention of one event
		t.Errorf("%d bytes are left of the archive", bytes)
	}
}

func TestArchive_AChildLastsAsLongAsItsParent(t *testing.T) {
	const child, grandchild = "order/1/pay/do", "order/1/pay/do/1/book/do"
	l := newRunsLedger(t)
	l.raise("order", "order", 0)
	l.raise(child, "brief", 0)
	l.raise(grandchild, "brief", 0)
	l.end(grandchild, taskqueue.OK)
	l.end(child, taskqueue.OK)
	l.suspend("order", "approval")

	for range 30 {
		l.others(0)
		l.pass(day)
	}
	l.wantKnown(true, child, grandchild)
	l.do(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunUnwind, Key: []byte(child)})
	l.wantLeased(true, child)
	l.end(child, taskqueue.OK)

	// A fork may undo the children too, so it keeps the original.
	l.do(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunTerminate, Key: []byte("order"), Val: []byte("why")})
	l.do(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunsAddFork, Key: []byte("order"), Val: []byte("fork")})
	l.raise("fork", "brief", 0)
	l.pass(30 * day)
	l.wantKnown(true, "order", child, grandchild)

	l.end("fork", taskqueue.OK)
	l.pass(day)
	l.wantKnown(false, "order", child, grandchild)
}

func TestArchive_AReusedIDGetsNewChildren(t *testing.T) {
	const child = "order/1/pay/do"
	l := newRunsLedger(t)
	for range 2 {
		l.raise("order", "brief", 0)
		l.raise(child, "payment", 0)
		l.wantLeased(true, child)
		l.end(child, taskqueue.OK)
		l.end("order", taskqueue.OK)
		l.others(0)
		l.pass(1000)
	}
}

// judge logs the writer's verdicts on the room until there is no new one.
func (l *runsLedger) judge() {
	for l.pass(1); ; l.pass(1) {
		entries := l.Resume()
		if len(entries) == 0 {
			return
		}
		l.apply(entries[0])
	}
}

func TestRoom_AFullHubRefusesNewRuns(t *testing.T) {
	for _, hasDirectory := range []bool{false, true} {
		l := newRunsLedger(t)
		room := int64(1 << 30)
		l.cfg.RetainBytes = func() int64 { return room }
		if hasDirectory {
			l.cfg.Engine = &tabletest.Engine{}
		}

		l.raise("chosen", "order", 0)
		l.end("chosen", taskqueue.OK)
		l.raise("generated", "order", proto.SubmitGenerated)
		l.end("generated", taskqueue.OK)
		l.raise("parent", "order", proto.SubmitGenerated)
		l.raise("parent/1/a/do", "order", 0)
		l.end("parent/1/a/do", taskqueue.OK)
		l.others(proto.SubmitGenerated)

		room = 1
		l.judge()
		l.wantKnown(true, "chosen", "parent/1/a/do")
		l.wantKnown(hasDirectory, "generated")
		if answer := l.raise("new", "order", 0); answer.Code != machine.Refused || len(answer.Val) == 0 {
			t.Errorf("a new run: %+v", answer)
		}
		if again, child := l.raise("chosen", "order", 0), l.raise("parent/1/b/do", "order", 0); again.Code != machine.OK || child.Code != machine.OK {
			t.Errorf("a known run: %+v; the child of an accepted one: %+v", again, child)
		}

		room = 1 << 30
		l.judge()
		l.raise("new", "order", 0)
		l.wantLeased(true, "new")
	}
}

// Shedding files the children of open runs again. It is no call of the executor, and may be the first thing that a
// restored replica does.
func TestRoom_ARestoredReplicaShedsAlike(t *testing.T) {
	l := newRunsLedger(t)
	l.apply(proto.AppendCluster(nil, proto.LevelChecks, 0))
	l.raise("parent", "order", proto.SubmitGenerated)
	l.raise("parent/1/a/do", "order", proto.SubmitGenerated)
	l.end("parent/1/a/do", taskqueue.OK)
	l.others(proto.SubmitGenerated)

	x := &shadows{t: t}
	p := &checkedPair{writer: l.State, standby: x.copyOf(l.State, Config{})}
	p.writer.JoinChecks(testRelease)
	p.writer.lacksOutput = true
	p.apply(proto.AppendRoom(nil, proto.RoomShed))
	if err := p.check(); err != nil {
		t.Error(err)
	}
	l.wantKnown(true, "parent/1/a/do")
}

func TestWaits_AChildOrAWorkerWakesTheRun(t *testing.T) {
	l := newRunsLedger(t)
	l.raise("order", "order", 0)
	child := l.raise("order/1/pay/do", "order", 0).Aux

	l.suspend("order", runlog.WaitChild, child)
	l.wantLeased(false, "order")
	l.end("order/1/pay/do", taskqueue.OK)
	l.wantLeased(true, "order")

	l.suspend("order", runlog.WaitChild, child) // the child's end has overtaken the entry
	l.wantLeased(true, "order")

	l.suspend("order", runlog.WaitWorker("pay", nil))
	l.wantLeased(false, "order")
	if missing := l.runsState().Missing; len(missing) != 1 || missing[0].Kind != "pay" || missing[0].Runs != 1 {
		t.Errorf("missing workers: %+v", missing)
	}
	l.setWorker(members.Alive)
	l.wantLeased(true, "order")

	l.suspend("order", runlog.WaitWorker("pay", []string{"region=eu"}))
	l.setWorker(members.Alive)
	l.wantLeased(false, "order")
}

// randomStep does one of the things that nodes and operators do with runs.
func (l *runsLedger) randomStep(rng *rand.Rand) {
	id := fmt.Sprint("run-", rng.IntN(40))
	for rng.IntN(3) == 0 {
		id += fmt.Sprintf("/1/step-%d/do", rng.IntN(2))
	}
	operate := func(what uint64, val string) {
		l.do(proto.Op{Verb: proto.VerbTaskOperate, A: what, Key: []byte(id), Val: []byte(val)})
	}

	switch rng.IntN(24) {
	case 0:
		operate(proto.RunTerminate, "why")
	case 1:
		operate(proto.RunCancel, "")
	case 2:
		operate(proto.RunUnwind, "")
	case 3:
		operate(proto.RunNote, "fork\x00text")
	case 4:
		operate(proto.RunsAddFork, fmt.Sprint("run-", rng.IntN(40)))
	case 5:
		l.do(proto.Op{Verb: proto.VerbRunSignal, Key: []byte(id), Val: runlog.AppendSignal(nil, &runlog.Signal{Name: runlog.WaitDecision})})
	case 6:
		l.suspend(id, []string{runlog.WaitWorker("pay", nil), runlog.WaitDecision}[rng.IntN(2)])
	case 7:
		l.suspend(id, runlog.WaitChild, l.raise(id+"/1/step-0/do", "order", 0).Aux)
	case 8:
		l.setWorker([]members.State{members.Alive, members.Suspect}[rng.IntN(2)])
	case 9:
		l.pass(rng.Int64N(day / 2))
	case 10:
		d := runlog.AppendDeposit(nil, &runlog.Deposit{Attempt: runlog.Attempt{Run: id, Life: 1}, Report: []byte("report")})
		l.do(proto.Op{Verb: proto.VerbTaskOperate, A: uint64(proto.RunsDeposit + rng.IntN(2)), B: rng.Uint64N(2), Val: d})
	case 11:
		l.apply(proto.AppendRoom(nil, []proto.Room{proto.RoomEnough, proto.RoomEnough, proto.RoomFull, proto.RoomShed}[rng.IntN(4)]))
	case 12, 13:
		l.do(proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadRun, Key: []byte(id)})
	case 14, 15, 16, 17:
		l.raise(id, []string{"order", "brief"}[len(id)%2], uint64(rng.IntN(2)*proto.SubmitGenerated))
	default:
		l.end(id, []taskqueue.Outcome{taskqueue.OK, taskqueue.OK, taskqueue.Dirty}[rng.IntN(3)])
	}
}

// A replica that starts from a snapshot, which was written while runs came and went, answers as the writer did.
func TestArchive_ReplicasAgree(t *testing.T) {
	checkReplicasAgree(t, testkit.Sized(60, 300), newRunsLedger, (*runsLedger).randomStep)
}

func checkReplicasAgree(t *testing.T, snapshots int, newLedger func(*testing.T) *runsLedger, step func(*runsLedger, *rand.Rand)) {
	t.Helper()
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))

	var l *runsLedger
	archived := 0
	for round := range snapshots {
		// A larger state takes more steps for its snapshot, and so grows ever faster.
		if round%20 == 0 {
			l = newLedger(t)
			compareDigests(t, l.State)
		}

		replica := l.replicateDuring(100, func() { step(l, rng) })
		got, want := replica.executor(proto.RunsExecutor), l.executor(proto.RunsExecutor)
		restored, written := replica.runsState(), l.runsState()
		if restored.Stuck != written.Stuck || restored.Untaken != written.Untaken || indexSizes(got) != indexSizes(want) || got.Due() != want.Due() {
			t.Fatalf("what is derived differs:\nreplica %+v\nwriter  %+v", got.Executor, want.Executor)
		}
		archived += l.runsState().Ended - (want.Queue().Known() - want.Len())
	}

	if archived < 100 {
		t.Errorf("only %d runs were ever seen in the archive", archived)
	}
}

func (w *world) runsState() proto.ExecutorState {
	return w.executorState(proto.RunsExecutor, w.executor(proto.RunsExecutor))
}

// indexSizes returns the sizes of the indexes that an executor builds after a restore. No query shows them.
func indexSizes(x *executor) [2]int {
	fields := reflect.ValueOf(&x.Executor).Elem()
	return [2]int{fields.FieldByName("children").Len(), fields.FieldByName("needs").Len()}
}
