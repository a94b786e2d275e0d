package record

import (
	"slices"
	"time"
)

// A Query selects runs. A run matches if it meets all fields that are set, so the zero value matches all runs.
type Query struct {
	// Labels are labels that the run has, all of them and with exactly these values. No value may be empty.
	Labels map[string]string

	Events []string   // the run is of one of these events
	States []RunState // the run is in one of these states

	// The run was raised at or after After, and before Before. For a durable run that is by the hub's
	// clock, in whole milliseconds.
	After, Before time.Time
}

// IsZero reports whether q matches all runs.
func (q Query) IsZero() bool {
	return len(q.Labels)+len(q.Events)+len(q.States) == 0 && q.After.IsZero() && q.Before.IsZero()
}

// Matches reports whether q selects a run.
func (q Query) Matches(r *Run) bool {
	for name, value := range q.Labels {
		if r.Labels[name] != value {
			return false
		}
	}

	if r.Durable {
		q.After = q.After.Truncate(time.Millisecond) // as the hub has done with the run's time
	}
	return (len(q.Events) == 0 || slices.Contains(q.Events, r.Event)) &&
		(len(q.States) == 0 || slices.Contains(q.States, r.State)) &&
		!r.Started.Before(q.After) && (q.Before.IsZero() || r.Started.Before(q.Before))
}

// RunStates returns all states of a run.
func RunStates() []RunState {
	return []RunState{Running, Cancelling, RollingBack, Stuck, Waiting, Parked, OK, Failed, RolledBack, Cancelled}
}
