package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/bounds"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
)

const (
	// maxRepaired is how many runs one repair takes. It holds their IDs in memory.
	maxRepaired = 1_000_000
	// repairsAtOnce is how many runs a repair works on together, so that they share the ledger's rounds.
	repairsAtOnce = 256
	// repairTimeout limits the work on one run, whose journal may have to be fetched and stored.
	repairTimeout = time.Minute
)

// A skip is the reason why a repair does not apply to a run.
type skip string

func (s skip) Error() string { return string(s) }

const (
	errNotDurable     skip = "it is not durable"
	errRepairedBefore skip = "that was done before for the same reason: give another reason to do it again"
)

// repair is one call of Finder.Repair.
//
// It keeps no state anywhere. The note that it leaves in each run tells a repetition which runs are done.
type repair struct {
	Finder
	record.Repair

	matched map[record.RunID]bool // the runs of this repair; not changed once they are all found
}

// Repair applies an operator's decision to many runs. See distgear.Node.RepairRuns.
func (f Finder) Repair(ctx context.Context, spec record.Repair, progress func(record.Repaired, record.RepairSummary)) (sum record.RepairSummary, err error) {
	if err := checkRepair(&spec); err != nil {
		return sum, err
	}
	r := repair{Finder: f, Repair: spec, matched: map[record.RunID]bool{}}
	ids, err := r.findAll(ctx)
	if err != nil {
		return sum, fmt.Errorf("no run was changed: %w", err)
	}
	sum.Matched = len(ids)

	// progress runs on the caller's goroutine, and may panic or end it.
	working, stop := context.WithCancel(ctx)
	outcomes := r.start(working, ids)
	defer func() {
		stop()
		for range outcomes { // wait for the workers
		}
	}()

	var firstFailure error
	for o := range outcomes {
		switch o.Result {
		case record.RepairDone:
			sum.Done++
		case record.RepairSkipped:
			sum.Skipped++
		case record.RepairFailed:
			sum.Failed++
			firstFailure = cmp.Or(firstFailure, o.err)
		}
		if progress != nil {
			progress(o.Repaired, sum)
		}
	}

	switch {
	case ctx.Err() != nil && sum.Done+sum.Skipped < sum.Matched:
		return sum, fmt.Errorf("the repair was interrupted after %d of %d runs: %w", sum.Done+sum.Skipped, sum.Matched, context.Cause(ctx))
	case firstFailure != nil:
		return sum, fmt.Errorf("%d of %d runs were not repaired, the first because: %w", sum.Matched-sum.Done-sum.Skipped, sum.Matched, firstFailure)
	}
	return sum, nil
}

// checkRepair returns all faults of a repair as one error.
func checkRepair(r *record.Repair) error {
	faults := []error{checkQuery(&r.Query)}
	add := func(wrong bool, text string) {
		if wrong {
			faults = append(faults, errors.New(text))
		}
	}

	byQuery, byIDs, resolves := !r.Query.IsZero(), len(r.IDs) > 0, r.Action == record.RepairResolve
	add(!slices.Contains([]record.RepairAction{record.RepairRetry, record.RepairCancel, record.RepairTerminate, record.RepairResolve}, r.Action),
		"field Action is not retry, cancel, terminate or resolve")
	add(!byQuery && !byIDs && !r.All, "field Query is empty, and would match every run: set All if that is meant")
	add(byQuery && byIDs || r.All && (byQuery || byIDs), "fields Query, IDs and All exclude each other")
	add(len(r.IDs) > maxRepaired || slices.Contains(r.IDs, ""), "field IDs has an empty ID, or more than a million")
	add(r.Reason == "" && !r.DryRun && (!byIDs || resolves || r.Action == record.RepairTerminate), "field Reason is empty")
	add(resolves && r.How != record.Retry && r.How != record.Skip && r.How != record.MarkDone, "field How is not retry, skip or done")
	add(!resolves && (r.How != "" || r.Step != ""), "fields How and Step are only for resolve")
	add(r.Force && r.Action != record.RepairRetry, "field Force is only for retry")

	if err := errors.Join(faults...); err != nil {
		return fmt.Errorf("%w: repair: %w", fault.ErrInvalid, err)
	}
	return nil
}

