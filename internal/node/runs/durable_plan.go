package runs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
	"github.com/distgear/distgear/record"
)

// attachGrace is how long attach waits for an attempt's node to appear in this node's view, which
// may be older than the previous owner's.
const attachGrace = time.Second

// durablePlan is the additional state of a drive in a durable run.
//
// A plan is resumed by replaying its records through the same methods that handled the original
// reports. While replaying is set, these send nothing, journal nothing and start no timers; they
// mark steps as waiting, and continueAfterReplay picks those up.
type durablePlan struct {
	number    uint32 // of the plan in the journal
	replaying bool
	timeout   bool         // the plan was cancelled because of a deadline
	deadline  time.Time    // of the plan's context; zero if it has none but the run's
	missed    time.Time    // a deadline that had passed when this node resumed the plan; zero: none
	ctxErr    func() error // returns why the plan's context has ended
	began     time.Time    // when this node started or resumed the plan

	replayTook time.Duration // from the lease until this node had resumed the plan; 0: it has started the plan
	adoptedAt  int64         // see journal.PlanHistory.AdoptedAt

	attempts   []durableAttempt    // in the order of their records; the journal may lack some numbers
	nextNumber uint32              // of an attempt
	trimAt     int                 // how many attempts there may be before trimAttempts looks again
	byNumber   map[uint32]*attempt // only during a replay
	fetched    [][]byte            // references to results, one for each opDiscard that waits

	branch   *branch          // of the call of Do; nil outside First
	position journal.Position // during a replay: of the record that is applied

	returnsEarly  bool // see mayReturnEarly
	ignoresRun    bool // the plan's context does not end with the run's
	blocksHandler bool // a call of the handler waits until the plan has settled
}

// durableAttempt is an attempt with what only a durable run needs of it.
type durableAttempt struct {
	*attempt
	shown   record.Attempt
	claimed bool // the ledger was asked for its outcome

	// See overdue_steps.go. The times are by the hub's clock.
	asksForEnd bool
	endedAt    time.Time // zero: it has not ended, or that is not known yet
	ranUntil   time.Time // it had not ended before
	reportedAt time.Time // when its first report arrived, if that was held back
	busySince  time.Time // see hasTurn

	fetchesSignals bool // see isInTurn

	// Of a child.
	child    uint64 // the number of the run whose end it waits for; 0: it is not known yet
	detach   func()
	recalled bool // it was a command to a node, which has no key for its outcome: see recallChild
}

// setBlocksHandler records that a call begins or stops to wait until the plan has settled.
func (d *drive) setBlocksHandler(blocks bool) {
	ds := d.run.durable
	d.durable.blocksHandler, ds.lastActive = blocks, time.Now()
	if blocks {
		ds.blocked++
	} else {
		ds.blocked--
	}
	ds.updateSuspendTimer()
}

// beginReplay prepares a drive for the records of a plan.
func (d *drive) beginReplay(x *journal.PlanHistory) {
	d.durable.replaying, d.durable.nextNumber, d.durable.byNumber = true, x.NextAttempt, map[uint32]*attempt{}
	d.now, d.durable.adoptedAt, d.durable.position = time.Unix(0, x.Began), x.AdoptedAt, x.Begin
	d.restoreProgress()
	d.start()
}

func (d *drive) replaying() bool { return d.durable != nil && d.durable.replaying }

// noteSettled gives the result of a plan that has just settled its position in the journal.
func (d *drive) noteSettled() {
	switch {
	case d.durable == nil || d.durable.branch == nil:
	case d.durable.replaying:
		d.durable.branch.endRecordedCall(d.durable.position, d.machine.Cancelled() && d.run.durable.wasLost(planPrefix+d.plan.Name))
	default:
		d.durable.branch.endCall(d.run.durable.nextPosition())
	}
}

// mayReturnEarly reports whether Do may return before the plan's result is stored, so that the handler's next call goes
// into the same entry. That halves the ledger rounds of a sequence of Action.Run. Nothing can follow from the result before it
// is stored: what the handler does through its run comes later in the journal, and its other calls wait in BeforeEffect.
func (d *drive) mayReturnEarly() bool {
	ds := d.run.durable
	succeeded := d.machine.Settled() && !d.machine.Failed() && !d.machine.Cancelled()
	alone := ds.blocked == 1 && len(ds.pending) == 0
	return d.plan.Implied && !d.returned && succeeded && alone
}

