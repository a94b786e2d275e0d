package tasks

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"

	"github.com/distgear/distgear/internal/cron"
)

// What operators may do with one task, besides Cancel by who submitted it.
const (
	CancelTask = proto.TaskCancel // it ends; what runs is told to stop first
	RetryTask  = proto.TaskRetry  // one that is parked or failed is ready again
	ParkTask   = proto.TaskPark   // it waits for a person; what runs is told to stop
)

// Task does something with the task that has an ID; why is for people, and needed to park
// it. It returns when the ledger has taken that down. ErrNoTask: nobody knows it (any more).
func (d *DurableQueue) Task(ctx context.Context, id string, what uint64, why string) error {
	if what == ParkTask && why == "" {
		return fmt.Errorf("%w: say why task %q is parked", fault.ErrInvalid, id)
	}
	d.q.mu.Lock()
	obj := d.q.obj
	d.q.mu.Unlock()
	if err := obj.CheckWritable(ctx); err != nil { // else it would wait for room, as a cancelled future does
		return d.q.fault(fmt.Sprintf("task %q", id), err)
	}
	err := d.q.do(ctx, fmt.Sprintf("task %q", id), proto.Op{Verb: proto.VerbTaskOperate, Key: []byte(id), A: what, Val: []byte(why)})
	return err
}

// configure is the operation that tells limits. The costs of rates are beside the
// others: hubs that do not know them keep the whole part of the rates.
func configure(l Limits) proto.Op {
	o := proto.Op{Verb: proto.VerbExecutorConfigure, A: uint64(l.RateCost), B: uint64(l.KeyRateCost)}
	l.RateCost, l.KeyRateCost = 0, 0
	o.Val = taskqueue.AppendLimits(nil, &l)
	return o
}

// Configure tells the ledger other limits. They hold until somebody tells others, also
// over restarts.
func (d *DurableQueue) Configure(ctx context.Context, l Limits) error {
	err := d.q.do(ctx, "configure", configure(l))
	if err == nil {
		d.q.mu.Lock()
		d.q.limits = l
		d.q.unlock()
	}
	return err
}

// Pause implements Queue.
func (d *DurableQueue) Pause(ctx context.Context, reason string) error {
	err := d.q.do(ctx, "pause", proto.Op{Verb: proto.VerbExecutorPause, Key: []byte(reason)})
	return err
}

var _ Queue = (*DurableQueue)(nil)

// Schedule is a task that is submitted again and again.
type Schedule struct {
	Name string
	Text string // see timetable.Parse
	Skip bool   // what becomes of missed times is words.Schedule's to say
	All  bool
	Spec Spec
	Val  []byte // the encoded input
}

// ErrNoSchedule is that of executors.
var ErrNoSchedule = errors.New("executor: there is no schedule of this name")

// Schedule keeps a schedule, instead of one of the same name. Its tasks have the
// IDs Name@ and the time in ms since 1970.
func (d *DurableQueue) Schedule(ctx context.Context, s *Schedule) error {
	t, err := cron.Parse(s.Text)
	if err != nil {
		return fmt.Errorf("%w: schedule %q: %w", fault.ErrInvalid, s.Name, err)
	}
	if len(s.Val) > inline {
		return fmt.Errorf("%w: the input of schedule %q has %d bytes encoded, %d are allowed", fault.ErrInvalid, s.Name, len(s.Val), inline)
	}
	spec := s.Spec
	spec.ID = "" // each has its own
	val := taskqueue.AppendSchedule(nil, &taskqueue.Schedule[[]byte]{Timetable: s.Text, Spec: spec, Val: s.Val, Next: t.Next(time.Now()).UnixMilli(), SkipMissed: s.Skip, CatchUpAll: s.All})
	err = d.q.do(ctx, fmt.Sprintf("schedule %q", s.Name), proto.Op{Verb: proto.VerbScheduleSet, Key: []byte(s.Name), Val: val})
	return err
}

// Unschedule ends a schedule; its tasks go on.
func (d *DurableQueue) Unschedule(ctx context.Context, name string) error {
	return d.unschedule(ctx, name, 0)
}

// PauseSchedule has what comes due of a schedule left out until it is resumed.
func (d *DurableQueue) PauseSchedule(ctx context.Context, name string, on bool) error {
	if on {
		return d.unschedule(ctx, name, proto.SchedulePause)
	}
	return d.unschedule(ctx, name, proto.ScheduleResume)
}

func (d *DurableQueue) unschedule(ctx context.Context, name string, how uint64) error {
	err := d.q.do(ctx, fmt.Sprintf("schedule %q", name), proto.Op{Verb: proto.VerbScheduleRemove, Key: []byte(name), A: how})
	if errors.Is(err, taskqueue.ErrNoSchedule) {
		err = fmt.Errorf("%w: %w: %q of executor %q", fault.ErrInvalid, ErrNoSchedule, name, d.q.name)
	}
	return err
}

// Stats implements Queue.
func (d *DurableQueue) Stats(ctx context.Context) (s Stats, err error) {
	in, err := d.q.room.Inspect(ctx, ledger.Query{What: proto.QueryExecutors, Prefix: d.q.name, Limit: 1})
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