// findAll returns the IDs of the runs. A repair that acted while it searched would meet its own runs again.
func (r *repair) findAll(ctx context.Context) (ids []record.RunID, err error) {
	add := func(id record.RunID) {
		if !r.matched[id] {
			r.matched[id], ids = true, append(ids, id)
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
		if add(rec.ID); len(ids) > bounds.Of(maxRepaired, 1000) {
			return nil, fmt.Errorf("%w: more than a million runs match: repair them in parts, by state or time", fault.ErrInvalid)
		}
	}
	slices.Reverse(ids) // the oldest have waited longest
	return ids, nil
}

// repairOutcome is the result of repairing one run.
type repairOutcome struct {
	record.Repaired
	err error
}

// start repairs the runs on other goroutines, and closes the channel when those have ended.
func (r *repair) start(ctx context.Context, ids []record.RunID) <-chan repairOutcome {
	outcomes := make(chan repairOutcome)

	// The superseded runs come last. The retry of one would supersede the run that has its ID now, which this repair
	// would then miss.
	var current, superseded []record.RunID
	for _, id := range ids {
		if runlog.IsSuperseded(string(id)) {
			superseded = append(superseded, id)
		} else {
			current = append(current, id)
		}
	}

	go func() {
		defer close(outcomes)
		if r.repairAll(ctx, current, outcomes) {
			r.repairAll(ctx, superseded, outcomes)
		}
	}()
	return outcomes
}

// repairAll repairs runs, several at once. It returns false if each further run would wait for the hub in vain.
func (r *repair) repairAll(ctx context.Context, ids []record.RunID, outcomes chan<- repairOutcome) bool {
	var taken atomic.Int64
	var hopeless atomic.Bool
	var wg sync.WaitGroup
	for range min(repairsAtOnce, len(ids)) {
		wg.Go(func() {
			for i := taken.Add(1); i <= int64(len(ids)) && ctx.Err() == nil && !hopeless.Load(); i = taken.Add(1) {
				o := r.outcomeOf(ctx, ids[i-1])
				if errors.Is(o.err, context.DeadlineExceeded) || errors.Is(o.err, fault.ErrLeft) || durable.IsDiskFull(o.err) {
					hopeless.Store(true)
				}
				outcomes <- o
			}
		})
	}

	wg.Wait()
	return !hopeless.Load()
}

func (r *repair) outcomeOf(ctx context.Context, id record.RunID) repairOutcome {
	run, err := r.repairRun(ctx, id)
	o := repairOutcome{Repaired: record.Repaired{ID: id, State: run.State, Result: record.RepairDone}}
	_, skipped := errors.AsType[skip](err)
	switch {
	case err == nil:
		if r.DryRun {
			o.Why = strings.Join(run.warnings, "; ")
		}
	case skipped:
		o.Result, o.Why = record.RepairSkipped, err.Error()
	case errors.Is(err, fault.ErrNoRun) && len(r.IDs) == 0:
		o.Result, o.Why = record.RepairSkipped, "it is not kept any more"
	default:
		o.Result, o.Why, o.err = record.RepairFailed, err.Error(), err
	}
	return o
}

// foundRun is a run as a repair has just read it.
type foundRun struct {
	record.Run

	view     runlog.View // of a durable run
	warnings []string    // what a dry run reports although the repair applies
}

// readRun reads a run from the ledger or, if it is not durable, from its node.
func (r *repair) readRun(ctx context.Context, id record.RunID) (run *foundRun, err error) {
	run = &foundRun{}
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
func (r *repair) repairRun(ctx context.Context, id record.RunID) (*foundRun, error) {
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()

	run, err := r.readRun(ctx, id)
	if err != nil {
		return &foundRun{}, err
	}
	if !r.stillMatches(run) {
		return run, skip("it does not match any more")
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
	}
	if errors.Is(err, durable.ErrChanged) {
		err = skip(err.Error())
	}
	return run, err
}

// stillMatches reports whether a run has the labels and the state by which it was found.
func (r *repair) stillMatches(run *foundRun) bool {
	q := record.Query{Labels: r.Query.Labels, States: r.Query.States}

	// A run that goes on passes between its states at any moment, and a list calls it waiting while it has no owner.
	goesOn := !run.State.Final() && run.State != record.Parked && run.State != record.Stuck
	if goesOn && (slices.Contains(q.States, record.Waiting) || slices.Contains(q.States, record.Running)) {
		q.States = nil
	}
	return q.Matches(&run.Run)
}

// isOwnNote reports whether an earlier call of this repair may have left a note. The run's present state does not
// matter: because of that call, the run may be stuck at its next step, or have failed.
func (r *repair) isOwnNote(n runlog.Note) bool {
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
func (r *repair) apply(ctx context.Context, run *foundRun, change func() error) error {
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
func (r *repair) end(ctx context.Context, run *foundRun) error {
	id, cancels := string(run.ID), r.Action == record.RepairCancel
	switch {
	case run.State.Final():
		return skip("it has ended")
	case r.isLeftToParent(ctx, run.ID):
		// Children have the labels of their parents. One that is cancelled by itself would fail its parent.
		return skip("it is left to its parent, which matches too")
	case !run.Durable && cancels:
		return r.apply(ctx, run, func() error { return r.Registry.Cancel(ctx, run.ID) })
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
func (r *repair) isLeftToParent(ctx context.Context, id record.RunID) bool {
	for parent, isChild := parentOf(id); isChild; parent, isChild = parentOf(parent) {
		if r.matched[parent] {
			run, err := r.readRun(ctx, parent)
			return err == nil && !run.State.Final()
		}
	}
	return false
}

// resolve applies a decision to the stuck steps of a run.
func (r *repair) resolve(ctx context.Context, run *foundRun, how record.Resolution) error {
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
			if err := r.Resolve(ctx, run.ID, step, how, r.Reason); err != nil {
				return err
			}
		}
		return nil
	})
}
