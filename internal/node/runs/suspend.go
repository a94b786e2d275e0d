package runs

import (
	"slices"
	"time"

	"github.com/distgear/distgear/internal/base/bounds"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// A durable run that only waits occupies no node. It waits in Sleep and AwaitSignal, and within a plan for
// the next attempt of a step, for a worker, a limit, a child or an operator. The owner tells the ledger what
// ends each of these waits, and releases the lease. Nothing of that is in the journal: the next owner comes to
// the same waits by its replay.

const (
	// suspendDelay is how long a run that only waits stays on its node.
	suspendDelay = time.Second

	// replayedPerDelay is the size of the journal, in bytes, for which a run within a plan stays one more
	// suspendDelay. Otherwise a run with thousands of children would be replayed for the end of each.
	replayedPerDelay = 512 << 10

	// foreignPoll is how soon a run looks again for a worker or a child in another cluster, whose ledger
	// cannot wake it.
	foreignPoll = 5 * time.Second

	// cancelSpread is ample time for the end of a context to reach the contexts that are derived from it.
	cancelSpread = 500 * time.Millisecond
)

func leastDelay() time.Duration { return bounds.Of(suspendDelay, 50*time.Millisecond) }

// isWaiting reports whether the handler is blocked in calls that may let the run be suspended.
func (ds *durableState) isWaiting() bool {
	if ds.stopErr != nil || ds.released || ds.busy > 0 {
		return false
	}
	if ds.blocked > 0 && !ds.CanWaitInPlans {
		return false
	}
	return len(ds.waiters) > 0 || ds.blocked > 0 && ds.planHasWaited
}

// updateSuspendTimer starts the timer if the handler may do nothing but wait, and stops it otherwise.
func (ds *durableState) updateSuspendTimer() {
	switch waiting := ds.isWaiting(); {
	case waiting && ds.suspendTimer == nil:
		ds.suspendTimer = time.AfterFunc(leastDelay(), ds.suspend)
	case !waiting && ds.suspendTimer != nil:
		ds.suspendTimer.Stop()
		ds.suspendTimer = nil
	}
}

// noteWait records that a step has begun to wait. Until the first one does, the run needs no timer.
func (d *drive) noteWait() {
	if d.durable != nil {
		d.run.durable.planHasWaited = true
	}
}

// suspend releases the lease until the first of the run's waits ends, if the run does nothing else.
func (ds *durableState) suspend() {
	ds.run.mu.Lock()
	ctx := ds.run.ctx
	ds.run.mu.Unlock()
	contextEnded := ctx != nil && ctx.Err() != nil // Err may call a drive's hook, which locks the run

	ds.run.mu.Lock()
	ds.suspendTimer = nil // whatever ends an activity starts it again
	if ds.isWaiting() {
		ds.suspendIfIdle(contextEnded)
	}
	ds.run.mu.Unlock()
	_ = ds.cancelIfStopped()
}

func (ds *durableState) suspendIfIdle(contextEnded bool) {
	delay := leastDelay()
	if ds.blocked > 0 {
		delay += leastDelay() * time.Duration(ds.journalBytes/bounds.Of(replayedPerDelay, 8<<10))
	}
	if rest := delay - time.Since(ds.lastActive); rest > 0 {
		ds.suspendTimer = time.AfterFunc(rest, ds.suspend)
		return
	}

	if ds.run.hasBranches && ds.hasBusyBranch() {
		ds.suspendTimer = time.AfterFunc(delay, ds.suspend)
		return
	}

	release := &journal.Release{Reason: journal.Suspended}
	if !ds.collectWaits(release) {
		return
	}
	if ds.blocked > 0 && !release.Until.IsZero() && release.Until.Sub(ds.run.host.Clock()) < delay {
		return // the run would come back at once
	}

	// A run that is being undone waits although it is cancelled, or past its timeout.
	deadline, limited := ds.run.ctx.Deadline()
	release.PastDeadline = ds.CanWaitInPlans && limited && time.Since(deadline) > cancelSpread
	release.KnowsCancel = ds.CanWaitInPlans && ds.run.cancelled && contextEnded

	if limited && ds.Started.IsZero() { // the run's timeout counts from its first entry
		ds.unit.Add(&journal.Record{Kind: journal.Value, Name: "began"})
	}
	if slices.Contains(release.Signals, runlog.WaitDecision) {
		ds.dropUnusedDecisions()
	}

	ds.awaitFirstNames(release)
	ds.catchUp()
	if ds.CanWaitInPlans && ds.journalBytes == 0 && ds.unit.Empty() && len(release.Signals) > 0 {
		release.Signals = append(release.Signals, runlog.WaitChecked)
	}
	ds.forgetsAtRelease = ds.CanWaitInPlans && ds.hasAllOutcomes()
	_ = ds.releaseLease(release)
}

// collectWaits adds all that the run waits for to a release. It reports false if the run does more than wait.
func (ds *durableState) collectWaits(release *journal.Release) (idle bool) {
	for _, w := range ds.waiters {
		if w.until.IsZero() {
			release.Signals = append(release.Signals, w.names...)
		}
		release.WakeAt(w.end())
	}
	if !ds.CanWaitInPlans {
		return true
	}

	if ds.blocked > 0 && (ds.hasUnstored() || len(ds.pending) > 0) {
		return false
	}
	for _, x := range ds.run.plans {
		if !x.drive.collectWaits(release) {
			return false
		}
	}

	slices.Sort(release.Children)
	return len(release.Signals) > 0 || !release.Until.IsZero()
}

// collectWaits is durableState.collectWaits for one plan.
func (d *drive) collectWaits(release *journal.Release) (idle bool) {
	if d.machine.Settled() {
		return !d.durable.blocksHandler // otherwise the handler is about to go on
	}
	if d.computing || len(d.toCompute) > 0 {
		return false
	}

	now := d.run.host.Clock()
	if d.cancellable() && !d.durable.deadline.IsZero() {
		release.WakeAt(d.durable.deadline)
	}
	waitFor := func(name string) {
		if d.host != d.run.host {
			release.WakeAt(now.Add(foreignPoll))
		} else if !slices.Contains(release.Signals, name) {
			release.Signals = append(release.Signals, name)
		}
	}

	for i := range d.durable.attempts {
		a := &d.durable.attempts[i]
		switch {
		case a.report == reportFinal:
			continue
		case a.child == 0: // a command is on its way, or runs
			return false
		case d.host == d.run.host:
			release.Children = append(release.Children, a.child)
		}

		waitFor(runlog.WaitChild)
		if timeout := d.plan.Steps[a.step].Timeout; timeout != 0 && a.shown.Sent.Add(timeout).After(now) {
			release.WakeAt(a.shown.Sent.Add(timeout))
		}
	}

	for i, s := range d.plan.Steps {
		t := &d.steps[i]
		switch {
		case !t.waiting:
		case t.awaitsLeave() && d.host != d.run.host: // its ticket would lose its place
			return false
		case t.awaitsLeave():
			waitFor(runlog.WaitLimit(s.Kind))
			if t.due != 0 {
				release.WakeAt(time.Unix(0, t.due))
			}
		case !t.lacksWorker:
			release.WakeAt(time.Unix(0, max(t.due, 1)))
		case d.machine.State(i) == plan.Running && d.machine.Phase() != plan.Forward: // its next try gives up
			return false
		case t.paused:
			pause, paused := d.pauseOf(s)
			if !paused { // its next try sends it
				return false
			}
			if wait := runlog.WaitResume(pause); !slices.Contains(release.Signals, wait) {
				release.Signals = append(release.Signals, wait)
			}
			if d.machine.State(i) == plan.Running && !t.stuck {
				release.WakeAt(t.queueEnd(s))
			}
		default:
			waitFor(runlog.WaitWorker(s.Kind, d.run.host.workerLabels(s)))
			if d.machine.State(i) == plan.Running {
				release.WakeAt(t.queueEnd(s))
			}
		}
	}

	if d.stuck() && !slices.Contains(release.Signals, runlog.WaitDecision) {
		release.Signals = append(release.Signals, runlog.WaitDecision)
	}
	return true
}

// hasAllOutcomes reports whether the journal has the outcome of each command that the run has sent.
func (ds *durableState) hasAllOutcomes() bool {
	if slices.ContainsFunc(ds.past.Plans, (*journal.PlanHistory).IsAwaited) {
		return false
	}
	for _, x := range ds.run.plans {
		if slices.ContainsFunc(x.drive.durable.attempts, func(a durableAttempt) bool { return a.report != reportFinal && a.child == 0 }) {
			return false
		}
	}
	return true
}
