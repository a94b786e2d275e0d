package runs

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
	"github.com/distgear/distgear/record"
)

// A step stands if it has an undo, may have had an effect, and was not undone. A run does not fail with such a step
// unless one of these has chosen that:
//
//   - The program, by the event's KeepEffects, by a later pivot, or by ending the round.
//   - An operator, by a signal to the parked run.
//   - The run's parent, whose plan undoes its failed steps.
//
// Any other durable run is parked. A run that is not durable cannot wait for an operator, so it only reports the steps.
//
// A child may keep effects although its parent undoes it. The result of that undo then says which, and the parent's step
// counts as one whose undo was skipped. So no ancestor counts as rolled back.

// RolledBackNote ends the error of a plan that has undone itself.
const RolledBackNote = " (rolled back)"

// notUndoneNote matches what describeEffects appends to an error.
var notUndoneNote = regexp.MustCompile(` \(not undone by .+?: .+?\)`)

// maxNamedSteps is how many standing steps a message names. A plan may have thousands.
const maxNamedSteps = 8

// A standingStep is a step whose undo could be called, and was not.
type standingStep struct {
	*Step
	drive *drive
	ok    bool // it has succeeded
}

// doKey returns the key under which the step was done, perhaps by the original of a fork.
func (s standingStep) doKey() string { return cmp.Or(s.DoneUnder, s.Key) }

// standingSteps returns the steps of some plans that stand. It is called with mu held.
func standingSteps(plans []runPlan) []standingStep {
	return stepsWithUndo(plans, plan.Running, plan.Done, plan.FailedDirty, plan.Lost, plan.Undoing, plan.Stuck)
}

// skippedSteps returns the steps whose undo an operator has skipped, or whose child has kept effects. It is called with mu held.
func skippedSteps(plans []runPlan) []standingStep { return stepsWithUndo(plans, plan.UndoSkipped) }

func stepsWithUndo(plans []runPlan, states ...plan.State) (steps []standingStep) {
	for _, x := range plans {
		for i, s := range x.plan.Steps {
			if state := x.drive.machine.State(i); s.Undo && slices.Contains(states, state) {
				steps = append(steps, standingStep{s, x.drive, state == plan.Done})
			}
		}
	}
	return steps
}

// plansAfterPivot returns the plans that a rollback of the run would reach. It is called with mu held.
func (r *Run) plansAfterPivot() []runPlan {
	plans := r.plansInOrder()
	for i, x := range slices.Backward(plans) {
		if x.drive.holdsPivot() {
			return plans[i+1:]
		}
	}
	return plans
}

func nameSteps(steps []standingStep) string {
	var names []string
	for _, s := range steps[:min(len(steps), maxNamedSteps)] {
		names = append(names, s.drive.plan.Name+"/"+s.Name)
	}
	if more := len(steps) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

// KeepEffectsOnFailure lets the run fail although some of its steps stand. It must be called before the handler.
func (r *Run) KeepEffectsOnFailure() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keepsEffects = true
}

// parkIfEffectsStand parks a durable run that fails with steps that neither its program nor an operator has chosen to keep.
func (r *Run) parkIfEffectsStand(e *runEnd) {
	ds := r.durable
	r.mu.Lock()
	defer r.mu.Unlock()
	if e.err == nil || ds.stopErr != nil || ds.past.Closed != nil || r.keepsEffects || ds.operatorChoice() == journal.KeepSignal {
		return
	}
	standing := standingSteps(r.plansAfterPivot())
	if len(standing) == 0 {
		return
	}

	r.mu.Unlock()
	isLeftToParent := !slices.ContainsFunc(standing, func(s standingStep) bool { return !s.drive.plan.Rollback }) && r.isUndoneByParent()
	if !isLeftToParent {
		standing = slices.DeleteFunc(standing, func(s standingStep) bool { return !s.hasWorkToUndo(s.drive.host) })
	}
	r.mu.Lock()
	if isLeftToParent || len(standing) == 0 || ds.stopErr != nil {
		return
	}

	toUndo := "`Rollback: true` to the event"
	if i := slices.IndexFunc(standing, func(s standingStep) bool { return !s.drive.plan.Rollback }); i >= 0 {
		toUndo += " and to its plan " + standing[i].drive.plan.Name
	}
	text := fmt.Sprintf("%s %s: `distgear runs rollback %s` undoes them, and `distgear runs keep %[3]s` leaves them done. "+
		"To decide for all runs of %s, add %s, or `KeepEffects: true` to the event. The run's error: %s",
		journal.EffectsStand, nameSteps(standing), r.id, r.event, toUndo, fault.Clip(scopeRollback(e.err.Error())))

	// The handler's error may quote encrypted values, so the log has only the names.
	r.host.Log.Error("a failed run is parked, because its event has neither `Rollback: true` for all its plans nor `KeepEffects: true`",
		"event", r.event, "run", r.id, "steps", nameSteps(standing))
	_ = ds.releaseLease(&journal.Release{Reason: journal.Parked, Text: text})
}

