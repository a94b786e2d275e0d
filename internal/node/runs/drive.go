package runs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

const (
	// PlacementGrace is how long a step waits for a node that can run it (S14).
	PlacementGrace = 5 * time.Second
	// PlacementRetry is how long a step that found no node waits before it looks again.
	PlacementRetry = 100 * time.Millisecond

	// EarlierLife stands for the previous life of a node that a step or a call has waited for. When the
	// node is back, the wait then goes on until the node has added its handlers.
	EarlierLife = ^transport.ID(0)
)

// drive executes one plan. It feeds a plan.Machine with reports, cancellations and operators'
// decisions, and carries out the machine's effects.
//
// A drive has no goroutine. A report or timer is handled on the goroutine that delivers it, between
// enter and exit, and nothing there blocks. The goroutine in Do sleeps in await until it may return.
// Inputs, which are user code, are computed on a goroutine of the node (inputs.go). Run.mu guards the
// drive: all methods but enter and Cancelled are called with it held.
//
// A step goes through these methods:
//
//  1. applyEffects receives plan.Do; computeInput computes the input if necessary.
//  2. dispatch chooses a node and sends an attempt.
//  3. handleStepReport schedules another attempt or calls finishStep.
//  4. finishStep gives the outcome to the machine, which may answer with further effects.
//
// A drive outlives Do: a late result, or the rollback of a parent run, can still cause undos.
type drive struct {
	run     *Run
	host    *Host // of the cluster the steps run in
	plan    *Plan
	machine plan.Machine

	durable       *durablePlan // nil unless the run is durable
	trace         *planTrace   // nil unless the node traces
	wake          sync.Cond    // wakes Do: for the end, or Host.Stop
	hook          runner.Hook  // the drive itself
	index         int          // in Run.plans
	steps         []stepState
	firstAttempts []attempt     // the first attempt of each step
	effects       []plan.Effect // not yet carried out
	toCompute     []int         // steps whose input has to be computed
	inputs        []byte        // buffer that computed inputs are appended to
	cmd           wire.Command  // the command being sent
	now           time.Time     // when the report or timer being handled arrived

	lines map[lineID]*line // nil until a step waits for limits

	settleWaiters []chan struct{} // closed when the plan settles

	returned      bool // Do has returned: the user may read the Steps
	nodeLeft      bool // the node left before the plan settled
	unwound       bool // the plan was told to undo itself after it had settled
	settledOnce   bool // later results no longer change the user's Steps
	withheld      bool // the context, or its journaled deadline, ended before Do: steps are not sent, and wait for Cancelled
	holdsNode     bool // Host.Hold was called, for work that came after Do had returned
	awaiting      bool // a goroutine is in await
	computing     bool // an inputTask is serving toCompute
	computesSoon  bool // durable: toCompute is served at once, so flush may wait for it
	leavesGivenUp bool // see giveUpLeaves
	hasLongPauses bool // see giveUpPauses
	cancelPending bool // a context or timer may still call Cancelled

	settledByReplay bool // durable: an earlier owner had finished the plan

	effectSpace  [4]plan.Effect // initial storage of effects
	computeSpace [4]int         // initial storage of toCompute
}

// attempt is one try of a step or of its undo, and the receiver of its report. It refers to the run
// and not to the drive, which may have been recycled for another plan when a late report arrives.
type attempt struct {
	run  *Run
	plan int32 // index in Run.plans
	step int32
	undo bool

	// For durable runs only.
	report   reportState
	attached bool   // an earlier owner made the attempt; this node asks for its outcome
	madeHere bool   // this node made the attempt
	number   uint32 // among all attempts of the plan
	index    uint32 // in durablePlan.attempts

	at   membership.Place
	sent SentCommand
}

// reportState says how much has been reported of an attempt.
type reportState uint8

const (
	reportNone    reportState = iota
	reportOverdue             // reported as unknown, but the outcome may still arrive
	reportFinal
)

// Report implements transport.Receiver.
func (a *attempt) Report(r wire.Report) {
	d := a.enterDrive()
	if d == nil {
		return
	}

	if !d.holdReport(a, r) && !d.claimOutcome(a, r) && !d.fetchResult(a, &r) {
		d.handleReport(a, &r)
	}
	d.exit()
}

