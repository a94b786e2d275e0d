package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A handler can change things with its context and without its run, and would do so again in each replay. If the change
// has an ID, the journal keeps its result. The ID alone would not do, because the ledger may forget it before the run's
// last replay. It only covers the moment between the change and its record. Any other change is refused.

// RefuseRepeat implements runner.Holder. It parks the run: with an error alone, a handler could skip the change and
// succeed, or fail and roll back. It locks the run.
func (ds *durableState) RefuseRepeat(reason string) error {
	r := ds.run
	r.mu.Lock()
	if ds.released && ds.awaitStored() == nil || errors.Is(ds.stopErr, errEnded) { // the run has ended, so no replay follows
		r.mu.Unlock()
		return nil
	}

	refusal := fmt.Errorf("%w: %s", fault.ErrInvalid, reason)
	switch {
	case ds.stopErr != nil:
		r.mu.Unlock()
		return ds.cancelIfStopped()
	case r.cancelled: // it must be able to end with the programs that there are
		ds.refusal = cmp.Or(ds.refusal, refusal)
	case ds.resumed && !ds.past.RefusesRepeats(): // by these words, a node of the release that has begun the run resumes it
		_ = ds.parkForOtherVersion(fmt.Sprintf("the handler has another shape than the journal of run %s allows: %s", r.id, reason))
	default:
		_ = ds.parkForOtherVersion(journal.ChangeRefused + reason)
	}
	r.mu.Unlock()

	r.host.Log.Error("a change in a durable handler is refused", "event", r.event, "run", r.id, "why", reason)
	return cmp.Or(ds.cancelIfStopped(), refusal)
}

// reportRefusal makes the end of a cancelled run name the change that its handler was refused. It locks the run.
func (r *Run) reportRefusal(e *runEnd) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if refusal := r.durable.refusal; refusal != nil && !errors.Is(e.err, refusal) {
		e.out, e.err = nil, fmt.Errorf("%w; %w", cmp.Or(e.err, fault.ErrCancelled), refusal)
		e.outcome = fault.Report(e.err).Outcome
	}
}

// ChangeOnce implements runner.Holder. It locks the run.
func (ds *durableState) ChangeOnce(ctx context.Context, kind, identity, what, work string, change func(context.Context) ([]byte, error)) ([]byte, error) {
	c := journal.Change{Kind: kind, Identity: identity, What: fault.Clip(what), Work: work}
	recorded, ok, err := ds.claimChange(c)
	switch {
	case errors.Is(err, errEnded):
		return change(ctx)
	case err != nil:
		return nil, ds.cancelIfStopped()
	case ok && len(recorded) > 0 && recorded[0] == journal.ChangeSucceeded:
		return recorded[1:], nil
	case ok && len(recorded) > 0:
		e, _ := wire.ParseError(recorded[1:]) // nil reads as "unknown"
		return nil, fault.FromWire(e)
	}

	if err := ds.BeforeEffect(); err != nil {
		return nil, err
	}
	result, err := ds.callChange(ctx, change)
	recorded = append([]byte{journal.ChangeSucceeded}, result...)
	if err != nil {
		recorded = wire.AppendError([]byte{journal.ChangeFailed}, fault.Report(err).Error)
	}

	ds.run.mu.Lock()
	if ds.stopErr == nil {
		ds.unit.Add(c.Record(recorded))
		ds.flushSoon()
	}
	ds.run.mu.Unlock()
	if stopped := ds.cancelIfStopped(); stopped != nil && !errors.Is(stopped, errEnded) {
		return nil, stopped
	}
	return result, err
}

// changeKey is the context key of the durableState for whose handler a change is being made.
type changeKey struct{}

// callChange calls change so that refuseWithinChange recognizes its context and its goroutine. It locks the run.
func (ds *durableState) callChange(ctx context.Context, change func(context.Context) ([]byte, error)) ([]byte, error) {
	goroutine := goroutineID()
	ds.run.mu.Lock()
	ds.changers = append(ds.changers, goroutine)
	ds.run.mu.Unlock()

	defer func() {
		ds.run.mu.Lock()
		defer ds.run.mu.Unlock()
		i := slices.Index(ds.changers, goroutine)
		ds.changers = slices.Delete(ds.changers, i, i+1)
	}()
	return change(context.WithValue(ctx, changeKey{}, ds))
}

