package runs

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
	"github.com/distgear/distgear/record"
)

// maxDisplayedValueBytes limits an input or a result as a record, or a diff of plans, displays it.
const maxDisplayedValueBytes = 16 << 10

// maxStackBytes limits the stacks of all steps together: a record must fit into a message even if
// thousands of steps panic.
const maxStackBytes = 32 << 10

// maxProgressBytes limits the progress of all steps together, likewise.
const maxProgressBytes = 128 << 10

// Record returns a snapshot of the run. The input, the result and the plans are included only if
// whole is set.
func (r *Run) Record(whole bool) record.Run {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.recordLocked(whole)
}

func (r *Run) recordLocked(whole bool) record.Run {
	rec := record.Run{
		Key: r.key,
		ID:  r.id, Event: r.event, Node: r.host.Here.Node, State: r.state(), Version: uint64(r.version),
		Started: timeOrZero(r.started),
	}
	end := r.end
	if end == nil {
		end = &runEnd{}
	}
	rec.Ended = timeOrZero(end.at)
	if end.err != nil {
		rec.Error = fault.Clip(end.err.Error())
	}
	if !whole {
		return rec
	}

	rec.Input, rec.Result = codec.Show(r.input, maxDisplayedValueBytes), codec.Show(end.out, maxDisplayedValueBytes)
	rec.Stack = fault.StackOf(end.err)
	if r.status != nil && r.durable == nil { // only the ledger knows whether a replay has reached the latest
		rec.Status = codec.Show(r.status.value, MaxStatus)
	}
	stacks, progress := 0, 0
	for _, x := range r.plansInOrder() {
		p := record.Plan{Name: x.plan.Name, Rollback: x.plan.Rollback, Steps: make([]record.Step, len(x.plan.Steps))}
		if x.drive != nil && x.drive.durable != nil {
			for i := range x.drive.durable.attempts {
				a := &x.drive.durable.attempts[i]
				p.Steps[a.step].Attempts = append(p.Steps[a.step].Attempts, a.shown)
			}
		}

		for i, s := range x.plan.Steps {
			rec := &p.Steps[i]
			*rec = record.Step{
				Name:     s.Name,
				Kind:     s.Kind,
				Target:   s.Target.String(),
				Started:  timeOrZero(s.Started),
				Ended:    timeOrZero(s.Finished),
				Attempts: rec.Attempts,
			}
			for _, a := range s.After {
				rec.After = append(rec.After, x.plan.Steps[a].Name)
			}
			if x.drive == nil {
				rec.State, rec.Node, rec.Attempt = record.StepState(plan.Done.String()), s.Node, 1
			} else {
				x.drive.fillStepRecord(i, rec)
			}
			if stacks += len(rec.Stack); stacks > maxStackBytes {
				rec.Stack = ""
			}
			if progress += len(rec.Progress); progress > maxProgressBytes {
				rec.Progress = nil
			}
		}
		rec.Plans = append(rec.Plans, p)
	}
	return rec
}

// plansInOrder returns the plans in the order in which they first began, even if the handler of a
// resumed run reaches them in another. It is called with mu held.
func (r *Run) plansInOrder() []runPlan {
	if r.durable == nil {
		return r.plans
	}
	return slices.SortedStableFunc(slices.Values(r.plans), func(a, b runPlan) int {
		return cmp.Compare(a.journalNumber(), b.journalNumber())
	})
}

// timeOrZero converts ns since 1970 to a time, and 0 to the zero time.
func timeOrZero(ns int64) time.Time {
	if ns == 0 {
		return time.Time{}
	}
	return time.Unix(0, ns)
}

