package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// crew is a State with an executor that sessions have open as handle 1.
type crew struct {
	t *testing.T
	*world
	next  map[machine.Session]uint64
	acked map[machine.Session]uint64
	now   int64
}

func newCrew(t *testing.T, sessions ...machine.Session) *crew {
	c := &crew{t, newWorld(), map[machine.Session]uint64{}, map[machine.Session]uint64{}, 1}
	for _, s := range sessions {
		c.Apply(c.now, opening(s))
		c.do(s, proto.Op{Verb: proto.VerbOpen, Handle: 1, A: uint64(proto.KindExecutor), Key: []byte("render")})
	}
	return c
}

// do applies an operation, and tells what the session is told then.
func (c *crew) do(s machine.Session, op proto.Op) []proto.Output {
	c.t.Helper()
	c.next[s]++
	op.Handle = 1
	if op.Verb != proto.VerbOpen {
		op.Req = c.next[s]
	}
	c.Apply(c.now, entry(s, c.next[s], c.acked[s], op))
	return c.hear(s)
}

// hear is what a session was told since it heard last.
func (c *crew) hear(s machine.Session) []proto.Output {
	c.t.Helper()
	c.cut()
	all, last := c.told(c.t, s)
	if len(all) > 0 {
		c.acked[s] = max(c.acked[s], last.First+uint64(len(all))-1)
	}
	return all
}

// one is the only event of a kind.
func one(t *testing.T, all []proto.Output, code taskqueue.Code) proto.Output {
	t.Helper()
	var found []proto.Output
	for _, o := range all {
		if o.Req == 0 && o.Code == machine.Message && taskqueue.Code(o.Aux) == code {
			found = append(found, o)
		}
	}
	if len(found) != 1 {
		t.Fatalf("%d events of code %d in %+v", len(found), code, all)
	}
	return found[0]
}

func spec(id string) []byte {
	return taskqueue.AppendSpec(nil, &taskqueue.Spec{ID: id, Kind: "noop", Idempotent: true, Retries: 1, Timeout: 1000}, nil, []byte("in"))
}

func offer(slots int) []byte { return taskqueue.AppendOffer(nil, &taskqueue.Offer{Slots: slots}) }

func TestExecutor_ATaskIsLeasedDoneAndTold(t *testing.T) {
	c := newCrew(t, 7, 8)
	if a := c.do(7, proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitWatches, Val: spec("a")}); len(a) != 1 || a[0].Code != machine.OK || a[0].Num != 1 {
		t.Fatalf("%+v", a)
	}
	e := one(t, c.do(8, proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(2)}), taskqueue.StartTask)
	g, err := taskqueue.ParseGrant(e.Num, e.Val)
	if err != nil || e.Handle != 1 || g.ID != "a" || g.Kind != "noop" || g.Attempt != 1 || g.Timeout != 1000 || string(g.Input) != "in" {
		t.Fatalf("%+v %v", g, err)
	}
	o := newWorld() // a standby goes on with the same
	if err := o.Restore(c.Snapshot()); err != nil || !bytes.Equal(o.Snapshot(), c.Snapshot()) {
		t.Fatal("the state does not survive:", err)
	}
	c.do(8, proto.Op{Verb: proto.VerbTaskReport, Val: taskqueue.AppendReport(nil, &taskqueue.Report[[]byte]{Lease: g.Lease, Outcome: taskqueue.OK, Val: []byte("out")})})
	e = one(t, c.hear(7), taskqueue.TaskFinished)
	end, err := taskqueue.ParseEndNotice(e.Val)
	if err != nil || end.ID != "a" || end.State != taskqueue.Ended || end.Outcome != taskqueue.OK || string(end.Val) != "out" {
		t.Fatalf("%+v %v", end, err)
	}
	a := c.do(8, proto.Op{Verb: proto.VerbTaskWatch, Key: []byte("a")})
	if end, err = taskqueue.ParseEndNotice(a[0].Val); err != nil || string(end.Val) != "out" || a[0].Aux != uint64(taskqueue.Ended) {
		t.Fatalf("%+v %v", a, err)
	}
	if a = c.do(8, proto.Op{Verb: proto.VerbTaskWatch, Key: []byte("b")}); a[0].Code != machine.Refused || !errors.Is(taskqueue.ErrorFromNumber(a[0].Aux), taskqueue.ErrNoTask) {
		t.Fatalf("%+v", a)
	}
}

