package runs

import (
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/membership"
	"github.com/distgear/distgear/internal/observe"
	"github.com/distgear/distgear/internal/runs/plan"
	"github.com/distgear/distgear/internal/transport/wire"
)

// maxUndoAttempts is how many attempts an undo gets before it is stuck (S10).
const maxUndoAttempts = 8

// dispatchUndo makes the next attempt to undo a step.
func (d *drive) dispatchUndo(i int) {
	s, t := d.plan.Steps[i], &d.steps[i]
	if d.replaying() {
		t.waiting = true
		return
	}

	d.traceStep(i, true)
	at, err := d.placeUndo(s, t)
	if err != nil {
		d.retryUndoPlacement(i, err)
		return
	}
	if d.durable != nil {
		d.journalAttempt(i, at, true)
		return
	}

	u := s.UndoInput(t.outcome, t.at.Node, t.result, t.message)
	s.UndoCommand(&d.cmd, int(t.undoFailures)+1, &u)
	a := &attempt{run: d.run, plan: int32(d.index), step: int32(i), undo: true, at: at}
	t.latest = a

	f, err := d.sendAttempt(a, time.Time{})
	if err != nil {
		d.handleUndoFailure(i, err, nil)
		return
	}
	a.sent = f
}

// retryUndoPlacement is retryPlacement for an undo. After PlacementGrace the attempt counts as
// failed.
func (d *drive) retryUndoPlacement(i int, err error) {
	t := &d.steps[i]
	t.undoError = err.Error()
	switch {
	case d.replaying(): // a later record has the result
		t.waiting = true
	case !d.graceExpired(t):
		d.retryAfter(i, PlacementRetry, d.dispatchUndo)
	default:
		d.journalNotSent(i, true, err)
		d.handleUndoFailure(i, err, nil)
	}
}

// placeUndo chooses the node for an undo: the node that ran the step, even if it has restarted. If
// that node is gone and the step's target names no node, another one is chosen.
func (d *drive) placeUndo(s *Step, t *stepState) (membership.Place, error) {
	at, err := d.host.PlaceCommand(membership.Target{Name: t.at.Node}, s.Kind, t.at.Node, 0)
	if err == nil {
		return at, nil
	}
	if s.Target.Name == "" {
		return d.host.PlaceCommand(s.Target, s.Kind, d.run.joining(), 0)
	}
	return at, fmt.Errorf("%w: %s, where it is to be undone, is gone", fault.ErrNoNode, t.at.Node)
}

// handleUndoReport handles the report of an attempt to undo a step.
func (d *drive) handleUndoReport(i int, a *attempt, r *wire.Report) {
	t := &d.steps[i]
	if a != t.latest {
		return
	}

	stuck := d.machine.State(i) == plan.Stuck
	if r.Outcome == wire.OK {
		t.latest, d.plan.Steps[i].Finished = nil, d.now.UnixNano()
		if stuck { // the undo succeeded after all
			fx, _ := d.machine.Resolve(i, plan.RetryUndo, nil)
			if len(fx) == 0 {
				return // the machine sends the undo again when its turn comes
			}
		}
		d.observeUndo(i, observe.OK)
		d.effects = d.machine.UndoReport(i, true, d.effects)
		return
	}

	err := d.host.ReportError(*r, a.at.Node, "undo of "+d.plan.Steps[i].Kind)
	t.undoError, t.stack = err.Error(), fault.StackOf(err)
	switch {
	case stuck:
	case r.Outcome == wire.Unknown && !r.Over: // it may still be running: do not start a second
		d.observeUndo(i, observe.Stuck)
		d.effects = d.machine.UndoReport(i, false, d.effects)
	case d.durable != nil && r.Outcome == wire.NeverRan && hasFlag(r, fault.Refused): // it was not sent after all
		if a.attached {
			d.retryAfter(i, 0, d.dispatchUndo)
			return
		}
		d.retryUndoPlacement(i, err)
	default:
		d.handleUndoFailure(i, err, r)
	}
}

// handleUndoFailure schedules another attempt of a failed undo, or declares the undo stuck. r is
// nil if nothing was sent.
func (d *drive) handleUndoFailure(i int, err error, r *wire.Report) {
	t := &d.steps[i]
	t.undoError = err.Error()
	t.undoFailures++
	if t.undoFailures >= maxUndoAttempts || r != nil && hasFlag(r, fault.Permanent) || errors.Is(err, fault.ErrInvalid) {
		t.latest = nil
		d.observeUndo(i, observe.Stuck)
		d.reportStuck(i, "undo is stuck: retry, skip or mark it", t.undoError)
		d.effects = d.machine.UndoReport(i, false, d.effects)
		return
	}

	wait := min(2*time.Second, 50*time.Millisecond<<min(t.undoFailures-1, 8))
	if r != nil && r.Error != nil {
		wait = max(wait, fault.RetryAfter(r.Error))
	}
	d.retryAfter(i, wait, d.dispatchUndo)
}