// state derives the run's state from its plans and its end. It is called with mu held.
func (r *Run) state() record.RunState {
	var stuck, rolling, unwound, unwoundLater bool
	for _, x := range r.plans {
		d := x.drive
		if d == nil {
			continue
		}
		stuck = stuck || d.stuck()
		rolling = rolling || d.machine.Phase() == plan.RollingBack
		unwound = unwound || d.machine.RolledBack()
		unwoundLater = unwoundLater || d.unwound && d.machine.RolledBack()
	}

	ended, ok := r.end != nil, r.end != nil && r.end.outcome == wire.OK
	switch {
	case stuck:
		return record.Stuck
	case rolling:
		return record.RollingBack
	case !ended && (r.cancelled || r.durable == nil && r.ctx != nil && r.ctx.Cancelled() != nil):
		// A durable run's context does not count: it also ends when another node takes over.
		return record.Cancelling
	case !ended:
		return record.Running
	case ok && !unwoundLater: // the handler may have gone on after a plan that failed or was cancelled
		return record.OK
	case r.cancelled:
		return record.Cancelled
	case unwound && r.fullyRolledBack() && !r.hasWorkOutsidePlans() && !r.hasUndoneNothing():
		return record.RolledBack
	case ok:
		return record.OK
	}
	return record.Failed
}

// hasUndoneNothing reports whether a plan of the run is still done as a whole, and no step of the run was undone. Such a
// run is not called rolled back, although none of its steps needs an undo. It is called with mu held.
func (r *Run) hasUndoneNothing() bool {
	isDone := func(x runPlan) bool {
		for i := range x.plan.Steps {
			if x.drive.machine.State(i) != plan.Done {
				return false
			}
		}
		return len(x.plan.Steps) > 0
	}
	return len(stepsWithUndo(r.plans, plan.Undone)) == 0 && slices.ContainsFunc(r.plans, isDone)
}

// hasWorkOutsidePlans reports whether an ended run whose plans are all undone has left effects, as of an earlier round. A
// reader of the journal can tell that only by the outcome. That of a nested run dates from before its parent undid it.
func (r *Run) hasWorkOutsidePlans() bool {
	return r.durable != nil && (r.durable.HasContinued() || r.end.outcome == wire.Dirty && !r.nested)
}

// fillStepRecord adds the drive's state of step i to rec, which has its attempts.
func (d *drive) fillStepRecord(i int, rec *record.Step) {
	t := &d.steps[i]
	rec.State, rec.Node, rec.Error = record.StepState(d.machine.State(i).String()), t.at.Node, t.message
	rec.Attempt, rec.UndoAttempt, rec.Late = int(t.tries), int(t.undoFailures), int(t.lateResults)

	if value := t.progressValue(); value != "" && d.machine.Outcome(i) != plan.OK {
		rec.Progress = codec.Show([]byte(value), maxDisplayedValueBytes)
	}

	undos := 0
	for _, a := range rec.Attempts {
		if a.Undo {
			undos++
		}
	}

	if t.undoError != "" && d.machine.State(i) != plan.Undone { // an undone step shows why it failed
		rec.Error = t.undoError
	}
	if rec.Error != "" {
		rec.Stack = t.stack
	}
	switch d.machine.State(i) {
	case plan.Running:
		if t.waiting && t.tries > 0 {
			rec.State = "retrying"
		}
		if t.stuck {
			rec.State = "stuck"
		}
		rec.Ended = time.Time{}
	case plan.Undoing, plan.Undone: // undoFailures does not count this attempt
		rec.UndoAttempt++
	}
	rec.UndoAttempt = max(rec.UndoAttempt, undos) // an operator's retry resets undoFailures

	if rec.State == "stuck" {
		if rec.Retry = "manual"; t.waiting || t.probing {
			rec.Retry = "automatic"
		}
	}
}

