package runs

import (
	"errors"
	"slices"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A durable run can roll back as a whole: when its handler fails, its finished plans are undone before its end is
// journaled. Each plan gets an Unwound record first. So a later owner replays the handler to the same failure, and
// goes on with the plan that its predecessor had reached, even if its own event has no Rollback.

// errRollbackBegun stops a handler that has failed before and now gets further, because it has changed or its fault has
// passed. A new plan would build on steps that are undone, and a new wait would hold up the other undos.
var errRollbackBegun = errors.New("the handler cannot go on: it had failed before, and the rollback of the run had begun")

// RollBackOnFailure makes End undo the finished plans of a durable run whose handler returns an error. It must be
// called before the handler.
func (r *Run) RollBackOnFailure() {
	if ds := r.durable; ds != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		ds.rollsBack = true
		ds.rollbackBegun = ds.hasJournaledRollback()
	}
}

// hasJournaledRollback reports whether an earlier owner has begun to roll the run back, or an operator has asked for that.
func (ds *durableState) hasJournaledRollback() bool {
	return ds.operatorChoice() == journal.RollbackSignal || slices.ContainsFunc(ds.past.Plans, func(p *journal.PlanHistory) bool {
		return slices.ContainsFunc(p.Records, func(r journal.TimedRecord) bool { return r.Kind == journal.Unwound && (r.WholeRun || ds.rollsBack) })
	})
}

// rollBackIfFailed undoes the plans with Rollback of a run that ends with an error, the last one first, back to
// the last pivot that is OK. It does nothing unless the event asks for that, or the rollback has begun. An
// operator's rollback also undoes the other plans.
func (r *Run) rollBackIfFailed(e *runEnd) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ds := r.durable
	byOperator := ds.operatorChoice() == journal.RollbackSignal
	if (e.err == nil || !ds.rollsBack && !byOperator) && !ds.rollbackBegun {
		return
	}

	ds.rollsBack, ds.rollbackBegun = true, true
	if e.err == nil {
		e.out, e.err = nil, errRollbackBegun // a changed handler must not succeed on steps that were undone
	}

	for _, x := range slices.Backward(r.plansInOrder()) {
		if !x.drive.machine.Settled() { // a goroutine has outlived the handler
			r.awaitSettled(x.drive)
		}
		if ds.stopErr != nil || x.drive.machine.Pivoted() {
			break
		}
		if x.plan.Rollback || byOperator {
			r.unwindPlan(x.drive, true) // as within a plan, an undo that an operator skips does not hold up the others
		}
	}

	if r.leavesNoEffects() {
		e.err = fault.Clean(e.err)
	}
	e.outcome = fault.Report(e.err).Outcome
}

// lastPivot returns the journal's number of the last plan that this owner knows to be past its pivot, or -1. It is
// called with mu held.
func (r *Run) lastPivot() (number int) {
	number = -1
	for _, x := range r.plans {
		if x.drive.machine.Pivoted() {
			number = max(number, int(x.journalNumber()))
		}
	}
	return number
}

// mayHaveLeftEffects reports whether a single step without an undo has failed dirty or is unknown, in a program that
// has not asked for a rollback. Only by asking does a program declare that such a step needs no undo.
func (d *drive) mayHaveLeftEffects() bool {
	if len(d.steps) != 1 || d.plan.Steps[0].Undo {
		return false
	}

	// The journal does not record whether the program or the library has set Rollback, so its readers go by the
	// run's outcome.
	r, t := d.run, &d.steps[0]
	unasked := d.plan.Implied && (r.durable == nil || !r.durable.rollsBack) || r.end != nil && r.end.outcome == wire.Dirty
	return unasked && t.reported && (t.outcome == wire.Dirty || t.outcome == wire.Unknown)
}

// awaitSettled waits until a plan has settled and all records are stored, or this node has stopped. It is called
// with mu held, and unlocks it while it waits.
func (r *Run) awaitSettled(d *drive) {
	ds := r.durable
	d.setBlocksHandler(true)
	for ds.stopErr == nil && (!d.machine.Settled() || ds.hasUnstored()) {
		ds.wake.Wait()
	}
	d.setBlocksHandler(false)
}
