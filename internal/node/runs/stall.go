package runs

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A replay stalls when the handler does not make the call that the journal has next. Go does not show whether another
// goroutine is about to make it, so the replay waits. A goroutine that is delayed for longer than that is taken for a change
// of the handler. The replay then tries what the manual allows, in this order:
//
//  1. The handler makes the recorded calls in another order, as over a map: see order.go.
//  2. A step that was not sent has another input or target.
//  3. The handler asks for a new key of a map before the recorded ones: see journal.Survey.
//  4. An operator has adopted the run, or the run is being undone.
//
// Otherwise the run is parked.

// How long a replay stays without progress before it does each of these.
const (
	reorderSequentialAfter = 50 * time.Millisecond  // reorder the calls of a journal in which none overlap
	reorderAfter           = 500 * time.Millisecond // reorder others, or accept a change
	parkAfter              = 2 * time.Second

	// The time is counted in ticks, so that a process that was paused does not take that for a stall.
	stallTick  = 50 * time.Millisecond
	surveyTick = time.Millisecond
)

// stallState is the part of a replay that handles stalls.
type stallState struct {
	timer *time.Timer   // runs while calls are blocked
	quiet time.Duration // ticks since the last progress
	calls int           // how many calls have blocked

	hasStalled bool // the replay has gone on after a stall, so it expects further ones
}

// isImpatient reports whether the replay handles a stall after the shortest time.
func (p *replay) isImpatient() bool { return p.stall.hasStalled || p.ds.Survey.IsRunning() }

// watchForStall starts the timer of the next tick, unless it runs.
func (p *replay) watchForStall() {
	if p.stall.timer != nil {
		return
	}

	tick := stallTick
	if p.isImpatient() && p.stall.quiet < stallTick {
		tick = surveyTick
	}
	p.stall.quiet += tick // progress resets it
	p.stall.timer = time.AfterFunc(tick, p.handleTick)
}

func (p *replay) handleTick() {
	ds := p.ds
	ds.run.mu.Lock()
	p.stall.timer = nil

	p.advance() // a record may fit by now, because a context has ended
	if p.returning || p.isComparing() || p.pauseTimer != nil || ds.blocked > 0 {
		p.stall.quiet = 0
	}
	if p.running && p.stall.quiet > 0 && len(p.blocked) > 0 {
		p.handleStall()
	}
	if p.running && len(p.blocked) > 0 {
		p.watchForStall()
	}

	ds.run.mu.Unlock()
	_ = ds.cancelIfStopped()
}

// isComparing reports whether a goroutine is at work on a comparison. Its input function may be blocked in Now or Rand.
func (p *replay) isComparing() bool {
	working := p.comparing
	for b := range p.blocked {
		if working == 0 {
			break
		}
		if b.kind == journal.ValueCall && len(b.keys) > 0 {
			working--
		}
	}
	return working > 0
}

// handleStall does the first thing that the time without progress allows.
func (p *replay) handleStall() {
	ds, quiet := p.ds, p.stall.quiet
	blocked := slices.SortedFunc(maps.Keys(p.blocked), func(a, b *blockedCall) int { return a.number - b.number })

	long := p.isImpatient() || quiet >= reorderAfter

	// A wait for a signal may be that of a second goroutine, which leaves no trace in the journal until one arrives.
	sequential := p.concurrent == 0 && len(blocked) == 1 && blocked[0].kind != journal.SignalCall
	short := long || sequential && quiet >= reorderSequentialAfter
	if !short {
		return
	}
	if p.concurrent > 0 {
		p.noteKeys(blocked)
	}
	if p.reorder(blocked) {
		p.stall.hasStalled = true
		return
	}
	if !long || p.reviewPlans(blocked) {
		return
	}

	missing := p.missingCalls()
	isUndone := ds.Unwind || ds.rollbackBegun
	switch {
	case ds.Survey.HasSeenAll(missing) && !p.dependsOnOrder(missing):
		p.endWithout(missing)
	case isUndone && p.seemsToLoop(blocked): // the journal has all that the undos need
		ds.rollbackBegun = true
		p.endWithout(missing)
	case isUndone || ds.run.cancelled: // the run only ends, and must do so whatever its handler is
		p.loosen()
	case p.isAdopted() && ds.past.WasParkedForChange() && (p.concurrent == 0 || quiet >= parkAfter):
		p.loosen() // the owner that has parked the run has made the survey
	case quiet < parkAfter && !ds.Survey.IsRunning():
	case p.seemsToLoop(blocked) && p.surveyAgain(blocked):
	case p.isAdopted():
		p.loosen()
	default:
		p.park(blocked, missing)
	}
}

