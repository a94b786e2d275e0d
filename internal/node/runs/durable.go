package runs

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// durableState is the additional state of a durable run that this node owns. Run.mu guards it. Its
// methods are called with Run.mu held, unless they lock it themselves.
//
// The drives run ahead of the journal, but no command leaves the node before its cause is stored:
//
//  1. A drive adds records to unit, and the commands that follow from them to pending.
//  2. flush appends the unit as one entry and moves pending into the entry's batch.
//  3. handleAck performs the batch when the ledger has acknowledged the entry.
//
// The node stops working on the run when it releases the lease, when the ledger refuses an entry,
// or when a newer lease arrives. stopErr is set then, and nothing more is appended, sent or
// handled.
type durableState struct {
	journal.Lease

	run       *Run
	past      *journal.History // the journal as it came with the lease
	resumed   bool             // that journal was not empty
	planCount uint32           // plans in the journal, old and new

	replay         replay
	position       journal.Position    // of the latest result; see nextPosition
	markedExact    bool                // see markExact
	hasAppended    bool                // an entry was appended under this lease
	hasOwnEffects  bool                // the handler has made a call that the journal does not record
	hasEarlyResult bool                // the handler has got a result that is not stored yet: see mayReturnEarly
	hasMisfit      bool                // the handler has read a value that does not fit its type
	refusal        error               // the first change that the handler of a cancelled run was refused
	refused        map[string]refusals // by goroutine; see enterCall
	changers       []string            // the goroutines in callChange
	flushTimer     *time.Timer         // see flushSoon; nil unless it runs

	latestCalls map[string]journal.Position // by goroutine; see noteCallAt

	rollsBack     bool // see RollBackOnFailure
	rollbackBegun bool // by this owner or an earlier one: see errRollbackBegun

	leasedAt      int64 // when this node got the run, in ns since 1970
	progressBytes int   // of the latest records with the progress of its steps

	// Collected for the next entry.
	unit         journal.Unit
	unitSpace    *[768]byte // initial storage of unit
	takenSignals []uint64
	talk         *journal.Talk
	stuckStep    string // a step that has become stuck
	pending      []pendingOp

	lastBatch  *batch    // of the latest entry, until it is acknowledged
	unacked    int       // entries that are not acknowledged yet
	released   bool      // the entry that releases the lease was appended
	lastSignal uint64    // the highest number of a signal received
	stopErr    error     // why this node has stopped working on the run
	wake       sync.Cond // broadcast on acknowledgement and on stop

	busy         int // calls that look for their record, or raise a run; they prevent suspension
	blocked      int // calls that wait for a plan to settle
	seekers      int // calls in awaitProgress
	waiters      []*waiter
	suspendTimer *time.Timer // runs while the handler does nothing but wait

	signalsFetchedAt time.Time // the ledger has delivered the signals that it accepted before: see fetchSignals
	offersSoon       bool      // a timer will call offerSignals

	planHasWaited    bool      // see noteWait
	lastActive       time.Time // when a plan last added a record, or a plan or a wait began or ended
	journalBytes     int       // about what the next owner has to replay
	forgetsAtRelease bool      // the run is suspended, and its workers need not keep its outcomes
	continued        bool      // the release ends the round

	deadlines  map[int64]knownDeadline // the journaled deadline for each deadline of a context
	labelCalls map[string]string       // the value in the handler's latest call of Label, by name
	planPairs  []*planPair             // see adoption.go

	keepsSentSteps bool // Adopt comes from a retry without Force: see retry_parked.go
	locks          heldLocks
	sentinels      sentinelTests
	sharedWaits    sharedWaits
}

// unitSpaces holds the unit buffers of ended runs for reuse.
var unitSpaces = sync.Pool{New: func() any { return new([768]byte) }}

// batch holds the operations that wait for the acknowledgement of one entry.
type batch struct{ ops []pendingOp }

