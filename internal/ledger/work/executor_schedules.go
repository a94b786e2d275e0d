package work

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// This file has the operations on schedules, and what their tasks need as runs (docs/adr/overlap-and-debounce.md).

// setSchedule handles VerbScheduleSet.
func (x *Executor) setSchedule(c *Call) {
	if c.Checks && c.Op.A == proto.ScheduleStillDeclared {
		if c.Strict {
			x.queue.DeclareAgain(&x.out, string(c.Op.Key), c.By)
		} else {
			x.queue.DeclareSchedule(string(c.Op.Key), c.By)
		}
		x.answer(c, nil)
		return
	}

	s, err := taskqueue.ParseSchedule(string(c.Op.Key), c.Op.Val)
	if err != nil || !c.Workflows && !(s.ScheduleExtension.IsZero() && s.Spec.Backoff.IsZero()) {
		x.invalid(c)
		return
	}

	switch err = x.queue.PutSchedule(&x.out, *taskqueue.WithVal(&s, string(s.Val))); {
	case err != nil:
	case c.Strict && c.Op.A == proto.ScheduleDeclared:
		x.queue.DeclareWithInput(&x.out, s.Name, c.By, c.Op.B)
	case c.Checks && c.Op.A == proto.ScheduleDeclared:
		x.queue.DeclareSchedule(s.Name, c.By)
	default:
		x.queue.ForgetDeclarations(s.Name)
	}
	x.answer(c, err)
}

// setNextTime handles VerbScheduleNext.
func (x *Executor) setNextTime(c *Call) {
	name, last := string(c.Op.Key), int64(c.Op.A)
	if missed, _ := binary.Uvarint(c.Op.Val); c.Strict {
		x.queue.CountMissedTimes(name, last, missed)
	}
	x.queue.SetNextTime(&x.out, name, last, int64(c.Op.B))
}

// operateSchedule handles VerbScheduleRemove.
func (x *Executor) operateSchedule(c *Call) {
	switch name, runs := string(c.Op.Key), c.Op.A == proto.ScheduleRun && c.Workflows; {
	case runs && c.NoRoom:
		x.replyWith(c, &proto.Output{Code: machine.Refused, Aux: taskqueue.ErrorNumber(taskqueue.ErrFull), Val: c.noRoomReason()})
	case runs:
		x.answer(c, x.queue.RunSchedule(&x.out, name, int64(c.Op.B)))
	case c.Op.A != 0:
		x.answer(c, x.queue.SetSchedulePaused(&x.out, name, c.Op.A == proto.SchedulePause))
	default:
		x.answer(c, x.queue.RemoveSchedule(name))
	}
}

// doScheduleWork completes the runs that schedules have raised in this call, and cancels those that they replace.
func (x *Executor) doScheduleWork(c *Call) {
	for _, work := range x.queue.TakeScheduleWork() {
		// The schedule acts by itself: no session is answered, and no operator is named.
		own := *c
		own.Op, own.By = proto.Op{}, 0

		if work.Cancel {
			x.cancelReplaced(&own, work.Task)
		} else if x.keepsRuns() {
			x.raising, _, _ = runlog.CutRaising([]byte(work.Schedule.Raising))
			x.labelNewRun(&own, work.Task, x.ensureRun(work.Task))
			x.raising = runlog.Raising{}
		}
	}
}

// cancelReplaced cancels a task or run for the next one of its schedule.
func (x *Executor) cancelReplaced(c *Call, t *task) {
	switch r := x.runOf(t); {
	case t.State == taskqueue.Ended:
	case !x.keepsRuns():
		_ = x.queue.Cancel(&x.out, t) // it has not ended
	case r == nil || !r.Unwinding():
		x.addNote(c, t, "cancel", []byte("the next time of its schedule has come"))
		x.cancelRun(c, t, r)
	}
}

// describeSchedule returns the state of a schedule, with its definition if whole is set.
func (x *Executor) describeSchedule(s *taskqueue.Schedule[string], whole bool) proto.ScheduleState {
	st := proto.ScheduleState{
		Name: s.Name, Text: s.Timetable, Kind: s.Spec.Kind, Next: s.Next, Last: s.Last, Skip: s.SkipMissed, All: s.CatchUpAll, Paused: s.Paused,
		Overlap: s.Overlap.String(), Skipped: s.Skipped, Pending: s.Pending,
	}
	if t := x.queue.Blocker(s); t != nil {
		st.BlockedBy = t.ID
	}

	if whole {
		st.Whole = taskqueue.AppendSchedule(nil, &taskqueue.Schedule[[]byte]{
			Timetable: s.Timetable, Spec: s.Spec, Val: []byte(s.Val),
			ScheduleExtension: taskqueue.ScheduleExtension{Overlap: s.Overlap, Raising: s.Raising},
		})
	}
	return st
}