// enterDrive enters the drive of the attempt's plan. It returns nil, and leaves the run unlocked, if the drive was
// recycled or cannot be entered.
func (a *attempt) enterDrive() *drive {
	a.run.mu.Lock()
	d := a.run.plans[a.plan].drive
	if d == nil || !d.enterLocked() {
		a.run.mu.Unlock()
		return nil
	}
	return d
}

// handleReport handles the report of an attempt of any kind.
func (d *drive) handleReport(a *attempt, r *wire.Report) {
	d.takeProgress(a, r)
	d.observeReport(a, r)
	switch {
	case d.durable != nil && d.recallChild(a, r):
	case d.durable != nil:
		d.handleDurableReport(a, r)
	case a.undo:
		d.handleUndoReport(int(a.step), a, r)
	default:
		d.handleStepReport(int(a.step), a, r)
	}
}

// stepState is the drive's state of one step.
type stepState struct {
	latest          *attempt         // nil before the first attempt
	at              membership.Place // where the step was sent last
	result          []byte
	message         string // why the last attempt failed; "" after an OK
	undoError       string // why the last attempt to undo the step failed
	stack           string // of the last failed attempt or undo, if it panicked
	graceEnd        int64  // when to stop looking for a node, in ns since 1970
	wantedAt        int64  // durable: since when the next attempt is due, likewise by the cluster's clock
	due             int64  // durable: when the wait ends, likewise; 0: at once
	firstSent       int64  // with Backoff.Total: when the first attempt was sent, likewise
	timer           *time.Timer
	stoppedWaits    uint32        // how often stopWaiting was called
	progress        *stepProgress // nil unless an attempt has reported any
	misfit          *stepMisfit   // nil unless a worker has refused its values
	leave           *stepLeave    // of the next or the latest attempt; nil unless the action has limits
	tries           int32         // attempts, without those that were refused
	losses          int32         // tries that snoozed, or that their nodes did not finish; not counted for Retries
	leaves          int32         // losses that snoozed, or whose nodes stopped in order; not counted for MaxLosses
	forwardFailures int32         // failures after the pivot
	undoFailures    int32
	lateResults     int32 // results that came after another attempt's
	outcome         wire.Outcome
	earlier         plan.Outcome // combined outcome of the attempts before the latest
	hasEarlier      bool         // earlier is set
	reported        bool         // the machine has the step's outcome
	waiting         bool         // for another attempt, or for its input
	lacksWorker     bool         // with waiting: no node handles the step
	paused          bool         // with lacksWorker: an operator's pause held it back when it was last dispatched
	pausesLong      bool         // with waiting: for more than maxAwaitedPause between two attempts
	probing         bool         // an attempt is in flight although the step, or its undo, is stuck
	permanent       bool         // the last failure was permanent
	inputJournaled  bool         // durable: a Sent record has the input
	stuck           bool         // after the pivot: an operator has to decide
}

// stopWaiting cancels the step's wait for its input or its next attempt.
func (t *stepState) stopWaiting() {
	t.waiting, t.lacksWorker, t.pausesLong, t.due = false, false, false, 0
	t.stoppedWaits++
	if t.awaitsLeave() {
		t.leave.drop()
	}
	if t.timer != nil {
		t.timer.Stop()
	}
}

// drivePool holds drives for reuse, with their slices of step states.
var drivePool = sync.Pool{New: func() any { return new(drive) }}

// maxPooledSteps is the most step states that a drive in drivePool may have.
const maxPooledSteps = 64

// newDrive returns a drive for the run's next plan. It is called with r.mu held.
func newDrive(r *Run, h *Host, p *Plan) *drive {
	d := drivePool.Get().(*drive)
	n := len(p.Steps)
	steps := d.steps
	if n > cap(steps) {
		steps = make([]stepState, n)
	}

	*d = drive{run: r, host: h, plan: p, index: len(r.plans), steps: steps[:n], firstAttempts: make([]attempt, n)}
	var space [8]plan.Step
	d.machine.Init(p.Spec(space[:0]))
	d.wake.L = &r.mu
	d.hook = d
	d.effects, d.toCompute, d.inputs = d.effectSpace[:0], d.computeSpace[:0], p.InputBuffer
	return d
}