// pendingOp is a message about an attempt. It is sent once the records before it are stored.
type pendingOp struct {
	drive   *drive
	attempt *attempt
	kind    opKind
}

type opKind uint8

const (
	opSend    opKind = iota // send the attempt
	opAttach                // ask for the outcome of an earlier owner's attempt
	opCancel                // ask the attempt to stop
	opDiscard               // delete a result from the object store
)

// acceptLease makes r durable. It parses the lease's journal at once; plans and values are replayed
// when the handler reaches them. An error means that the run was parked.
func (r *Run) acceptLease(lease *journal.Lease) error {
	ds := &durableState{Lease: *lease, run: r, leasedAt: r.started, unitSpace: unitSpaces.Get().(*[768]byte)}
	ds.unit = journal.NewUnit(ds.unitSpace[:])
	ds.wake.L = &r.mu
	r.durable = ds
	if !ds.Started.IsZero() {
		r.started = ds.Started.UnixNano()
	}

	past, err := journal.Read(ds.Units)
	if err != nil {
		r.mu.Lock()
		err = ds.releaseLease(&journal.Release{Reason: journal.Parked, Text: err.Error()})
		r.mu.Unlock()
		return err
	}

	ds.past, ds.planCount, lease.History = past, uint32(len(past.Plans)), past
	ds.resumed, ds.rollbackBegun = len(ds.Units) > 0, ds.hasJournaledRollback()
	ds.Signals = slices.Clone(ds.Signals) // the lease may serve another pass
	ds.takeRetrySignals()
	ds.takeBegunEarlier()
	if err := ds.loadHandlerVersion(); err != nil {
		return err
	}
	if err := ds.watchLocks(); err != nil {
		return err
	}
	for _, u := range ds.Units {
		ds.journalBytes += len(u)
	}
	ds.Units = nil
	ds.beginReplay()
	ds.sentinels.load(past)

	for _, s := range ds.Signals {
		ds.lastSignal = max(ds.lastSignal, s.Number)
	}
	if r.cancelled = past.Stopped || ds.Cancelled; r.cancelled && r.ctx != nil {
		r.ctx.Cancel(context.Canceled)
	}
	if r.cancelled && !past.Stopped { // cancelled while it had no owner; goes with the next entry
		ds.unit.Add(&journal.Record{Kind: journal.Stopped})
	}
	return nil
}

// loadHandlerVersion determines which version of the handler began the run: the journal's if the
// run is resumed, and otherwise the current one, which it records. A run that a newer version began
// or raised is parked for a node that has that version.
func (ds *durableState) loadHandlerVersion() error {
	current := ds.run.handlerVersion
	if !ds.resumed && ds.RaisedVersion > current && !ds.Cancelled && !ds.Adopt {
		ds.run.mu.Lock()
		defer ds.run.mu.Unlock()
		return ds.parkUnrecorded(fmt.Sprintf(
			"run %s was raised by version %d of its event, and this program has version %d, which may not know all of its input: run one that has at least that, or adopt the run", ds.run.id, ds.RaisedVersion, current))
	}

	if v, ok := ds.past.Value(journal.VersionValue); ok || ds.resumed {
		ds.run.handlerVersion, _ = strconv.Atoi(string(v)) // no value means 0
	} else if current != 0 {
		ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.VersionValue, Input: strconv.AppendInt(nil, int64(current), 10)})
	}

	if ds.run.handlerVersion <= current || ds.Cancelled || ds.past.Stopped {
		return nil
	}
	ds.run.mu.Lock()
	err := ds.releaseLease(&journal.Release{Reason: journal.Parked, OtherVersion: true, Text: fmt.Sprintf(
		"run %s was begun by version %d of its handler, and this program has version %d: run one that has at least that", ds.run.id, ds.run.handlerVersion, current)})
	ds.run.mu.Unlock()
	return err
}

