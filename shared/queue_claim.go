package shared

import (
	"context"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// A Claim is an item of a queue that a consumer works on. Other takers do not see the item meanwhile. It is
// deleted when the consumer confirms the claim. It returns to the front of the queue when the consumer releases
// the claim, or when the session of the consumer's node ends, as it does 9 s after a crash by default.
//
// Confirm and Release return ErrNotHeld once the claim has ended. So of all consumers that ever claim an item,
// one confirms it. The others may have done some of the work, which must therefore be safe to repeat.
//
// A claim has no time limit, so defer its Release.
type Claim[T any] struct {
	Value    T
	Attempts int // how often the item was handed to a node, including this time

	queue *objects.Queue[T]
	claim *objects.QueueClaim
}

// Claim claims the first item. It waits while the queue is empty, and keeps waiting if the node loses its session.
func (q *Queue[T]) Claim(ctx context.Context) (*Claim[T], error) { return q.claim(ctx, true) }

// TryClaim is Claim without waiting. It reports whether there was an item.
func (q *Queue[T]) TryClaim(ctx context.Context) (*Claim[T], bool, error) {
	c, err := q.claim(ctx, false)
	return c, c != nil, err
}

func (q *Queue[T]) claim(ctx context.Context, wait bool) (*Claim[T], error) {
	if err := q.impl.Core.Node.RefuseRepeat(ctx, "Queue.Claim", nodeapi.UseAction); err != nil {
		return nil, err
	}

	v, c, err := q.impl.Claim(ctx, wait)
	if c == nil {
		return nil, err
	}
	return &Claim[T]{Value: v, Attempts: c.Attempts, queue: q.impl, claim: c}, nil
}

// Confirm deletes the item. It is sent even if ctx has ended, which only shortens the wait for the hub. After
// ErrSessionLost or distgear.ErrUnknown, the item is either deleted or returns to the queue.
func (c *Claim[T]) Confirm(ctx context.Context) error {
	return c.queue.EndClaim(ctx, c.claim, proto.VerbQueueConfirm)
}

// Release returns the item to the front of the queue, even if ctx has ended or the queue is full. After Confirm it
// does nothing, and returns ErrNotHeld.
func (c *Claim[T]) Release(ctx context.Context) error {
	return c.queue.EndClaim(ctx, c.claim, proto.VerbQueueRelease)
}

// ConfirmIn confirms the claim when a transaction commits. If the claim has ended by then, the transaction
// fails with ErrNotHeld. If the transaction fails for another reason, the claim remains valid.
func (c *Claim[T]) ConfirmIn(tx *Tx) { c.queue.ConfirmIn(tx.impl(), c.claim) }

// ThenConfirm is ConfirmIn as a step. This records the result of each item exactly once:
//
//	err = shared.Commit(ctx, n, claim.ThenConfirm(), results.ThenPut(result))
func (c *Claim[T]) ThenConfirm() Step { return c.ConfirmIn }