// dependsOnOrder reports whether the missing calls could get wrong records, or none, once the replay is over.
func (p *replay) dependsOnOrder(missing []*journal.Call) bool {
	past, survey := p.ds.past, p.ds.Survey
	isInRace := func(c *journal.Call) bool { return c.Rival != "" } // only the replay keeps a wait with its race

	// A shared step may have the same action as the call that shows the key, but it begins no turn.
	isShared := func(c *journal.Call) bool {
		return c.IsWork() && past.IsSharedByTurns(c) && !(survey.ShowsKey(c) && survey.BeginsTurn(c))
	}
	if p.order.isOutOfTurn || slices.ContainsFunc(missing, isInRace) || journal.HaveEqualWork(missing) {
		return true
	}
	if p.concurrent > 0 && past.MayHaveSwapped(missing) || p.concurrent == 0 && slices.ContainsFunc(missing, isShared) {
		return true
	}

	// A call that has the same predecessor in each pass may belong to that one's turn, and then never gets a proof.
	isUnproven := func(c *journal.Call) bool { return c.IsWork() && survey.ShowsKey(c) && !survey.BeginsTurn(c) }
	return slices.ContainsFunc(p.order.skippedTo, isUnproven) || survey.IsInFirstHalf() && slices.ContainsFunc(missing, isUnproven)
}

// endWithout ends the replay although some calls are missing. The handler may still make them. It may also return
// before, as a loop does at its first failure.
func (p *replay) endWithout(missing []*journal.Call) {
	for _, c := range missing {
		if c.Kind == journal.PlanCall {
			c.Plan.Optional = true
		}
	}
	p.end()
}

// holdsRecordsBack reports whether new records wait for the end of the replay. A pass that has stored one cannot be followed
// by another, so they wait unless a command depends on them.
func (p *replay) holdsRecordsBack() bool {
	return p.running && p.ds.maySurvey() && len(p.ds.pending) == 0
}

// reviewPlans asks a plan without a record to look for an allowed change, and reports whether there was one to ask.
func (p *replay) reviewPlans(blocked []*blockedCall) (asked bool) {
	if !slices.ContainsFunc(p.ds.past.Plans, isChangeable) {
		return false
	}

	for _, b := range blocked {
		if b.plan != nil && !b.reviewed {
			b.reviewed, asked = true, true
			p.comparing++ // until the plan has compared
			p.wake(b, review)
		}
	}
	return asked
}

// missingCalls returns the required calls that the handler has not made.
func (p *replay) missingCalls() []*journal.Call {
	return slices.DeleteFunc(slices.Clone(p.ds.past.Calls), func(c *journal.Call) bool { return c.Claimed || !c.IsRequired() })
}

// seemsToLoop reports whether the handler may be ranging over a map. A turn of such a loop shows its key in a plan, a
// raise or the name of a signal.
func (p *replay) seemsToLoop(blocked []*blockedCall) bool {
	if p.order.reordered || p.order.displaced != nil || p.ds.Survey.IsRunning() {
		return true
	}

	next := p.nextRecord()
	return slices.ContainsFunc(blocked, func(b *blockedCall) bool {
		return b.kind == journal.PlanCall || b.kind == journal.RaisedCall || next != nil && b.kind == journal.SignalCall && next.Kind == b.kind
	})
}

// maySurvey reports whether the present pass of the handler can be followed by another, without a trace of this one.
func (ds *durableState) maySurvey() bool {
	return ds.Survey.MayRepeat() && !ds.hasAppended && !ds.hasOwnEffects
}