// startOrResume journals and starts a new plan, or resumes the plan from past if that is not nil.
func (d *drive) startOrResume(past *journal.PlanHistory) error {
	ds := d.run.durable
	d.now = time.Now()
	d.durable.began, d.computesSoon = d.now, true
	ds.useRetryKeys(d.plan)
	if past == nil {
		d.durable.number = ds.planCount
		ds.planCount++
		d.addRecord(journal.Record{Kind: journal.Planned, Shape: d.plan.Shape(d.host.Here.Node)})
		d.start()
		ds.flush(d.now)
		return nil
	}

	d.durable.number = uint32(slices.Index(ds.past.Plans, past))
	return d.resume(past)
}

// resume replays the plan's records and continues from there. It parks the run if the records are
// inconsistent.
func (d *drive) resume(x *journal.PlanHistory) error {
	ds := d.run.durable
	for i, f := range x.Facts() { // retries and undos use the step as it was journaled
		d.plan.Steps[i].Restore(&x.Shape.Steps[i], f.Sent)
	}

	d.beginReplay(x)
	for i := range x.Records {
		d.now, d.durable.position = time.Unix(0, x.Records[i].At), x.Records[i].Position
		if err := d.replayRecord(&x.Records[i].Record); err != nil {
			return ds.releaseLease(&journal.Release{
				Reason: journal.Parked,
				Text:   fmt.Sprintf("the journal of run %s does not fit together: plan %q, record %d: %v", d.run.id, d.plan.Name, i, err),
			})
		}
		d.applyEffects()
	}

	d.durable.replaying, d.durable.byNumber, d.settledByReplay = false, nil, d.machine.Settled()
	d.durable.replayTook = time.Since(time.Unix(0, ds.leasedAt))
	d.continueAfterReplay()
	ds.flush(d.now)
	return nil
}

// replayRecord applies one record as if its event had just happened.
func (d *drive) replayRecord(x *journal.Record) error {
	i := int(x.Step)
	switch x.Kind {
	case journal.Sent:
		if d.durable.byNumber[x.Number] != nil {
			return fmt.Errorf("attempt %d comes after %d others", x.Number, d.durable.nextNumber)
		}
		t := &d.steps[i]
		at := membership.Place{Node: cluster.NodeName(x.Node), Life: transport.ID(x.Life)}
		t.stopWaiting()
		if x.HasInput {
			d.plan.Steps[i].Input, t.inputJournaled = x.Input, true
		}
		d.durable.byNumber[x.Number] = d.addAttempt(i, x.Number, at, x.Undo)
	case journal.Reported:
		a := d.durable.byNumber[x.Number]
		if a == nil {
			return fmt.Errorf("attempt %d was never sent", x.Number)
		}
		d.handleDurableReport(a, &x.Report)
	case journal.Repeated:
		d.steps[i].addTally(x.Undo, x.Tally)
	case journal.Ended:
		// Release 0.5.0 could record this of a step whose undo had begun. It must not end the wait of that undo.
		if state := d.machine.State(i); !x.Undo && (state == plan.Undoing || state == plan.Stuck) {
			break
		}

		d.steps[i].stopWaiting()
		err := fault.FromWire(x.Report.Error)
		if x.Undo {
			d.handleUndoFailure(i, err, nil)
		} else {
			d.finishStep(i, plan.Outcome(x.Report.Outcome), true, err)
		}
	case journal.Decided:
		_ = d.applyResolution(i, plan.Resolution(x.How)) // a decision that was refused then is refused again
	case journal.Cancelled:
		d.durable.timeout = x.Timeout
		d.effects = d.machine.Cancel(d.effects)
	case journal.Unwound:
		d.effects, d.unwound = d.machine.Unwind(d.effects), true
	case journal.Forked:
		d.plan.Steps[i].DoneUnder = x.Name
	default:
		return fmt.Errorf("a record %q of a plan", x.Kind)
	}
	return nil
}

// addTally counts failed attempts whose records were dropped.
func (t *stepState) addTally(undo bool, tally journal.Tally) {
	tries := int32(min(tally.Tries, maxTries-1))
	if undo {
		t.undoFailures += tries
		return
	}

	t.tries, t.losses, t.leaves = min(t.tries+tries, maxTries), t.losses+int32(tally.Losses), t.leaves+int32(tally.Leaves)
	if tries > 0 {
		t.earlier, t.hasEarlier = t.combinedOutcome(plan.Outcome(tally.Outcome)), true
	}

	// The record does not say how many failures came after the pivot. With too many, the step is stuck a little early.
	// With too few, an operator's decision in the journal would find it not stuck.
	t.forwardFailures = min(t.forwardFailures+max(tries-int32(tally.Losses), 0), maxTries)
}

