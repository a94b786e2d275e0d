package executor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
)

// ScheduleID names a schedule of an executor, in at most 100 bytes without blanks.
type ScheduleID string

// Missed is an option of [Every]. It sets the policy for due times at which no task could be
// submitted, because no hub was running, no process had the executor open, or no worker offered
// the action.
type Missed string

// The policies for missed times.
const (
	CatchUp    Missed = ""     // one task for all missed times
	CatchUpAll Missed = "all"  // one task for each time of the last day, and one for all earlier times
	LeaveOut   Missed = "none" // times more than a minute ago are skipped
)

func (m Missed) set(o *options) {
	o.faultIf(m != CatchUp && m != CatchUpAll && m != LeaveOut, "Missed %.20q: want CatchUp, CatchUpAll or LeaveOut", string(m))
	o.missed, o.everyOnly = m, true
}

// Overlap is an option of [Every]. It sets the policy for a time that comes while a task of the schedule
// has not ended, even if that task is parked or waits for its next attempt. The rules are those of
// schedule.Overlap. OverlapSkip and OverlapReplace exclude [CatchUpAll].
type Overlap string

// The policies for overlap.
const (
	OverlapAllow   Overlap = ""        // the task is submitted regardless
	OverlapSkip    Overlap = "skip"    // the time gets no task
	OverlapWait    Overlap = "wait"    // one task for all such times follows; with CatchUpAll, one for each
	OverlapReplace Overlap = "replace" // the earlier task is cancelled, and the next follows when it has ended
)

func (v Overlap) set(o *options) {
	overlap, ok := taskqueue.ParseOverlap(string(v))
	o.faultIf(!ok, "Overlap %.20q: want OverlapAllow, OverlapSkip, OverlapWait or OverlapReplace", string(v))
	o.overlap, o.everyOnly = overlap, true
}

// Every creates a schedule by which the ledger submits a task repeatedly, and returns once the
// schedule is stored. The executor must be durable, and the node must be in a cluster or have a
// [distgear.Config.Dir]. Each task has the ID name@time, with the time in ms since 1970, so a due time
// has one task and no leader is needed.
//
// Every replaces a schedule of the same name. A paused schedule stays paused. If when is unchanged,
// the schedule catches up on the times that it has missed.
//
// The syntax of when is that of schedule.EveryWith: a cron expression of five fields
// ("30 9 * * mon-fri"), @hourly, @daily, @weekly, @monthly, @yearly, or @every and a duration.
// Times are in UTC unless a prefix such as "TZ=Europe/Vienna " names a zone. Package schedule
// describes what happens when clocks change.
//
// The encoded input has at most 64 KiB. The options are [Missed], [Overlap] and those of [Submit],
// except [ID], [Delay] and [Deadline].
//
// The processes that have used the executor evaluate the cron expressions, so a schedule continues
// while at least one of them runs.
func Every[In, Out any](ctx context.Context, ex *Executor, name ScheduleID, when string, a *distgear.Action[In, Out], in In, opts ...TaskOption) error {
	if err := ex.api.RefuseRepeat(ctx, "executor.Every", nodeapi.UseAction); err != nil {
		return err
	}

	// The advice of checkAccepting would not do for a schedule, so it comes second.
	d, err := ex.durableQueue("a schedule")
	if err := cmp.Or(ex.configErr, err); err != nil {
		return err
	}
	if err := checkAccepting(ctx, ex); err != nil {
		return err
	}

	p := prepareAction(ex.core, a)
	if p.err != nil {
		return p.err
	}
	o, err := parseScheduleOptions(&p.spec, name, opts)
	if err != nil {
		return err
	}

	val, err := p.inCodec.Append(nil, in)
	if err != nil {
		return fmt.Errorf("%w: input of %s: %w", distgear.ErrInvalid, p.spec.Kind, err)
	}
	return d.Schedule(ctx, &tasks.Schedule{
		Name: string(name), Text: when, Skip: o.missed == LeaveOut, All: o.missed == CatchUpAll, Overlap: o.overlap,
		Spec: o.spec, Val: val, Sums: nodeapi.PlainSums(val, in),
	})
}

// parseScheduleOptions applies opts to a copy of base, and validates them and name for Every.
func parseScheduleOptions(base *tasks.Spec, name ScheduleID, opts []TaskOption) (*options, error) {
	o := &options{spec: *base}
	for _, opt := range opts {
		if !o.faultIf(opt == nil, "an option is nil") {
			opt.set(o)
		}
	}

	if err := ids.Check("its name", string(name), maxName, ""); err != nil {
		o.faults = append(o.faults, err)
	}
	o.faultIf(o.overlap.DropsTimes() && o.missed == CatchUpAll, "Overlap %q would drop the times that CatchUpAll catches up on: use OverlapWait", o.overlap)
	o.faultIf(o.mapOnly, "Ahead and Ordered are for Map")
	o.faultIf(o.id != "" || o.spec.NotBefore != 0 || o.spec.Deadline != 0, "ID, Delay and Deadline are for one task")
	if len(o.faults) > 0 {
		return nil, fmt.Errorf("%w: schedule %.20q of %s: %w", distgear.ErrInvalid, string(name), base.Kind, errors.Join(o.faults...))
	}
	return o, nil
}