// flush appends the collected records and performs the operations that need no acknowledgement. It
// holds back while an input is about to be computed, so that results are appended together with the
// inputs computed from them (D2).
func (ds *durableState) flush(now time.Time) {
	ds.applyResolutionSignals(now)
	for ds.stopErr == nil && !ds.released && !ds.aboutToCompute() && !ds.replay.holdsRecordsBack() {
		switch {
		case !ds.unit.Empty():
			ds.appendEntry(nil)
		case len(ds.pending) == 0:
			return
		case ds.lastBatch != nil: // the operations wait for the entries before them
			ds.lastBatch.ops = append(ds.lastBatch.ops, ds.pending...)
			ds.pending = nil
		default:
			ops := ds.pending
			ds.pending = nil
			ds.perform(ops)
		}
	}
}

// flushDelay is how long flushSoon waits for the handler's next call.
const flushDelay = 5 * time.Millisecond

// flushSoon is flush for records on which the handler is about to act. Its next call usually adds more, and one entry
// for all of them saves a ledger round.
func (ds *durableState) flushSoon() {
	if ds.flushTimer != nil {
		return
	}

	ds.flushTimer = time.AfterFunc(flushDelay, func() {
		ds.run.mu.Lock()
		defer ds.run.mu.Unlock()
		ds.flushTimer = nil
		ds.flush(time.Now())
	})
}

// aboutToCompute reports whether a goroutine is about to compute an input. That goroutine
// flushes afterwards.
func (ds *durableState) aboutToCompute() bool {
	return slices.ContainsFunc(ds.run.plans, func(x runPlan) bool {
		return x.drive != nil && x.drive.computesSoon && len(x.drive.toCompute) > 0
	})
}

// appendEntry appends the collected records as one entry. With a release, it is the last entry of
// this lease.
func (ds *durableState) appendEntry(release *journal.Release) {
	ds.journalLocks(release)
	b := &batch{ops: ds.pending}
	e := journal.Entry{TakenSignals: ds.takenSignals, Release: release, StuckStep: ds.stuckStep, Talk: ds.takeTalk()}
	if ds.flushTimer != nil {
		ds.flushTimer.Stop()
		ds.flushTimer = nil
	}
	if release == nil || release.Reason != journal.Parked { // the handler may have claimed a plan that it does not fit
		ds.markExact()
		ds.replay.journalTrail()
		ds.journalOpenWaits()
		ds.sentinels.addTo(&ds.unit)
	} else if ds.past != nil && !ds.resumed { // or the journal would count as that of an earlier release
		ds.markExact()
	}
	if !ds.unit.Empty() {
		e.Unit = ds.unit.Bytes(ds.run.host.Clock().UnixNano()) // nodes' clocks differ
		ds.journalBytes += len(e.Unit)
	}

	ds.pending, ds.takenSignals, ds.lastBatch, ds.released, ds.stuckStep = nil, nil, b, release != nil, ""
	ds.unacked++
	ds.hasAppended = true
	ds.Journal.Append(e, func(err error) { ds.handleAck(b, err) })
}

// handleAck handles the ledger's answer to an entry: it performs the entry's batch, or stops if the
// entry was refused.
func (ds *durableState) handleAck(b *batch, err error) {
	ds.run.mu.Lock()
	ds.unacked--
	if ds.lastBatch == b {
		ds.lastBatch = nil
	}
	if err == nil && !ds.hasUnstored() {
		ds.hasEarlyResult = false
	}

	if err != nil || ds.stopErr != nil {
		forgets, continued := err == nil && ds.forgetsAtRelease && ds.unacked == 0, ds.continued
		if forgets {
			ds.run.forgetOutcomes(continued)
		}
		ds.run.mu.Unlock()
		if forgets && continued {
			ds.run.ReleaseNested()
		}
		if err != nil {
			ds.stop(fmt.Errorf("%w: this node's entry was refused: %w", fault.ErrSuspended, err))
		}
		return
	}

	ds.perform(b.ops)
	ds.flush(time.Now())
	ds.updateSuspendTimer()
	ds.wake.Broadcast()
	for _, x := range ds.run.plans {
		if x.drive != nil && x.drive.finished() {
			x.drive.wake.Broadcast()
		}
	}
	ds.run.mu.Unlock()
}