// operatorChoice returns the name of the latest signal by which an operator has decided about the standing steps, or "".
// No owner takes these signals, so the choice holds until the run ends.
func (ds *durableState) operatorChoice() string {
	for _, s := range slices.Backward(ds.Signals) {
		if s.Name == journal.KeepSignal || s.Name == journal.RollbackSignal {
			return s.Name
		}
	}
	return ""
}

// isUndoneByParent reports whether the run is a step of a plan that undoes it after its failure. It asks the ledger.
func (r *Run) isUndoneByParent() bool {
	id, isChild := parentOf(r.id)
	if !isChild {
		return false
	}

	parent, err := readRun(r.host, string(id))
	if err != nil {
		// A parent that is not durable, or is in another cluster, gets an error that names the steps.
		return errors.Is(err, fault.ErrNoRun)
	}

	// A parent that was cancelled, or whose step has timed out, may be undoing its plans already.
	return slices.ContainsFunc(parent.plans, func(x runPlan) bool {
		return slices.ContainsFunc(x.plan.Steps, func(s *Step) bool { return s.Key == string(r.id) }) && (x.plan.Rollback || x.drive.unwound)
	})
}

// hasWorkToUndo reports whether the undo of a step may do anything. A step that is an event always has an undo, even if
// none of its own steps has one. h is a node of the cluster in which the step ran.
func (s standingStep) hasWorkToUndo(h *Host) bool {
	if !s.Event {
		return true
	}
	if !s.Durable {
		return !s.ok || h.NestedHasUndo == nil || h.NestedHasUndo(s.Key)
	}

	child, err := readRun(h, s.doKey())
	if err != nil || child.end == nil {
		return true
	}
	return slices.ContainsFunc(standingSteps(child.plans), func(inner standingStep) bool { return inner.hasWorkToUndo(h) })
}

// readRun rebuilds a durable run from the journal that the ledger has.
func readRun(h *Host, id string) (*Run, error) {
	if h.InspectRun == nil {
		return nil, fault.ErrNoRun
	}
	v, err := h.InspectRun(id)
	if err != nil {
		return nil, err
	}
	return runFromView(id, &v)
}

func runFromView(id string, v *runlog.View) (*Run, error) {
	units, err := runlog.Units(v.Journal)
	if err != nil {
		return nil, err
	}
	return runFromUnits(id, v, units)
}

// runFromUnits is runFromView with another journal than that of v.
func runFromUnits(id string, v *runlog.View, units [][]byte) (*Run, error) {
	past, err := journal.Read(units)
	if err != nil {
		return nil, err
	}

	r := &Run{id: record.RunID(id), event: v.Kind, host: readerHost(""), durable: &durableState{past: past}}
	plans := make([]*Plan, len(past.Plans))
	for i, x := range past.Plans {
		plans[i] = PlanFromJournal(x)
		plans[i].SetKeys(runlog.KeyPrefix(id, v.Round))
		r.durable.useRetryKeys(plans[i])
	}
	return r, r.replayJournal(plans)
}

// nestedHasUndo reports whether the undo of a nested run that is not durable may do anything. Only its own node knows.
func (g *Registry) nestedHasUndo(key string) bool {
	g.mu.Lock()
	r := g.nested[key]
	g.mu.Unlock()
	if r == nil {
		return true
	}

	r.mu.Lock()
	standing := standingSteps(r.plans)
	r.mu.Unlock()
	return slices.ContainsFunc(standing, func(s standingStep) bool { return s.hasWorkToUndo(s.drive.host) })
}

