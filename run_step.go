package distgear

import "context"

// Run runs the action as a step of r, and returns its result. It is short for a plan with Rollback whose only step
// this is, and its errors are those of [Run.Do]:
//
//	receipt, err := Charge.Run(ctx, r, distgear.Any(), order)
//
// A durable run journals the step, so it is not repeated when the handler is called again, as [Action.Call] would be.
// Run may return just before the result is stored, so that the next step shares its ledger round. Whatever the handler
// does through r, or through DistGear with ctx, takes effect only after that.
//
// A later failure of the run undoes the step only if the event has [Event.Rollback]; see also [Event.KeepEffects].
// Without Rollback, an action that has no Undo and fails dirty does not count as rolled back.
func (a *Action[In, Out]) Run(ctx context.Context, r *Run, on Target, in In) (Out, error) {
	p := Plan{Rollback: true}
	return a.Step(&p, on, in).resultAfter(ctx, r)
}

// Run runs the event as a step of r, and returns its result. It is to [Event.Step] what [Action.Run] is to
// [Action.Step].
func (e *Event[In, Out]) Run(ctx context.Context, r *Run, on Target, in In) (Out, error) {
	p := Plan{Rollback: true}
	return e.Step(&p, on, in).resultAfter(ctx, r)
}

// resultAfter executes the step's plan, and returns the step's result.
func (s *Step[Out]) resultAfter(ctx context.Context, r *Run) (Out, error) {
	s.plan.inner.Implied = true
	if err := r.Do(ctx, s.plan); err != nil {
		var none Out
		return none, err
	}
	return s.Result()
}
