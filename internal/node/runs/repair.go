package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/repair"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
)

type skip = repair.Skip

const (
	errNotDurable     skip = "it is not durable"
	errRepairedBefore skip = "that was done before for the same reason: give another reason to do it again"
)

// runRepair is one call of Finder.Repair.
//
// It keeps no state anywhere. The note that it leaves in each run tells a repetition which runs are done.
type runRepair struct {
	Finder
	record.Repair

	// These are not changed once all runs are found.
	matched map[record.RunID]bool    // the runs of this repair
	events  map[string]bool          // their events, if they were searched
	kinds   map[record.RunID]runKind // which run with each ID the search has found, if only one
}

// Repair applies an operator's decision to many runs. See distgear.Node.RepairRuns.
func (f Finder) Repair(ctx context.Context, spec record.Repair, progress func(record.Repaired, record.RepairSummary)) (sum record.RepairSummary, err error) {
	if err := checkRepair(&spec); err != nil {
		return sum, err
	}
	if spec.Action == record.RepairDelete {
		f.replaced = map[record.RunID]bool{}
	}
	r := runRepair{Finder: f, Repair: spec, matched: map[record.RunID]bool{}, events: map[string]bool{}, kinds: map[record.RunID]runKind{}}
	ids, err := r.findAll(ctx)
	if err != nil {
		return sum, fmt.Errorf("no run was changed: %w", err)
	}
	if spec.Action == record.RepairDelete {
		return r.delete(ctx, ids, progress)
	}

	// The superseded runs come last. The retry of one would supersede the run that has its ID now, which this repair
	// would then miss.
	var current, superseded []string
	for _, id := range ids {
		if runlog.IsSuperseded(id) {
			superseded = append(superseded, id)
		} else {
			current = append(current, id)
		}
	}
	return repair.Run(ctx, "runs", len(ids), repair.Each(repair.ChangesAtOnce, r.outcomeOf, current, superseded), progress)
}

// checkRepair returns all faults of a repair as one error.
func checkRepair(r *record.Repair) error {
	faults := []error{checkQuery(&r.Query)}
	add := func(wrong bool, text string) {
		if wrong {
			faults = append(faults, errors.New(text))
		}
	}

	resolves := r.Action == record.RepairResolve
	actions := []record.RepairAction{
		record.RepairRetry, record.RepairCancel, record.RepairTerminate, record.RepairResolve, record.RepairDelete,
		record.RepairRollback, record.RepairKeep, record.RepairAcknowledge,
	}
	add(!slices.Contains(actions, r.Action), fmt.Sprintf("field Action is not one of %v", actions))
	faults = append(faults, repair.CheckSelection("run", "Query", !r.Query.IsZero(), r.IDs, r.All))
	add(r.Reason == "" && !r.DryRun && (len(r.IDs) == 0 || resolves || r.Action == record.RepairTerminate || r.Action == record.RepairDelete), "field Reason is empty")
	add(resolves && r.How != record.Retry && r.How != record.Skip && r.How != record.MarkDone, "field How is not retry, skip or done")
	add(!resolves && (r.How != "" || r.Step != ""), "fields How and Step are only for resolve")
	add(r.Force && r.Action != record.RepairRetry, "field Force is only for retry")

	if err := errors.Join(faults...); err != nil {
		return fmt.Errorf("%w: repair: %w", fault.ErrInvalid, err)
	}
	return nil
}

// findAll returns the IDs of the runs. A repair that acted while it searched would meet its own runs again.
func (r *runRepair) findAll(ctx context.Context) (ids []string, err error) {
	add := func(id record.RunID) {
		if !r.matched[id] {
			r.matched[id], ids = true, append(ids, string(id))
		}
	}
	for _, id := range r.IDs {
		add(id)
	}
	if len(ids) > 0 {
		return ids, nil
	}

	for rec, err := range r.List(ctx, r.Query) {
		if err != nil {
			return nil, err
		}

		// A deletion cannot be narrowed: it goes by the ID, and by the prefix of the children's IDs.
		if kind := kindOfRecord(&rec); !r.matched[rec.ID] && r.Action != record.RepairDelete {
			r.kinds[rec.ID] = kind
		} else if r.kinds[rec.ID] != kind {
			delete(r.kinds, rec.ID)
		}
		add(rec.ID)
		r.events[rec.Event] = true
		if err := repair.CheckCount("runs", len(ids)); err != nil {
			return nil, err
		}
	}
	slices.Reverse(ids) // the oldest have waited longest
	return ids, nil
}