// perform carries out operations whose records are stored.
func (ds *durableState) perform(ops []pendingOp) {
	now := time.Now()
	for _, op := range ops {
		op.drive.now = now
		switch op.kind {
		case opSend:
			op.drive.send(op.attempt)
		case opAttach:
			op.drive.attach(op.attempt)
		case opDiscard:
			op.drive.discardOldestResult()
		case opCancel:
			if op.attempt.sent != (SentCommand{}) { // otherwise attach cancels it
				op.drive.host.CancelCommand(op.attempt.at, op.attempt.sent)
			}
		}
		op.drive.applyEffects()
	}
}

// wakeAll wakes all goroutines that wait for the journal.
func (ds *durableState) wakeAll() {
	ds.wake.Broadcast()
	for _, x := range ds.run.plans {
		if x.drive != nil {
			x.drive.wake.Broadcast()
		}
	}
}

// stop ends this node's work on the run and cancels the handler's context. Only the first reason is
// kept.
func (ds *durableState) stop(why error) {
	ds.run.mu.Lock()
	ds.stopLocked(why)
	ds.run.mu.Unlock()
	_ = ds.cancelIfStopped()
}

// cancelIfStopped returns stopErr and, unless that is nil, cancels the handler's context. So the
// context has always ended when the handler sees the error, even if the goroutine that stopped the
// run has not cancelled it yet.
func (ds *durableState) cancelIfStopped() error {
	ds.run.mu.Lock()
	why, ctx := ds.stopErr, ds.run.ctx
	ds.run.mu.Unlock()
	if why != nil && ctx != nil {
		ctx.Cancel(context.Canceled)
	}
	return why
}

// stopLocked is stop for a caller that holds Run.mu and calls cancelIfStopped after unlocking.
func (ds *durableState) stopLocked(why error) {
	if ds.stopErr != nil {
		return
	}

	ds.stopErr = why
	if ds.run.cancelled && !ds.released {
		ds.cancelCommands()
	}
	if ds.suspendTimer != nil {
		ds.suspendTimer.Stop()
	}
	ds.run.status.stopTimer()
	ds.replay.end()
	for _, w := range ds.waiters {
		close(w.ready)
	}
	ds.waiters, ds.pending = nil, nil

	for _, x := range ds.run.plans {
		x.drive.detachTickets()
		for i := range x.drive.steps {
			x.drive.steps[i].stopWaiting()
		}
		x.drive.detachChildren()
		if x.drive.holdsNode {
			x.drive.holdsNode = false
			x.drive.host.Free()
		}
	}

	ds.wakeAll()
	ds.run.markChanged()
}

// releaseLease appends the last entry, stops, and returns stopErr. The caller calls cancelIfStopped
// after unlocking the run.
func (ds *durableState) releaseLease(release *journal.Release) error {
	if ds.stopErr != nil {
		return ds.stopErr
	}

	ds.pending = nil
	if release.Reason == journal.Parked && ds.past != nil { // the ledger shortens a long reason
		ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.ParkedValue, Input: []byte(release.Text)})
	}
	return ds.appendRelease(release)
}

// parkUnrecorded parks a run for another version of its handler, and leaves its journal empty. A
// record would fix the version that has begun the run.
func (ds *durableState) parkUnrecorded(text string) error {
	if ds.stopErr != nil {
		return ds.stopErr
	}

	ds.unit = journal.NewUnit(ds.unitSpace[:])
	return ds.appendRelease(&journal.Release{Reason: journal.Parked, OtherVersion: true, Text: text})
}

