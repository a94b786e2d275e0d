package runs

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// A step stands if it has an undo, may have had an effect, and was not undone. A run does not fail with such a step
// unless somebody has chosen that:
//
//   - The program, by the event's KeepEffects, by a later pivot, or by ending the round.
//   - An operator, by a signal to the parked run.
//   - The run's parent, whose plan undoes its failed steps.
//
// Any other durable run is parked. A run that is not durable cannot wait for anybody, so it only reports the steps.

// RolledBackNote ends the error of a plan that has undone itself.
const RolledBackNote = " (rolled back)"

// maxNamedSteps is how many standing steps a message names. A plan may have thousands.
const maxNamedSteps = 8

// A standingStep is a step whose undo could be called, and was not.
type standingStep struct {
	*Step
	drive *drive
	ok    bool // it has succeeded
}

// standingSteps returns the steps of some plans that stand. It is called with mu held.
func standingSteps(plans []runPlan) (standing []standingStep) {
	for _, x := range plans {
		for i, s := range x.plan.Steps {
			switch state := x.drive.machine.State(i); state {
			case plan.Running, plan.Done, plan.FailedDirty, plan.Lost, plan.Undoing, plan.Stuck:
				if s.Undo {
					standing = append(standing, standingStep{s, x.drive, state == plan.Done})
				}
			}
		}
	}
	return standing
}

// plansAfterPivot returns the plans that a rollback of the run would reach. It is called with mu held.
func (r *Run) plansAfterPivot() []runPlan {
	plans := r.plansInOrder()
	for i, x := range slices.Backward(plans) {
		if x.drive.machine.Pivoted() {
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

// parkIfEffectsStand parks a durable run that fails with steps that nobody has chosen to keep.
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

	id := s.Key
	if s.DoneUnder != "" {
		id = s.DoneUnder
	}
	child, err := readRun(h, id)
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
	units, err := runlog.Units(v.Journal)
	if err != nil {
		return nil, err
	}
	past, err := journal.Read(units)
	if err != nil {
		return nil, err
	}

	r := &Run{host: readerHost(""), durable: &durableState{past: past}}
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

// checkNothingStands returns an error if a nested run that its parent has undone has steps left in plans without Rollback.
// The parent would otherwise count as rolled back.
func (r *Run) checkNothingStands() error {
	r.mu.Lock()
	standing, keeps := standingSteps(r.plans), r.keepsEffects
	r.mu.Unlock()

	standing = slices.DeleteFunc(standing, func(s standingStep) bool { return keeps || !s.hasWorkToUndo(s.drive.host) })
	if len(standing) == 0 {
		return nil
	}
	return fault.CleanPermanent(fmt.Errorf("run %s has not undone its steps %s: add `Rollback: true` to their plans, or `KeepEffects: true` to the event %s",
		r.id, nameSteps(standing), r.event))
}

// describeEffects makes the error of a failed run say what remains of the run. It is called with mu held.
//
// The error of a plan keeps its text while the handler has it, because a journal may have that text as the input of a step.
func (r *Run) describeEffects(e *runEnd) {
	if e.err == nil || r.leavesNoEffects() {
		return
	}

	text, standing := scopeRollback(e.err.Error()), standingSteps(r.plansInOrder())
	if len(standing) > 0 {
		text += " (not undone by " + r.event + ": " + nameSteps(standing) + ")"
	}
	if text != e.err.Error() {
		e.err = &describedError{e.err, text}
	}
	if len(standing) == 0 || r.keepsEffects {
		return
	}

	// After a clean failure, a parent would undo nothing and a caller would try again.
	e.err = fault.Dirty(e.err)
	e.outcome = fault.Report(e.err).Outcome
	if r.durable == nil && !r.nested && len(standingSteps(r.plansAfterPivot())) > 0 {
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
