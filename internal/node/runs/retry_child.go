package runs

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// A child counts as undone, or as failed clean, although its steps without an undo still stand. The child that
// replaces it in a retry would do them again, under its own keys.

// checkLeftNothing returns a skip unless nothing stands of some children, and of their descendants.
func (r *runRepair) checkLeftNothing(ctx context.Context, children []string) error {
	for _, id := range children {
		child, err := r.readRun(ctx, record.RunID(id))
		if err == nil {
			err = durable.RequireOpen(id, &child.view)
		}

		switch {
		case errors.Is(err, fault.ErrNoRun):
			return doubt(fmt.Sprintf("its child %s is not kept any more", id))
		case err != nil:
			return err
		case child.Round > 0 || !child.State.Final() || len(child.view.Journal) == 0 && len(child.view.Summary) > 0:
			return doubt(fmt.Sprintf("the journal of its child %s does not record everything that the child has done", id))
		}

		step, descendants, err := standingIn(child)
		switch {
		case err != nil:
			return doubt(fmt.Sprintf("its child %s: %v", id, err))
		case step != "":
			return doubt(fmt.Sprintf("step %s of its child %s was not undone, and would run again under a new key", step, id))
		}
		if err := r.checkLeftNothing(ctx, descendants); err != nil {
			return err
		}
	}
	return nil
}

// checkNoChildForked returns a skip if a retry would find a descendant again that has handed steps over to a fork.
func (r *runRepair) checkNoChildForked(ctx context.Context, run *foundRun) error {
	ended, err := runFromView(runlog.OriginalID(string(run.ID)), &run.view)
	if err != nil {
		return skip(err.Error())
	}

	why, err := r.describeForkedChild(ctx, string(run.ID), append(standingSteps(ended.plans), skippedSteps(ended.plans)...))
	if why != "" {
		return skip(why)
	}
	return err
}

// standingIn is journal.Standing for a run in its first round.
func standingIn(run *foundRun) (step string, children []string, err error) {
	units, err := runlog.Units(run.view.Journal)
	if err != nil {
		return "", nil, err
	}
	return journal.Standing(units, string(run.ID), stepStates(run))
}

// stepStates returns the state of each step of each plan.
func stepStates(run *foundRun) [][]string {
	states := make([][]string, len(run.Plans))
	for i, p := range run.Plans {
		for k := range p.Steps {
			states[i] = append(states[i], string(p.Steps[k].State))
		}
	}
	return states
}

// forceHint ends the text of a doubt.
const forceHint = ": force the retry if that is acceptable"

// doubt returns the skip for a retry that Force would allow.
func doubt(why string) error { return skip(why + forceHint) }

// unlessForced returns the error of a check that Force overrides. With Force, it makes the error a warning of the run.
func (r *runRepair) unlessForced(run *foundRun, err error) error {
	if err == nil || !r.Force {
		return err
	}
	run.warnings = append(run.warnings, strings.TrimSuffix(err.Error(), forceHint))
	return nil
}
