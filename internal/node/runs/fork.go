package runs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// A step that can still be undone belongs to one run. Otherwise one run would undo what another relies on.
//
// So a run hands such steps over to the first fork that keeps any, and a note in the run names that fork. From then
// on, the run has ended for good: it cannot be retried, and no other fork keeps such steps of it.

// handOverVerb is the verb of that note. Its text is "FORK (STEPS)". The ledger may shorten that, but not the ID.
const handOverVerb = "hand over to"

// Fork raises the fork of a run. See distgear.Node.ForkRun.
func (f Finder) Fork(ctx context.Context, spec *durable.ForkSpec) error {
	return f.Durable.Fork(ctx, spec, func(original *runlog.View, units [][]byte) error {
		if _, err := f.Durable.Inspect(ctx, spec.ID); !errors.Is(err, fault.ErrNoRun) {
			return err // the ID is taken, so the raise is a repetition or a conflict
		}

		kept, left, err := f.divideSteps(spec.Of, original, units)
		if err != nil || len(kept) == 0 {
			return err
		}
		if err := f.checkHandOver(ctx, spec, original, left); err != nil {
			return err
		}
		return f.handOver(ctx, spec, original, nameSteps(kept))
	})
}

// divideSteps returns the steps that a rollback of a run would undo: those that a fork with the journal units keeps, and
// the others.
func (f Finder) divideSteps(id string, original *runlog.View, units [][]byte) (kept, left []standingStep, err error) {
	run, err := runFromView(runlog.OriginalID(id), original)
	if err != nil {
		return nil, nil, err
	}
	fork, err := runFromUnits(id, original, units)
	if err != nil {
		return nil, nil, err
	}

	inherited := map[string]bool{}
	for _, s := range standingSteps(fork.plansAfterPivot()) {
		inherited[s.DoneUnder] = true
	}
	for _, s := range standingSteps(run.plansAfterPivot()) {
		switch {
		case !s.hasWorkToUndo(f.Registry.host):
		case inherited[s.doKey()]:
			kept = append(kept, s)
		default:
			left = append(left, s)
		}
	}
	return kept, left, nil
}

// checkHandOver returns an error if a run cannot hand its steps over. left are those that the fork does not keep.
func (f Finder) checkHandOver(ctx context.Context, spec *durable.ForkSpec, original *runlog.View, left []standingStep) error {
	if err := f.checkSuccessor(ctx, spec, original); err != nil {
		return err
	}

	for id, isChild := parentOf(record.RunID(spec.Of)); isChild; id, isChild = parentOf(id) {
		switch parent, err := f.Durable.Inspect(ctx, string(id)); {
		case errors.Is(err, fault.ErrNoRun):
		case err != nil:
			return err
		case parent.State != taskqueue.Ended:
			return fmt.Errorf("%w: run %s may still undo the steps of its child %s: when it has ended, `distgear runs retry %[2]s` retries both",
				fault.ErrInvalid, id, spec.Of)
		}
	}

	if original.State != taskqueue.Parked || len(left) == 0 {
		return nil
	}
	accept := "terminate " + spec.Of + " --reason WHY"
	if strings.HasPrefix(original.Reason, journal.EffectsStand) {
		accept = "keep " + spec.Of
	}
	return fmt.Errorf("%w: the fork would end the parked run %s, and nothing would undo its steps %s: accept that with `distgear runs %s`, and fork it then",
		fault.ErrInvalid, spec.Of, nameSteps(left), accept)
}

// checkSuccessor returns an error if a run has handed its steps over to another fork.
func (f Finder) checkSuccessor(ctx context.Context, spec *durable.ForkSpec, original *runlog.View) error {
	fork, steps := successorOf(original)
	if fork == "" || fork == spec.ID {
		return nil
	}

	advice := fmt.Sprintf("fork that run instead, with `distgear runs fork %s %s`", fork, spec.From)
	if _, err := f.Durable.Inspect(ctx, fork); errors.Is(err, fault.ErrNoRun) {
		advice = fmt.Sprintf("that run is not kept; if it was never raised, use `distgear runs fork %s %s --id %s`", spec.Of, spec.From, fork)
	}
	return fmt.Errorf("%w: the steps %s of run %s belong to its fork %s: %s", fault.ErrInvalid, steps, spec.Of, fork, advice)
}

// handOver gives the steps of a run to a fork that is about to be raised, and ends the run if it is parked. It returns
// durable.ErrChanged if the run has had an owner since it was read.
func (f Finder) handOver(ctx context.Context, spec *durable.ForkSpec, original *runlog.View, steps string) error {
	if original.State == taskqueue.Parked {
		err := f.Durable.Terminate(ctx, spec.Of, fmt.Sprintf("its fork %s continues it, and has taken over its steps %s", spec.ID, steps))
		if err != nil && !errors.Is(err, fault.ErrInvalid) { // it may have ended meanwhile
			return err
		}
	}
	if fork, _ := successorOf(original); fork == "" {
		if err := f.Durable.AddNote(ctx, spec.Of, handOverVerb, spec.ID+" ("+steps+")"); err != nil {
			return err
		}
	}

	// The ledger orders the notes of concurrent forks.
	current, err := f.Durable.Inspect(ctx, spec.Of)
	switch {
	case err != nil:
		return err
	case current.State != taskqueue.Ended || current.Epoch != original.Epoch:
		return durable.ErrChanged
	}
	return f.checkSuccessor(ctx, spec, &current)
}

// successorOf returns the fork to which a run has handed its steps over, and their names, or empty strings.
func successorOf(v *runlog.View) (fork, steps string) {
	if i := slices.IndexFunc(v.Notes, func(n runlog.Note) bool { return n.Verb == handOverVerb }); i >= 0 {
		fork, steps, _ = strings.Cut(v.Notes[i].Text, " ")
	}
	return fork, strings.Trim(steps, "()")
}