// appendRelease appends the last entry, stops, and returns stopErr.
func (ds *durableState) appendRelease(release *journal.Release) error {
	ds.appendEntry(release)

	why := fault.ErrSuspended
	if release.Text != "" {
		why = fmt.Errorf("%w: %s", why, release.Text)
	}
	ds.stopLocked(why)
	return why
}

// cancelCommands asks the commands of a cancelled run to stop, when this node turns out to own the run no
// longer. If the run was terminated, no owner follows that would do so. Undos go on, and so do plans that
// are past their pivot or ignore the run's context.
func (ds *durableState) cancelCommands() {
	for _, x := range ds.run.plans {
		d := x.drive
		if d == nil || !d.machine.Cancelled() && (!d.cancellable() || d.durable.ignoresRun) {
			continue
		}

		for i := range d.durable.attempts {
			a := d.durable.attempts[i].attempt
			if a.report != reportFinal && !a.undo && a.sent != (SentCommand{}) && !d.isChild(d.plan.Steps[a.step]) {
				d.host.CancelCommand(a.at, a.sent)
			}
		}
	}
}

// handOver releases the lease because this node is leaving. Another node may resume the run at once.
func (ds *durableState) handOver() {
	ds.run.mu.Lock()
	if ds.released { // the acknowledgement will not be received
		ds.stopLocked(fmt.Errorf("%w: %w", fault.ErrSuspended, fault.ErrLeft))
	}
	_ = ds.releaseLease(&journal.Release{Reason: journal.Suspended})
	ds.run.mu.Unlock()
	_ = ds.cancelIfStopped()
}

// hasUnstored reports whether any record is not stored yet: it is on its way to the ledger, or
// flush holds it back.
func (ds *durableState) hasUnstored() bool { return ds.unacked > 0 || !ds.released && !ds.unit.Empty() }

// awaitStored waits until all records are stored or the node has stopped. It returns stopErr.
func (ds *durableState) awaitStored() error {
	for ds.stopErr == nil && ds.hasUnstored() {
		ds.wake.Wait()
	}
	return ds.stopErr
}

// BeforeEffect implements runner.Holder. It locks the run.
func (ds *durableState) BeforeEffect() error {
	ds.run.mu.Lock()
	held := ds.replay.holdsRecordsBack() // for another pass, which the effect rules out
	ds.hasOwnEffects = true
	if held || ds.hasEarlyResult {
		ds.flush(time.Now())
	}
	if ds.hasEarlyResult {
		_ = ds.awaitStored() // hasEarlyResult says how it went
	}
	lost := ds.hasEarlyResult
	ds.run.mu.Unlock()

	if lost {
		return ds.cancelIfStopped()
	}
	return nil
}

// HandlerPanicked releases the lease of a durable run whose handler has panicked, or ends the run if it
// is cancelled. It reports whether the run is durable.
func (r *Run) HandlerPanicked(text string) bool {
	if r.durable == nil {
		return false
	}

	text = journal.HandlerPanic + text
	r.mu.Lock()
	cancelled := r.cancelled
	if !cancelled {
		_ = r.durable.releaseLease(&journal.Release{Reason: journal.Panicked, Text: text})
	}
	r.mu.Unlock()

	if cancelled { // the journal has all that the undos need
		r.End(nil, fmt.Errorf("%w: %s", fault.ErrCancelled, text))
	}
	return true
}

// Supersede stops a durable run because its lease is no longer the current one.
func (r *Run) Supersede() {
	if r.durable != nil {
		r.durable.stop(fmt.Errorf("%w: under a new lease", fault.ErrSuspended))
	}
}