// refuseWithinChange refuses a call of the run from within a change, because a replay skips the change and would miss
// the call. Only Once.Do runs a program's code as a change. refuseWithinChange locks the run.
func (ds *durableState) refuseWithinChange(ctx context.Context) error {
	ds.run.mu.Lock()
	isChanging := len(ds.changers) > 0
	isChanger := isChanging && slices.Contains(ds.changers, goroutineID())
	ds.run.mu.Unlock()

	if !isChanging || !isChanger && ctx.Value(changeKey{}) != ds {
		return nil
	}
	return ds.RefuseRepeat("the function of Once.Do calls its Run, but no replay calls that function again: " +
		"write `out, err := action.Call(ctx, r.Node(), distgear.Any(), in)` for a step, and move any other call of the Run out of the function")
}

// claimChange returns the recorded result of a change, and reports whether there is one. It locks the run.
func (ds *durableState) claimChange(c journal.Change) (recorded []byte, ok bool, err error) {
	ds.run.mu.Lock()
	defer ds.run.mu.Unlock()
	if recorded, ok = ds.past.ClaimChange(c); ok {
		return recorded, true, ds.stopErr
	}
	if ds.past.MayLackRecord(c) {
		if !ds.replay.running {
			ds.checkSentinels()
		}
		return nil, false, ds.stopErr
	}

	// It may take the place of a recorded call, so the handler has to show first that it fits the journal.
	ds.replay.awaitOver(&blockedCall{kind: journal.RaisedCall, keys: []string{c.What}, input: []byte(c.Identity)})
	return nil, false, ds.stopErr
}

// mayPassToEarlierRelease reports whether a node of release 0.5.0 handles the run's event. Such a node announces no traits.
func (ds *durableState) mayPassToEarlierRelease() bool {
	host, event := ds.run.host, ds.run.event
	if host.Rivals == nil {
		return false
	}

	rivals, _ := host.Rivals(event)
	return slices.ContainsFunc(rivals, func(m *members.Member) bool {
		return transport.ID(m.Life) != host.Here.Life && !slices.ContainsFunc(m.Kinds, members.IsTraits) && m.Handles(event)
	})
}

// skipsWork begins the doubt about an adoption, before the changes that it may repeat.
const skipsWork = "the handler has skipped what it did before, and may repeat it in another way: "

// doubtAboutChanges names the recorded changes that a handler which differs has skipped, or returns "". The handler need
// not make them, but it may now do the same by a call of its run.
func (ds *durableState) doubtAboutChanges() string {
	before := journal.Position(math.MaxInt)
	if c := ds.replay.firstMissing(); c != nil {
		before = c.Begin
	}
	skipped := ds.past.SkippedChanges(before)
	if len(skipped) == 0 {
		return ""
	}
	if more := len(skipped) - maxNamedSteps; more > 0 {
		skipped = append(skipped[:maxNamedSteps], fmt.Sprintf("%d more", more))
	}
	return skipsWork + strings.Join(skipped, ", ")
}

// checkSkippedWork parks the run if a new plan or raise seems to take the place of a change that has started the same
// work. names has the present and former names of what the call starts. checkSkippedWork may unlock the run.
func (ds *durableState) checkSkippedWork(names []string) {
	if ds.onlyEnds() || ds.isAdoptedFor(skipsWork) {
		return
	}

	// Another goroutine may be about to make the change again.
	skipped := ds.past.SkippedWork(names)
	for quiet := 0; skipped != "" && quiet < seekRounds && ds.stopErr == nil; skipped = ds.past.SkippedWork(names) {
		ds.busy++
		ds.updateSuspendTimer()
		if quiet++; ds.awaitProgress() {
			quiet = 0
		}
		ds.busy--
		ds.updateSuspendTimer()
	}
	if skipped == "" || ds.stopErr != nil {
		return
	}

	text := fmt.Sprintf("the handler has another shape than the journal of run %s says: it has skipped a change, and starts the same event or action "+
		"by a call of its run: keep that change under `if r.Version() < N`, with N as the event's new Version; if the call is other work, adopt the run", ds.run.id)
	_ = ds.parkForOtherVersion(journal.WithDoubt(text, skipsWork+skipped))
}
