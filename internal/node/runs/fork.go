package runs

import (
	"context"
	"errors"
	"fmt"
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
//
// A step that is a child stands for the steps of that child. So a run neither continues nor undoes a descendant that has
// handed steps over, and a run hands over no steps that a fork of its ancestor has.

// Fork raises the fork of a run. See distgear.Node.ForkRun.
func (f Finder) Fork(ctx context.Context, spec *durable.ForkSpec) error {
	handsOver := false
	err := f.Durable.Fork(ctx, spec, func(original *runlog.View, units [][]byte) error {
		if _, err := f.Durable.Inspect(ctx, spec.ID); !errors.Is(err, fault.ErrNoRun) {
			return err // the ID is taken, so the raise is a repetition or a conflict
		}

		run, err := runFromView(runlog.OriginalID(spec.Of), original)
		if err != nil {
			return err
		}
		fork, err := runFromUnits(spec.Of, original, units)
		if err != nil {
			return err
		}
		kept, left := f.divideSteps(run, fork)
		if len(kept) == 0 {
			return f.checkForkedChildren(ctx, spec, fork)
		}

		if err := f.checkOwners(ctx, spec, original, fork); err != nil {
			return err
		}
		if err := checkNothingLeft(spec, original, left); err != nil {
			return err
		}
		handsOver = true
		return f.handOver(ctx, spec, original, fork, nameSteps(kept))
	})

	if err != nil && handsOver && !errors.Is(err, fault.ErrInvalid) {
		return fmt.Errorf("%w; run %s may have handed its steps over: %s", err, spec.Of, completionAdvice(spec.Of, spec.From, spec.ID))
	}
	return err
}

// completionAdvice says how to complete a fork whose caller has stopped between the hand-over and the raise.
func completionAdvice(original, from, fork string) string {
	return fmt.Sprintf("if the fork was never raised, use `distgear runs fork %s %s --id %s` with its input", original, from, fork)
}

// divideSteps returns the steps of a run that a rollback of its fork would undo, and the others that its own would undo.
func (f Finder) divideSteps(run, fork *Run) (kept, left []standingStep) {
	byRun, byFork := undoableKeys(run), undoableKeys(fork) // a fork from a pivot reaches further than its original

	for _, s := range standingSteps(run.plansInOrder()) {
		switch key := s.doKey(); {
		case !s.hasWorkToUndo(f.Registry.host):
		case byFork[key]:
			kept = append(kept, s)
		case byRun[key]:
			left = append(left, s)
		}
	}
	return kept, left
}

// undoableKeys returns the keys under which the steps were done that a rollback of a run would undo.
func undoableKeys(r *Run) map[string]bool {
	keys := map[string]bool{}
	for _, s := range standingSteps(r.plansAfterPivot()) {
		keys[s.doKey()] = true
	}
	return keys
}

// checkOwners returns an error if another run has steps that a fork would take over.
func (f Finder) checkOwners(ctx context.Context, spec *durable.ForkSpec, original *runlog.View, fork *Run) error {
	if successor, steps := durable.SuccessorOf(original); successor != "" && successor != spec.ID {
		advice := f.successorAdvice(ctx, spec.Of, spec.From, successor, fmt.Sprintf("fork that run instead, with `distgear runs fork %s %s`", successor, spec.From))
		return fmt.Errorf("%w: the steps %s of run %s belong to its fork %s: %s", fault.ErrInvalid, steps, spec.Of, successor, advice)
	}

	for id, isChild := parentOf(record.RunID(spec.Of)); isChild; id, isChild = parentOf(id) {
		if err := f.checkAncestor(ctx, string(id), spec.Of); err != nil {
			return err
		}
	}
	return f.checkForkedChildren(ctx, spec, fork)
}

// successorAdvice returns usual, unless the fork to which a run has handed its steps over is missing.
func (f Finder) successorAdvice(ctx context.Context, original, from, fork, usual string) string {
	if _, err := f.Durable.Inspect(ctx, fork); errors.Is(err, fault.ErrNoRun) {
		return "that run is not kept; " + completionAdvice(original, from, fork)
	}
	return usual
}

// checkAncestor returns an error if the run id is open, or has handed its descendant child over to a fork.
func (f Finder) checkAncestor(ctx context.Context, id, child string) error {
	// A later run may have taken the ID.
	ancestor := runlog.SupersededID(id, runlog.RoundOf(child, id))
	v, err := f.Durable.Inspect(ctx, ancestor)
	if errors.Is(err, fault.ErrNoRun) {
		ancestor = id
		v, err = f.Durable.Inspect(ctx, id)
	}

	isOpen := v.State != taskqueue.Ended
	if errors.Is(err, fault.ErrNoRun) { // it may not be durable
		var rec record.Run
		rec, err = f.Registry.Find(ctx, record.RunID(id))
		isOpen = !rec.State.Final()
	}

	successor, _ := durable.SuccessorOf(&v)
	switch {
	case errors.Is(err, fault.ErrNoRun):
		return nil
	case err != nil:
		return err
	case isOpen:
		return fmt.Errorf("%w: run %s may still undo the steps of its child %s: when it has ended, `distgear runs retry %[2]s` retries both",
			fault.ErrInvalid, id, child)
	case successor == "":
		return nil
	}

	// The note may be shortened, so only the fork's journal has all its steps.
	fork, err := readRun(f.Registry.host, successor)
	if errors.Is(err, fault.ErrNoRun) {
		return fmt.Errorf("%w: run %s may belong to the fork %s of run %s: that fork is not kept; %s",
			fault.ErrInvalid, child, successor, ancestor, completionAdvice(ancestor, "STEP", successor))
	} else if err != nil {
		return err
	}
	for _, s := range standingSteps(fork.plans) {
		if strings.HasPrefix(child+"/", s.doKey()+"/") {
			return fmt.Errorf("%w: run %s belongs to the fork %s of run %s: fork that one instead, with `distgear runs fork %[3]s %[5]s`",
				fault.ErrInvalid, child, successor, ancestor, nameSteps([]standingStep{s}))
		}
	}
	return nil
}

// checkForkedChildren returns an error if a fork would keep a descendant that has handed steps over.
func (f Finder) checkForkedChildren(ctx context.Context, spec *durable.ForkSpec, fork *Run) error {
	why, err := f.describeForkedChild(ctx, spec.Of, standingSteps(fork.plans))
	if why != "" {
		return fmt.Errorf("%w: run %s was not forked: %s", fault.ErrInvalid, spec.Of, why)
	}
	return err
}

// describeForkedChild returns why the run id cannot continue with some of its steps, or "" if it can.
func (f Finder) describeForkedChild(ctx context.Context, id string, steps []standingStep) (string, error) {
	for _, s := range steps {
		switch child, fork, err := f.findForkedChild(ctx, s); {
		case err != nil:
			return "", err
		case child != "":
			return fmt.Sprintf("the steps of its child %s belong to its fork %s: `distgear runs fork %s %s` continues with a new child",
				child, fork, id, nameSteps([]standingStep{s})), nil
		}
	}
	return "", nil
}

// findForkedChild returns the child of a step, or a descendant of that child, if it has handed steps over to a fork.
func (f Finder) findForkedChild(ctx context.Context, s standingStep) (child, fork string, _ error) {
	if !s.Durable {
		return "", "", nil
	}
	v, err := f.Durable.Inspect(ctx, s.doKey())
	if errors.Is(err, fault.ErrNoRun) {
		return "", "", nil
	} else if err != nil {
		return "", "", err
	}
	if fork, _ := durable.SuccessorOf(&v); fork != "" {
		return s.doKey(), fork, nil
	}
	if v.MissingKey != "" { // durable.Client.UndoRun still spares its descendants
		return "", "", nil
	}

	run, err := runFromView(s.doKey(), &v)
	if err != nil {
		return "", "", err
	}
	for _, inner := range standingSteps(run.plans) {
		if child, fork, err := f.findForkedChild(ctx, inner); child != "" || err != nil {
			return child, fork, err
		}
	}
	return "", "", nil
}

// checkNothingLeft returns an error if a fork would end a parked run with steps that the fork does not keep.
func checkNothingLeft(spec *durable.ForkSpec, original *runlog.View, left []standingStep) error {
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

// handOver gives the steps of a run to a fork that is about to be raised, and ends the run if it is parked. It returns
// durable.ErrChanged if the run has had an owner since it was read.
//
// The run ends before the raise, because any node that joins may resume a parked run and undo its steps. The caller may
// stop in between, so the reason says how to complete the fork.
func (f Finder) handOver(ctx context.Context, spec *durable.ForkSpec, original *runlog.View, fork *Run, steps string) error {
	if original.State == taskqueue.Parked {
		err := f.Durable.Terminate(ctx, spec.Of, runlog.EndedForFork+spec.ID+"; "+completionAdvice(spec.Of, spec.From, spec.ID))
		if err != nil && !errors.Is(err, fault.ErrInvalid) { // it may have ended meanwhile
			return err
		}
	}
	if successor, _ := durable.SuccessorOf(original); successor == "" {
		if err := f.Durable.NoteSuccessor(ctx, spec.Of, spec.ID, steps); err != nil {
			return err
		}
	}

	// The ledger orders the notes of concurrent forks. Of forks of different generations, at least one sees the other's.
	current, err := f.Durable.Inspect(ctx, spec.Of)
	switch {
	case err != nil:
		return err
	case current.State != taskqueue.Ended || current.Epoch != original.Epoch:
		return durable.ErrChanged
	}
	return f.checkOwners(ctx, spec, &current, fork)
}
