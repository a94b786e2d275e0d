package runs

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
	Event    string
	Formerly []string // earlier names of Event
	Options  string   // see journal.RaiseCall
	Input    []byte
	Compare  interface{ Same(a, b []byte) bool }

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
	return id, r.durable.WatchError(err)
}

// raise locks the run itself, and unlocks it while it waits and while it calls the functions of x.
func (ds *durableState) raise(ctx context.Context, x *Raise) (record.RunID, error) {
	ended := contextError(ctx) // Err may call a drive's hook, which locks the run

	if err := ds.enterCall(ctx); err != nil {
		return "", err
	}
	defer ds.run.mu.Unlock()

	var answered journal.Position
	var lost bool
	ds.replay.noteCall(trailWork)
	in := ds.beginCall(ctx)
	ds.busy++
	ds.updateSuspendTimer()
	defer func() {
		in.endRecordedCall(answered, lost)
		ds.busy--
		ds.updateSuspendTimer()
	}()

	call, err := ds.claimRaise(x)
	if err != nil {
		return "", err
	}

	// The run stays locked from the record of an answer until the deferred call.
	defer func() {
		if answered = call.End; answered == 0 {
			answered = ds.nextPosition()
		}
	}()

	if call == nil {
		call = &journal.RaiseCall{Token: string(x.NewToken()), Options: x.Options, Input: x.Input}
		ds.unit.Add(call.Record(x.Event))
		if ended != nil {
			return "", ds.journalNotRaised(in, call, fmt.Errorf("%w: %s: %w", fault.ErrInvalid, x.Event, ended))
		}
		ds.flush(time.Now())
	} else if id, ok := ds.past.Value(journal.RaisedValue + call.Token); ok {
		return record.RunID(id), nil
	} else if b, ok := ds.past.Value(journal.NotRaisedValue + call.Token); ok {
		lost = ds.wasLost(call.Token)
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
		return "", ds.journalNotRaised(in, call, err)
	}
	ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.RaisedValue + call.Token, Input: []byte(id)})
	ds.flush(time.Now())
	return id, nil
}

// journalNotRaised records the error with which a call has ended, and returns it.
func (ds *durableState) journalNotRaised(in *branch, call *journal.RaiseCall, err error) error {
	ds.journalLoss(in, call.Token)
	ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.NotRaisedValue + call.Token, Input: wire.AppendError(nil, fault.Report(err).Error)})
	ds.flush(time.Now())
	return err
}

// claimRaise returns the journal's record of this call, or nil if the call is new. It parks the run if the journal
// has another call instead.
func (ds *durableState) claimRaise(x *Raise) (*journal.RaiseCall, error) {
	ds.notifyProgress()
	replay := &ds.replay
	seeker := &blockedCall{kind: journal.RaisedCall, what: x.Event}
	if replay.running {
		seeker.input = append([]byte(x.Options), x.Input...)
		replay.noteAsker(seeker)
	}
	if call := ds.claimEqualRaise(x); call != nil {
		replay.noteSuccessor(seeker, &call.Call)
		if replay.claimsOutOfTurn(&call.Call) {
			if err := replay.stopForEqualCalls(seeker); err != nil {
				return nil, err
			}
		}
		replay.awaitResult(&call.Call)
		return call, ds.stopErr
	}

	replay.noteSuccessor(seeker, nil)
	quiet := 0
	if replay.running {
		quiet = seekRounds
	}
	replay.awaitOver(seeker)
	if ds.past.HasChanges() {
		ds.checkSkippedWork(append([]string{x.Event}, x.Formerly...))
	}
	if replay.lenient {
		if call, err := ds.findRaiseLeniently(x, quiet); call != nil || err != nil {
			return call, err
		}
	} else if err := ds.checkRaisePairs(x); err != nil {
		return nil, err
	}

	if ds.stopErr == nil && ds.rollbackBegun {
		return nil, errRollbackBegun
	}
	return nil, ds.stopErr
}

// claimEqualRaise claims the first recorded call with the content of x, or returns nil.
func (ds *durableState) claimEqualRaise(x *Raise) *journal.RaiseCall {
	ds.replay.comparing++
	defer func() { ds.replay.comparing-- }()

	recorded := ds.past.Raises(x.Event)
	for _, former := range x.Formerly {
		recorded = slices.Concat(ds.past.Raises(former), recorded)
	}

	for _, call := range recorded {
		if !call.Claimed && ds.isSameRaise(x, call) && !call.Claimed {
			ds.replay.claim(&call.Call)
			ds.run.markChanged()
			return call
		}
	}
	return nil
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
