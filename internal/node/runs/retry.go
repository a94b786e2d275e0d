package runs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// Retry makes one run go on. It returns fault.ErrInvalid where a repair would skip the run.
func (f Finder) Retry(ctx context.Context, id record.RunID) error {
	r := runRepair{Finder: f, Repair: record.Repair{Action: record.RepairRetry}}
	_, err := r.repairRun(ctx, id)
	if why, ok := errors.AsType[skip](err); ok {
		return fmt.Errorf("%w: run %s was not retried: %w", fault.ErrInvalid, id, why)
	}
	return err
}

// useRetryKeys gives the steps of a plan the keys that a retry of the run has chosen, or that markKeys has recorded.
func (ds *durableState) useRetryKeys(p *Plan) {
	if ds.past == nil {
		return
	}
	for _, s := range p.Steps {
		if key := ds.past.RecordedKey(p.Name, s.Name); key != "" {
			s.Key = key
		}
	}
}

// retry does what a retry means in the run's state.
func (r *runRepair) retry(ctx context.Context, run *foundRun) error {
	switch state := run.State; {
	case state == record.Stuck:
		return r.resolve(ctx, run, record.Retry)
	case state == record.OK, !state.Final() && state != record.Parked:
		return skip("it is " + state)
	case !run.Durable:
		return errNotDurable
	case state.Final():
		return r.retryEnded(ctx, run)
	}
	return r.retryParked(ctx, run)
}

// retrial is a run with the journal from which it will go on.
type retrial struct {
	run   *foundRun
	units [][]byte
}

// retryEnded retries a failed run, together with the failed children that it will find again.
func (r *runRepair) retryEnded(ctx context.Context, run *foundRun) error {
	if err := r.checkParentWaits(ctx, run.ID); err != nil {
		return err
	}
	family, err := r.prepareRetry(ctx, run, false)
	if err != nil {
		return err
	}

	// The children come first: their parent would take their old failures for new ones. If the repair is
	// interrupted in between, the parent still matches, and later finds them under way or done.
	return r.apply(ctx, run, func() error {
		for _, t := range family {
			err := r.Durable.Retry(ctx, string(t.run.ID), &t.run.view, t.units, r.Reason)
			if err != nil && (t.run == run || !errors.Is(err, durable.ErrChanged)) {
				return err
			}
		}
		return nil
	})
}

// prepareRetry returns the new journals of an ended run's failed descendants, and then its own.
func (r *runRepair) prepareRetry(ctx context.Context, run *foundRun, withParent bool) (family []retrial, err error) {
	if err := r.Durable.CheckRetry(run.Event); err != nil {
		return nil, err
	}
	if err := durable.RequireOpen(string(run.ID), &run.view); err != nil {
		return nil, err
	}
	if len(run.view.Summary) > 0 {
		return nil, skip("it was undone after its end, or its journal is not kept")
	}
	if fork, steps := durable.SuccessorOf(&run.view); fork != "" {
		advice := r.successorAdvice(ctx, string(run.ID), "STEP", fork, fmt.Sprintf("if that has failed, use `distgear runs retry %s`", fork))
		return nil, skip(fmt.Sprintf("its steps %s belong to its fork %s: %s", steps, fork, advice))
	}
	if !withParent { // the check includes all descendants
		if err := r.checkNoChildForked(ctx, run); err != nil {
			return nil, err
		}
	}

	t, err := r.cutFailure(run)
	if err != nil {
		return nil, skip(err.Error())
	}
	if err := r.unlessForced(run, doubtAbout(run, &t, withParent)); err != nil {
		return nil, err
	}
	if err := r.unlessForced(run, r.checkLeftNothing(ctx, t.Replaced)); err != nil {
		return nil, err
	}

	for _, id := range t.Children {
		child, err := r.readRun(ctx, record.RunID(id))
		if errors.Is(err, fault.ErrNoRun) { // it would be raised again, with the keys of what it has undone
			if err := r.unlessForced(run, doubt(fmt.Sprintf("its child %s is not kept any more", id))); err != nil {
				return nil, err
			}
			continue
		}
		if err == nil && (!child.State.Final() || child.State == record.OK) {
			continue
		}

		var descendants []retrial
		if err == nil {
			descendants, err = r.prepareRetry(ctx, child, true)
		}
		if why, ok := errors.AsType[skip](err); ok {
			return nil, skip(fmt.Sprintf("its child %s: %s", id, why))
		} else if err != nil {
			return nil, err
		}
		family = append(family, descendants...)
		for _, why := range child.warnings {
			run.warnings = append(run.warnings, fmt.Sprintf("its child %s: %s", id, why))
		}
	}
	return append(family, retrial{run, t.Units}), nil
}

// cutFailure returns the journal of an ended run without its failure.
func (r *runRepair) cutFailure(run *foundRun) (journal.Retrial, error) {
	units, err := runlog.Units(run.view.Journal)
	if err != nil {
		return journal.Retrial{}, err
	}
	return journal.Retry(units, runlog.KeyPrefix(string(run.ID), run.view.Round), stepStates(run), run.Error, r.Registry.host.Clock().UnixNano())
}

// doubtAbout returns a doubt with the reasons why an operator may not want a run retried although it matches, or nil.
func doubtAbout(run *foundRun, t *journal.Retrial, withParent bool) error {
	// A parent cancels its child without a name or a reason, for example at the step's timeout.
	byOperator := func(n runlog.Note) bool { return n.Verb == "cancel" && n.By+n.Text != "" }

	var reasons []string
	switch {
	case run.State == record.Cancelled && (!withParent || slices.ContainsFunc(run.view.Notes, byOperator)):
		reasons = append(reasons, "it was cancelled")
	case run.view.Reason != "":
		reasons = append(reasons, "it was terminated")
	case slices.ContainsFunc(run.view.Notes, durable.IsNoteOfOriginal):
		reasons = append(reasons, "a fork has continued it")
	}
	if t.Doubt != "" {
		reasons = append(reasons, t.Doubt)
	}

	if len(reasons) == 0 {
		return nil
	}
	return doubt(strings.Join(reasons, "; "))
}

// checkParentWaits returns a skip if a run is a child whose parent would not take its new result. Only a step after
// the pivot asks for that result again.
func (r *runRepair) checkParentWaits(ctx context.Context, id record.RunID) error {
	parentID, isChild := parentOf(id)
	if !isChild {
		return nil
	}

	parent, err := r.readRun(ctx, parentID)
	switch {
	case errors.Is(err, fault.ErrNoRun), err == nil && parent.State.Final():
		return skip(fmt.Sprintf("its parent %s has ended: retry the parent", parentID))
	case err != nil:
		return err
	}

	for _, p := range parent.Plans {
		for i := range p.Steps {
			s := &p.Steps[i]
			_, rest, isStep := strings.Cut(string(id[len(parentID):]), "/"+p.Name+"/"+s.Name)
			if isStep && strings.IndexAny(rest, "/~") == 0 && s.UndoAttempt == 0 && (s.State == "stuck" || s.State == "retrying") {
				return nil
			}
		}
	}
	return skip(fmt.Sprintf("its parent %s has handled the failure, and continues", parentID))
}

// parentOf returns the ID of the run of which a run is a step. That step's key is the child's ID.
func parentOf(id record.RunID) (parent record.RunID, isChild bool) {
	root, _, isChild := strings.Cut(string(id), "/")
	if end := strings.LastIndex(string(id), wire.DoSuffix+"/"); end > len(root) {
		return id[:end+len(wire.DoSuffix)], true
	}
	return record.RunID(root), isChild && !runlog.IsSuperseded(string(id))
}
