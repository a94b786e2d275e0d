package runs

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/record"
)

// filter is a valid query.
//
// The ledger may have millions of runs, so it does most of the selecting. It takes one event and one state of a
// task in each query, so a filter becomes several queries, which together find at least the runs that match.
type filter record.Query

// checkQuery returns the faults of a query.
func checkQuery(q *record.Query) error {
	if len(q.Labels) > runlog.MaxLabels {
		return fmt.Errorf("field Labels has %d labels, and %d are allowed", len(q.Labels), runlog.MaxLabels)
	}

	var faults []error
	for _, name := range slices.Sorted(maps.Keys(q.Labels)) {
		if err := runlog.CheckLabel(name, q.Labels[name]); err != nil {
			faults = append(faults, fmt.Errorf("field Labels: %w", err))
		} else if q.Labels[name] == "" {
			faults = append(faults, fmt.Errorf("field Labels: the value of %q is empty, and no run has such a label", name))
		}
	}

	if slices.Contains(q.Events, "") {
		faults = append(faults, errors.New("field Events has an empty name, which no event has"))
	}
	if i := slices.IndexFunc(q.States, func(s record.RunState) bool { return !slices.Contains(record.RunStates(), s) }); i >= 0 {
		faults = append(faults, fmt.Errorf("field States: %.40q is not among %q", q.States[i], record.RunStates()))
	}
	if !q.Before.IsZero() && q.Before.Before(q.After) {
		faults = append(faults, fmt.Errorf("field Before, %s, is earlier than After, %s", q.Before.Format(time.RFC3339), q.After.Format(time.RFC3339)))
	}
	return errors.Join(faults...)
}

// maxQueriedEvents is how many events of a filter get queries of their own.
const maxQueriedEvents = 16

func (f *filter) hasEvent(event string) bool {
	return len(f.Events) == 0 || slices.Contains(f.Events, event)
}

func (f *filter) hasTime() bool { return !f.After.IsZero() || !f.Before.IsZero() }

// needsNodes reports whether the nodes may know more of the matching runs than the ledger. Only durable runs have
// labels, and the ledger knows how those have ended.
func (f *filter) needsNodes() bool {
	return len(f.Labels) == 0 || len(f.States) == 0 || slices.ContainsFunc(f.States, func(s record.RunState) bool { return !s.Final() })
}

// ledgerQuery returns what each query of the ledger asks beyond an event and a state.
func (f *filter) ledgerQuery() proto.RunQuery {
	q := proto.RunQuery{Labels: runlog.JoinLabels(f.Labels), From: max(f.After.UnixMilli(), 0)}
	if !f.Before.IsZero() {
		q.Before = max(durations.UnixMillis(f.Before), 1)
	}
	return q
}

// ledgerEvents returns the kinds to ask the ledger for; "" stands for all.
func (f *filter) ledgerEvents() []string {
	events := slices.Compact(slices.Sorted(slices.Values(f.Events)))
	if len(events) == 0 || len(events) > maxQueriedEvents {
		return []string{""}
	}
	return slices.DeleteFunc(events, func(event string) bool { return event == "" }) // no run has that name
}

// ledgerStates returns the states of tasks to ask the ledger for; "" stands for all.
func (f *filter) ledgerStates() (states []string) {
	if len(f.States) == 0 {
		return []string{""}
	}

	for _, s := range f.States {
		switch s {
		case record.Running, record.Cancelling, record.RollingBack: // only the owner tells these apart
			states = append(states, "leased")
		case record.Stuck:
			states = append(states, "leased", proto.StuckRuns)
		case record.Waiting:
			states = append(states, "delayed", "ready")
		case record.Parked:
			states = append(states, "parked")
		case record.OK:
			states = append(states, "ok")
		case record.Failed, record.RolledBack, record.Cancelled:
			states = append(states, taskqueue.NotOK)
		}
	}

	if slices.Contains(states, "ok") && slices.Contains(states, taskqueue.NotOK) { // both have the runs that were undone
		states = append(slices.DeleteFunc(states, func(s string) bool { return s == "ok" || s == taskqueue.NotOK }), "ended")
	}
	slices.Sort(states)
	return slices.Compact(states)
}
