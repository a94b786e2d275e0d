package runs

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/net/fault"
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
func (ds *durableState) ChangeOnce(kind, identity string, change func() ([]byte, error)) ([]byte, error) {
	recorded, ok, err := ds.claimChange(kind, identity)
	switch {
	case errors.Is(err, errEnded):
		return change()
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
	result, err := change()
	recorded = append([]byte{journal.ChangeSucceeded}, result...)
	if err != nil {
		recorded = wire.AppendError([]byte{journal.ChangeFailed}, fault.Report(err).Error)
	}

	ds.run.mu.Lock()
	if ds.stopErr == nil {
		ds.unit.Add(journal.ChangeRecord(kind, identity, recorded))
		ds.flushSoon()
	}
	ds.run.mu.Unlock()
	if stopped := ds.cancelIfStopped(); stopped != nil && !errors.Is(stopped, errEnded) {
		return nil, stopped
	}
	return result, err
}

// claimChange returns the recorded result of a change, and reports whether there is one. It locks the run.
func (ds *durableState) claimChange(kind, identity string) (recorded []byte, ok bool, err error) {
	ds.run.mu.Lock()
	defer ds.run.mu.Unlock()
	if recorded, ok = ds.past.ClaimChange(kind, identity); ok {
		return recorded, true, ds.stopErr
	}
	if !ds.past.HasUnclaimedChange(kind) {
		if !ds.replay.running {
			ds.checkSentinels()
		}
		return nil, false, ds.stopErr
	}

	// It may be a recorded change with another ID or value, so the handler has to show first that it fits the journal.
	ds.replay.awaitOver(&blockedCall{kind: journal.RaisedCall, keys: []string{kind}, input: []byte(identity)})
	return nil, false, ds.stopErr
}