// beginDurablePlan starts a plan, or resumes it from past. It is called with mu held, and unlocks
// it if it returns a failure.
func (r *Run) beginDurablePlan(ctx context.Context, d *drive, past *journal.PlanHistory, in *branch) *Failure {
	n := len(d.plan.Steps)
	d.durable = &durablePlan{ctxErr: ctx.Err, ignoresRun: ignoresCancel(ctx), attempts: make([]durableAttempt, 0, n), branch: in}
	d.durable.deadline = r.durable.callDeadline(ctx, "plan "+d.plan.Name, false)
	if past != nil && !d.durable.deadline.IsZero() && d.durable.deadline.Before(r.host.Clock()) {
		d.withheld = true
	}

	if past == nil {
		r.durable.noteCallAt(newCall)
	} else {
		r.durable.noteCallAt(past.Begin)
	}

	err := d.startOrResume(past)
	if err == nil {
		d.setBlocksHandler(true)
		return nil
	}

	r.plans = r.plans[:d.index]
	r.mu.Unlock()
	_ = r.durable.cancelIfStopped()
	return &Failure{Plan: d.plan.Name, Rollback: d.plan.Rollback, Err: err}
}

// ignoresCancel reports whether a context can never end. The run's own is not asked: it would make a channel.
func ignoresCancel(ctx context.Context) bool {
	_, own := ctx.(*runner.Context)
	return !own && ctx.Done() == nil
}

// unwindAll undoes a durable run that had ended, its last plan first and back to a pivot (S16).
func (r *Run) unwindAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	ds, plans := r.durable, r.plansAfterPivot()
	for i := len(plans) - 1; i >= 0 && ds.stopErr == nil; i-- {
		if d := plans[i].drive; d.plan.Rollback {
			r.unwindPlan(d, false) // as within a plan, an undo that is skipped does not hold up the others
		}
	}
}

// unwindPlan undoes a plan that has ended. For wholeRun see journal.Record. unwindPlan is called with mu held, and unlocks
// it while it waits.
func (r *Run) unwindPlan(d *drive, wholeRun bool) {
	ds := r.durable
	d.now, d.unwound = time.Now(), true
	if was := d.machine.Phase(); was == plan.Settled {
		if d.effects = d.machine.Unwind(d.effects); d.machine.Phase() != was || len(d.effects) > 0 {
			d.addRecord(journal.Record{Kind: journal.Unwound, WholeRun: wholeRun})
			d.applyEffects()
			ds.flush(d.now)
		}
	}

	r.awaitSettled(d)
}

// forgetOutcomes notifies the nodes that ran the run's attempts that they can forget the outcomes: with all,
// also those that only earlier owners have used. A node that misses the message deposits them in the end.
func (r *Run) forgetOutcomes(all bool) {
	notified := map[membership.Place]bool{}
	for _, x := range r.plans {
		for i := range x.drive.durable.attempts {
			a := x.drive.durable.attempts[i].attempt
			if (all || a.madeHere || a.attached) && !notified[a.at] && !x.drive.isChild(x.plan.Steps[a.step]) {
				notified[a.at] = true
				x.drive.host.ForgetOutcomes(a.at, r.id, r.durable.commandEpoch())
			}
		}
	}
}

// commandEpoch returns the epoch under which workers know this owner.
func (ds *durableState) commandEpoch() uint64 { return ds.EpochBase + ds.Epoch }

var errEnded = fmt.Errorf("%w: the run has ended", fault.ErrSuspended)

