package runs

import (
	"bytes"
	"fmt"
	"slices"
	"sort"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A call without a name that differs from the journal's next record may be that call changed, or a new one before it.
// Only the handler's later calls show which, and the handler makes them only once this one has returned. So:
//
//   - A plan that has no action in common with the recorded one is new. The adoption passes the recorded plan over,
//     and the handler may still reach it.
//   - Any other plan, and a raise, is taken for the recorded one. If the handler then makes the recorded call too, the
//     pair was wrong. The owner gives each call a record of its own and parks the run, because the handler has seen
//     the result of the wrong call.
//
// Taking every such call for a new one would instead repeat a charge whose input has only gained a field.
//
// A sleep with another length is paired in the same way. A value, or a sleep of an equal length, is told from the
// recorded one only by its place. Where that leaves a doubt, the run is parked before the call returns: see checkPlace.

// adoptionState is the part of a replay that serves an adoption.
type adoptionState struct {
	handler    string // the goroutine that calls the handler
	hasWaited  bool   // see hasSoughtEnough
	hasNewWait bool   // the handler has waited for a signal that has no record

	drops   bool // the journal is that of one goroutine, and was exact until this adoption: see dropSkipped
	settled int  // replay.ordered[:settled] are claimed, dropped or passed over

	furthest  journal.Position   // where the latest of the claimed calls began
	drawn     []string           // the keys of the values that were claimed since the last other call
	lastSleep *journal.SleepCall // the claimed sleep that may prove to be paired wrongly; see checkSleepPair

	trail         journal.Trail            // of the handler's goroutine so far: see noteCall
	others        map[string]journal.Trail // of the other goroutines
	places        journal.Places           // of their values and sleeps
	inPlan        map[string]bool          // the goroutines in Run.Do, which may or may not call input functions
	isTrailStored bool                     // the journal has a trail with all kept calls
}

// noteClaim notes that the handler has made a recorded call again.
func (p *replay) noteClaim(c *journal.Call) {
	p.keep(c)

	a := &p.adoption
	switch {
	case p.ds.past.IsOfChangedHandler(c):
	case c.Kind != journal.ValueCall:
		a.furthest, a.drawn = max(a.furthest, c.Begin), a.drawn[:0]
	case !slices.Contains(a.drawn, c.Key):
		a.drawn = append(a.drawn, c.Key)
	}
	if c.Kind == journal.ValueCall {
		return
	}

	if last := a.lastSleep; last != nil && (c.Begin <= last.ChangedAt || last.FormerKey == "" || last.FormerKey == c.Key) {
		a.lastSleep = nil
	}
	if a.lastSleep == nil {
		a.lastSleep = c.Sleep
	}
}

// keep journals that an adopted handler makes a recorded value, sleep or wait, so that a later release cannot drop it unnoticed.
func (p *replay) keep(c *journal.Call) {
	ds := p.ds
	if p.lenient && p.isAdopted() && ds.past.WasExact() && ds.stopErr == nil && !c.IsWork() && !c.IsOpenWait() {
		ds.unit.Add(ds.past.Keep(c))
		p.adoption.isTrailStored = false
	}
}

// The calls in a trail whose content the replay checks in other ways, and which may change places in a loop over a map.
const (
	trailWork   = "work"
	trailSignal = "signal"
	trailRace   = "race"
)

// noteCall adds a call to the trail of its goroutine, and stops the handler if the handler's own trail differs from that of
// an adoption. It reports whether the call was added.
func (p *replay) noteCall(call string) bool {
	a := &p.adoption
	if a.handler == "" {
		return false
	}

	switch goroutine := goroutineID(); {
	case a.inPlan[goroutine]:
		return false
	case goroutine == a.handler:
		if a.trail.Add(call); a.trail.Calls == p.ds.past.Trail.Calls && a.trail != p.ds.past.Trail {
			p.stopForMovedCall()
		}
	default:
		trail := a.others[goroutine]
		trail.Add(call)
		a.others[goroutine] = trail
		a.places.Add(trail, call != trailWork && call != trailSignal && call != trailRace)
	}
	return true
}

// checkPlaceInGoroutine stops the handler if a goroutine gets a kept value or sleep where no goroutine of the adopted
// handler had one.
func (p *replay) checkPlaceInGoroutine(c *journal.Call) {
	a := &p.adoption
	if a.handler == "" || !c.Kept || !c.IsLoose() || c.Kind == journal.SignalCall {
		return
	}
	if goroutine := goroutineID(); goroutine != a.handler && !a.inPlan[goroutine] && p.ds.past.Places.Lacks(a.others[goroutine]) {
		p.stopForMovedCall()
	}
}

// stopForMovedCall has the handler called again or, if that cannot help, parks the run.
func (p *replay) stopForMovedCall() {
	switch ds := p.ds; {
	case p.lenient, ds.stopErr != nil, ds.onlyEnds():
	case p.isAdopted() && ds.past.WasParkedForChange():
		p.loosen()
	case !p.surveyAgain(nil):
		text := fmt.Sprintf("the handler has another shape than the journal of run %s says: a call has moved since the run was adopted: %s", ds.run.id, remedies)
		_ = ds.parkForOtherVersion(journal.WithDoubt(text, "the handler may get a time, random numbers, a sleep or a signal from another place"))
	}
}

// enterPlan notes a call of Run.Do, and returns the function for its end, which locks the run.
func (p *replay) enterPlan() (leave func()) {
	if !p.noteCall(trailWork) {
		return func() {}
	}

	goroutine := goroutineID()
	p.adoption.inPlan[goroutine] = true
	return func() {
		p.ds.run.mu.Lock()
		defer p.ds.run.mu.Unlock()
		delete(p.adoption.inPlan, goroutine)
	}
}

// journalTrail adds the trail of an adopted handler to the next entry, once the journal is exact again.
func (p *replay) journalTrail() {
	if a := &p.adoption; p.lenient && p.isAdopted() && p.ds.markedExact && !a.isTrailStored {
		p.ds.unit.Add(a.trail.Record(a.places))
		a.isTrailStored = true
	}
}

// isAdoptedFor reports whether an operator has adopted the run after it was parked for a reason with some words. An
// adoption that was meant for another change must not decide that too.
func (ds *durableState) isAdoptedFor(words string) bool {
	return ds.replay.isAdopted() && ds.past.WasParkedFor(words)
}

// cannotTell is part of the reason why checkPlace parks a run.
const cannotTell = "an adoption cannot tell whether this call is new: "

// checkPlace parks an adopted run if a value or a sleep may get the record of another call, or leave that call without
// one. It may unlock the run.
func (p *replay) checkPlace(b *blockedCall) {
	ds := p.ds
	if !ds.past.WasExact() || ds.onlyEnds() || !ds.Adopt && !ds.past.WasParkedFor(cannotTell) || ds.isAdoptedFor(cannotTell+b.String()) {
		return
	}

	// Another goroutine may be about to make the call that is missing. If that call has changed, it waits seekRounds itself.
	skipped := p.skippedBy(b)
	for quiet := 0; skipped != nil && quiet < 2*seekRounds && ds.stopErr == nil; skipped = p.skippedBy(b) {
		ds.busy++
		ds.updateSuspendTimer()
		if quiet++; ds.awaitProgress() {
			quiet = 0
		}
		ds.busy--
		ds.updateSuspendTimer()
	}
	if skipped == nil {
		return
	}

	text := fmt.Sprintf("the handler has another shape than the journal of run %s says, and %s%s, before %s. If the release has added such a call, "+
		"put it inside `if r.Version() >= N`, with N as the event's new Version; if it has only removed calls, adopt the run again", ds.run.id, cannotTell, b, skipped)
	_ = ds.parkForOtherVersion(journal.WithDoubt(text, "a later call of the handler may get the wrong time, random numbers or sleep"))
}

// skippedBy returns the recorded step, raise, sleep or wait that the handler has to reach next, if b does not fit
// before it: the record of b comes later, or the values before it are used up. Otherwise skippedBy returns nil.
func (p *replay) skippedBy(b *blockedCall) *journal.Call {
	calls, record := p.ds.past.Calls, p.firstUnclaimed(b)
	after := sort.Search(len(calls), func(i int) bool { return calls[i].Begin > p.adoption.furthest })
	at := slices.IndexFunc(calls[after:], func(c *journal.Call) bool { return !c.Claimed && c.IsRequired() && c.Kind != journal.ValueCall })
	if at < 0 || record != nil && p.ds.past.IsOfChangedHandler(record) {
		return nil
	}

	next := calls[after+at]
	if record == nil && slices.Contains(p.adoption.drawn, b.keys[0]) || record != nil && !record.IsLoose() && next.End != 0 && next.End < record.Begin {
		return next
	}
	return nil
}

// checkSleepPair parks the run if b is the sleep that a recorded one was, before another length was taken for it.
func (p *replay) checkSleepPair(b *blockedCall) {
	ds, last := p.ds, p.adoption.lastSleep
	if b.kind != journal.SleptCall || last == nil || last.FormerKey != b.keys[0] || ds.onlyEnds() {
		return
	}

	if p.adoption.lastSleep = nil; !ds.isAdoptedFor(wrongPair + b.String()) {
		_ = ds.parkForWrongPair(b.String(), "if the run may make that sleep once more, adopt it again")
	}
}

// isAdopted reports whether an operator has decided that the run continues with a handler that differs.
func (p *replay) isAdopted() bool { return p.ds.Adopt && !p.ds.keepsSentSteps }

// resumeAdoption keeps an operator's decision in force until the handler has reached all recorded plans. The ledger
// forgets the decision when the run waits, which a new call may make it do before that. It locks the run.
func (p *replay) resumeAdoption() {
	ds := p.ds
	if ds.past.IsBeingAdopted() {
		ds.Adopt = true
	} else if p.lenient && p.isAdopted() && ds.past.WasExact() {
		ds.run.mu.Lock()
		ds.unit.Add(ds.past.Loosen(true))
		ds.flushSoon()
		ds.run.mu.Unlock()
	}

	if a := &p.adoption; ds.Adopt || ds.past.Trail.Calls > 0 || ds.past.Places.Longest > 0 {
		a.handler, a.others, a.inPlan = goroutineID(), map[string]journal.Trail{}, map[string]bool{}
	}
}

// beginAdoption is called when an exact replay becomes lenient.
func (p *replay) beginAdoption() {
	if !p.isAdopted() {
		return
	}

	for _, c := range p.ds.past.Calls {
		if c.Claimed {
			p.keep(c)
		}
	}

	p.adoption.drops = p.concurrent == 0 && p.running
	p.adoption.hasWaited = p.adoption.drops
	for b := range p.blocked {
		if p.adoption.drops && b.record != nil && !b.record.IsOpenWait() {
			p.dropSkipped(b.record)
		}
	}
}

// dropSkipped drops the recorded values and sleeps that the handler has skipped on its way to a call. Otherwise a later
// Run.Now would get an old time, and a later sleep would be over already.
func (p *replay) dropSkipped(reached *journal.Call) {
	for a := &p.adoption; a.settled < len(p.ordered) && p.ordered[a.settled].Begin < reached.Begin; a.settled++ {
		switch c := p.ordered[a.settled]; {
		case c.Claimed:
		case c.Kind == journal.PlanCall && c.Plan.IsAwaited(): // a loop over a map may still come to its turn
			return
		case c.Kind == journal.ValueCall, c.Kind == journal.SleptCall:
			p.ds.unit.Add(p.ds.past.Drop(c))
			p.ds.flushSoon()
		}
	}
}

// claimChangedSleep claims the record for a sleep that has no equal one. That is the journal's next call if it is a
// sleep. Otherwise the sleep is new, and claimChangedSleep returns nil.
func (p *replay) claimChangedSleep() *journal.SleepCall {
	rest := p.ordered[p.adoption.settled:]
	at := slices.IndexFunc(rest, func(c *journal.Call) bool { return !c.Claimed && c.Kind != journal.ValueCall && c.IsRequired() })
	if at < 0 || rest[at].Kind != journal.SleptCall || rest[at].End != 0 && p.adoption.hasNewWait {
		return nil
	}

	p.claim(rest[at])
	return rest[at].Sleep
}

// adoptSteps journals that the steps of m stand for the sent steps of x.
func (ds *durableState) adoptSteps(x *journal.PlanHistory, m *journal.CurrentPlan, match *journal.StepMatch) {
	if record := x.AdoptSteps(m.Plan, match); record != nil {
		ds.unit.Add(record)
		ds.flushSoon()
	}
}

// planPair is a recorded plan that an adoption has taken for a different plan of the handler.
type planPair struct {
	recorded journal.PlanHistory // as it was before
	current  *journal.Plan
	intact   bool // the journal still has all of the recorded plan, and nothing of the current one
}

// passOver reports whether an adoption takes m for a new plan rather than for x, and journals that.
func (ds *durableState) passOver(x *journal.PlanHistory, m *journal.CurrentPlan) bool {
	shared := slices.ContainsFunc(m.Plan.Steps, func(cur journal.Step) bool {
		return slices.ContainsFunc(x.Shape.Steps, func(rec journal.Step) bool { return rec.Kind == cur.Kind })
	})

	// A plan that is under way must not be left without an owner. One that a retry repeats has not begun again.
	rests := isDone(x) || len(x.Records) == 0 && ds.hasRetryKey(x)
	if !ds.Adopt || ds.keepsSentSteps || ds.run.cancelled || shared || !rests {
		return false
	}

	ds.unit.Add(x.SetPassedOver(true))
	return true
}

// resumePassedOverPlans adds the finished plans that were passed over, or that a loop has not reached, to a run that ends. So its record shows them, and
// a rollback undoes them in their turn. One that a retry has left to repeat stays out, because its steps would be sent.
func (r *Run) resumePassedOverPlans() {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, x := range r.durable.past.Plans {
		if (isLeftOut(x) && allStepsOK(x) || x.Optional && !x.Claimed) && r.durable.stopErr == nil {
			_, _ = r.resumeFromJournal(x) // the error is stopErr
		}
	}
}

// isLeftOut reports whether a recorded plan was passed over, and is not among the run's plans.
func isLeftOut(x *journal.PlanHistory) bool { return x.PassedOver && !x.Claimed }

// isDone reports whether all steps of a recorded plan are OK, and nothing has cancelled or undone it.
func isDone(x *journal.PlanHistory) bool {
	return allStepsOK(x) && !slices.ContainsFunc(x.Records, func(r journal.TimedRecord) bool {
		return r.Undo || r.Kind == journal.Cancelled || r.Kind == journal.Unwound
	})
}

// allStepsOK reports whether each step of a recorded plan has succeeded, even if it was undone since.
func allStepsOK(x *journal.PlanHistory) bool {
	return !slices.ContainsFunc(x.Facts(), func(f journal.StepFacts) bool { return !f.OK })
}

// hasRetryKey reports whether a retry has decided on the key of one of a plan's steps.
func (ds *durableState) hasRetryKey(x *journal.PlanHistory) bool {
	return slices.ContainsFunc(x.Shape.Steps, func(s journal.Step) bool { return ds.past.HasRetryKey(x.Shape.Name, s.Name) })
}

// notePair remembers that m is taken for x, if m thereby gets the result or the key of a step with another input, or
// drops a step that was sent. Otherwise no step is repeated if the pair is wrong. notePair may unlock the run.
func (ds *durableState) notePair(x *journal.PlanHistory, m *journal.CurrentPlan) {
	f := ds.match(x, m, true)
	doubtful := len(f.SentChanged) > 0 || f.UnsentChanged && ds.hasRetryKey(x)
	for i, step := range x.Facts() {
		doubtful = doubtful || step.Sent && !slices.Contains(f.JournalStep, i)
	}
	if !doubtful {
		return
	}

	current := *m.Plan
	current.Steps = slices.Clone(current.Steps)
	for i := range current.Steps {
		current.Steps[i].Input = bytes.Clone(current.Steps[i].Input)
	}
	ds.planPairs = append(ds.planPairs, &planPair{recorded: *x, current: &current, intact: f.Complete && isDone(x)})
}

// checkPlanPairs parks the run if m, which has no record left, equals a recorded plan that was taken for another one.
// It may unlock the run.
func (ds *durableState) checkPlanPairs(m *journal.CurrentPlan) error {
	for _, pair := range ds.planPairs {
		if len(pair.recorded.Shape.Steps) != len(m.Plan.Steps) {
			continue
		}
		if f := ds.match(&pair.recorded, m, false); !f.Same() || f.UnsentChanged {
			continue
		}

		what := fmt.Sprintf("plan %q", pair.recorded.Shape.Name)
		if ds.stopErr == nil && !ds.run.cancelled {
			ds.unit.Add(pair.recorded.RevokeAdoptedSteps())
		}
		if !pair.intact {
			return ds.parkForWrongPair(what, "adopting the run again may repeat steps of that plan, so consider terminating it")
		}

		pair.current.Name = ds.nextPlanName()
		if ds.stopErr == nil && !ds.run.cancelled {
			ds.unit.Add(&journal.Record{Kind: journal.Planned, Plan: ds.planCount, Shape: pair.current})
			ds.planCount++

			inserted := PlanFromJournal(&journal.PlanHistory{Shape: pair.current})
			inserted.SetKeys(ds.run.KeyPrefix())
			ds.markKeys(inserted)
		}
		return ds.parkForWrongPair(what, adoptAgain)
	}
	return ds.stopErr
}

// checkRaisePairs is checkPlanPairs for a raise. These pairs are in the journal, so a later owner finds them too.
func (ds *durableState) checkRaisePairs(x *Raise) error {
	for _, call := range ds.past.AdoptedRaises(x.Event) {
		original := call.Original
		if !call.Claimed || original == nil || !ds.isSameRaise(x, original) {
			continue
		}

		inserted := &journal.RaiseCall{Token: string(x.NewToken()), Options: call.Options, Input: call.Input}
		if ds.stopErr == nil && !ds.run.cancelled {
			ds.unit.Add(original.Record(x.Event))
			ds.unit.Add(inserted.Record(x.Event))
		}
		return ds.parkForWrongPair("a raise of "+x.Event, adoptAgain)
	}
	return ds.stopErr
}

// Parts of the reason why parkForWrongPair parks a run.
const (
	wrongPair  = "has taken a new call for a change of "
	adoptAgain = "check what the handler has done with that, and adopt the run again, which makes the new call"
)

// parkForWrongPair parks the run, unless it is cancelled. Another version of the handler would not help.
func (ds *durableState) parkForWrongPair(what, remedy string) error {
	if ds.run.cancelled && ds.stopErr == nil {
		return fmt.Errorf("%w: a new call was taken for a change of %s", fault.ErrCancelled, what)
	}
	text := fmt.Sprintf("run %s %s%s, but its handler makes both, and the new call may have got the other's result: %s", ds.run.id, wrongPair, what, remedy)
	return ds.releaseLease(&journal.Release{Reason: journal.Parked, Text: journal.WithDoubt(text, "its handler has acted on the result of "+what+" as that of another call")})
}