func (r *runRepair) outcomeOf(ctx context.Context, id string) repair.Outcome {
	run, err := r.repairRun(ctx, record.RunID(id))
	o := repair.Outcome{State: string(run.State), Err: r.explainMissing(err)}
	if r.DryRun {
		o.Note = strings.Join(run.warnings, "; ")
	}
	return o
}

// explainMissing turns the error for a run that was found, and is gone now, into a skip.
func (r *runRepair) explainMissing(err error) error {
	if _, skipped := errors.AsType[skip](err); !skipped && errors.Is(err, fault.ErrNoRun) && len(r.IDs) == 0 {
		return repair.ErrNotKept
	}
	return err
}

// foundRun is a run as a repair has just read it.
type foundRun struct {
	record.Run

	view     runlog.View // of a durable run
	warnings []string    // what a dry run reports although the repair applies
}

// readRun reads a run from the ledger or, if it is not durable, from its node.
func (r *runRepair) readRun(ctx context.Context, id record.RunID) (run *foundRun, err error) {
	run = &foundRun{}
	if ordinary, err := r.narrowed(r.kinds[id]).findOrdinary(ctx, id); err != nil {
		return run, err
	} else if ordinary != nil {
		return &foundRun{Run: *ordinary}, nil
	}

	run.view, err = r.Durable.Inspect(ctx, string(id))
	switch {
	case err == nil:
		run.Run, err = recordFromView(id, run.view)
	case errors.Is(err, fault.ErrNoRun):
		run.Run, err = r.Registry.Find(ctx, id)
	}
	return run, err
}

// repairRun repairs one run, and returns it as it was, or empty if it cannot be read. The error may be a skip.
func (r *runRepair) repairRun(ctx context.Context, id record.RunID) (*foundRun, error) {
	run, err := r.readRun(ctx, id)
	resumes := r.Action == record.RepairRetry || r.Action == record.RepairRollback || r.Action == record.RepairKeep
	if err == nil && resumes && durable.IsBeingRetried(&run.view) {
		if run.view, err = r.Durable.InspectAfterRetry(ctx, string(id)); err == nil {
			run.Run, err = recordFromView(id, run.view)
		}
	}
	if err != nil {
		return &foundRun{}, err
	}
	if !r.stillMatches(run) {
		return run, repair.ErrNoMatch
	}
	if r.Reason != "" && !r.findsRefusal(run) && slices.ContainsFunc(run.view.Notes, r.isOwnNote) {
		return run, errRepairedBefore
	}

	switch r.Action {
	case record.RepairRetry:
		err = r.retry(ctx, run)
	case record.RepairResolve:
		err = r.resolve(ctx, run, r.How)
	case record.RepairCancel, record.RepairTerminate:
		err = r.end(ctx, run)
	case record.RepairRollback, record.RepairKeep:
		err = r.chooseEnding(ctx, run)
	case record.RepairAcknowledge:
		err = r.acknowledge(ctx, run)
	case record.RepairDelete: // see deletion
	}
	if errors.Is(err, durable.ErrChanged) {
		err = skip(err.Error())
	}
	return run, err
}