// surveyAgain stops this pass of the handler, so that the owner calls it again. It reports false if that cannot help.
func (p *replay) surveyAgain(blocked []*blockedCall) bool {
	ds := p.ds
	if !ds.maySurvey() {
		return false
	}

	// Goroutines arrive in any order. Unsorted, each order would count as a new key of a map and prolong the survey.
	var asks []string
	for _, b := range blocked {
		asks = append(asks, b.identity())
	}
	slices.Sort(asks)

	ds.Survey.Repeat(ds.past.Calls, strings.Join(asks, "\x00"))
	ds.stopLocked(fmt.Errorf("%w: the handler is called again, to see whether it makes the recorded calls in another order", fault.ErrSuspended))
	return true
}

// loosen ends the replay although the handler differs.
func (p *replay) loosen() {
	if p.lenient {
		return
	}

	p.lenient = true
	p.ds.unit.Add(p.ds.past.Loosen(p.isAdopted()))
	p.beginAdoption()
	p.ds.flushSoon()
	p.end()
}

// remedies ends the reason why a run is parked.
const remedies = "run the version that made it, or adopt the run " +
	"(if this is that version, its handler asks for something else at each call: take times and random numbers from Run.Now and Run.Rand)"

// park parks the run, with the difference between the blocked calls and the missing ones.
func (p *replay) park(blocked []*blockedCall, missing []*journal.Call) {
	ds, want := p.ds, cmp.Or(p.nextRecord(), missing[0])

	// A goroutine that only listens for a signal is the least likely cause.
	asks := blocked[0]
	for _, b := range slices.Backward(blocked) {
		if b.kind != journal.SignalCall && (b.record == nil || asks.kind == journal.SignalCall) {
			asks = b
		}
	}

	switch {
	case asks.plan != nil && want.Kind == journal.PlanCall && isUnclaimedUnnamed(want.Plan) && asks.what == "":
		asks.record = want // only the plan's own goroutine may compute the difference
		p.comparing++
		p.wake(asks, differs)
	case asks.what == handlerEnd:
		p.wake(asks, differs)
	case asks.kind == journal.RaisedCall && want.Kind == journal.RaisedCall && asks.what == want.Key:
		_ = ds.parkForRaise(want.Key)
	default:
		text := fmt.Sprintf("the handler has another shape than the journal of run %s says: it asks for %s, and has not come to %s: %s", ds.run.id, asks, want, remedies)
		_ = ds.parkForOtherVersion(journal.WithDoubt(text, doubtAboutMissing(missing)))
	}
}

// doubtAboutMissing says what an adoption may repeat or pass over if the handler has left out some calls.
func doubtAboutMissing(missing []*journal.Call) string {
	for _, c := range missing {
		if c.Kind == journal.RaisedCall {
			return fmt.Sprintf("it has raised %s, and the handler may repeat that in another way", c.Key)
		}
		if c.Kind != journal.PlanCall {
			continue
		}
		if i := slices.IndexFunc(c.Plan.Facts(), func(f journal.StepFacts) bool { return f.Sent }); i >= 0 {
			return fmt.Sprintf("its step %s/%s was sent, and the handler may repeat it under another name", c.Plan.Shape.Name, c.Plan.Shape.Steps[i].Name)
		}
	}
	return "the handler would continue without " + missing[0].String()
}

// handlerEnd is blockedCall.what for a handler that has returned.
const handlerEnd = "its end"

// String describes the call for an operator.
func (b *blockedCall) String() string {
	switch {
	case b.record != nil:
		return b.record.String()
	case b.plan != nil:
		return journal.DescribePlan(b.plan)
	case len(b.keys) > 0:
		return journal.DescribeKey(b.keys[0])
	case b.kind == journal.RaisedCall:
		return "a raise of " + b.what
	}
	return b.what
}

// identity returns a text that is the same whenever a pass of the handler is blocked in this call.
func (b *blockedCall) identity() string {
	if b.plan == nil {
		return b.String() + string(b.input)
	}

	var text strings.Builder
	for i := range b.plan.Steps {
		text.WriteString(b.plan.Steps[i].Kind)
		text.Write(b.plan.Steps[i].Input)
	}
	return text.String()
}
