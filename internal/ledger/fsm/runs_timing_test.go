package fsm

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
)

func newTimingLedger(t *testing.T) *runsLedger {
	l := newRunsLedger(t)
	l.apply(proto.AppendCluster(nil, proto.LevelWorkflows, 0))
	return l
}

// debounce raises a run whose input is its ID.
func (l *runsLedger) debounce(id, kind string, d runlog.Debounce) proto.Output {
	val := binenc.AppendBytes(nil, (&runlog.Raising{Debounce: d}).Extension())
	val = taskqueue.AppendSpec(val, &taskqueue.Spec{ID: id, Kind: kind, Idempotent: true}, nil, []byte(id))
	return l.do(proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns | proto.SubmitRaising, Val: val})
}

func (l *runsLedger) setSchedule(name string, overlap taskqueue.Overlap, all bool) proto.Output {
	s := taskqueue.Schedule[[]byte]{Timetable: "often", Spec: taskqueue.Spec{Kind: "order", Idempotent: true}, Next: l.now + 10, CatchUpAll: all}
	s.Overlap = overlap
	return l.do(proto.Op{Verb: proto.VerbScheduleSet, Key: []byte(name), Val: taskqueue.AppendSchedule(nil, &s)})
}

func TestTiming_NeedsItsLevel(t *testing.T) {
	l := newRunsLedger(t)
	for _, answer := range []proto.Output{l.debounce("a", "order", runlog.Debounce{Key: "k", Quiet: 1}), l.setSchedule("s", taskqueue.OverlapSkip, false)} {
		if answer.Code != machine.Invalid {
			t.Errorf("the answer is %+v", answer)
		}
	}
}

// timingStep does something at random with debounced raises and with schedules that allow no overlap.
func (l *runsLedger) timingStep(rng *rand.Rand) {
	name, queue := strconv.Itoa(rng.IntN(3)), l.executor(proto.RunsExecutor).Queue()
	switch leased := slices.Sorted(maps.Keys(l.leases)); rng.IntN(8) {
	case 0, 1:
		l.debounce("r"+strconv.Itoa(rng.IntN(int(l.sent))), "brief", runlog.Debounce{Key: name, Quiet: 50, Longest: 100 * rng.Int64N(3)})
	case 2:
		l.pass([]int64{1, 20, 40, 70_000}[rng.IntN(4)])
	case 3:
		overlap := taskqueue.Overlap(1 + rng.IntN(3))
		l.setSchedule(name, overlap, !overlap.DropsTimes() && rng.IntN(2) == 0)
	case 4:
		for _, s := range queue.Schedules() {
			l.do(proto.Op{Verb: proto.VerbScheduleNext, Key: []byte(s.Name), A: uint64(s.Last), B: uint64(s.Last + 30)})
		}
	case 5:
		l.do(proto.Op{Verb: proto.VerbScheduleRemove, Key: []byte(name), A: []uint64{0, 1, 2, 2, 2, 3, 3}[rng.IntN(7)], B: uint64(l.now)})
	default:
		if len(leased) > 0 {
			l.end(leased[rng.IntN(len(leased))], taskqueue.OK)
		}
	}

	open := map[string]int{}
	queue.EachUnfinished(func(t *taskqueue.Task[string]) {
		if open[t.Schedule()]++; t.Schedule() != "" && open[t.Schedule()] > 1 {
			l.t.Fatalf("run %s overlaps with another", t.ID)
		}
	})
}

// A replica that starts from a snapshot, which was written while raises and times came, answers as the writer did.
func TestTiming_ReplicasAgree(t *testing.T) {
	l, rng := newTimingLedger(t), rand.New(rand.NewPCG(testkit.Seed(t), 0))
	compareDigests(t, l.State)
	for range testkit.Sized(15, 40) {
		replica := l.replicateDuring(1000, func() { l.timingStep(rng) })
		got, want := replica.executor(proto.RunsExecutor), l.executor(proto.RunsExecutor)
		if !reflect.DeepEqual(got.Queue().Schedules(), want.Queue().Schedules()) || got.Due() != want.Due() {
			t.Fatalf("the replica is due at %d and the writer at %d, or their schedules differ", got.Due(), want.Due())
		}
	}
}

func TestTiming_ASnapshotHasTheDeclarations(t *testing.T) {
	for level, want := range map[proto.Level]bool{proto.LevelWorkflows: false, proto.LevelChecks: true} {
		l := newRunsLedger(t)
		l.apply(proto.AppendCluster(nil, level, 0))
		l.do(proto.Op{Verb: proto.VerbWorkerOffer, Val: taskqueue.AppendOffer(nil, &taskqueue.Offer{Kinds: []string{"order"}, Slots: 1})})
		s := taskqueue.Schedule[[]byte]{Timetable: "rarely", Spec: taskqueue.Spec{Kind: "order", Idempotent: true}, Next: day}
		l.do(proto.Op{Verb: proto.VerbScheduleSet, A: proto.ScheduleDeclared, Key: []byte("s"), Val: taskqueue.AppendSchedule(nil, &s)})

		// Hubs below the level must be able to read the schedule.
		written := l.executor(proto.RunsExecutor).Queue().Schedules()
		restored := l.replicateDuring(1000, func() { l.pass(1) }).executor(proto.RunsExecutor).Queue().Schedules()
		if declared := !written[0].IsZero(); declared != want || !reflect.DeepEqual(restored, written) {
			t.Errorf("at level %d the writer has %+v, and the replica %+v", level, written[0], restored[0])
		}
	}
}
