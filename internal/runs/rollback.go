package runs

import (
	"errors"
	"slices"

	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/runs/journal"
)

// A durable run can roll back as a whole: when its handler fails, its finished plans are undone before its end is
// journaled. Each plan gets an Unwound record first. So a later owner replays the handler to the same failure, and
// goes on with the plan that its predecessor had reached.

// errRollbackBegun ends a run whose handler has failed under an earlier owner, and succeeds under this one.
var errRollbackBegun = errors.New("the handler has succeeded, but had failed before, and the rollback of the run had begun")

// RollBackOnFailure makes End undo the finished plans of a durable run whose handler returns an error. It must be
// called before the handler.
func (r *Run) RollBackOnFailure() {
	if r.durable != nil {
		r.durable.rollsBack = true
	}
}

// rollbackBegun reports whether an earlier owner has begun to roll the run back. It is called with mu held.
func (ds *durableState) rollbackBegun() bool {
	return ds.rollsBack && slices.ContainsFunc(ds.past.Plans, func(p *journal.PlanHistory) bool {
		return slices.ContainsFunc(p.Records, func(r journal.TimedRecord) bool { return r.Kind == journal.Unwound })
	})
}

// rollBackIfFailed undoes the plans with Rollback of a run that ends with an error, the last one first, back to
// the last pivot that is OK.
func (r *Run) rollBackIfFailed(e *runEnd) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ds := r.durable
	if e.err == nil {
		if !ds.rollbackBegun() {
			return
		}
		e.out, e.err = nil, errRollbackBegun // a changed handler must not succeed on steps that were undone
	}

	for _, x := range slices.Backward(r.plansInOrder()) {
		if ds.stopErr != nil || x.drive.machine.Pivoted() {
			break
		}
		r.unwindPlan(x.drive) // as within a plan, an undo that an operator skips does not hold up the others
	}

	if r.leavesNoEffects() {
		e.err = fault.Clean(e.err)
	}
	e.outcome = fault.Report(e.err).Outcome
}
