package runs

import (
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// This file has what a step does when its worker is away, or goes away. Both are normal during a deploy, so
// neither fails a durable run.

// maxPlacementRetry is the longest pause between two searches for a worker, while the run is on its node.
const maxPlacementRetry = 2 * time.Second

// waitsForWorker reports whether a step that could not be sent waits beyond PlacementGrace.
func (d *drive) waitsForWorker(s *Step, err error) bool {
	return d.durable != nil && d.host.InCluster && (s.Target.Name == "" || errors.Is(err, fault.ErrSealed)) && !errors.Is(err, fault.ErrInvalid)
}

// awaitWorker calls try(i) again soon. lacking says that no node handles the step at all, so that the ledger
// can wake the run when one does.
func (d *drive) awaitWorker(i int, lacking bool, try func(int)) {
	s, t := d.plan.Steps[i], &d.steps[i]
	d.graceExpired(t) // starts it
	waited := d.now.Sub(time.Unix(0, t.graceEnd).Add(-PlacementGrace))

	pause := min(max(waited/2, PlacementRetry), maxPlacementRetry)
	if end := t.queueEnd(s); !end.IsZero() && d.machine.State(i) == plan.Running {
		pause = min(pause, end.Sub(d.clusterNow()))
	}
	d.retryAfter(i, pause, try)
	t.lacksWorker = lacking
}

// beginQueue records since when a step of a durable run wants a worker, unless that is known. After a retry, an
// adoption or a fork, the replay comes to the step at the time of older records, when the step was not waiting yet.
func (d *drive) beginQueue(i int) {
	if t := &d.steps[i]; d.plan.Steps[i].MaxWait != 0 && t.wantedAt == 0 && d.durable != nil {
		t.wantedAt = max(d.clusterNow().UnixNano(), d.run.durable.past.RetriedAt(), d.durable.adoptedAt)
	}
}

// queueEnd returns when a step stops waiting for a worker, by the cluster's clock. Zero means never.
func (t *stepState) queueEnd(s *Step) time.Time {
	if s.MaxWait == 0 {
		return time.Time{}
	}
	return time.Unix(0, t.wantedAt).Add(s.MaxWait)
}

// queueError returns the error of a step that has waited for a worker as long as it may, or else nil.
func (d *drive) queueError(i int, err error) error {
	s := d.plan.Steps[i]
	if end := d.steps[i].queueEnd(s); end.IsZero() || d.clusterNow().Before(end) {
		return nil
	}
	return fmt.Errorf("%w: no worker took it within its QueueTimeout of %s: %w", fault.ErrQueueTimeout, s.MaxWait, err)
}

// flagUnstarted sets fault.Refused on the report of a command that a node did not start because it was too
// slow, or has not added its handlers yet. The step then waits for a worker, and loses no attempt. As in
// flagInterrupted, the flag is journaled.
func (d *drive) flagUnstarted(a *attempt, r *wire.Report) {
	s := d.plan.Steps[a.step]
	if r.Outcome != wire.NeverRan || r.Error == nil || d.isChild(s) {
		return
	}

	// This run has not cancelled the command, so its node has, because the node's session lapsed.
	if r.Error.Flags == fault.Cancelled && !a.undo && d.machine.Phase() == plan.Forward && !d.machine.Cancelled() {
		*r = fault.WithFlags(*r, fault.Refused)
		return
	}
	if r.Error.Flags != 0 || !d.waitsForWorker(s, nil) {
		return
	}

	if err := fault.FromWire(r.Error); errors.Is(err, fault.ErrNoNode) || s.MaxWait == 0 && errors.Is(err, fault.ErrQueueTimeout) {
		*r = fault.WithFlags(*r, fault.Refused)
	}
}

// flagInterrupted sets fault.Moved on the report of an idempotent step that its node did not
// finish: the node restarted, died, or stopped the step because it leaves or its session lapsed. Such
// a step is repeated regardless of its Retries. The flag is journaled with the report, so that every
// owner decides alike and journals without the flag keep their meaning.
func (d *drive) flagInterrupted(a *attempt, r *wire.Report) {
	s, t := d.plan.Steps[a.step], &d.steps[a.step]
	if s.Event || a.undo || a != t.latest || t.waiting || t.reported || d.machine.Phase() != plan.Forward || d.machine.Cancelled() {
		return
	}

	// A snooze counts like an attempt that a leaving node gave back, also for older owners and in a folded journal.
	// For a step that is stuck it is a failure. A replay needs such failures to find the step stuck: see journal.Compact.
	if fault.IsSnooze(r) {
		if !t.stuck && !s.Backoff.Expired(d.elapsed(t), fault.RetryAfter(r.Error)) {
			*r = fault.WithFlags(*r, fault.Moved|fault.Left)
		}
		return
	}

	gone := r.Outcome == wire.Unknown && r.Over
	stopped := r.Outcome == wire.Dirty && hasFlag(r, fault.Cancelled) // not by this run
	repeats := s.Idempotent && (gone || stopped) && t.lossesSinceProgress()+1 < fault.MaxLosses
	if hasFlag(r, fault.Left) { // the command has not killed its node, so this can happen any number of times
		repeats = s.Idempotent || r.Outcome == wire.Clean || r.Outcome == wire.NeverRan
	}

	if repeats {
		*r = fault.WithFlags(*r, fault.Moved)
	}
}

// claimOutcome asks the ledger for the outcome of an attempt that its node can no longer tell. It reports
// whether it does so; the attempt then gets another report.
func (d *drive) claimOutcome(a *attempt, unknown wire.Report) bool {
	if d.durable == nil || unknown.Outcome != wire.Unknown || !unknown.Over || a.report == reportFinal {
		return false
	}
	state := &d.durable.attempts[a.index]
	if state.claimed || d.host != d.run.host || d.host.ClaimOutcome == nil || !d.run.durable.CanWaitInPlans {
		return false
	}
	state.claimed = true

	s, id := d.plan.Steps[a.step], string(d.run.id)
	key := s.Key
	if a.undo {
		key = wire.UndoKey(key)
	}

	unwinds := d.run.durable.Unwind // the run has ended once, and the ledger has dropped its deposits then
	d.host.ClaimOutcome(runlog.Attempt{Run: id, Key: key[len(id):], Number: a.number, Life: uint64(a.at.Life)}, func(deposited *durable.CommandOutcome, complete bool) {
		switch {
		case deposited != nil:
			a.Report(deposited.Report)
		case !unwinds && (complete || hasFlag(&unknown, fault.Deposited)):
			a.Report(fault.NeverRan(fmt.Errorf("%w: the command has never reached %s", fault.ErrNoNode, a.at.Node), fault.Refused))
		default:
			a.Report(unknown)
		}
	})
	return true
}