// recyclable reports whether the drive is no longer needed: every step was OK at its first attempt,
// so the drive adds nothing to the run's record, and no timer or context can still call it. The
// attempts of a durable run are recorded in the ledger.
func (d *drive) recyclable() bool {
	if !d.returned || d.nodeLeft || d.holdsNode || d.cancelPending || d.lines != nil ||
		!d.machine.Settled() || d.machine.Failed() || d.machine.Cancelled() {
		return false
	}

	for i := range d.steps {
		t := &d.steps[i]
		if t.latest != &d.firstAttempts[i] || t.tries != 1 || t.lateResults != 0 ||
			t.outcome != wire.OK || t.timer != nil || t.latest.attached {
			return false
		}
	}
	return true
}

// logger returns the host's logger, or a silent one during replay: replayed events were logged when
// they happened.
func (d *drive) logger() *slog.Logger {
	if d.replaying() {
		return slog.New(slog.DiscardHandler)
	}
	return d.host.Log
}

// recycle returns a recyclable drive to the pool.
func (d *drive) recycle() {
	clear(d.steps)
	if cap(d.steps) <= maxPooledSteps {
		*d = drive{steps: d.steps[:0]}
		drivePool.Put(d)
	}
}

// enter locks the run in order to handle a report, timer or request; the caller must call exit
// afterwards. If the node is leaving or no longer owns the run, enter returns false and leaves the
// run unlocked.
func (d *drive) enter() bool {
	d.run.mu.Lock()
	if !d.enterLocked() {
		d.run.mu.Unlock()
		return false
	}
	return true
}

// enterLocked is enter for a caller that holds Run.mu. It never unlocks.
func (d *drive) enterLocked() bool {
	d.now = time.Now()
	if ds := d.run.durable; ds != nil && (ds.stopErr != nil || ds.released) {
		return false
	}

	// If no handler waits for this work, Leave must. A run that unwinds a plan does wait. A hold would outlast its
	// suspension, since the plan then never settles on this node.
	if d.returned && !d.holdsNode && (d.durable == nil || !d.durable.blocksHandler) {
		d.holdsNode = d.host.Hold()
		return d.holdsNode
	}
	return true
}

// exit carries out the pending effects, wakes the waiters if the plan has settled, and unlocks the
// run.
func (d *drive) exit() {
	d.applyEffects()
	d.run.markChanged()
	if d.durable != nil {
		if d.durable.returnsEarly = d.mayReturnEarly(); d.durable.returnsEarly {
			d.run.durable.hasEarlyResult = true
			d.run.durable.flushSoon()
		} else {
			d.run.durable.flush(d.now)
		}
		d.run.durable.updateSuspendTimer()
	}

	if d.machine.Settled() {
		for _, c := range d.settleWaiters {
			close(c)
		}
		d.settleWaiters = nil
		if d.holdsNode {
			d.holdsNode = false
			d.host.Free()
		}
	}
	if d.finished() {
		d.wake.Signal()
	}
	d.run.mu.Unlock()
}

// finished reports whether the plan has settled and, in a durable run, all records are stored.
func (d *drive) finished() bool {
	ds := d.run.durable

	// The records that a replay holds back are stored only when the handler has gone on. This plan's result is not among them.
	return d.machine.Settled() && (ds == nil || d.durable.returnsEarly || !ds.hasUnstored() || ds.replay.holdsRecordsBack())
}

// start begins the plan.
func (d *drive) start() {
	if !d.replaying() {
		d.now = time.Now()
	}
	d.effects = d.machine.Start(d.effects)
	d.applyEffects()
}

// await waits until the plan has settled or the node has left, and has inputs computed meanwhile. In
// a durable run it also waits until all records are stored.
func (d *drive) await() {
	ds := d.run.durable
	d.awaiting = true
	d.startComputing()

	for d.computing || !d.finished() {
		if d.computing { // the user's functions run only while the handler is in Do
			d.wake.Wait()
			continue
		}
		if ds != nil && ds.stopErr != nil { // the next owner finishes the plan
			break
		}

		select {
		case <-d.run.host.Stop: // the plan cannot finish on this node
			if ds != nil {
				_ = ds.releaseLease(&journal.Release{Reason: journal.Suspended})
				continue
			}
			d.nodeLeft, d.returned, d.awaiting = true, true, false
			return
		default:
			d.wake.Wait()
		}
	}

	d.returned, d.awaiting, d.computesSoon = true, false, false
}