// Unschedule removes a schedule, but not the tasks that it has submitted. The error is
// [ErrNoSchedule] for an unknown name.
func (e *Executor) Unschedule(ctx context.Context, name ScheduleID) error {
	if err := e.api.RefuseRepeat(ctx, "Executor.Unschedule", nodeapi.UseAction); err != nil {
		return err
	}

	if e.configErr != nil {
		return e.configErr
	}
	d, err := e.durableQueue("a schedule")
	if err != nil {
		return err
	}
	return d.Unschedule(ctx, string(name))
}

// PauseSchedule makes a schedule skip its times until [Executor.ResumeSchedule]. Skipped times are
// not run later. The error is [ErrNoSchedule] for an unknown name.
func (e *Executor) PauseSchedule(ctx context.Context, name ScheduleID) error {
	if err := e.api.RefuseRepeat(ctx, "Executor.PauseSchedule", nodeapi.UseAction); err != nil {
		return err
	}

	return e.pauseSchedule(ctx, name, true)
}

// ResumeSchedule resumes a paused schedule. The error is [ErrNoSchedule] for an unknown name.
func (e *Executor) ResumeSchedule(ctx context.Context, name ScheduleID) error {
	if err := e.api.RefuseRepeat(ctx, "Executor.ResumeSchedule", nodeapi.UseAction); err != nil {
		return err
	}

	return e.pauseSchedule(ctx, name, false)
}

func (e *Executor) pauseSchedule(ctx context.Context, name ScheduleID, on bool) error {
	if e.configErr != nil {
		return e.configErr
	}
	d, err := e.durableQueue("a schedule")
	if err != nil {
		return err
	}
	return d.PauseSchedule(ctx, string(name), on)
}

// ScheduleInfo describes the current state of a schedule.
type ScheduleInfo struct {
	Executor string          `json:"executor"`
	Name     ScheduleID      `json:"name"`
	When     string          `json:"when"`
	Action   string          `json:"action"`
	Missed   Missed          `json:"missed,omitempty"`
	Paused   bool            `json:"paused,omitempty"`
	Next     time.Time       `json:"next,omitzero"`   // zero until a process with the executor open computes it
	Last     time.Time       `json:"last,omitzero"`   // zero if the schedule has never been due
	Input    json.RawMessage `json:"input,omitempty"` // the input of its tasks; omitted in lists

	Overlap   Overlap   `json:"overlap,omitempty"`
	BlockedBy TaskID    `json:"blocked_by,omitempty"` // the oldest task that has not ended; empty with OverlapAllow
	Pending   time.Time `json:"pending,omitzero"`     // the time that waits for that task
	Skipped   uint64    `json:"skipped,omitempty"`    // how many times got no task of their own: they were blocked or missed, or ran under another name

	// Undeclared says that the workers have declared the schedule, and none that runs now does: see schedule.EveryWith.
	Undeclared bool `json:"undeclared,omitempty"`
}

// Schedules asks the hub for the schedules of a durable executor, sorted by name.
func (e *Executor) Schedules(ctx context.Context) ([]ScheduleInfo, error) {
	if e.configErr != nil {
		return nil, e.configErr
	}
	if _, err := e.durableQueue("a list of schedules"); err != nil {
		return nil, err
	}

	var infos []ScheduleInfo
	for s, err := range querySchedules(ctx, e.node, e.name, "") {
		if err != nil {
			return nil, err
		}
		infos = append(infos, scheduleInfo(e.name, &s))
	}
	return infos, nil
}

// querySchedules yields the schedules of an executor in the ledger, sorted by name. If name is not
// empty, it yields only that schedule, with its full definition.
func querySchedules(ctx context.Context, n *distgear.Node, executor, name string) iter.Seq2[tasks.ScheduleState, error] {
	return func(yield func(tasks.ScheduleState, error) bool) {
		for p, err := range tasks.InspectLedger(ctx, nodeapi.Of(n), tasks.Query{What: tasks.Schedules, Executor: executor, ID: name, Limit: 1000}) {
			if err != nil {
				yield(tasks.ScheduleState{}, err)
				return
			}
			for _, s := range p.Page.Schedules {
				if !yield(s, nil) {
					return
				}
			}
		}
	}
}

func scheduleInfo(executor string, s *tasks.ScheduleState) ScheduleInfo {
	next, last := s.Times()
	return ScheduleInfo{
		Executor: executor, Name: ScheduleID(s.Name), When: s.Text, Action: s.Kind, Missed: Missed(s.Missed()), Paused: s.Paused, Next: next, Last: last,
		Overlap: Overlap(s.Overlap), BlockedBy: TaskID(s.BlockedBy), Pending: s.PendingTime(), Skipped: s.Skipped,
		Undeclared: s.Undeclared,
	}
}

// durableQueue returns the executor's queue in the ledger, or an error saying that feature needs one.
func (e *core) durableQueue(feature string) (*tasks.DurableQueue, error) {
	if d, ok := e.queue.(*tasks.DurableQueue); ok {
		return d, nil
	}

	var remedies []string
	if !e.cfg.Durable {
		remedies = append(remedies, "add `Durable: true` to its Config")
	}
	if e.api.Ledger.Alone() {
		remedies = append(remedies, `set DISTGEAR_DIR=data or add Dir: "data" to the distgear.Config, unless the process is to join a hub`)
	}
	return nil, fmt.Errorf("%w: executor %q: %s needs a durable executor, and a directory or a hub: %s", distgear.ErrInvalid, e.name, feature, strings.Join(remedies, "; "))
}
