package runs

import (
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// Park leaves a durable run to another version of the program. The other nodes that handle the event are tried
// first; if none fits, an operator sees text as the reason. Park returns the error for the handler, which wraps
// fault.ErrSuspended. For a run that is not durable it does nothing and returns nil.
func (r *Run) Park(text string) error {
	ds := r.durable
	if ds == nil {
		return nil
	}

	r.mu.Lock()
	_ = ds.parkForOtherVersion(text)
	r.mu.Unlock()
	return ds.cancelIfStopped()
}

// parkForOtherVersion is Park for a caller that holds Run.mu and calls cancelIfStopped after unlocking.
func (ds *durableState) parkForOtherVersion(text string) error {
	if ds.replay.running {
		text = journal.WithDoubt(text, ds.doubtAboutChanges())
	}
	return ds.releaseLease(&journal.Release{Reason: journal.Parked, OtherVersion: true, Text: text})
}

// onlyEnds reports whether the run is cancelled or being undone. It must then end whatever its handler is.
func (ds *durableState) onlyEnds() bool { return ds.run.cancelled || ds.Unwind || ds.rollbackBegun }

// parkForRaise parks the run because its handler raises an event in another way than the journal has.
func (ds *durableState) parkForRaise(event string) error {
	return ds.parkForOtherVersion(fmt.Sprintf(
		"a raise has another shape than the journal of run %s says: %s was raised with another input or other options: run the version that made it, or adopt the run, which keeps that raise", ds.run.id, event))
}

// awaitRecordedCalls ends the replay of a handler that has returned with an error or nil. It parks the run if the handler
// has left out a recorded call, unless it has returned because the run's context had ended.
func (ds *durableState) awaitRecordedCalls(returned error) {
	ds.run.mu.Lock()
	defer ds.run.mu.Unlock()
	if returned != nil && ds.past.IsRetried() {
		ds.passOverAfterFailure()
	}

	p := &ds.replay
	if !p.running {
		// A loop over a map may now come to its failing turn first. The journal has all that the undos of the others need.
		if p.lenient && ds.rollbackBegun && returned != nil {
			p.endWithout(p.missingCalls())
		}
		ds.checkSentinels()
		return
	}

	// A plan that is left out would park the run, unless the replay finds that the handler has left a loop over a map.
	timedOut := ds.run.ctx != nil && ds.run.ctx.Cancelled() != nil
	if ds.run.cancelled || timedOut && !slices.ContainsFunc(ds.past.Plans, (*journal.PlanHistory).IsAwaited) {
		p.end()
		return
	}
	if p.awaitOver(&blockedCall{kind: journal.ValueCall, what: handlerEnd}) == differs {
		if missing := p.missingCalls(); len(missing) > 0 {
			_ = ds.parkForUnreached(missing, returned)
		}
		p.end()
	}
}

// passOverAfterFailure releases a retried run from the plans after one that has failed again. A retry keeps them in the
// journal, but this time the handler has returned before them.
func (ds *durableState) passOverAfterFailure() {
	first := len(ds.past.Plans)
	for _, x := range ds.run.plans {
		if m := &x.drive.machine; m.Failed() || m.Cancelled() {
			first = min(first, int(x.journalNumber()))
		}
	}

	for _, x := range ds.past.Plans[first:] {
		if x.IsAwaited() && x.BeganAt < ds.past.RetriedAt() && !ds.replay.running && ds.stopErr == nil {
			ds.unit.Add(x.SetPassedOver(true))
			ds.flushSoon()
		}
	}
}

// checkAllClaimed parks the run if its handler has returned without reaching a plan of the journal:
// the effects of that plan would be forgotten otherwise. returned is the handler's error.
func (ds *durableState) checkAllClaimed(returned error) error {
	ds.run.mu.Lock()
	defer ds.run.mu.Unlock()

	if i := slices.IndexFunc(ds.past.Plans, (*journal.PlanHistory).IsAwaited); i >= 0 {
		return ds.parkForUnreached([]*journal.Call{&ds.past.Plans[i].Call}, returned)
	}
	return ds.stopErr
}

// parkForUnreached parks the run of a handler that has returned before some calls. It names the first plan among them,
// or else the first call.
func (ds *durableState) parkForUnreached(calls []*journal.Call, returned error) error {
	what := calls[0].String()
	if i := slices.IndexFunc(calls, func(c *journal.Call) bool { return c.Kind == journal.PlanCall }); i >= 0 {
		what = fmt.Sprintf("a plan %q", calls[i].Plan.Shape.Name)
	}

	text := fmt.Sprintf("the journal of run %s has %s, and this handler returned without coming to it: run the handler that made it, or terminate the run", ds.run.id, what)
	if returned != nil {
		text += "; the handler's error: " + fault.Clip(returned.Error())
	}
	return ds.parkForOtherVersion(text)
}
