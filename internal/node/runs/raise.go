package runs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// A durable run raises another one in three steps. It journals the call with a token, raises under that token, and
// journals the answer. An owner that finds the call without its answer raises again, and the ledger recognizes the
// token. The token alone would not do: the ledger forgets an ended run long before the raiser's last replay.
//
// Calls are matched by their content. By their order, two goroutines could swap places in a replay, so that one run
// is raised twice and the other never.

// Raise describes a run that a handler raises and does not wait for.
type Raise struct {
	Event   string
	Options string // see journal.RaiseCall
	Input   []byte
	Compare interface{ Same(a, b []byte) bool }

	NewToken func() record.RunID

	// Send raises the run. Calls with the same token must count once. It is called again after any error but
	// fault.ErrInvalid and fault.ErrConflict.
	Send func(ctx context.Context, token string) (record.RunID, error)
}

// Raise raises a run once for all calls of the handler of a durable run, and returns its ID.
func (r *Run) Raise(ctx context.Context, x *Raise) (record.RunID, error) {
	id, err := r.durable.raise(ctx, x)
	if stopped := r.durable.cancelIfStopped(); stopped != nil {
		return "", stopped
	}
	return id, err
}

// raise locks the run itself, and unlocks it while it waits and while it calls the functions of x.
func (ds *durableState) raise(ctx context.Context, x *Raise) (record.RunID, error) {
	ended := contextError(ctx) // Err may call a drive's hook, which locks the run

	ds.run.mu.Lock()
	defer ds.run.mu.Unlock()
	ds.busy++
	ds.updateSuspendTimer()
	defer func() {
		ds.busy--
		ds.updateSuspendTimer()
	}()

	call, err := ds.claimRaise(x)
	if err != nil {
		return "", err
	}

	if call == nil {
		call = &journal.RaiseCall{Token: string(x.NewToken()), Options: x.Options, Input: x.Input}
		ds.unit.Add(call.Record(x.Event))
		if ended != nil {
			return "", ds.journalNotRaised(call, fmt.Errorf("%w: %s: %w", fault.ErrInvalid, x.Event, ended))
		}
		ds.flush(time.Now())
	} else if id, ok := ds.past.Value(journal.RaisedValue + call.Token); ok {
		return record.RunID(id), nil
	} else if b, ok := ds.past.Value(journal.NotRaisedValue + call.Token); ok {
		e, _ := wire.ParseError(b) // nil reads as "unknown"
		return "", fault.FromWire(e)
	}
	if err := ds.awaitStored(); err != nil {
		return "", err
	}

	id, err := ds.sendRaise(ctx, x, call.Token)
	switch {
	case ds.stopErr != nil:
		return "", ds.stopErr
	case err != nil:
		return "", ds.journalNotRaised(call, err)
	}
	ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.RaisedValue + call.Token, Input: []byte(id)})
	ds.flush(time.Now())
	return id, nil
}

// journalNotRaised records the error with which a call has ended, and returns it.
func (ds *durableState) journalNotRaised(call *journal.RaiseCall, err error) error {
	ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.NotRaisedValue + call.Token, Input: wire.AppendError(nil, fault.Report(err).Error)})
	ds.flush(time.Now())
	return err
}

// claimRaise returns the journal's record of this call, or nil if the call is new. It parks the run if the journal
// has another call instead.
func (ds *durableState) claimRaise(x *Raise) (*journal.RaiseCall, error) {
	ds.notifyProgress()
	ds.seekers++
	defer func() { ds.seekers-- }()

	for _, call := range ds.past.Raises(x.Event) {
		if !call.Claimed && ds.isSameRaise(x, call) && !call.Claimed {
			call.Claimed = true
			ds.run.markChanged()
			return call, nil
		}
	}

	// The other records may be those of other goroutines.
	for quiet := 0; ds.stopErr == nil; {
		if err := ds.checkRaisePairs(x); err != nil {
			return nil, err
		}

		switch others := ds.past.Raises(x.Event); {
		case len(others) == 0 && ds.rollbackBegun:
			return nil, errRollbackBegun
		case len(others) == 0:
			return nil, nil
		case quiet < seekRounds:
		case ds.run.cancelled: // a cancellation ends a parked run
			return nil, fmt.Errorf("%w: the raise of %s is another than the one that the journal has", fault.ErrCancelled, x.Event)
		case ds.Adopt:
			adopted := others[0]
			ds.past.ReplaceRaise(x.Event, adopted, x.Options, x.Input)
			adopted.Claimed = true
			ds.unit.Add(adopted.Record(x.Event))
			ds.flush(time.Now())
			return adopted, nil
		default:
			return nil, ds.releaseLease(&journal.Release{Reason: journal.Parked, OtherVersion: true, Text: fmt.Sprintf(
				"a raise has another shape than the journal of run %s says: %s was raised with another input or other options: run the version that made it, or adopt the run, which keeps that raise", ds.run.id, x.Event)})
		}

		if quiet++; ds.awaitProgress() {
			quiet = 0
		}
	}
	return nil, ds.stopErr
}

// isSameRaise unlocks the run meanwhile, because the comparison calls the user's decoders.
func (ds *durableState) isSameRaise(x *Raise, call *journal.RaiseCall) bool {
	if call.Options != x.Options {
		return false
	}

	recorded := call.Input // an adoption may replace it
	ds.run.mu.Unlock()
	defer ds.run.mu.Lock()
	return x.Compare.Same(recorded, x.Input)
}

// sendRaise calls x.Send until the ledger has accepted or refused the run, ctx ends, or this node stops.
func (ds *durableState) sendRaise(ctx context.Context, x *Raise, token string) (id record.RunID, err error) {
	for attempt := 1; ds.stopErr == nil; attempt++ {
		var final bool
		if id, final, err = ds.attemptRaise(ctx, x, token, backoff.Policy{}.Ceiling(attempt)); final {
			break
		}

		select {
		case <-ds.run.host.Stop:
			_ = ds.releaseLease(&journal.Release{Reason: journal.Suspended})
		default:
		}
	}
	return id, err
}

// attemptRaise calls x.Send once with the run unlocked, and pauses unless the result is final.
func (ds *durableState) attemptRaise(ctx context.Context, x *Raise, token string, pause time.Duration) (id record.RunID, final bool, err error) {
	ds.run.mu.Unlock()
	defer ds.run.mu.Lock()
	if id, err = x.Send(ctx, token); err == nil || errors.Is(err, fault.ErrInvalid) || errors.Is(err, fault.ErrConflict) {
		return id, true, err
	}

	select {
	case <-ctx.Done():
		return "", true, fmt.Errorf("%w: stopped raising %s: %w", fault.ErrUnknown, x.Event, contextError(ctx))
	case <-time.After(pause):
	case <-ds.run.host.Stop:
	}
	return "", false, err
}
