// Package schedules gives operators one view of the schedules of durable events and those of
// executors: one list, and the same operations.
//
//	for s, err := range schedules.List(ctx, n, "render/") { … }
//	_, err := schedules.Do(ctx, n, schedules.Pause, schedules.Name{Executor: "render", Schedule: "nightly"})
//
// # Failures
//
// The functions return the errors of packages schedule and executor.
package schedules

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/schedule"
)

// Name identifies a schedule.
type Name struct {
	Executor string // empty for a schedule of events
	Schedule string
}

// String returns SCHEDULE, or EXECUTOR/SCHEDULE. Neither part contains a slash.
func (n Name) String() string {
	if n.Executor != "" {
		return n.Executor + "/" + n.Schedule
	}
	return n.Schedule
}

// Info describes the current state of a schedule.
type Info struct {
	Executor string          `json:"executor,omitempty"` // empty for a schedule of events
	Name     string          `json:"name"`
	When     string          `json:"when"`
	Event    string          `json:"event,omitempty"` // either Event or Action is set
	Action   string          `json:"action,omitempty"`
	Missed   schedule.Missed `json:"missed,omitempty"`
	Paused   bool            `json:"paused,omitempty"`
	Next     time.Time       `json:"next,omitzero"`
	Last     time.Time       `json:"last,omitzero"`
	Input    json.RawMessage `json:"input,omitempty"` // set by Find, not by List

	Overlap   schedule.Overlap `json:"overlap,omitempty"`
	BlockedBy string           `json:"blocked_by,omitempty"` // the ID of a run, or of a task of Executor
	Pending   time.Time        `json:"pending,omitzero"`
	Skipped   uint64           `json:"skipped,omitempty"`

	Undeclared bool `json:"undeclared,omitempty"`
}

// FullName returns the name of the schedule together with its executor.
func (s *Info) FullName() Name { return Name{s.Executor, s.Name} }

func eventScheduleInfo(s schedule.Info) Info {
	return Info{"", s.Name, s.When, s.Event, "", s.Missed, s.Paused, s.Next, s.Last, s.Input, s.Overlap, string(s.BlockedBy), s.Pending, s.Skipped, s.Undeclared}
}

func taskScheduleInfo(s executor.ScheduleInfo) Info {
	return Info{
		s.Executor, string(s.Name), s.When, "", s.Action, schedule.Missed(s.Missed), s.Paused, s.Next, s.Last, s.Input,
		schedule.Overlap(s.Overlap), string(s.BlockedBy), s.Pending, s.Skipped, s.Undeclared,
	}
}

// List yields the schedules whose names begin with prefix: first those of events, then those of
// executors, each group sorted by name.
func List(ctx context.Context, n *distgear.Node, prefix string) iter.Seq2[Info, error] {
	return func(yield func(Info, error) bool) {
		all, err := schedule.List(ctx, n)
		if err != nil {
			yield(Info{}, err)
			return
		}
		for _, s := range all {
			if strings.HasPrefix(s.Name, prefix) && !yield(eventScheduleInfo(s), nil) {
				return
			}
		}

		for s, err := range executor.Operate(n).Schedules(ctx, prefix) {
			if !yield(taskScheduleInfo(s), err) {
				return
			}
		}
	}
}

// Find returns the schedule with the given name.
func Find(ctx context.Context, n *distgear.Node, name Name) (Info, error) {
	if name.Executor == "" {
		s, err := schedule.Find(ctx, n, name.Schedule)
		return eventScheduleInfo(s), err
	}

	s, err := executor.Operate(n).Schedule(ctx, name.Executor, executor.ScheduleID(name.Schedule))
	return taskScheduleInfo(s), err
}

// Verb is an operation on a schedule.
type Verb string

// The operations that Do accepts.
const (
	Pause  Verb = "pause"
	Resume Verb = "resume"
	Run    Verb = "run"
	Remove Verb = "remove"
)

// Do applies verb to a schedule. For Run it returns the ID of the run or task that it started.
func Do(ctx context.Context, n *distgear.Node, verb Verb, name Name) (id string, err error) {
	if name.Executor != "" {
		return doInExecutor(ctx, executor.Operate(n), verb, name.Executor, executor.ScheduleID(name.Schedule))
	}

	switch verb {
	case Pause:
		return "", schedule.Pause(ctx, n, name.Schedule)
	case Resume:
		return "", schedule.Resume(ctx, n, name.Schedule)
	case Run:
		run, err := schedule.Run(ctx, n, name.Schedule)
		return string(run), err
	case Remove:
		return "", schedule.Remove(ctx, n, name.Schedule)
	}
	return "", unknownVerbError(verb)
}

// doInExecutor is Do for a schedule of an executor.
func doInExecutor(ctx context.Context, o executor.Ops, verb Verb, executorName string, name executor.ScheduleID) (id string, err error) {
	switch verb {
	case Pause:
		return "", o.PauseSchedule(ctx, executorName, name)
	case Resume:
		return "", o.ResumeSchedule(ctx, executorName, name)
	case Run:
		task, err := o.RunSchedule(ctx, executorName, name)
		return string(task), err
	case Remove:
		return "", o.Unschedule(ctx, executorName, name)
	}
	return "", unknownVerbError(verb)
}

func unknownVerbError(verb Verb) error {
	return fmt.Errorf("%w: nothing is done to schedules that is called %q", distgear.ErrInvalid, verb)
}
