package tasks

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/base/cron"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
)

// The operations of OperateTask.
const (
	CancelTask = proto.TaskCancel // end the task; a running attempt is stopped first
	RetryTask  = proto.TaskRetry  // make a parked or failed task ready again
	ParkTask   = proto.TaskPark   // keep the task for an operator; a running attempt is stopped
)

// OperateTask cancels, retries or parks a task. why is shown to operators; parking requires it.
// OperateTask returns when the ledger has recorded the operation, or ErrNoTask if the task is
// unknown or forgotten.
func (d *DurableQueue) OperateTask(ctx context.Context, id string, what uint64, why string) error {
	if what == ParkTask && why == "" {
		return fmt.Errorf("%w: say why task %q is parked", fault.ErrInvalid, id)
	}

	if err := d.q.exec.Object().CheckWritable(ctx); err != nil { // else it would wait for disk space, as Cancel does
		return d.q.userError(fmt.Sprintf("task %q", id), err)
	}
	return d.q.do(ctx, fmt.Sprintf("task %q", id), proto.Op{Verb: proto.VerbTaskOperate, Key: []byte(id), A: what, Val: []byte(why)})
}

// configureOp returns the operation that sets limits. The costs of rates and RetainFailed travel outside the
// encoded limits, so that hubs which do not know them still apply the rest.
func configureOp(l Limits) proto.Op {
	o := proto.Op{Verb: proto.VerbExecutorConfigure, A: uint64(l.RateCost), B: uint64(l.KeyRateCost)}
	if l.RetainFailed != 0 {
		o.Key = binary.AppendUvarint(nil, uint64(l.RetainFailed))
	}

	l.RateCost, l.KeyRateCost, l.RetainFailed = 0, 0, 0
	o.Val = taskqueue.AppendLimits(nil, &l)
	return o
}

// Configure sets the executor's limits. They apply until others are set, also across restarts.
func (d *DurableQueue) Configure(ctx context.Context, l Limits) error {
	err := d.q.do(ctx, "configure", configureOp(l))
	if err == nil {
		d.q.mu.Lock()
		d.q.limits = l
		d.q.unlock()
	}
	return err
}

// Pause implements Queue.
func (d *DurableQueue) Pause(ctx context.Context, reason string) error {
	return d.q.do(ctx, "pause", proto.Op{Verb: proto.VerbExecutorPause, Key: []byte(reason)})
}

var _ Queue = (*DurableQueue)(nil)

// Schedule is a task that is submitted again and again.
type Schedule struct {
	Name string
	Text string // see cron.Parse
	Skip bool   // see taskqueue.Schedule.SkipMissed
	All  bool   // see taskqueue.Schedule.CatchUpAll
	Spec Spec
	Val  []byte // the encoded input

	Sums    taskqueue.Sums // the plain checksums of the input
	Overlap taskqueue.Overlap
}

// ErrNoSchedule is exported and documented by package executor.
var ErrNoSchedule = errors.New("executor: there is no schedule of this name")

// Schedule stores a schedule, replacing one of the same name. Its tasks have the IDs NAME@TIME,
// with the time in ms since 1970.
func (d *DurableQueue) Schedule(ctx context.Context, s *Schedule) error {
	t, err := cron.Parse(s.Text)
	if err != nil {
		return fmt.Errorf("%w: schedule %q: %w", fault.ErrInvalid, s.Name, err)
	}
	if len(s.Val) > maxInline {
		return fmt.Errorf("%w: the input of schedule %q has %d bytes encoded, %d are allowed", fault.ErrInvalid, s.Name, len(s.Val), maxInline)
	}

	spec := s.Spec
	spec.ID = "" // each task gets its own
	in, key, err := sealInput(d.q.node, d.q.name, spec.Kind, s.Val)
	if err != nil {
		return err
	}
	requireKey(&spec, key)

	val := taskqueue.AppendSchedule(nil, &taskqueue.Schedule[[]byte]{
		Timetable:  s.Text,
		Spec:       spec,
		Val:        in,
		Next:       t.Next(time.Now()).UnixMilli(),
		SkipMissed: s.Skip,
		CatchUpAll: s.All,

		ScheduleExtension: taskqueue.ScheduleExtension{Overlap: s.Overlap},
	})
	op := d.q.exec.SetScheduleOp(s.Name, val, d.q.node.HideSums(spec.Kind, s.Sums), d.q.node.IsStarting(ctx))
	return d.q.do(ctx, fmt.Sprintf("schedule %q", s.Name), op)
}

// RunSchedule submits an extra task of a schedule that has a policy for overlap, and returns the task's ID.
func (d *DurableQueue) RunSchedule(ctx context.Context, s *ScheduleState) (id string, err error) {
	now := time.Now().UnixMilli()
	err = d.changeSchedule(ctx, s.Name, proto.Op{A: proto.ScheduleRun, B: uint64(now)})
	switch {
	case errors.Is(err, fault.ErrConflict):
		return "", fault.Blocked(s.Name, s.BlockedBy)
	case err != nil:
		return "", err
	}
	return taskqueue.RunNowID(s.Name, now), nil
}

// Unschedule removes a schedule. The tasks that it has submitted go on.
func (d *DurableQueue) Unschedule(ctx context.Context, name string) error {
	return d.changeSchedule(ctx, name, proto.Op{})
}

// PauseSchedule pauses or resumes a schedule. Times that come due during the pause are skipped.
func (d *DurableQueue) PauseSchedule(ctx context.Context, name string, on bool) error {
	if on {
		return d.changeSchedule(ctx, name, proto.Op{A: proto.SchedulePause})
	}
	return d.changeSchedule(ctx, name, proto.Op{A: proto.ScheduleResume})
}

// changeSchedule sends proto.VerbScheduleRemove with the arguments in op.
func (d *DurableQueue) changeSchedule(ctx context.Context, name string, op proto.Op) error {
	op.Verb, op.Key = proto.VerbScheduleRemove, []byte(name)
	err := d.q.do(ctx, fmt.Sprintf("schedule %q", name), op)
	if errors.Is(err, taskqueue.ErrNoSchedule) {
		err = fmt.Errorf("%w: %w: %q of executor %q", fault.ErrInvalid, ErrNoSchedule, name, d.q.name)
	}
	return err
}

// Stats implements Queue.
func (d *DurableQueue) Stats(ctx context.Context) (s Stats, err error) {
	in, err := d.q.node.Inspect(ctx, ledger.Query{What: proto.QueryExecutors, Prefix: d.q.name, Limit: 1})
	if err != nil || len(in.Page.Executors) == 0 || in.Page.Executors[0].Name != d.q.name {
		return s, err
	}

	x := &in.Page.Executors[0]
	s = Stats{
		Waiting: x.Line + x.Delayed + x.Ready, Ready: x.Ready, Leased: x.Leased, Parked: x.Parked, Ended: x.Ended,
		Workers: x.Workers, Slots: x.Slots, Paused: x.Paused, Unserved: x.Unserved,
	}
	if x.Oldest > 0 {
		s.Oldest = time.Duration(max(in.Page.Now-x.Oldest, 0)) * time.Millisecond
	}
	return s, nil
}
