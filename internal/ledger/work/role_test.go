package work

import (
	"encoding/binary"
	"slices"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

const minute = 60_000

// newTasksLedger returns a testLedger of tasks. retainFailed is in ms.
func newTasksLedger(t *testing.T, level proto.Level, limits taskqueue.Limits, retainFailed uint64) *testLedger {
	l := newTestLedger(t, "tasks", level)
	limits.MaxRetained = 4
	l.do(proto.Op{Verb: proto.VerbExecutorConfigure, Val: taskqueue.AppendLimits(nil, &limits), Key: binary.AppendUvarint(nil, retainFailed)})
	return l
}

func (l *testLedger) submit(s taskqueue.Spec, flags uint64) {
	s.Kind = "mail"
	l.do(proto.Op{Verb: proto.VerbTaskSubmit, A: flags, Val: taskqueue.AppendSpec(nil, &s, nil, nil)})
}

func (l *testLedger) report(id string, outcome taskqueue.Outcome) {
	r := taskqueue.Report[[]byte]{Lease: l.leases[id], Outcome: outcome}
	delete(l.leases, id)
	l.do(proto.Op{Verb: proto.VerbTaskReport, Val: taskqueue.AppendReport(nil, &r)})
}

func (l *testLedger) operate(id string, what uint64) {
	l.do(proto.Op{Verb: proto.VerbTaskOperate, A: what, Key: []byte(id)})
}

// archiveTasks submits and ends so many tasks that all earlier ones are in the archive.
func (l *testLedger) archiveTasks() {
	for range 10 {
		id := "other-" + strconv.FormatUint(l.sent, 10)
		l.submit(taskqueue.Spec{ID: id}, 0)
		l.report(id, taskqueue.OK)
	}
}

func (l *testLedger) knows(id string) bool {
	return l.do(proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadTask, Key: []byte(id)}).Code == machine.OK
}

func TestTasks_FailedOnesAreKeptAsRunsAre(t *testing.T) {
	fail := func(l *testLedger) { l.report("t", taskqueue.Dirty) }
	succeed := func(l *testLedger) { l.report("t", taskqueue.OK) }
	cancel := func(l *testLedger) {
		l.operate("t", proto.TaskCancel)
		l.report("t", taskqueue.Clean)
	}
	repair := func(l *testLedger) {
		fail(l)
		l.archiveTasks()
		l.operate("t", proto.TaskRetry)
		succeed(l)
	}

	for name, c := range map[string]struct {
		olderLevel        bool
		retain, ownRetain int64
		retainFailed      uint64
		end               func(*testLedger)
		want              int64
	}{
		"failed":                   {end: fail, want: 7 * day},
		"ok":                       {end: succeed, want: minute},
		"cancelled":                {end: cancel, want: minute},
		"a shorter Retain":         {retain: day, ownRetain: 1000, end: fail, want: 7 * day},
		"a longer Retain":          {retain: 30 * day, end: fail, want: 30 * day},
		"a longer one of the task": {ownRetain: 30 * day, end: fail, want: 30 * day},
		"RetainFailed":             {retain: day, retainFailed: 1000, end: fail, want: 1000},
		"repaired":                 {end: repair, want: minute},
		"repaired, with a Retain":  {ownRetain: day, retainFailed: 1000, end: repair, want: day},
		"as older logs have":       {olderLevel: true, retainFailed: day, end: fail, want: minute},
	} {
		for _, archived := range []bool{false, true} {
			t.Run(name+"/archived="+strconv.FormatBool(archived), func(t *testing.T) {
				level := proto.LevelChecks
				if c.olderLevel {
					level--
				}
				l := newTasksLedger(t, level, taskqueue.Limits{Retain: c.retain}, c.retainFailed)
				l.submit(taskqueue.Spec{ID: "t", Retain: c.ownRetain}, 0)
				if c.end(l); archived {
					l.archiveTasks()
				}

				if l.pass(c.want - 1); !l.knows("t") {
					t.Error("the task is forgotten early")
				}
				if l.pass(1); l.knows("t") {
					t.Error("the task is kept for too long")
				}
			})
		}
	}
}