// applyEffects carries out the machine's effects, including those that are added meanwhile.
func (d *drive) applyEffects() {
	for i := 0; i < len(d.effects); i++ {
		e := d.effects[i]
		t := &d.steps[e.Step]
		switch e.Op {
		case plan.Do:
			d.plan.Steps[e.Step].Started = d.now.UnixNano()
			if d.plan.Steps[e.Step].AppendInput != nil {
				d.requestInput(e.Step)
			} else {
				d.dispatch(e.Step)
			}
		case plan.Retry:
			d.retryAfterPivot(e.Step)
		case plan.Cancel:
			switch {
			case t.waiting: // no attempt is in flight, and none will be sent
				t.stopWaiting()
				o := plan.Outcome(t.outcome)
				if t.tries == 0 || o == plan.OK {
					o = plan.NeverRan
				}
				d.finishStep(e.Step, o, true, fault.ErrCancelled)
			case d.durable != nil:
				if t.latest != nil && !d.durable.replaying {
					d.deferOp(opCancel, t.latest)
				}
			case t.latest != nil:
				d.host.CancelCommand(t.latest.at, t.latest.sent)
			}
		case plan.Undo:
			t.stopWaiting()
			t.undoFailures, t.graceEnd = 0, 0
			if !t.probing { // otherwise that attempt is the first one
				d.dispatchUndo(e.Step)
			}
		}
	}

	d.effects = d.effects[:0]
	if d.giveUpLeaves() || d.giveUpPauses() {
		d.applyEffects()
	}
	if !d.settledOnce && d.machine.Settled() {
		d.settledOnce = true
		d.noteSettled()
	}
}

// dispatch chooses a node for the next attempt of a step and sends the attempt. In a durable run
// the attempt is journaled first.
func (d *drive) dispatch(i int) {
	s, t := d.plan.Steps[i], &d.steps[i]
	d.beginQueue(i)
	if d.replaying() || d.withheld && d.cancellable() {
		t.waiting = true
		return
	}

	if d.awaitResume(i, false) {
		return
	}

	d.traceStep(i, false)
	previous := t.at.Life
	if previous == 0 && t.graceEnd != 0 {
		previous = EarlierLife
	}
	at, err := d.host.PlaceCommand(s.Target, s.Kind, d.run.joining(), previous)
	if err != nil && d.isChild(s) && s.Target.Name == "" { // it waits in the ledger for a node
		at, err = d.host.Here, nil
	}
	if err != nil {
		d.retryPlacement(i, err, true)
		return
	}
	at, found := d.avoidMisfits(i, false, at)
	if !found || !d.takeLeave(i, false) {
		return
	}
	if d.durable != nil {
		d.journalAttempt(i, at, false)
		return
	}

	s.Command(&d.cmd, int(t.tries)+1)
	d.cmd.Resumed = t.progressValue()
	a := &d.firstAttempts[i]
	if t.latest != nil {
		a = new(attempt)
	}
	*a = attempt{run: d.run, plan: int32(d.index), step: int32(i), at: at}
	t.latest = a

	f, err := d.sendAttempt(a, d.now.Add(s.Queue))
	if err != nil {
		d.retryPlacement(i, err, false)
		return
	}
	a.sent, t.at, t.probing = f, at, t.stuck
	d.countTry(i)
}

// cancellable reports whether a cancellation would change the plan.
func (d *drive) cancellable() bool {
	return !d.machine.Cancelled() && !d.machine.Pivoted() && d.machine.Phase() <= plan.Draining
}

// clusterNow returns the time of what is being handled by the cluster's clock, as the journal has it.
func (d *drive) clusterNow() time.Time {
	if d.replaying() {
		return d.now
	}
	return d.run.host.Clock()
}

// retryPlacement handles a step that could not be sent; lacking says that no node was found for it. A step
// of a durable run waits for a worker. Any other is dispatched again until PlacementGrace has passed, and
// then ends as never ran (S14).
func (d *drive) retryPlacement(i int, err error, lacking bool) {
	t := &d.steps[i]
	t.message = err.Error()
	if d.replaying() { // a later record has the result
		t.waiting = true
		return
	}

	switch {
	case t.stuck:
		d.retryAfterPivot(i)
		return
	case d.machine.Phase() != plan.Forward:
	case d.waitsForWorker(d.plan.Steps[i], err):
		if err = d.queueError(i, err); err == nil {
			d.awaitWorker(i, lacking, d.dispatch)
			return
		}
	case !d.graceExpired(t):
		d.retryAfter(i, PlacementRetry, d.dispatch)
		return
	}

	d.journalNotSent(i, false, err)
	d.finishStep(i, plan.NeverRan, true, err)
}