// keptAfterUndo returns the result of the undo of a run by its parent: nil, or a text that names the effects which remain.
// It returns an error if steps stand in plans without Rollback after the last pivot, unless that is chosen.
// h is a node of the run's cluster.
func (r *Run) keptAfterUndo(h *Host, chosen bool) ([]byte, error) {
	r.mu.Lock()
	plans, reached := r.plansInOrder(), r.plansAfterPivot()
	standing, skipped := standingSteps(reached), skippedSteps(plans)
	r.mu.Unlock()

	standing = slices.DeleteFunc(standing, func(s standingStep) bool {
		if r.durable != nil { // it was rebuilt from its journal
			return !s.hasWorkToUndo(h)
		}
		return !s.hasWorkToUndo(s.drive.host)
	})
	switch {
	case len(standing) > 0 && !chosen:
		hint := ""
		if r.durable == nil {
			hint = ", or `KeepEffects: true` to the event " + r.event
		}
		return nil, fault.CleanPermanent(fmt.Errorf("run %s has not undone its steps %s: add `Rollback: true` to their plans%s", r.id, nameSteps(standing), hint))
	case len(reached) < len(plans):
		pivoted := plans[len(plans)-len(reached)-1].plan.Name
		kept := fmt.Appendf(nil, "run %s is past the pivot of its plan %s, and has kept the effects of that plan and the earlier ones", r.id, pivoted)
		if later := append(skipped, standing...); len(later) > 0 {
			kept = fmt.Appendf(kept, ", and of its steps %s", nameSteps(later))
		}
		return kept, nil
	case len(standing)+len(skipped) > 0:
		return fmt.Appendf(nil, "run %s has kept the effects of its steps %s", r.id, nameSteps(append(skipped, standing...))), nil
	}
	return nil, nil
}

// KeptByChild is keptAfterUndo for a durable child, of which v is a view after its undo.
func KeptByChild(h *Host, id string, v *runlog.View) ([]byte, error) {
	if fork, steps := durable.SuccessorOf(v); fork != "" {
		return fmt.Appendf(nil, "run %s has kept its effects, because its steps %s belong to its fork %s", id, steps, fork), nil
	}

	child, err := runFromView(id, v)
	if err != nil {
		return nil, err
	}

	// A child that has failed would be parked, had its effects not been chosen.
	kept, err := child.keptAfterUndo(h, child.end == nil || child.end.err != nil)
	if kept == nil && err == nil && v.Round > 0 {
		kept = fmt.Appendf(nil, "run %s has kept the effects of its earlier rounds", id)
	}
	return kept, err
}

// describeEffects makes the error of a failed run say what remains of the run. It is called with mu held.
//
// The error of a plan keeps its text while the handler has it, because a journal may have that text as the input of a step.
func (r *Run) describeEffects(e *runEnd) {
	if e.err == nil {
		return
	}

	// The error of a child names the steps that it had left before this run undid it.
	text := e.err.Error()
	for _, s := range stepsWithUndo(r.plans, plan.Undone) {
		if s.Event && s.Err != nil {
			text = strings.ReplaceAll(text, s.Err.Error(), notUndoneNote.ReplaceAllString(s.Err.Error(), ""))
		}
	}

	if !r.leavesNoEffects() || r.hasUndoneNothing() {
		text = scopeRollback(text)
	}
	standing := standingSteps(r.plansInOrder())
	left := append(skippedSteps(r.plansInOrder()), standing...)
	var names []string
	if len(left) > 0 {
		names = append(names, nameSteps(left))
	}
	if r.durable != nil && r.durable.HasContinued() { // their journals are gone
		names = append(names, "its earlier rounds")
	}
	if len(names) > 0 {
		text += " (not undone by " + r.event + ": " + strings.Join(names, ", ") + ")"
	}
	if text != e.err.Error() {
		e.err = &describedError{e.err, text}
	}
	if len(left) == 0 {
		return
	}

	// After a clean failure, a parent would undo nothing and a caller would try again.
	e.err = fault.Dirty(e.err)
	e.outcome = fault.Report(e.err).Outcome
	if r.durable == nil && !r.nested && !r.keepsEffects && len(standingSteps(r.plansAfterPivot())) > 0 {
		r.host.Log.Error("a run has failed, and its steps stay done: add `Durable: true, Rollback: true` to its event, or `KeepEffects: true`",
			"event", r.event, "run", r.id, "steps", nameSteps(standing))
	}
}

// scopeRollback rewords the error of a plan, so that it does not read as if the whole run was rolled back.
func scopeRollback(text string) string {
	return strings.ReplaceAll(text, RolledBackNote, " (this plan was undone)")
}

// describedError is an error with another text.
type describedError struct {
	err  error
	text string
}

func (e *describedError) Error() string { return e.text }
func (e *describedError) Unwrap() error { return e.err }