// stillMatches reports whether a run has the kind, the labels and the state by which it was found.
func (r *runRepair) stillMatches(run *foundRun) bool {
	q := record.Query{Labels: r.Query.Labels, States: r.Query.States}

	// A run that goes on passes between its states at any moment, and a list calls it waiting while it has no owner.
	goesOn := !run.State.Final() && run.State != record.Parked && run.State != record.Stuck
	if goesOn && (slices.Contains(q.States, record.Waiting) || slices.Contains(q.States, record.Running)) {
		q.States = nil
	}
	return q.Matches(&run.Run) && r.kinds[run.ID].admits(kindOfRecord(&run.Run))
}

// isOwnNote reports whether an earlier call of this repair may have left a note. The run's present state does not
// matter: because of that call, the run may be stuck at its next step, or have failed.
func (r *runRepair) isOwnNote(n runlog.Note) bool {
	hasText := func(text string) bool { return n.Text == taskqueue.ShortenMessage(text) }
	resolves := func(how record.Resolution) bool {
		step, _, _ := strings.Cut(n.Text, ": "+string(how))
		return n.Verb == resolutionVerb && hasText(resolutionText(cmp.Or(r.Step, step), how, r.Reason))
	}

	switch r.Action {
	case record.RepairRetry:
		return resolves(record.Retry) || r.isUnforcedAdoption(n) || (n.Verb == runlog.RetryVerb || n.Verb == runlog.AdoptVerb) && hasText(r.Reason)
	case record.RepairResolve:
		return resolves(r.How)
	case record.RepairCancel:
		return n.Verb == "cancel" && hasText(r.Reason)
	default: // a run that was terminated has ended
		return false
	}
}

// apply calls change, unless this is a dry run.
func (r *runRepair) apply(ctx context.Context, run *foundRun, change func() error) error {
	if r.DryRun {
		return nil
	}
	if run.Durable {
		if err := r.Durable.CheckWritable(ctx, string(run.ID)); err != nil {
			return err
		}
	}
	return change()
}

// end cancels or terminates a run.
func (r *runRepair) end(ctx context.Context, run *foundRun) error {
	id, cancels := string(run.ID), r.Action == record.RepairCancel
	switch {
	case run.State.Final():
		return skip("it has ended")
	case r.isLeftToParent(ctx, run.ID):
		// Children have the labels of their parents. One that is cancelled by itself would fail its parent.
		return skip("it is left to its parent, which matches too")
	case !run.Durable && cancels:
		return r.apply(ctx, run, func() error { return r.Registry.Cancel(ctx, run.ID, kindOfRecord(&run.Run)) })
	case !run.Durable:
		return errNotDurable
	}

	err := r.apply(ctx, run, func() error {
		if cancels {
			return r.Durable.Operate(ctx, id, durable.Cancel, r.Reason)
		}
		return r.Durable.Terminate(ctx, id, r.Reason)
	})
	if errors.Is(err, fault.ErrInvalid) {
		return skip("it has ended")
	}
	return err
}

// isLeftToParent reports whether the repair also has an ancestor of a run, which will pass the decision on.
func (r *runRepair) isLeftToParent(ctx context.Context, id record.RunID) bool {
	for parent, isChild := parentOf(id); isChild; parent, isChild = parentOf(parent) {
		if r.matched[parent] {
			run, err := r.readRun(ctx, parent)
			return err == nil && !run.State.Final()
		}
	}
	return false
}

// resolve applies a decision to the stuck steps of a run.
func (r *runRepair) resolve(ctx context.Context, run *foundRun, how record.Resolution) error {
	var steps []string
	why := skip("no step of it is stuck")
	for _, p := range run.Plans {
		for i := range p.Steps {
			switch s := &p.Steps[i]; {
			case s.State != "stuck" || run.State.Final():
			case r.Step != "" && r.Step != s.Name:
				why = skip("another step of it is stuck: " + s.Name)
			default:
				steps = append(steps, s.Name)
			}
		}
	}
	if len(steps) == 0 {
		return why
	}

	return r.apply(ctx, run, func() error {
		for _, step := range steps {
			if err := r.narrowed(kindOfRecord(&run.Run)).Resolve(ctx, run.ID, step, how, r.Reason); err != nil {
				return err
			}
		}
		return nil
	})
}
