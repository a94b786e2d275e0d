package runs

import (
	"cmp"
	"fmt"

	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// maxForwardFailures is how often a step may fail after the pivot before it is stuck and an
// operator is asked (S15). An absent node is waited for anew each time.
const maxForwardFailures = 8

// retryAfterPivot schedules another attempt of a step that failed after the pivot. A step that keeps
// failing is stuck, and is tried slowly.
func (d *drive) retryAfterPivot(i int) {
	t := &d.steps[i]
	t.reported, t.graceEnd, t.wantedAt = false, 0, 0
	t.forwardFailures++
	least := d.plan.Steps[i].leastPause(max(t.tries-t.losses, t.forwardFailures))
	if !t.permanent && !t.stuck && t.forwardFailures < maxForwardFailures {
		d.retryAfter(i, cmp.Or(least, backoff.Policy{}.Ceiling(int(t.forwardFailures))), d.redispatch)
		return
	}

	if !t.stuck {
		t.stuck = true
		d.reportStuck(i, "step after the pivot is stuck: retry it, or mark it done", t.message)
	}
	if !t.permanent {
		d.retryAfter(i, max(least, stuckPause(t.forwardFailures-maxForwardFailures)), d.redispatch)
	}
}

// handleProbeReport handles the report of an attempt that was made while its step was stuck. It returns
// false if the report is to be handled like any other.
func (d *drive) handleProbeReport(i int, a *attempt, r *wire.Report) (handled bool) {
	t := &d.steps[i]
	if t.stuck && r.Outcome == wire.Unknown && !r.Over { // it may still be running: do not start a second
		return true
	}

	t.probing = false
	if !t.stuck || r.Outcome == wire.OK {
		t.stuck = false
		return false
	}

	err := d.host.ReportError(*r, a.at.Node, d.plan.Steps[i].Kind)
	t.message, t.stack, t.permanent = err.Error(), fault.StackOf(err), hasFlag(r, fault.Permanent)
	if r.Outcome == wire.NeverRan && hasFlag(r, fault.Refused) {
		t.tries--
	}
	d.retryAfterPivot(i)
	return true
}

// redispatch is dispatch for a step whose input may not have been computed.
func (d *drive) redispatch(i int) {
	if s := d.plan.Steps[i]; s.AppendInput != nil && s.Input == nil {
		d.requestInput(i)
		return
	}
	d.dispatch(i)
}

// resolveAfterPivot applies an operator's decision to a step that is stuck after the pivot.
func (d *drive) resolveAfterPivot(i int, how plan.Resolution) error {
	t := &d.steps[i]
	switch how {
	case plan.RetryUndo:
		t.stopWaiting()
		t.stuck, t.forwardFailures, t.graceEnd, t.wantedAt = false, 0, 0, 0
		if !t.probing { // otherwise that attempt is the first one
			d.redispatch(i)
		}
	case plan.MarkUndone:
		t.stopWaiting()
		if t.probing { // its report is a late result
			t.probing, t.latest = false, nil
		}
		t.stuck, t.message = false, "an operator says that it is done"
		d.finishStep(i, plan.OK, true, nil)
	default:
		return fault.Clean(fmt.Errorf("%w: step %s comes after the pivot and can only go forward: want retry, or done with a reason", fault.ErrInvalid, d.plan.Steps[i].Name))
	}
	return nil
}

// holdsPivot reports whether the plan ends a rollback of its run. A parent of release 0.5.0 may have begun to undo it all the same.
func (d *drive) holdsPivot() bool { return d.machine.Pivoted() && !d.unwound }

// stuck reports whether a step or an undo of the plan waits for an operator.
func (d *drive) stuck() bool {
	if d.machine.Pivoted() {
		for i := range d.steps {
			if d.steps[i].stuck {
				return true
			}
		}
	}
	return d.machine.Stuck()
}
