package shared

import (
	"context"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// A Barrier lets a fixed number of parties wait for each other, again and again. A
// party is a goroutine, on any node, that calls Await. Create a Barrier with
// NewBarrier. It is safe for concurrent use.
//
//	b := shared.NewBarrier(n, "phase", 3)
//	generation, index, err := b.Await(ctx) // returns when three have called it
//
// Each round is a generation. All parties of a generation get the same result:
// either all have come, or the barrier broke. It breaks when a party leaves before
// all have come, because its context ended or its node left or was lost, and when
// the action of AwaitDo fails. Await then returns a BrokenError to all parties, and
// to everybody who comes later, until Reset is called.
//
// Generations have numbers that grow and may have gaps.
//
// Parties on different nodes may return at different times. A party that loses its
// own session (ErrSessionLost) does not learn what the others were told.
type Barrier struct {
	base    *objects.Base
	parties int
}

// NewBarrier returns the barrier with the given name and number of parties. It
// does no I/O. If parties is less than 1, all operations return ErrInvalid. While
// the barrier is in use, operations with another number return ErrMismatch.
func NewBarrier(n *distgear.Node, name string, parties int) *Barrier {
	var fault error
	if parties < 1 {
		fault = fmt.Errorf("%w: barrier %q has %d parties: at least 1", ErrInvalid, name, parties)
	}

	id := objects.ID{Kind: proto.KindBarrier, Name: name, Param: uint64(parties)}
	return &Barrier{objects.Get(host(n), id, fault), parties}
}

// A BrokenReason is the reason why a Barrier broke.
type BrokenReason uint8

// The reasons why a Barrier breaks.
const (
	BrokenAbandoned BrokenReason = machine.Abandoned // the context of a party ended
	BrokenLost      BrokenReason = machine.Lost      // the node of a party left or was lost
	BrokenFailed    BrokenReason = machine.Failed    // the action of AwaitDo failed
	BrokenReset     BrokenReason = machine.WasReset  // Reset was called while parties waited
)

// String returns a description of the reason.
func (r BrokenReason) String() string {
	switch r {
	case BrokenAbandoned:
		return "a party gave up"
	case BrokenLost:
		return "the node of a party left or was lost"
	case BrokenFailed:
		return "its action failed"
	case BrokenReset:
		return "it was reset"
	}
	return fmt.Sprintf("reason %d", uint8(r))
}

// A BrokenError is the ErrBroken of a Barrier. It says which generation broke, and
// why.
type BrokenError struct {
	Barrier    string // its name
	Generation uint64
	Reason     BrokenReason

	// Err is set at the party that broke the barrier. It is the cause of its
	// context, or the error of its action.
	Err error
}

// Error implements error.
func (e *BrokenError) Error() string {
	s := fmt.Sprintf("%v: %q in generation %d: %v", ErrBroken, e.Barrier, e.Generation, e.Reason)
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

// Is reports whether target is ErrBroken.
func (e *BrokenError) Is(target error) bool { return target == ErrBroken }

// Unwrap returns e.Err.
func (e *BrokenError) Unwrap() error { return e.Err }

// Await waits until all parties have called Await. It returns the number of the
// generation, and how many parties of it came before the caller.
//
// If ctx ends first, the barrier breaks for all parties, and the error wraps the
// cause of ctx. If the hub does not respond at that time, the error also is
// distgear.ErrUnknown: the other parties may have been told that all have arrived. If
// ctx has ended before Await is called, the barrier does not break.
func (b *Barrier) Await(ctx context.Context) (generation uint64, index int, err error) {
	return b.AwaitDo(ctx, nil)
}

// AwaitDo is like Await, but the party that comes last calls its action before any
// party is released. Pass the same action at all parties, because any of them may be
// the last.
//
// If action returns an error or panics, the barrier breaks for all parties. The
// BrokenError of the party that called it wraps the error; a panic continues there.
//
// The context of action ends with ctx, and when the barrier breaks: because another
// party gave up, the session was lost, or Reset was called. The action may have done
// its work by then, and the action of the next generation may do it again.
func (b *Barrier) AwaitDo(ctx context.Context, action func(context.Context) error) (generation uint64, index int, err error) {
	if err := b.base.Node.RefuseRepeat(ctx, "Barrier.AwaitDo", nodeapi.UseAction); err != nil {
		return 0, 0, err
	}

	const what = "await"

	actionCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	onReply := func(_ *objects.Request, r *objects.Reply) {
		if r.Code != machine.Granted {
			cancel(ErrBroken) // it matters only while the action runs, and then the barrier broke
		}
	}

	op := proto.Op{Verb: proto.VerbBarrierAwait, A: flag(action != nil)}
	request, err := b.base.Send(ctx, what, op, onReply)
	if err != nil {
		return 0, 0, err
	}

	// The last party is told to run the action, and gets the outcome after that.
	r, ctxEnded := request.Wait(ctx)
	if r.Code == machine.Granted {
		if !ctxEnded {
			err = runAction(actionCtx, request, action)
		}
		r = request.Next(ctx)
	}

	switch r.Code {
	case machine.OK:
		return r.Num, int(r.Aux), nil
	case machine.Broken:
		e := &BrokenError{Barrier: b.base.Name, Generation: r.Num, Reason: BrokenReason(r.Aux), Err: err}
		if ctxEnded && e.Reason == BrokenAbandoned {
			e.Err = context.Cause(ctx)
		}
		return 0, 0, e
	}
	return 0, 0, request.Err(ctx, what, r)
}

// runAction calls action and reports to the hub whether it failed. If action panics
// or ends its goroutine, it has failed.
func runAction(ctx context.Context, request *objects.Request, action func(context.Context) error) (err error) {
	failed := true
	defer func() {
		// If the session is lost, this is not sent, and the barrier is broken already.
		request.FollowUp(proto.Op{Verb: proto.VerbBarrierTrip, A: request.Number, B: flag(failed)})
	}()

	err = action(ctx)
	failed = err != nil
	return err
}

// Reset begins a new generation and returns its number. Parties that wait get
// ErrBroken. A broken barrier can be used again after Reset.
func (b *Barrier) Reset(ctx context.Context) (generation uint64, err error) {
	if err := b.base.Node.RefuseRepeat(ctx, "Barrier.Reset", nodeapi.UseAction); err != nil {
		return 0, err
	}

	a, err := b.base.Do(ctx, "reset", proto.Op{Verb: proto.VerbBarrierReset}, false)
	return a.Num, err
}

// Parties returns the number of parties, as passed to NewBarrier.
func (b *Barrier) Parties() int { return b.parties }

// Destroy destroys the barrier for all nodes. Parties that wait get ErrDestroyed.
// The name may be used again.
func (b *Barrier) Destroy(ctx context.Context) error { return b.base.Destroy(ctx) }
