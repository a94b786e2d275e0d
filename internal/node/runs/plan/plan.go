// Package plan decides what a plan does next: which steps are ready, what a failure means for the
// others, and in which order they are undone. It is a pure state machine: no clock, no goroutine,
// no I/O. Its driver feeds it inputs and carries out the effects that it returns.
//
//	m := plan.New(plan.Spec{Rollback: true, Steps: []plan.Step{
//		{Undo: true}, {Undo: true}, {After: []int{0, 1}},
//	}})
//	fx := m.Start(nil)                             // do 0, do 1
//	fx = m.Report(0, plan.OK, true, fx[:0])        // nothing: 2 waits for 1, too
//	fx = m.Report(1, plan.Clean, true, fx[:0])     // undo 0; 2 is skipped
//	fx = m.UndoReport(0, true, fx[:0])             // nothing: m.Settled() and m.RolledBack()
//
// The steps in a step's After are its prerequisites, and the step is their dependent.
//
// # Guarantees
//
// The rules are those of docs/reference/library/plans.md; comments cite them by number. In short:
//
//   - A step starts only when all its prerequisites are OK (S2).
//   - Without rollback, a failure skips the step's dependents and nothing else. With rollback, the
//     first failure stops dispatch, running steps are awaited, and then every step that may have
//     had effects is undone (S5, S6).
//   - A step is undone after all its dependents, including indirect ones through steps that have no
//     undo (S8).
//   - An undo is never sent while an attempt of its step, or of a dependent, may still be running
//     (S9).
//   - A step counts as undone only if its undo reported success (S10).
//
// The same inputs in the same order give the same effects in the same order. Inputs that do not
// fit, such as a report of a step that is not running or a second AttemptsOver, change nothing.
// Only New and Init allocate, and append when fx is too small.
//
// # Failures
//
// New panics if a step comes after itself or a later step, which is a programming error. Resolve
// returns an error if the step is not stuck. The other methods panic if an index is out of range.
//
// # Files
//
//	plan.go     the types of inputs, states and effects
//	machine.go  Machine: the order of steps and undos
//	retry.go    Policy: whether and when an attempt is repeated
package plan

// Outcome is what is known of a step's attempts. The zero value is Unknown.
type Outcome uint8

const (
	Unknown  Outcome = iota // nobody confirmed anything
	OK                      // done
	Clean                   // failed; the action says that nothing was changed
	Dirty                   // failed; may have had effects
	NeverRan                // refused, or not started in time
)

// String returns the outcome as people read it.
func (o Outcome) String() string {
	return enumName(int(o), "unknown", "ok", "failed, clean", "failed, dirty", "never ran")
}

// Combine returns the outcome of a step whose attempts so far ended as o and whose next attempt
// ended as next. It is OK if either is, and otherwise the less certain one, in the order unknown,
// dirty, clean, never ran. So a retry that failed clean does not hide that an earlier attempt may
// have had effects. The answer to AskSame is not a next attempt: it replaces the outcome of the
// same attempt.
func (o Outcome) Combine(next Outcome) Outcome {
	for _, known := range [...]Outcome{OK, Unknown, Dirty, Clean} {
		if o == known || next == known {
			return known
		}
	}
	return NeverRan
}

// hadEffects reports whether the step had effects, certainly or as far as its action can tell.
func (o Outcome) hadEffects() bool { return o == OK || o == Dirty }

// Step is one step of a plan.
type Step struct {
	After []int // prerequisites; each below the step's own index, so no cycles; may repeat
	Undo  bool  // the action has an undo
	Pivot bool  // once it is OK the plan only goes forward
}

// Spec is a plan to run.
type Spec struct {
	Steps    []Step // copied; nil is a plan that is settled as soon as it starts
	Rollback bool   // undo on the first failure; if false, independent steps continue
}

// State is the state of a step.
type State uint8

const (
	Waiting     State = iota // for its prerequisites
	Running                  // sent, or waiting to be sent again after the pivot
	Done                     // OK
	Failed                   // clean
	FailedDirty              // may have had effects
	Lost                     // outcome unknown
	NotRun                   // sent, but never ran
	Skipped                  // never sent, and will not be
	Undoing                  // undo sent
	Undone                   // its undo succeeded
	Stuck                    // its undo keeps failing: waits for Resolve
	UndoSkipped              // an operator decided to leave it as it is
	UndoMarked               // an operator says that it is undone
)

// String returns the state as people read it; both kinds of failure are "failed".
func (s State) String() string {
	return enumName(int(s), "waiting", "running", "ok", "failed", "failed", "unknown", "never ran", "skipped", "undoing", "undone", "stuck", "undo skipped",
		"marked undone")
}

// stateOf returns the state of a step that ended with outcome o and is not being undone.
func stateOf(o Outcome) State {
	switch o {
	case OK:
		return Done
	case Clean:
		return Failed
	case Dirty:
		return FailedDirty
	case NeverRan:
		return NotRun
	}
	return Lost
}

// Op is what the driver has to do with a step.
type Op uint8

const (
	Do     Op = iota // send the first attempt
	Undo             // send the undo, retry it, then UndoReport
	Retry            // after the pivot: back off, send it again (if unknown, as S4 allows), then Report
	Cancel           // ask the attempt that runs to stop; its outcome is still to be reported
)

// String returns the op in one word.
func (o Op) String() string { return enumName(int(o), "do", "undo", "retry", "cancel") }

// Effect is one thing that the driver has to do.
type Effect struct {
	Op   Op
	Step int
}

// Resolution is what an operator decides about a stuck undo.
type Resolution uint8

const (
	RetryUndo  Resolution = iota // send it again, after any repeated undo of a dependent (S12)
	SkipUndo                     // leave the step as it is and continue; RolledBack stays false
	MarkUndone                   // it was undone by hand; go on
)

// String returns the verb.
func (r Resolution) String() string { return enumName(int(r), "retry", "skip", "mark undone") }

// Phase is the state of the plan as a whole.
type Phase uint8

const (
	Forward     Phase = iota // also before Start
	Draining                 // no step starts; running steps are awaited
	RollingBack              // also while an undo is stuck
	Settled                  // nothing runs and nothing will be sent until an input
)

// String returns the phase as people read it.
func (p Phase) String() string {
	return enumName(int(p), "forward", "draining", "rolling back", "settled")
}

func enumName(i int, names ...string) string {
	if i < len(names) {
		return names[i]
	}
	return "invalid"
}