// continueAfterReplay does what the previous owner would have done next: it makes the attempts that
// are due, and asks for the outcomes that are missing (S4).
func (d *drive) continueAfterReplay() {
	d.now = time.Now()
	for i := range d.steps {
		t := &d.steps[i]
		if !t.waiting {
			continue
		}

		try := d.dispatch
		switch d.machine.State(i) {
		case plan.Running:
			if d.plan.Steps[i].AppendInput != nil && d.plan.Steps[i].Input == nil {
				d.requestInput(i)
				continue
			}
		case plan.Undoing, plan.Stuck:
			try = d.dispatchUndo
		default:
			continue
		}

		t.graceEnd = 0
		if t.wantedAt == 0 {
			t.wantedAt = t.due
		}
		if wait := time.Unix(0, t.due).Sub(d.run.host.Clock()); wait > 0 {
			d.retryAfter(i, wait, try)
			continue
		}
		t.stopWaiting()
		try(i)
	}

	for i := range d.durable.attempts {
		switch a := d.durable.attempts[i].attempt; {
		case a.report == reportFinal || a.madeHere:
		case d.isChild(d.plan.Steps[a.step]): // sending it again finds the same run
			d.deferOp(opSend, a)
		default:
			a.attached = true
			d.deferOp(opAttach, a)
		}
	}
	d.applyEffects()
}

// addAttempt registers an attempt under its number. The attempt is about to be sent, or is being
// replayed.
func (d *drive) addAttempt(i int, number uint32, at membership.Place, undo bool) *attempt {
	t := &d.steps[i]
	a := &d.firstAttempts[i]
	if t.latest != nil || undo || a.run != nil {
		a = new(attempt)
	}
	*a = attempt{
		run:      d.run,
		plan:     int32(d.index),
		step:     int32(i),
		undo:     undo,
		at:       at,
		number:   number,
		index:    uint32(len(d.durable.attempts)),
		madeHere: !d.durable.replaying,
	}
	t.latest, t.probing = a, t.stuck || d.machine.State(i) == plan.Stuck

	try := int(t.undoFailures) + 1
	if !undo {
		t.at = at
		d.countTry(i)
		try = int(t.tries)
	}

	shown := record.Attempt{Number: try, Undo: undo, Node: at.Node, Sent: d.now}
	d.durable.attempts = append(d.durable.attempts, durableAttempt{attempt: a, shown: shown})
	d.durable.nextNumber = max(d.durable.nextNumber, number+1)
	return a
}

// journalAttempt records a new attempt, which is sent when the record is stored.
func (d *drive) journalAttempt(i int, at membership.Place, undo bool) {
	d.trimAttempts()
	a := d.addAttempt(i, d.durable.nextNumber, at, undo)
	s, t := d.plan.Steps[i], &d.steps[i]
	x := journal.Record{
		Kind:   journal.Sent,
		Step:   uint32(i),
		Undo:   undo,
		Number: a.number,
		Node:   string(at.Node),
		Life:   uint64(at.Life),
	}
	hasInput := t.inputJournaled && journal.RecordsInputOnce(!s.Backoff.IsZero(), s.Input)
	if !undo && !hasInput && (s.AppendInput != nil || s.InputChanged) {
		x.Input, x.HasInput, t.inputJournaled = s.Input, true, true
	}
	d.addRecord(x)
	d.deferOp(opSend, a)
}

// addRecord adds a record of this plan to the next entry.
func (d *drive) addRecord(x journal.Record) {
	x.Plan = d.durable.number
	d.run.durable.unit.Add(&x)
	d.run.durable.lastActive = d.now
}

// deferOp queues an operation until all records so far are stored.
func (d *drive) deferOp(kind opKind, a *attempt) {
	d.run.durable.pending = append(d.run.durable.pending, pendingOp{drive: d, attempt: a, kind: kind})
}

// setCommandOwner stamps d.cmd with the lease's epoch and the attempt's number.
func (d *drive) setCommandOwner(a *attempt) {
	d.cmd.Owner = wire.Owner{Epoch: d.run.durable.commandEpoch(), Run: uint32(len(d.run.id)), Number: a.number, Attach: a.attached}
}

