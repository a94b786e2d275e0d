package executor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
)

// Schedules yields the schedules of durable executors whose EXECUTOR/NAME begins with prefix,
// sorted by executor and name.
func (o Ops) Schedules(ctx context.Context, prefix string) iter.Seq2[ScheduleInfo, error] {
	return func(yield func(ScheduleInfo, error) bool) {
		executor, name, whole := strings.Cut(prefix, "/")
		infos, err := o.list(ctx, executor)
		if err != nil && !errors.Is(err, tasks.ErrSilent) { // nodes have no schedules
			yield(ScheduleInfo{}, err)
			return
		}

		for _, in := range infos {
			// A name with a colon is the executor of durable events; see package schedule.
			if in.Class != Durable || in.Schedules == 0 || strings.Contains(in.Name, ":") || whole && in.Name != executor {
				continue
			}
			for s, err := range querySchedules(ctx, o.node, in.Name, "") {
				if err == nil && !strings.HasPrefix(s.Name, name) {
					continue
				}
				if !yield(scheduleInfo(in.Name, &s), err) || err != nil {
					return
				}
			}
		}
	}
}

// Schedule returns a schedule of an executor, including the input of its tasks. The error is
// [ErrNoExecutor] or [ErrNoSchedule] if either does not exist.
func (o Ops) Schedule(ctx context.Context, executor string, name ScheduleID) (ScheduleInfo, error) {
	st, s, err := o.findSchedule(ctx, executor, name)
	if err != nil {
		return ScheduleInfo{}, err
	}
	in := scheduleInfo(executor, &st)
	in.Input = valueToJSON(nodeapi.Of(o.node).Keys.Peek(s.Val, seal.Input(s.Spec.Kind)))
	return in, nil
}

// findSchedule returns the current state and the stored definition of a schedule.
func (o Ops) findSchedule(ctx context.Context, executor string, name ScheduleID) (st tasks.ScheduleState, s taskqueue.Schedule[[]byte], err error) {
	if _, err := o.scheduleQueue(ctx, executor, name); err != nil {
		return st, s, err
	}

	for st, err := range querySchedules(ctx, o.node, executor, string(name)) {
		if err == nil && len(st.Whole) == 0 {
			err = fmt.Errorf("%w: the hub runs a version that does not report what schedule %q submits", distgear.ErrRefused, name)
		}
		if err == nil {
			s, err = taskqueue.ParseSchedule(st.Name, st.Whole)
		}
		return st, s, err
	}

	// Not found: suggest similar names.
	var names []string
	for s, err := range querySchedules(ctx, o.node, executor, "") {
		if err != nil {
			break
		}
		names = append(names, s.Name)
	}
	return st, s, fmt.Errorf("%w: %w: %q of executor %q%s", distgear.ErrInvalid, ErrNoSchedule, name, executor, didYouMean(string(name), names))
}

// scheduleQueue returns the queue in the ledger that holds an executor's schedules. The error is
// ErrNoExecutor if the executor is unknown, and ErrNoSchedule if it is not durable.
func (o Ops) scheduleQueue(ctx context.Context, executor string, name ScheduleID) (*tasks.DurableQueue, error) {
	infos, err := o.queuesOf(ctx, executor)
	switch {
	case len(infos) == 0:
		return nil, err
	case name == "":
		return nil, fmt.Errorf("%w: the name of the schedule is empty", distgear.ErrInvalid)
	case strings.Contains(executor, ":"):
		return nil, fmt.Errorf("%w: %q has schedules of durable events: see package schedule", ErrNoExecutor, executor)
	case !slices.ContainsFunc(infos, func(in Info) bool { return in.Class == Durable }):
		return nil, fmt.Errorf("%w: %w: executor %q is not durable, so it has none", distgear.ErrInvalid, ErrNoSchedule, executor)
	}
	return o.durableQueue(executor), nil
}

// Unschedule removes a schedule of an executor, but not the tasks that it has submitted. The error
// is [ErrNoExecutor] or [ErrNoSchedule] if either does not exist.
func (o Ops) Unschedule(ctx context.Context, executor string, name ScheduleID) error {
	if err := nodeapi.Of(o.node).RefuseRepeat(ctx, "Ops.Unschedule", nodeapi.UseAction); err != nil {
		return err
	}

	q, err := o.scheduleQueue(ctx, executor, name)
	if err != nil {
		return err
	}
	return q.Unschedule(ctx, string(name))
}

// PauseSchedule makes a schedule skip its times until [Ops.ResumeSchedule]. Skipped times are not
// run later. The error is [ErrNoExecutor] or [ErrNoSchedule] if either does not exist.
func (o Ops) PauseSchedule(ctx context.Context, executor string, name ScheduleID) error {
	if err := nodeapi.Of(o.node).RefuseRepeat(ctx, "Ops.PauseSchedule", nodeapi.UseAction); err != nil {
		return err
	}

	return o.pauseSchedule(ctx, executor, name, true)
}

// ResumeSchedule resumes a paused schedule of an executor. The error is [ErrNoExecutor] or
// [ErrNoSchedule] if either does not exist.
func (o Ops) ResumeSchedule(ctx context.Context, executor string, name ScheduleID) error {
	if err := nodeapi.Of(o.node).RefuseRepeat(ctx, "Ops.ResumeSchedule", nodeapi.UseAction); err != nil {
		return err
	}

	return o.pauseSchedule(ctx, executor, name, false)
}

func (o Ops) pauseSchedule(ctx context.Context, executor string, name ScheduleID, on bool) error {
	q, err := o.scheduleQueue(ctx, executor, name)
	if err != nil {
		return err
	}
	return q.PauseSchedule(ctx, string(name), on)
}

// RunSchedule submits an extra task of a schedule now, even if the schedule is paused. It returns
// the task's ID, NAME@TIME-now, with the current time in ms since 1970. The errors are
// [ErrNoExecutor], [ErrNoSchedule], those of the function [Submit], and [distgear.ErrConflict] while
// the schedule is blocked: see [Overlap].
func (o Ops) RunSchedule(ctx context.Context, executor string, name ScheduleID) (TaskID, error) {
	if err := nodeapi.Of(o.node).RefuseRepeat(ctx, "Ops.RunSchedule", nodeapi.UseAction); err != nil {
		return "", err
	}

	st, s, err := o.findSchedule(ctx, executor, name)
	if err != nil {
		return "", err
	}
	if !s.ScheduleExtension.IsZero() { // only the ledger can tell that no other task is open
		id, err := o.durableQueue(executor).RunSchedule(ctx, &st)
		return TaskID(id), err
	}

	type raw = json.RawMessage
	e := &core{node: o.node, api: nodeapi.Of(o.node), name: executor, cfg: Config{Durable: true}, queue: o.durableQueue(executor)}
	t := &task[raw, raw]{raw: s.Val, prepared: &preparedAction[raw, raw]{action: &distgear.Action[raw, raw]{Name: s.Spec.Kind}, spec: s.Spec, inCodec: codec.For[raw](), outCodec: codec.For[raw]()}}
	t.core = e
	id := taskqueue.RunNowID(s.Name, time.Now().UnixMilli())
	t.job.Init(&s.Spec, id, t.prepared.action, t)

	if err := e.queue.Submit(ctx, &t.job); err != nil {
		return "", e.submitError(err)
	}
	return TaskID(id), nil
}
