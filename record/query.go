package record

import "time"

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

// RunStates returns all states of a run.
func RunStates() []RunState {
	return []RunState{Running, Cancelling, RollingBack, Stuck, Waiting, Parked, OK, Failed, RolledBack, Cancelled}
}