// graceExpired reports whether the step's PlacementGrace has passed. The first call starts it.
func (d *drive) graceExpired(t *stepState) (over bool) {
	now := d.now.UnixNano()
	if t.graceEnd == 0 {
		t.graceEnd = now + int64(PlacementGrace)
	}
	return now > t.graceEnd
}

// retryAfter calls try(i) after wait, unless the step stops waiting. During replay it only records
// when the call is due.
func (d *drive) retryAfter(i int, wait time.Duration, try func(int)) {
	t := &d.steps[i]
	t.waiting, t.lacksWorker = true, false
	if d.durable != nil {
		t.due = durations.UnixNanos(d.clusterNow().Add(wait))
		d.noteWait()
	}
	if d.replaying() {
		return
	}

	// A timer that has fired may wait for the lock while its wait is stopped and the next begins, such as that of the undo.
	stopped := t.stoppedWaits
	t.timer = time.AfterFunc(wait, func() {
		if !d.enter() {
			return
		}
		if t.waiting && t.stoppedWaits == stopped {
			t.stopWaiting()
			try(i)
		}
		d.exit()
	})
}

// handleStepReport handles the report of an attempt to do a step: it schedules another attempt or
// finishes the step.
func (d *drive) handleStepReport(i int, a *attempt, r *wire.Report) {
	s, t := d.plan.Steps[i], &d.steps[i]
	if a == t.latest && t.probing && d.handleProbeReport(i, a, r) {
		return
	}

	if a != t.latest || t.waiting || t.stuck { // S12: the attempt had been given up
		if r.Outcome == wire.Unknown {
			return
		}
		t.lateResults++
		d.logger().Warn("late result of an earlier attempt", "run", d.run.id, "step", s.Name, "outcome", plan.Outcome(r.Outcome), "node", a.at.Node)
		if r.Outcome != wire.OK || !t.waiting && !t.stuck || d.machine.State(i) != plan.Running {
			d.effects = d.machine.LateResult(i, plan.Outcome(r.Outcome), d.effects)
			return
		}
		t.stopWaiting() // the OK came in time to save another attempt
		t.latest, t.stuck = a, false
	}

	if d.durable == nil {
		d.flagInterrupted(a, r)
		d.flagExpired(a, r)
	}
	t.outcome, t.permanent = r.Outcome, hasFlag(r, fault.Permanent)
	if r.Outcome == wire.OK {
		t.result, t.message, t.stack = r.Payload, "", ""
		d.finishStep(i, plan.OK, true, nil)
		return
	}

	err := d.host.ReportError(*r, a.at.Node, s.Kind)
	t.message, t.stack = err.Error(), fault.StackOf(err)
	d.run.watchErrorValues(err)
	o := plan.Outcome(r.Outcome)
	switch {
	case r.Outcome == wire.Unknown && !r.Over: // S3: the attempt may still be running
		d.finishStep(i, o, false, err)
	case t.reported && r.Outcome == wire.Unknown:
		d.effects = d.machine.AttemptsOver(i, d.effects)
	case t.reported:
		d.finishStep(i, o, true, err)
	case r.Outcome == wire.NeverRan && hasFlag(r, fault.Refused), r.Outcome == wire.Unknown && s.Durable:
		t.tries--
		if d.machine.Phase() == plan.Forward && d.passOnMisfit(i, a, r, d.dispatch) {
			return
		}
		if a.attached && d.machine.Phase() == plan.Forward {
			d.retryAfter(i, 0, d.dispatch) // the earlier owner died before sending it
			return
		}
		d.retryPlacement(i, err, false)
	case hasFlag(r, fault.Moved):
		t.losses++
		if hasFlag(r, fault.Left) {
			t.leaves++
		} else {
			o = plan.Unknown
		}
		t.graceEnd, t.wantedAt = 0, 0
		t.earlier, t.hasEarlier = t.combinedOutcome(o), true

		var wait time.Duration
		if fault.IsSnooze(r) {
			wait = fault.RetryAfter(r.Error)
		}
		d.pause(i, wait)
	default:
		if wait, yes := d.shouldRetry(s, t, r); yes {
			t.graceEnd, t.wantedAt = 0, 0
			t.earlier, t.hasEarlier = t.combinedOutcome(o), true
			d.pause(i, wait)
			return
		}
		d.finishStep(i, o, true, err)
	}
}

