package durable

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/cron"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// ErrNoSchedule is exported and documented by package schedule.
var ErrNoSchedule = errors.New("schedule: there is no schedule of events of this name")

// Schedule raises runs by the clock. It is a schedule of the executor ExecutorName.
type Schedule struct {
	Name  string
	Text  string // see cron.Parse
	Kind  string // of the event
	Input []byte
	Skip  bool // see taskqueue.Schedule.SkipMissed
	All   bool // see taskqueue.Schedule.CatchUpAll

	Sums    taskqueue.Sums // the plain checksums of Input
	Overlap taskqueue.Overlap
	Options any   // see Config.ScheduledRun
	Faults  error // found by the caller; reported together with the faults of Options
}

// SetSchedule stores a schedule, replacing one of the same name. Its runs have the IDs NAME@TIME,
// with the time in ms since 1970.
func (c *Client) SetSchedule(ctx context.Context, s *Schedule) error {
	if err := c.node.RefuseRepeat(ctx, "a change of a schedule", nodeapi.UseAction); err != nil {
		return err
	}
	if err := errors.Join(c.cfg.CheckRaise(s.Kind), c.node.RequireStorage("schedule", s.Name)); err != nil {
		return err
	}

	run, optionFaults := c.cfg.ScheduledRun(s.Kind, s.Options)
	t, err := cron.Parse(s.Text)
	switch err = errors.Join(err, s.Faults, optionFaults); {
	case err != nil:
		return fmt.Errorf("%w: schedule %q: %w", fault.ErrInvalid, s.Name, err)
	case len(s.Input) > maxInline:
		return fmt.Errorf("%w: the input of schedule %q has %d bytes encoded, %d are allowed", fault.ErrInvalid, s.Name, len(s.Input), maxInline)
	}
	if err := ValidateOptions(s.Name, 0); err != nil || s.Name == "" || len(s.Name) > maxScheduleName {
		return fmt.Errorf("%w: schedule %q: its name must have 1 to %d bytes, and no / or blank", fault.ErrInvalid, s.Name, maxScheduleName)
	}

	key, err := c.node.KeyForWork(s.Kind)
	if err != nil {
		return err
	}
	run.sealedBy = key.ID()

	x := taskqueue.Schedule[[]byte]{
		Timetable:  s.Text,
		Spec:       run.taskSpec(),
		Val:        key.Seal(s.Input, seal.Input(s.Kind)),
		Next:       t.Next(c.cfg.Now()).UnixMilli(),
		SkipMissed: s.Skip,
		CatchUpAll: s.All,
	}
	x.Overlap = s.Overlap
	if extension := run.Extension(); extension != nil {
		x.Raising = string(binenc.AppendBytes(nil, extension))
	}

	op := c.exec.SetScheduleOp(s.Name, taskqueue.AppendSchedule(nil, &x), c.node.HideSums(s.Kind, s.Sums), c.node.IsStarting(ctx))
	return c.changeSchedule(ctx, s.Name, op)
}

// maxScheduleName is how long the name of a schedule may be, in bytes.
const maxScheduleName = 100

// DeleteSchedule removes a schedule. The runs that it has raised go on.
func (c *Client) DeleteSchedule(ctx context.Context, name string) error {
	return c.changeSchedule(ctx, name, proto.Op{Verb: proto.VerbScheduleRemove})
}

// PauseSchedule pauses or resumes a schedule. Times that come due during the pause are skipped.
func (c *Client) PauseSchedule(ctx context.Context, name string, on bool) error {
	op := proto.Op{Verb: proto.VerbScheduleRemove, A: proto.ScheduleResume}
	if on {
		op.A = proto.SchedulePause
	}
	return c.changeSchedule(ctx, name, op)
}

// endSchedules removes all schedules when a process that is alone leaves. Their new runs would
// keep Drain from ever returning.
func (c *Client) endSchedules() {
	c.schedulesEnded.Store(true)
	all, _ := c.Schedules(context.Background(), "") // this process's own ledger always answers
	for i := range all {
		_, _ = c.exec.Object().Start(0, nil, proto.Op{Verb: proto.VerbScheduleRemove, Key: []byte(all[i].Name)})
	}
}

// changeSchedule sends an operation on a schedule and waits for its answer.
func (c *Client) changeSchedule(ctx context.Context, name string, op proto.Op) error {
	if err := c.node.RefuseRepeat(ctx, "a change of a schedule", nodeapi.UseAction); err != nil {
		return err
	}
	if c.schedulesEnded.Load() {
		return fault.ErrLeft
	}

	op.Key = []byte(name)
	_, err := c.do(ctx, name, op, false)
	if errors.Is(err, taskqueue.ErrNoSchedule) {
		return fmt.Errorf("%w: %w: %q", fault.ErrInvalid, ErrNoSchedule, name)
	}
	return err
}

// Schedules returns all schedules, sorted by name. With a name it returns only that schedule, with
// its definition. Times are the hub's.
func (c *Client) Schedules(ctx context.Context, name string) (all []proto.ScheduleState, err error) {
	q := ledger.Query{What: proto.QuerySchedules, Executor: ExecutorName, ID: name, Limit: pageSize}
	for {
		p, err := c.queryPage(ctx, q)
		if err != nil {
			return nil, err
		}
		all = append(all, p.Schedules...)
		if q.After = p.Next; q.After == "" {
			return all, nil
		}
	}
}

// FindSchedule returns the state and the definition of a schedule, or ErrNoSchedule.
func (c *Client) FindSchedule(ctx context.Context, name string) (st proto.ScheduleState, s taskqueue.Schedule[[]byte], err error) {
	all, err := c.Schedules(ctx, name)
	if err != nil {
		return st, s, err
	}

	i := slices.IndexFunc(all, func(s proto.ScheduleState) bool { return s.Name == name }) // an older hub returns all schedules
	switch {
	case i < 0:
		return st, s, fmt.Errorf("%w: %w: %q", fault.ErrInvalid, ErrNoSchedule, name)
	case len(all[i].Whole) == 0:
		return st, s, fmt.Errorf("%w: the hub is of a version that does not report what schedule %q raises", fault.ErrRefused, name)
	}

	s, err = taskqueue.ParseSchedule(name, all[i].Whole)
	return all[i], s, err
}

// RunSchedule raises an extra run of a schedule now, and returns its ID.
func (c *Client) RunSchedule(ctx context.Context, name string) (id string, err error) {
	if err := c.node.RefuseRepeat(ctx, "a change of a schedule", nodeapi.UseAction); err != nil {
		return "", err
	}
	st, s, err := c.FindSchedule(ctx, name)
	if err != nil {
		return "", err
	}

	now := c.cfg.Now().UnixMilli()
	id = taskqueue.RunNowID(name, now)
	if s.ScheduleExtension.IsZero() { // hubs of all levels take this
		return id, c.Raise(ctx, &RunSpec{ID: id, Kind: s.Spec.Kind, Key: s.Spec.Key, Input: s.Val}, discardOutcome{})
	}

	err = c.changeSchedule(ctx, name, proto.Op{Verb: proto.VerbScheduleRemove, A: proto.ScheduleRun, B: uint64(now)})
	if errors.Is(err, fault.ErrConflict) {
		return "", fault.Blocked(name, st.BlockedBy)
	}
	return id, err
}

// discardOutcome is an OutcomeReceiver that does nothing.
type discardOutcome struct{}

func (discardOutcome) RunEnded(string, wire.Report) {}
func (discardOutcome) NodeLeft()                    {}
