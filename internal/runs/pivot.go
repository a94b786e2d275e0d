package runs

import (
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/runs/plan"
)

// maxForwardFailures is how often a step may fail after the pivot before it is stuck and an
// operator has to decide (S15). An absent node is waited for anew each time.
const maxForwardFailures = 8

// retryAfterPivot schedules another attempt of a step that failed after the pivot, or declares the
// step stuck.
func (d *drive) retryAfterPivot(i int) {
	t := &d.steps[i]
	t.reported, t.graceEnd = false, 0
	t.forwardFailures++
	if t.permanent || t.forwardFailures >= maxForwardFailures {
		t.stuck = true
		d.reportStuck(i, "step after the pivot is stuck: retry it, or mark it done", t.message)
		return
	}
	d.retryAfter(i, min(5*time.Second, 50*time.Millisecond<<(t.forwardFailures-1)), d.redispatch)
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
		t.stuck, t.forwardFailures, t.graceEnd = false, 0, 0
		d.redispatch(i)
	case plan.MarkUndone:
		t.stuck, t.message = false, "an operator says that it is done"
		d.finishStep(i, plan.OK, true, nil)
	default:
		return fault.Clean(fmt.Errorf("%w: step %s comes after the pivot and can only go forward: want retry, or done with a reason", fault.ErrInvalid, d.plan.Steps[i].Name))
	}
	return nil
}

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