func hasFlag(r *wire.Report, flag uint8) bool { return r.Error != nil && r.Error.Flags&flag != 0 }

// finishStep gives the outcome of a step to the machine. Any call after the first counts as a late
// result.
func (d *drive) finishStep(i int, o plan.Outcome, over bool, err error) {
	s, t := d.plan.Steps[i], &d.steps[i]
	if !d.returned && !d.settledOnce { // a replay must not show late results to the user either
		s.Ended, s.Err, s.Node, s.Result, s.Replayed = true, err, t.at.Node, t.result, d.replaying()
	}
	s.Finished = d.now.UnixNano()
	t.outcome = wire.Outcome(o)
	if err != nil {
		t.message = err.Error()
	}

	if t.reported {
		d.effects = d.machine.LateResult(i, o, d.effects)
		return
	}
	o = t.combinedOutcome(o)
	t.outcome = wire.Outcome(o)
	t.reported = true
	d.observeStep(i, o)
	d.effects = d.machine.Report(i, o, over, d.effects)
}

// combinedOutcome combines o with the outcomes of the step's earlier attempts: a clean failure does
// not hide an unknown outcome before it.
func (t *stepState) combinedOutcome(o plan.Outcome) plan.Outcome {
	if !t.hasEarlier {
		return o
	}
	return t.earlier.Combine(o)
}

// Cancelled implements runner.Hook: it cancels the plan (S11).
func (d *drive) Cancelled() {
	if d.enter() {
		if d.holdDeadline() {
			d.exit()
			return
		}

		was := d.machine.Cancelled()
		if d.effects = d.machine.Cancel(d.effects); d.durable != nil && d.machine.Cancelled() != was {
			d.durable.timeout = errors.Is(d.durable.ctxErr(), context.DeadlineExceeded)
			d.run.durable.journalLoss(d.durable.branch, planPrefix+d.plan.Name)
			d.addRecord(journal.Record{Kind: journal.Cancelled, Timeout: d.durable.timeout})
		}
		d.exit()
	}
}

// failure returns the result of Do. If the plan failed, it also sets an error on each step that has
// not ended.
func (d *drive) failure(ctx context.Context) *Failure {
	if d.durable != nil && d.run.durable.stopErr != nil {
		return &Failure{Plan: d.plan.Name, Rollback: d.plan.Rollback, Err: d.run.durable.stopErr}
	}
	if !d.nodeLeft && !d.machine.Failed() && !d.machine.Cancelled() {
		return nil
	}

	f := &Failure{Plan: d.plan.Name, Rollback: d.plan.Rollback, RolledBack: d.plan.Rollback && d.machine.RolledBack()}
	if d.mayHaveLeftEffects() {
		f.Rollback, f.RolledBack = false, false
	}

	var errs []error
	if c := d.machine.Cause(); c >= 0 {
		f.Step = d.plan.Steps[c].Name
		err := d.plan.Steps[c].Err
		if err == nil {
			err = fmt.Errorf("%w: the result of step %s came after the plan had given it up", fault.ErrUnknown, f.Step)
		}
		errs = append(errs, err)
	}
	switch {
	case d.nodeLeft:
		errs = append([]error{fault.ErrLeft}, errs...)
	case d.machine.Cancelled():
		why := fault.ErrCancelled
		if d.durable == nil && errors.Is(ctx.Err(), context.DeadlineExceeded) || d.durable != nil && d.durable.timeout {
			why = fault.ErrTimeout
		}
		errs = append([]error{why}, errs...)
	default:
		for i, s := range d.plan.Steps {
			if i != d.machine.Cause() && s.Ended && s.Err != nil {
				errs = append(errs, fmt.Errorf("step %s: %w", s.Name, s.Err))
			}
		}
	}
	if f.Err = errs[0]; len(errs) > 1 {
		f.Err = errors.Join(errs...)
	}

	for i, s := range d.plan.Steps {
		if !s.Ended {
			s.Ended, s.Err = true, fmt.Errorf("%w: step %s was %s", fault.ErrInvalid, s.Name, d.machine.State(i))
		}
	}
	return f
}
