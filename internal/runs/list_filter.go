package runs

import (
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/record"
)

// Filter selects the runs that have one of the Events and one of the States. An empty list matches all.
//
// The ledger may have millions of runs, so it does most of the selecting. It takes one event and one state of a
// task in each query, so a filter becomes several queries, which together find at least the runs that match.
type Filter struct {
	Events []string
	States []record.RunState
}

// maxQueriedEvents is how many events of a filter get queries of their own.
const maxQueriedEvents = 16

func (f *Filter) hasEvent(event string) bool {
	return len(f.Events) == 0 || slices.Contains(f.Events, event)
}

func (f *Filter) matches(rec *record.Run) bool {
	return f.hasEvent(rec.Event) && (len(f.States) == 0 || slices.Contains(f.States, rec.State))
}

// ledgerEvents returns the kinds to ask the ledger for; "" stands for all.
func (f *Filter) ledgerEvents() []string {
	events := slices.Compact(slices.Sorted(slices.Values(f.Events)))
	if len(events) == 0 || len(events) > maxQueriedEvents {
		return []string{""}
	}
	return slices.DeleteFunc(events, func(event string) bool { return event == "" }) // no run has that name
}

// ledgerStates returns the states of tasks to ask the ledger for; "" stands for all.
func (f *Filter) ledgerStates() (states []string) {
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
