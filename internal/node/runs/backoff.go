package runs

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// maxTries is where the count of a step's attempts stops. A Backoff.Total allows any number of them.
const maxTries = 1 << 30

// countTry counts an attempt of step i that is sent now.
func (d *drive) countTry(i int) {
	t := &d.steps[i]
	t.tries = min(t.tries+1, maxTries)
	if t.firstSent == 0 && d.plan.Steps[i].Backoff.Total != 0 {
		t.firstSent = d.clusterNow().UnixNano()
	}
}

// elapsed returns the time since the first attempt of a step that has a Backoff.Total, and 0 for other steps.
func (d *drive) elapsed(t *stepState) time.Duration {
	if t.firstSent == 0 {
		return 0
	}
	return d.clusterNow().Sub(time.Unix(0, t.firstSent))
}

// flagExpired sets fault.Expired on the report of a failure that Backoff.Total allows no attempt to follow. The
// flag is journaled with the report. A replay could not decide that again: a record has the time at which it was
// appended, which is a little later.
//
// If instead the failure gets no further attempt because its action is not idempotent, the report says that.
func (d *drive) flagExpired(a *attempt, r *wire.Report) {
	s, t := d.plan.Steps[a.step], &d.steps[a.step]
	if a.undo || r.Outcome == wire.OK || r.Outcome == wire.Unknown && !r.Over {
		return
	}
	if s.Backoff.Expired(d.elapsed(t), fault.RetryAfter(r.Error)) {
		*r = fault.WithFlags(*r, fault.Expired)
	}

	hasRetriesLeft := s.Backoff.Allows(int(s.Retries), int(max(t.tries-t.losses, 1)))
	if hasRetriesLeft && !s.Idempotent && fault.NeedsIdempotence(r) && !hasFlag(r, fault.Moved) && !d.machine.Pivoted() {
		*r = fault.WithNotRetried(*r)
	}
}

// shouldRetry reports whether a failed attempt is followed by another, and after what wait (S4).
func (d *drive) shouldRetry(s *Step, t *stepState, r *wire.Report) (wait time.Duration, yes bool) {
	if d.machine.Phase() != plan.Forward || hasFlag(r, fault.Cancelled) {
		return 0, false
	}

	last := plan.LastAttempt{
		Outcome: plan.Outcome(r.Outcome), Movable: s.Target.Name == "", Attempt: int(t.tries - t.losses),
		Permanent: hasFlag(r, fault.Permanent), Expired: hasFlag(r, fault.Expired),
		SameNode: r.Outcome != wire.Unknown, // a node that reported is alive
		After:    fault.RetryAfter(r.Error), Elapsed: d.elapsed(t),
	}
	next, wait := plan.Policy{Retries: int(s.Retries), Idempotent: s.Idempotent, Backoff: s.Backoff}.Next(last, jitterOf(s, t.tries))
	return wait, next == plan.Again
}

// maxAwaitedPause is the longest pause of a step that its plan's rollback waits for. No pause is longer by default.
const maxAwaitedPause = 5 * time.Second

// pause makes the next attempt of a step after wait.
func (d *drive) pause(i int, wait time.Duration) {
	d.retryAfter(i, wait, d.dispatch)
	if wait > maxAwaitedPause {
		d.steps[i].pausesLong, d.hasLongPauses = true, true
	}
}

// giveUpPauses ends the steps that are in a long pause, once the plan starts no further step. The rollback would
// otherwise wait, maybe for days, for an attempt that it has to undo. It reports whether it has looked at the steps.
func (d *drive) giveUpPauses() bool {
	if !d.hasLongPauses || d.replaying() || d.machine.Phase() == plan.Forward { // a replay finds these ends in the journal
		return false
	}

	d.hasLongPauses = false
	for i := range d.steps {
		if t := &d.steps[i]; t.pausesLong {
			err := fmt.Errorf("%w before its next attempt: %s", errPlanStopped, t.message)
			t.stopWaiting()
			d.journalNotSent(i, false, err)
			d.finishStep(i, plan.NeverRan, true, err) // the outcomes of the step's attempts override NeverRan
		}
	}
	return true
}

// jitterOf returns the random number for the pause after an attempt. It is the same for all owners of a run, or a
// run that is woken for its next attempt would draw another pause.
func jitterOf(s *Step, tries int32) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(strconv.Itoa(int(tries)) + s.Key)) // never fails
	return h.Sum64() >> 8                                    // the lowest bits of FNV are weak
}

// leastPause returns the pause that a step's own Backoff asks for after so many failures, or 0 if it has none.
// What cannot give up, an undo or a step after the pivot, is not tried more often than that.
func (s *Step) leastPause(failures int32) time.Duration {
	pauses := s.Backoff
	if pauses.Total = 0; pauses.IsZero() {
		return 0
	}
	return pauses.Ceiling(int(failures))
}

// keptAttempts is how many of the first, and of the last, attempts of a step an owner keeps in its memory at least.
const keptAttempts = 64

// trimAttempts forgets most failed attempts of the steps that have very many. A run whose pauses are too short
// for a suspension would otherwise grow on its owner for as long as Backoff.Total lasts.
func (d *drive) trimAttempts() {
	p := d.durable
	if p.replaying || len(p.attempts) < max(p.trimAt, len(d.steps)+4*keptAttempts) {
		return
	}

	// One attempt stays for each node, which is to be notified of the run's end.
	nodes := map[membership.Place]bool{}
	p.attempts = slices.DeleteFunc(p.attempts, func(a durableAttempt) bool {
		isFirstThere := !nodes[a.at]
		nodes[a.at] = nodes[a.at] || a.madeHere

		inMiddle := a.shown.Number > keptAttempts && a.shown.Number < int(d.steps[a.step].tries)-keptAttempts
		return inMiddle && !isFirstThere && a.madeHere && a.report == reportFinal && !a.undo && !d.plan.Steps[a.step].Event
	})

	for i := range p.attempts {
		p.attempts[i].index = uint32(i)
	}
	p.trimAt = 2 * len(p.attempts)
}
