package fsm

import (
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// The next time of a schedule is asked of one session after another, until one can tell it: also when one says that it
// cannot, and when one says nothing. Hubs agree on who that is.
func TestExecutor_SchedulesGoOnWhileSomebodyCanTell(t *testing.T) {
	c := newCrew(t, 7, 8, 9)
	c.Apply(c.now, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryClock, Session: proto.NoSession, Stamp: 1_000_000}))
	val := taskqueue.AppendSchedule(nil, &taskqueue.Schedule[[]byte]{Timetable: "TZ=Europe/Vienna @daily", Spec: taskqueue.Spec{Kind: "noop"}, Next: 1_060_000})
	c.do(7, proto.Op{Verb: proto.VerbScheduleSet, Key: []byte("tick"), Val: val})

	asked := func(who machine.Session) {
		t.Helper()
		for _, s := range []machine.Session{7, 8, 9} {
			n := 0
			for _, o := range c.hear(s) {
				if o.Code == machine.Message && taskqueue.Code(o.Aux) == taskqueue.AskNextTime {
					n++
				}
			}
			if s == who && n != 1 || s != who && n != 0 {
				t.Errorf("at %d session %d is asked %d times", c.now, s, n)
			}
		}
	}
	tell := func(s machine.Session, next int64) {
		t.Helper()
		c.next[s]++
		c.Apply(c.now, entry(s, c.next[s], c.acked[s], proto.Op{Verb: proto.VerbScheduleNext, Handle: 1, Key: []byte("tick"), A: 1_060_000, B: uint64(next)}))
	}
	wait := func(until int64) {
		t.Helper()
		standby := newWorld()
		if err := standby.Restore(c.Snapshot()); err != nil || standby.Due() != until {
			t.Errorf("at %d a standby would go on at %d, not %d: %v", c.now, standby.Due(), until, err)
		}
		for c.now = c.State.due; c.now != 0 && c.now < until; c.now = c.State.due { // also for what has been done meanwhile
			c.Apply(c.now, nil)
		}
		if c.now != until {
			t.Errorf("it goes on at %d, not %d", c.now, until)
		}
		c.Apply(c.now, nil)
	}

	wait(60_001)
	asked(9)
	tell(9, taskqueue.NextTimeUnknown)
	asked(8)
	tell(8, taskqueue.NextTimeUnknown)
	asked(7)
	tell(7, taskqueue.NextTimeUnknown)
	asked(0)

	wait(65_001)
	asked(8)
	wait(70_001) // it says nothing
	asked(7)
	tell(7, 2_000_000)
	asked(0)
	wait(1_000_001)
	if known, _ := c.Refers("render", "tick@2000000", ""); !known {
		t.Error("it has not fired again")
	}
}

// After a hub was started again the sessions of before may be of nodes that have ended. The next time of a schedule is then
// asked of whoever opens the executor, and of another when the session that was asked is silent. What comes due before the
// answer is not lost: the question stays that for the first time after the last run.
func TestExecutor_SchedulesGoOnAfterARestart(t *testing.T) {
	c := newCrew(t, 7, 8)
	c.do(7, proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1)})
	c.do(8, proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1)})
	c.Apply(c.now, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryClock, Session: proto.NoSession, Stamp: 1_000_000}))
	val := taskqueue.AppendSchedule(nil, &taskqueue.Schedule[[]byte]{Timetable: "@every 3s", Spec: taskqueue.Spec{Kind: "noop"}, Next: 1_003_000})
	c.do(7, proto.Op{Verb: proto.VerbScheduleSet, Key: []byte("tick"), Val: val})

	asked := func(told []proto.Output) {
		t.Helper()
		a, err := taskqueue.ParseNextTimeQuery(one(t, told, taskqueue.AskNextTime).Val)
		if want := (taskqueue.NextTimeQuery{Name: "tick", Timetable: "@every 3s", Last: 1_003_000, After: 1_013_500}); err != nil || a != want {
			t.Errorf("asked %+v, %v, not %+v", a, err, want)
		}
	}
	c.now += 13_500
	c.Apply(c.now, nil)
	asked(c.hear(8))

	c.now += 1500
	c.Apply(c.now, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryQuiet, Session: 8}))
	asked(c.hear(7))

	c.now += 1500
	standby := newWorld()
	if err := standby.Restore(c.Snapshot()); err != nil {
		t.Fatal(err)
	}
	c.world = standby
	c.Apply(c.now, opening(9))
	asked(c.do(9, proto.Op{Verb: proto.VerbOpen, A: uint64(proto.KindExecutor), Key: []byte("render")}))

	answer := proto.Op{Verb: proto.VerbScheduleNext, Key: []byte("tick"), A: 1_003_000, B: 1_015_000}
	if told := c.do(9, answer); len(told) == 0 {
		t.Error("no answer")
	}
	if known, _ := c.Refers("render", "tick@1015000", ""); !known {
		t.Error("what came due before the answer is lost")
	}
}

// After a leap of the clock, tasks end in the future. No search is later than that, and they can be deleted all the same.
func TestExecutor_DeletesAfterAClockWasSetBack(t *testing.T) {
	const present = 1_000_000
	c := newCrew(t, 7)
	setClock := func(ms uint64) {
		c.Apply(c.now, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryClock, Session: proto.NoSession, Stamp: ms}))
	}
	c.Apply(c.now, proto.AppendCluster(nil, proto.LevelChecks, 0))

	setClock(100 * present)
	c.do(7, submitOp(0, "t"))
	setClock(present)
	c.do(7, proto.Op{Verb: proto.VerbTaskOperate, A: proto.TaskCancel, Key: []byte("t")})

	told := c.do(7, proto.Op{Verb: proto.VerbTaskOperate, A: proto.OperatorDelete, B: present << proto.DeleteFlagBits, Key: []byte("t")})
	if len(told) != 1 || told[0].Code != machine.OK || told[0].Num != 1 {
		t.Errorf("the deletion is answered %+v", told)
	}
}
