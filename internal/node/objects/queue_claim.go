package objects

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A QueueClaim is an item that a queue keeps for this node until the program confirms or releases it.
type QueueClaim struct {
	Attempts int

	who   machine.Who    // the request that was granted the item
	obj   *ledger.Object // nil in a process that is alone
	ended atomic.Bool    // spares a deferred Release its round trip
}

// Claim claims the first item. If there is none, it waits or returns a nil claim.
func (q *Queue[T]) Claim(ctx context.Context, wait bool) (v T, c *QueueClaim, err error) {
	switch {
	case q.Core.Err != nil:
		return v, nil, q.Core.Err
	case q.alone != nil:
		return q.alone.claim(ctx, wait)
	}

	c, err = q.Core.claim(ctx, wait, func(item []byte) (err error) {
		v, err = q.decode(item)
		return err
	})
	return v, c, err
}

// EndClaim confirms or releases a claim. verb is VerbQueueConfirm or VerbQueueRelease.
func (q *Queue[T]) EndClaim(ctx context.Context, c *QueueClaim, verb proto.Verb) (err error) {
	held := false
	switch {
	case c.ended.Load():
	case q.alone != nil:
		held, err = q.alone.endClaim(c.who, verb)
	default:
		held, err = q.Core.endClaim(ctx, c, verb)
	}
	if err != nil {
		return err
	}

	c.ended.Store(true)
	if !held {
		return claimLostError(q.Core.Base)
	}
	return nil
}

func (q *QueueCore) claim(ctx context.Context, wait bool, decode func(item []byte) error) (*QueueClaim, error) {
	if err := q.Node.RequireLevel(ctx, proto.LevelStrict, "a claim on an item of a queue"); err != nil {
		return nil, err
	}

	for {
		d := &delivery{obj: q.object()}
		switch err := q.request(ctx, takeOp(proto.VerbQueueTake, 1, wait), wait, d); {
		case errors.Is(err, ledger.ErrLost):
			continue // a claim ends with its session
		case errors.Is(err, ledger.ErrNoAnswer):
			return nil, context.Cause(ctx) // a late grant is released, so nothing is unknown
		case err != nil, d.code == machine.Refused:
			return nil, q.userError("claim", err)
		case d.code == machine.OK: // the hub was restored to a lower level
			d.obj.Return(d.claim.Session, proto.Op{Verb: proto.VerbQueuePut, Val: d.item(0)})
			return nil, q.invalidError("claim")
		case d.code != machine.Granted:
			return nil, q.invalidError("claim")
		}

		if _, rejected, err := q.decodeAll(d, decode); err != nil {
			return nil, errors.Join(err, q.confirm(ctx, d, nil, rejected))
		}
		return &QueueClaim{Attempts: d.attempts, who: d.claim, obj: d.obj}, nil
	}
}

func (q *QueueCore) endClaim(ctx context.Context, c *QueueClaim, verb proto.Verb) (held bool, err error) {
	answer := &confirmation{}
	err = c.obj.Confirm(ctx, c.who.Session, proto.Op{Verb: verb, A: c.who.Req}, answer)
	switch {
	case ledger.NotSent(err), errors.Is(err, ledger.ErrGone):
		return false, nil
	case err != nil && verb == proto.VerbQueueRelease:
		return false, q.userError("release", err)
	case err != nil:
		return false, q.userError("confirm", err)
	}
	return answer.code == machine.OK, nil
}

// claimLostError returns the error for a claim on a part of a queue or a space that has ended.
func claimLostError(b *Base) error {
	if b.Kind == proto.KindQueue {
		return fmt.Errorf("%w: the claim on an item of queue %q was confirmed or released before, or has ended with its session or its queue", ErrNotHeld, b.Name)
	}
	return fmt.Errorf("%w: the claim on an entry of space %q was confirmed or released before, or its lease or its session has ended", ErrNotHeld, b.Name)
}