// endDurable journals the end of a durable run and waits until it is stored.
func (r *Run) endDurable(e *runEnd) error {
	ds := r.durable
	ds.awaitRecordedCalls(e.err)
	r.resumePassedOverPlans()
	r.undoUnclaimedPlans(e)
	r.reportRefusal(e)
	if err := ds.checkAllClaimed(e.err); err != nil {
		return err
	}
	if ds.Unwind {
		r.unwindAll()
	} else {
		r.rollBackIfFailed(e)
		r.parkIfEffectsStand(e)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if ds.stopErr == nil {
		r.describeEffects(e)
		ds.appendEnd(e)
	}
	if err := ds.awaitStored(); err != nil {
		return err
	}

	ds.stopLocked(errEnded)
	unitSpaces.Put(ds.unitSpace)
	ds.unit, ds.unitSpace = journal.Unit{}, nil
	r.forgetOutcomes(true)
	return nil
}

// undoUnclaimedPlans undoes the journaled plans of a cancelled run that its handler has not reached
// or now builds differently, the last one first and back to a pivot. The journal has all that the undos need. If there
// are such plans, e becomes a cancellation.
func (r *Run) undoUnclaimedPlans(e *runEnd) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ds, first := r.durable, len(r.plans)

	for _, x := range slices.Backward(ds.past.Plans) {
		if !x.IsAwaited() || !r.cancelled || ds.stopErr != nil || ds.Unwind {
			continue
		}

		d, err := r.resumeFromJournal(x)
		if err != nil {
			return
		}

		if d.machine.Phase() == plan.Settled {
			if d.plan.Rollback && int(d.durable.number) > r.lastPivot() {
				r.unwindPlan(d, false)
			}
			continue
		}
		if step := x.UncomputedStep(); step != "" && d.machine.Pivoted() { // the plan goes on, and only its handler knows that input
			_ = ds.parkForOtherVersion(fmt.Sprintf(
				"the handler has another shape than the journal of run %s says: plan %q is past its pivot, and the input of its step %s is still to be computed: run the version that made it",
				r.id, x.Shape.Name, step))
			return
		}
		if d.effects = d.machine.Cancel(d.effects); d.machine.Cancelled() {
			d.addRecord(journal.Record{Kind: journal.Cancelled})
		}
		d.applyEffects()
		ds.flush(d.now)
		d.setBlocksHandler(true)
		d.await()
		d.setBlocksHandler(false)
	}

	// A handler that has left out other calls, or could not read a value, differs from its journal. So its result does not
	// count either.
	succeeds := r.cancelled && !ds.Unwind && e.err == nil
	differs := succeeds && (ds.hasMisfit || ds.past.IsExact() && len(ds.replay.missingCalls()) > 0)
	if first < len(r.plans) || differs {
		e.out, e.err = nil, fault.ErrCancelled
		if r.leavesNoEffects() {
			e.err = fault.Clean(e.err)
		}
		e.outcome = fault.Report(e.err).Outcome
	}
}

// resumeFromJournal claims and resumes a plan that the handler has not reached. It is called with mu held.
func (r *Run) resumeFromJournal(x *journal.PlanHistory) (*drive, error) {
	r.durable.replay.claim(&x.Call)
	p := PlanFromJournal(x)
	p.SetKeys(r.KeyPrefix())

	d := newDrive(r, r.host, p)
	d.withheld = true // the run ends, so no step begins that can still be cancelled
	r.plans = append(r.plans, runPlan{plan: p, drive: d})
	d.durable = &durablePlan{ctxErr: func() error { return context.Canceled }}
	return d, d.startOrResume(x)
}

// summary returns the record of an ending run as JSON. It is called with mu held.
func (r *Run) summary() []byte {
	b, _ := json.Marshal(r.recordLocked(true)) // cannot fail: codec.Show returns valid JSON
	return b
}

// appendEnd appends the entry that ends the run.
func (ds *durableState) appendEnd(e *runEnd) {
	if e.err == nil {
		ds.catchUp()
	}

	r := ds.run
	rep := wire.Report{Outcome: wire.OK, Over: true, Payload: e.out}
	if e.err != nil {
		rep = fault.Report(e.err)
	}
	if was := endFromJournal(ds.past); was != nil { // the run had ended before and keeps that result
		rep, *e = *ds.past.Closed, *was
	} else {
		ds.unit.Add(&journal.Record{Kind: journal.Closed, Report: rep})
	}

	r.end = e // for the summary only: nobody sees it before it is acknowledged
	ds.appendEntry(&journal.Release{Reason: journal.Finished, State: string(r.state()), Report: rep, Summary: r.summary})
	r.end = nil
}