func TestExecutor_WhoIsQuietIsNotWaitedFor(t *testing.T) {
	c := newCrew(t, 7, 8, 9)
	works := map[machine.Session]bool{}
	c.cfg.WorkerChanged = func(s machine.Session, on bool) { works[s] = on }
	c.do(8, proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1)})
	c.do(7, proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitWatches, Val: spec("a")})
	first := one(t, c.hear(8), taskqueue.StartTask)
	c.do(9, proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1)})
	c.now = 1600
	c.Apply(c.now, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryQuiet, Session: 8}))
	second := one(t, c.hear(9), taskqueue.StartTask)
	g, _ := taskqueue.ParseGrant(first.Num, first.Val)
	h, _ := taskqueue.ParseGrant(second.Num, second.Val)
	if h.Number != g.Number || h.Epoch != g.Epoch+1 {
		t.Fatalf("%+v after %+v", h, g)
	}
	o := newWorld()
	if err := o.Restore(c.Snapshot()); err != nil || !o.sessions[8].quiet {
		t.Fatal("a standby does not know who is quiet:", err)
	}
	told := c.do(8, proto.Op{Verb: proto.VerbTaskReport, Val: taskqueue.AppendReport(nil, &taskqueue.Report[[]byte]{Lease: g.Lease, Outcome: taskqueue.OK})})
	one(t, told, taskqueue.StopTask)
	if last := told[len(told)-1]; last.Code != machine.OK || last.Num != 1 {
		t.Fatalf("a report of a lease that is over is not stale: %+v", told)
	}
	c.do(7, proto.Op{Verb: proto.VerbTaskSubmit, Val: spec("b")})
	one(t, c.hear(8), taskqueue.StartTask) // it is heard of again
	c.do(9, proto.Op{Verb: proto.VerbWorkerWithdraw})
	if !works[8] || works[9] {
		t.Fatal(works)
	}
}

func TestExecutor_TheHistoryNamesTheNodeOfALostWorker(t *testing.T) {
	c := newCrew(t, 7, 8, 9)
	c.do(7, proto.Op{Verb: proto.VerbTaskSubmit, Val: spec("a")})
	one(t, c.do(8, proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1)}), taskqueue.StartTask)
	c.Apply(c.now, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: 8}))
	one(t, c.do(9, proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1)}), taskqueue.StartTask)
	c.do(9, proto.Op{Verb: proto.VerbWorkerWithdraw})
	o := newWorld()
	if err := o.Restore(c.Snapshot()); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*State{c.State, o.State} {
		p, _ := s.Page(proto.Query{What: proto.QueryTasks, Executor: "render", ID: "a"})
		if len(p.Tasks) != 1 || len(p.Tasks[0].History) != 2 {
			t.Fatalf("%+v", p.Tasks)
		}
		for i, h := range p.Tasks[0].History {
			if h.Node != []string{"n8", "n9"}[i] || !h.Lost || h.Message != "" {
				t.Errorf("%+v", h)
			}
		}
	}
}

func TestExecutor_SchedulesFireWithoutAnybodyAndAskWhoComes(t *testing.T) {
	c := newCrew(t, 7)
	c.Apply(c.now, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryClock, Session: proto.NoSession, Stamp: 1_000_000}))
	val := taskqueue.AppendSchedule(nil, &taskqueue.Schedule[[]byte]{Timetable: "@every 1m", Spec: taskqueue.Spec{Kind: "noop"}, Val: []byte("in"), Next: 1_060_000})
	if a := c.do(7, proto.Op{Verb: proto.VerbScheduleSet, Key: []byte("tick"), Val: val}); a[0].Code != machine.OK {
		t.Fatalf("%+v", a)
	}
	for i := range 3 {
		name := []byte(string(rune('a' + i)))
		if a := c.do(7, proto.Op{Verb: proto.VerbScheduleSet, Key: name, Val: taskqueue.AppendSchedule(nil, &taskqueue.Schedule[[]byte]{Timetable: "@daily", Spec: taskqueue.Spec{Kind: "k"}, Next: 9_000_000, SkipMissed: true})}); a[0].Code != machine.OK {
			t.Fatalf("%+v", a)
		}
	}
	var names string
	for q := (proto.Query{What: proto.QuerySchedules, Executor: "render", Limit: 3}); ; {
		p, ok := c.Page(q)
		for _, s := range p.Schedules {
			names += fmt.Sprint(" ", s.Name, " ", s.Text, " ", s.Kind, " ", s.Next, " ", s.Skip)
		}
		if q.After = p.Next; !ok || q.After == "" {
			break
		}
		names += ","
	}
	if want := " a @daily k 9000000 true b @daily k 9000000 true c @daily k 9000000 true, tick @every 1m noop 1060000 false"; names != want {
		t.Fatal(names)
	}
	if d := c.Due(); d != 60_001 {
		t.Fatalf("due at %d", d)
	}
	c.Apply(2, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: 7}))
	c.now = 60_100
	c.Apply(c.now, nil)
	if known, _ := c.Refers("render", "tick@1060000", "in"); !known {
		t.Fatal("it has not fired")
	}
	c.Apply(c.now, opening(9))
	a, err := taskqueue.ParseNextTimeQuery(one(t, c.do(9, proto.Op{Verb: proto.VerbOpen, A: uint64(proto.KindExecutor), Key: []byte("render")}), taskqueue.AskNextTime).Val)
	if err != nil || a.Name != "tick" || a.Timetable != "@every 1m" || a.Last != 1_060_000 || a.After != 1_060_099 {
		t.Fatalf("%+v %v", a, err)
	}
	c.do(9, proto.Op{Verb: proto.VerbScheduleNext, Key: []byte("tick"), A: uint64(a.Last), B: 1_120_000})
	for c.now < 120_001 {
		if c.now = c.State.due; c.now != 65_001 && c.now != 120_001 { // at the first others would have been asked
			t.Fatalf("due at %d", c.now)
		}
		c.Apply(c.now, nil)
	}
}