// send sends an attempt that is in the journal.
func (d *drive) send(a *attempt) {
	if a.report == reportFinal {
		return
	}

	s, t := d.plan.Steps[a.step], &d.steps[a.step]
	begin := time.Time{}
	if a.undo {
		u := s.UndoInput(t.outcome, t.at.Node, t.result, t.message)
		s.UndoCommand(&d.cmd, int(t.undoFailures)+1, &u)
	} else {
		s.Command(&d.cmd, int(t.tries))
		d.cmd.Resumed, begin = t.progressValue(), d.now.Add(s.Queue)
	}

	d.setCommandOwner(a)
	f, err := d.sendAttempt(a, begin)
	if err != nil {
		r := fault.NeverRan(err, fault.Refused)
		d.handleDurableReport(a, &r)
		return
	}
	a.sent = f
}

// attach asks for the outcome of an attempt that a previous owner sent, or was about to send. If
// the attempt's node stays absent for attachGrace, its session is over and the outcome is unknown.
func (d *drive) attach(a *attempt) {
	s, t := d.plan.Steps[a.step], &d.steps[a.step]
	here := d.host.isLive(a.at)
	if !here && d.now.Sub(d.durable.began) >= attachGrace {
		if unknown := (wire.Report{Over: true}); !d.claimOutcome(a, unknown) {
			d.handleDurableReport(a, &unknown)
		}
		return
	}

	if here {
		s.Command(&d.cmd, int(t.tries))
		if a.undo {
			s.UndoCommand(&d.cmd, int(t.undoFailures)+1, &wire.UndoInput{})
		}
		d.cmd.Input = nil
		d.setCommandOwner(a)
		f, err := d.sendAttempt(a, d.now.Add(d.durable.attempts[a.index].shown.Sent.Sub(d.run.host.Clock())))
		if err == nil {
			if a.sent = f; d.machine.Cancelled() && !a.undo && d.machine.State(int(a.step)) == plan.Running {
				d.host.CancelCommand(a.at, f)
			}
			return
		}
	}
	d.attachLater(a)
}

func (d *drive) attachLater(a *attempt) {
	time.AfterFunc(PlacementRetry, func() {
		if !d.enter() {
			return
		}
		if a.report != reportFinal {
			d.deferOp(opAttach, a)
		}
		d.exit()
	})
}

// handleDurableReport journals and handles a report in a durable run. It ignores a report that adds
// nothing.
func (d *drive) handleDurableReport(a *attempt, r *wire.Report) {
	known := r.Outcome != wire.Unknown || r.Over
	if a.report == reportFinal || a.report == reportOverdue && !known {
		return
	}
	if a.attached && r.Outcome == wire.NeverRan && !hasFlag(r, fault.Refused) { // the query never ran; the attempt may have
		d.attachLater(a)
		return
	}

	if a.report = reportOverdue; known {
		a.report = reportFinal
	}
	h := &d.durable.attempts[a.index].shown
	h.Ended, h.Outcome = d.now, plan.Outcome(r.Outcome).String()
	if r.Error != nil {
		h.Error = r.Error.Message
	}

	if !d.durable.replaying {
		d.flagUnstarted(a, r)
		d.flagInterrupted(a, r)
		d.flagExpired(a, r)
		d.addRecord(journal.Record{Kind: journal.Reported, Step: uint32(a.step), Undo: a.undo, Number: a.number, Report: *r})
	}

	if a.undo {
		d.handleUndoReport(int(a.step), a, r)
	} else {
		d.handleStepReport(int(a.step), a, r)
	}
}

// journalNotSent records that a step or its undo ended without an attempt being sent. That decision
// depended on the clock and the view, so a replay cannot make it again.
func (d *drive) journalNotSent(i int, undo bool, err error) {
	if d.durable == nil || d.durable.replaying {
		return
	}
	r := fault.NeverRan(err, 0)
	d.addRecord(journal.Record{Kind: journal.Ended, Step: uint32(i), Undo: undo, Report: r})
}

// startDeadlineTimer arranges to cancel a durable plan at the deadline that its context had when
// the plan first began. A handler that is called again derives a context with a later deadline. The
// timer is nil if ctx itself ends in time.
func (d *drive) startDeadlineTimer(ctx context.Context) *time.Timer {
	if d.durable == nil || d.machine.Settled() || d.run.durable.deadlineLead(ctx, d.durable.deadline) == 0 {
		return nil
	}
	return time.AfterFunc(d.durable.deadline.Sub(d.run.host.Clock()), func() {
		d.run.mu.Lock()
		d.durable.ctxErr = func() error { return context.DeadlineExceeded }
		d.run.mu.Unlock()
		d.Cancelled()
	})
}