func TestTasks_OneThatMissedItsDeadlineIsKept(t *testing.T) {
	l := newTasksLedger(t, proto.LevelChecks, taskqueue.Limits{}, 0)
	l.offer(0)
	l.submit(taskqueue.Spec{ID: "t", Deadline: 1000}, 0)
	l.pass(1000)

	if l.pass(6 * day); !l.knows("t") {
		t.Error("the task is forgotten")
	}
}

// A program may use the name of a batch again each night.
func TestTasks_AFailureDoesNotKeepItsBatch(t *testing.T) {
	l := newTasksLedger(t, proto.LevelChecks, taskqueue.Limits{}, 0)
	l.submit(taskqueue.Spec{ID: "monday", Batch: "nightly"}, 0)
	l.report("monday", taskqueue.Dirty)
	l.pass(day)
	l.submit(taskqueue.Spec{ID: "tuesday", Batch: "nightly"}, 0)
	l.report("tuesday", taskqueue.OK)

	if end := l.do(proto.Op{Verb: proto.VerbBatchWait, Key: []byte("nightly")}); end.Num != 1 || end.Aux != 0 {
		t.Errorf("the batch has %d tasks that are OK and %d failed ones", end.Num, end.Aux)
	}
}

func TestTasks_KeepTheirPlaceFromTheirLevelOn(t *testing.T) {
	for _, level := range []proto.Level{proto.LevelChecks - 1, proto.LevelChecks} {
		l := newTasksLedger(t, level, taskqueue.Limits{KeyRunning: 1}, 0)
		l.submit(taskqueue.Spec{ID: "first", Key: "k", Retries: 1}, 0)
		l.submit(taskqueue.Spec{ID: "second", Key: "k"}, 0)
		l.report("first", taskqueue.Clean)

		if _, overtakes := l.leases["second"]; overtakes != (level < proto.LevelChecks) {
			t.Errorf("at level %d the second task overtakes: %v", level, overtakes)
		}
	}
}

func TestTasks_AWorkerLengthensTheirTimeout(t *testing.T) {
	for name, c := range map[string]struct {
		level      proto.Level
		flags      uint64
		kind       string // for which the worker names a timeout
		task, says uint32
		want       uint32
	}{
		"longer":             {proto.LevelChecks, 0, "mail", 1000, minute, minute},
		"shorter":            {proto.LevelChecks, 0, "mail", minute, 1000, minute},
		"only a heartbeat":   {proto.LevelChecks, 0, "mail", 1000, 0, 0},
		"the task has none":  {proto.LevelChecks, 0, "mail", 0, 1000, 0},
		"of another action":  {proto.LevelChecks, 0, "export", 1000, minute, 1000},
		"fixed":              {proto.LevelChecks, proto.SubmitFixesTimeout, "mail", 1000, minute, 1000},
		"as older logs have": {proto.LevelChecks - 1, 0, "mail", 1000, minute, 1000},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTasksLedger(t, c.level, taskqueue.Limits{}, 0)
			l.offer(0)
			l.submit(taskqueue.Spec{ID: "t", Timeout: c.task}, c.flags)

			// The task waits through a restart of the hub.
			restored := NewExecutor("tasks", 0)
			if err := restored.Restore(l.x.AppendBinary(nil)); err != nil {
				t.Fatal(err)
			}
			restored.Complete(nil, nil)
			l.x = restored

			label, value := taskqueue.TimeoutLabel(c.kind, c.says)
			offer := taskqueue.Offer{Slots: 1, Labels: map[string]string{label: value}}
			l.do(proto.Op{Verb: proto.VerbWorkerOffer, Val: taskqueue.AppendOffer(nil, &offer)})

			lease := l.outputs[slices.IndexFunc(l.outputs, func(o proto.Output) bool { return o.Req == 0 })]
			if g, err := taskqueue.ParseGrant(lease.Num, lease.Val); err != nil || g.Timeout != c.want {
				t.Errorf("the timeout is %d ms, want %d; %v", g.Timeout, c.want, err)
			}
		})
	}
}