// FuzzExecutor: bytes that come from anywhere never panic, and leave a state that survives.
func FuzzExecutor(f *testing.F) {
	f.Add(byte(proto.VerbTaskSubmit), spec("a"), uint64(3), uint64(0), []byte{})
	f.Add(byte(proto.VerbWorkerOffer), offer(3), uint64(0), uint64(0), []byte{})
	f.Add(byte(proto.VerbTaskReport), taskqueue.AppendReport(nil, &taskqueue.Report[[]byte]{Lease: taskqueue.Lease{Number: 1, Epoch: 1}, Outcome: taskqueue.Dirty}), uint64(0), uint64(0), []byte{})
	f.Add(byte(proto.VerbExecutorConfigure), taskqueue.AppendLimits(nil, &taskqueue.Limits{Capacity: 1, Rate: 5, KeyRate: 1, Sticky: true}), uint64(0), uint64(0), []byte{})
	f.Add(byte(proto.VerbScheduleSet), taskqueue.AppendSchedule(nil, &taskqueue.Schedule[[]byte]{Spec: taskqueue.Spec{Kind: "k"}, Next: 5}), uint64(0), uint64(0), []byte("s"))
	f.Fuzz(func(t *testing.T, verb byte, val []byte, a, b uint64, key []byte) {
		c := newCrew(t, 7, 8)
		c.do(7, proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitWatches, Val: spec("x")})
		c.do(8, proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1)})
		c.do(8, proto.Op{Verb: proto.Verb(proto.KindExecutor)<<4 | proto.Verb(verb&15), Val: val, A: a, B: b, Key: key})
		c.now = 100_000
		c.Apply(c.now, nil)
		o := newWorld()
		if err := o.Restore(c.Snapshot()); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(o.Snapshot(), c.Snapshot()) {
			t.Fatal("another state")
		}
	})
}

// A schedule that is paused is so in the snapshot that a standby goes on from.
func TestExecutor_APausedScheduleSurvives(t *testing.T) {
	c := newCrew(t, 7)
	val := taskqueue.AppendSchedule(nil, &taskqueue.Schedule[[]byte]{Timetable: "@every 1m", Spec: taskqueue.Spec{Kind: "noop"}, Val: []byte("in"), Next: 60_000, CatchUpAll: true})
	c.do(7, proto.Op{Verb: proto.VerbScheduleSet, Key: []byte("tick"), Val: val})
	pause := proto.Op{Verb: proto.VerbScheduleRemove, Key: []byte("tick"), A: proto.SchedulePause}
	if code := answered(t, c.do(7, pause)); code != machine.OK {
		t.Fatal(code)
	}
	c.survives()
	o := newWorld()
	if err := o.Restore(c.Snapshot()); err != nil {
		t.Fatal(err)
	}
	c.world = o
	c.now = 70_000
	c.Apply(c.now, nil)
	if d := c.Due(); d != 0 {
		t.Errorf("due at %d", d)
	}
	p, ok := c.Page(proto.Query{What: proto.QuerySchedules, Executor: "render"})
	if !ok || len(p.Schedules) != 1 || !p.Schedules[0].Paused || !p.Schedules[0].All {
		t.Fatalf("%+v", p)
	}
	if known, _ := c.Refers("render", "tick@60000", "in"); known {
		t.Fatal("it has fired")
	}
	pause.A = proto.ScheduleResume
	all := c.do(7, pause)
	if a, err := taskqueue.ParseNextTimeQuery(one(t, all, taskqueue.AskNextTime).Val); err != nil || answered(t, all) != machine.OK || a.After < 69_000 {
		t.Fatalf("%+v %v", a, err)
	}
}