// RecordFromJournal builds the record of a durable run by replaying its journal, without owning the
// run. rec identifies the run, and has the state that its owner has reported, if that is known. plans are the
// journal's plans, with policies that allow the attempts that were made. Only Here, ReportError and Log of h are used.
func RecordFromJournal(h *Host, rec record.Run, input []byte, past *journal.History, plans []*Plan) (record.Run, error) {
	r := &Run{
		id:        rec.ID,
		host:      h,
		event:     rec.Event,
		input:     input,
		started:   rec.Started.UnixNano(),
		cancelled: past.Stopped,
		durable:   &durableState{past: past},
	}
	if err := r.replayJournal(plans); err != nil {
		return rec, err
	}

	// The rollback of a run leaves no record in a plan that has nothing to undo, so it may have left none at all.
	reported := rec.State == record.RolledBack
	if r.end != nil && r.end.outcome == wire.Clean && (reported || r.durable.hasJournaledRollback()) {
		for _, x := range r.plansAfterPivot() {
			if (reported || x.plan.Rollback) && len(standingSteps([]runPlan{x})) == 0 {
				x.drive.machine.Unwind(nil)
			}
		}
	}
	return r.recordLocked(true), nil
}

// replayJournal gives a run that this node does not own the plans and the end that its journal has.
func (r *Run) replayJournal(plans []*Plan) error {
	r.durable.run = r
	past := r.durable.past

	for i, x := range past.Plans {
		d := newDrive(r, r.host, plans[i])
		d.durable = &durablePlan{number: uint32(i)}
		r.plans = append(r.plans, runPlan{plan: d.plan, drive: d})

		d.beginReplay(x)
		for k := range x.Records {
			d.now = time.Unix(0, x.Records[k].At)
			if err := d.replayRecord(&x.Records[k].Record); err != nil {
				return err
			}
			d.applyEffects()
		}
		r.version += uint32(len(x.Records)) + 1
	}

	r.end = endFromJournal(past)
	return nil
}

// endFromJournal returns the journaled end of a run, or nil if the run has not ended.
func endFromJournal(past *journal.History) *runEnd {
	c := past.Closed
	if c == nil {
		return nil
	}
	e := &runEnd{at: past.Ended, out: c.Payload, outcome: c.Outcome}
	if c.Outcome != wire.OK {
		e.err = fault.FromWire(c.Error)
	}
	return e
}

// recordFromUnits is RecordFromJournal for an encoded journal.
func recordFromUnits(rec record.Run, input []byte, units [][]byte) (record.Run, error) {
	past, err := journal.Read(units)
	if err != nil {
		return rec, err
	}

	plans := make([]*Plan, len(past.Plans))
	for i, x := range past.Plans {
		plans[i] = PlanFromJournal(x)
	}
	return RecordFromJournal(readerHost(rec.Node), rec, input, past, plans)
}

// readerHost returns a host for drives that only replay records.
func readerHost(node cluster.NodeName) *Host {
	return &Host{
		Here:        membership.Place{Node: node},
		Log:         slog.New(slog.DiscardHandler),
		ReportError: func(r wire.Report, _ cluster.NodeName, _ string) error { return fault.FromWire(r.Error) },
	}
}

// recordedEnds sets the end of each recorded plan that has settled, to the record with which it did.
func recordedEnds(past *journal.History) {
	r := &Run{host: readerHost(""), durable: &durableState{past: past}}
	r.durable.run = r

	for i, x := range past.Plans {
		d := newDrive(r, r.host, PlanFromJournal(x))
		d.durable = &durablePlan{number: uint32(i)}
		r.plans = append(r.plans[:0], runPlan{plan: d.plan, drive: d})

		d.beginReplay(x)
		for k := 0; k < len(x.Records) && !d.settledOnce; k++ {
			d.now, d.durable.position = time.Unix(0, x.Records[k].At), x.Records[k].Position
			if d.replayRecord(&x.Records[k].Record) != nil { // the plan's own drive parks the run
				break
			}
			d.applyEffects()
		}
		if d.settledOnce {
			x.End, x.EndedAt = d.durable.position, d.now.UnixNano()
		}
		d.recycle()
	}
}
