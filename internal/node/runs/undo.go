package runs

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// maxUndoAttempts is how many attempts an undo gets before it is stuck (S10).
const maxUndoAttempts = 8

// The pauses between the attempts of what is stuck. The cause is mostly an outage that ends by itself.
const (
	firstStuckPause = 5 * time.Second
	maxStuckPause   = 10 * time.Minute
)

// stuckPause returns the pause after so many further failures of a step or an undo that is stuck.
func stuckPause(failures int32) time.Duration {
	pause := firstStuckPause
	for ; failures > 0 && pause < maxStuckPause; failures-- {
		pause += pause / 2
	}
	return min(pause, maxStuckPause)
}

// dispatchUndo makes the next attempt to undo a step.
func (d *drive) dispatchUndo(i int) {
	s, t := d.plan.Steps[i], &d.steps[i]
	if d.replaying() {
		t.waiting = true
		return
	}

	if d.awaitResume(i, true) {
		return
	}

	d.traceStep(i, true)
	at, err := d.placeUndo(s, t)
	if err != nil {
		d.retryUndoPlacement(i, err, true)
		return
	}
	if s.Event && !s.Durable && at.Life != t.at.Life {
		// The new node would find no such run, and report that nothing is left to undo.
		err := fmt.Errorf("%w: its run was only in the memory of %s, which has stopped since: undo its steps by hand, and add `Durable: true` to the event %s",
			fault.ErrInvalid, t.at.Node, s.Kind)
		d.journalNotSent(i, true, err)
		d.handleUndoFailure(i, err, nil)
		return
	}
	at, found := d.avoidMisfits(i, true, at)
	if !found || !d.takeLeave(i, true) {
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
	a.sent, t.probing = f, d.machine.State(i) == plan.Stuck
}

// retryUndoPlacement is retryPlacement for an undo. After PlacementGrace the attempt counts as
// failed, unless the undo waits for a worker.
func (d *drive) retryUndoPlacement(i int, err error, lacking bool) {
	t := &d.steps[i]
	t.undoError = err.Error()
	switch {
	case d.replaying(): // a later record has the result
		t.waiting = true
	case d.waitsForWorker(d.plan.Steps[i], err):
		d.awaitWorker(i, lacking, d.dispatchUndo)
	case d.machine.State(i) == plan.Stuck:
		d.handleUndoFailure(i, err, nil)
	case !d.graceExpired(t):
		d.retryAfter(i, PlacementRetry, d.dispatchUndo)
	default:
		d.journalNotSent(i, true, err)
		d.handleUndoFailure(i, err, nil)
	}
}

// placeUndo chooses the node for an undo: the node that ran the step, even if it has restarted. If
// that node is gone or lacks the key, and the step's target names no node, another one is chosen.
func (d *drive) placeUndo(s *Step, t *stepState) (membership.Place, error) {
	if d.isChild(s) { // the ledger has it, whichever nodes are there
		return d.host.Here, nil
	}

	// A restarted node may no longer handle the action. That matters only if another will do.
	previous := t.at.Life
	if s.Target.Name != "" {
		previous = 0
	}
	at, err := d.host.PlaceCommand(membership.Target{Name: t.at.Node}, s.Kind, t.at.Node, previous)
	switch {
	case s.Target.Name == "" && (err != nil || d.host.LacksKey != nil && d.host.LacksKey(at)):
		return d.host.PlaceCommand(s.Target, s.Kind, d.run.joining(), 0)
	case err == nil:
		return at, nil
	}
	return at, fmt.Errorf("%w: %s, where it is to be undone, is gone", fault.ErrNoNode, t.at.Node)
}

// handleUndoReport handles the report of an attempt to undo a step.
func (d *drive) handleUndoReport(i int, a *attempt, r *wire.Report) {
	t := &d.steps[i]
	if a != t.latest {
		return
	}

	t.probing = false
	stuck := d.machine.State(i) == plan.Stuck
	if !stuck && d.machine.State(i) != plan.Undoing { // an operator has decided meanwhile
		return
	}

	if r.Outcome == wire.OK {
		t.stopWaiting()
		t.latest, d.plan.Steps[i].Finished = nil, d.now.UnixNano()
		if d.plan.Steps[i].Event && len(r.Payload) > 0 { // the child has kept effects: see keptAfterUndo
			t.undoError = string(r.Payload)
			d.effects = d.machine.UndoReport(i, false, d.effects)
			d.effects, _ = d.machine.Resolve(i, plan.SkipUndo, d.effects) // the step is stuck, so this cannot fail
			return
		}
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
	case r.Outcome == wire.Unknown && !r.Over: // it may still be running: do not start a second
		if !stuck {
			d.observeUndo(i, observe.Stuck)
			d.effects = d.machine.UndoReport(i, false, d.effects)
		}
	case stuck:
		d.handleUndoFailure(i, err, r)
	case hasFlag(r, fault.Left): // a deploy costs no attempt
		d.retryAfter(i, 0, d.dispatchUndo)
	case d.durable != nil && r.Outcome == wire.NeverRan && hasFlag(r, fault.Refused): // it was not sent after all
		if d.passOnMisfit(i, a, r, d.dispatchUndo) {
			return
		}
		if a.attached {
			d.retryAfter(i, 0, d.dispatchUndo)
			return
		}
		d.retryUndoPlacement(i, err, false)
	default:
		d.handleUndoFailure(i, err, r)
	}
}

// handleUndoFailure schedules another attempt of a failed undo. An undo that keeps failing is stuck, and is
// tried slowly unless its failure is permanent. r is nil if nothing was sent.
func (d *drive) handleUndoFailure(i int, err error, r *wire.Report) {
	t := &d.steps[i]
	t.undoError = err.Error()
	t.undoFailures++
	permanent := r != nil && hasFlag(r, fault.Permanent) || errors.Is(err, fault.ErrInvalid)

	if d.machine.State(i) != plan.Stuck && (permanent || t.undoFailures >= maxUndoAttempts) {
		d.observeUndo(i, observe.Stuck)
		d.reportStuck(i, "undo is stuck: retry, skip or mark it", t.undoError)
		d.effects = d.machine.UndoReport(i, false, d.effects)
	}

	least := d.plan.Steps[i].leastPause(t.undoFailures)
	wait := cmp.Or(least, backoff.Policy{Longest: 2 * time.Second}.Ceiling(int(t.undoFailures)))
	if d.machine.State(i) == plan.Stuck {
		t.latest, wait = nil, max(least, stuckPause(t.undoFailures-maxUndoAttempts))
	}
	if r != nil && r.Error != nil {
		wait = max(wait, fault.RetryAfter(r.Error))
	}
	if !permanent {
		d.retryAfter(i, wait, d.dispatchUndo)
	}
}
