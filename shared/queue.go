package shared

import (
	"context"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// A Queue is a first-in first-out queue that all nodes share. Create it with NewQueue. It
// is safe for concurrent use.
//
// Items leave the queue in the order in which they were put. Callers that wait to put or to
// take are served in the order in which they came, across all nodes.
//
// # Failures
//
// Claim is for work that must not be lost: the queue keeps the item until the consumer has
// confirmed it, and hands it out again if the consumer dies.
//
// Take, Poll, TakeN and Drain return an item to one caller, once, so it is gone if that caller
// dies. The queue keeps the item until the taker's node has received and decoded it. If a node
// dies while its takers wait, the items that they are sent return to the front of the queue when
// its session ends, after 9 s by default. Other takers get later items meanwhile. When a node
// leaves, each taker gets its item, or distgear.ErrLeft.
//
// ErrSessionLost from a method that takes means that its items are in the queue, unless the
// session ended just as the node confirmed them. From a method that puts, it means that the item
// may be in the queue or not. Items that a node has put stay in the queue when the node is lost.
//
// When the context of a method ends, the method asks the hub for the outcome. Usually nothing
// was put or taken. If the operation had just succeeded, the method returns its result as if
// the context had not ended. If the hub does not respond within a tenth of a second (up to a
// second if its latency is high), the error wraps the cause of the context and
// distgear.ErrUnknown: the item may be in the queue or not, and an item that was taken goes
// back to the front of the queue. Offer, Poll, Peek, Len and Drain do not ask the hub. They
// return immediately, with the outcome unknown; items that Poll or Drain took go back likewise.
//
// # Items
//
// An item may have 700 KiB when it is encoded. A larger one is refused with ErrInvalid. A
// process that is alone passes items as they are and does not measure them.
//
// If an item cannot be decoded into T, its taker gets ErrInvalid, and the item stays in the queue
// for other nodes. Later takes and claims of this node pass over it, and it does not count against
// the capacity. Doctor reports such items. Beyond 1,000 of them or 32 MiB, the node's takes keep
// failing at the next one, as Peek and transactions always do. PurgeQueue discards items of any type.
type Queue[T any] struct{ impl *objects.Queue[T] }

// MaxItems is the maximum capacity of a queue, and the maximum number of items in a queue
// without a capacity.
const MaxItems = 10_000_000

// NewQueue returns the queue with the given name and capacity. It does no I/O.
//
// With capacity 0 the queue is unbounded: a put never waits. When it has MaxItems, methods
// that put return distgear.ErrOverloaded.
//
// Nodes may pass different capacities, as during a deploy; see Sizes in the package comment.
// Operations return ErrMismatch if one node passes two capacities or two types, and if some nodes
// pass 0 and others do not. To lift a bound, pass MaxItems.
func NewQueue[T any](n *distgear.Node, name string, capacity int) *Queue[T] {
	return &Queue[T]{objects.GetQueue[T](host(n), name, capacity, MaxItems)}
}

// Put adds an item at the end. It waits while the queue is full.
func (q *Queue[T]) Put(ctx context.Context, item T) error {
	if err := q.impl.Core.Node.RefuseRepeat(ctx, "Queue.Put", nodeapi.UseAction); err != nil {
		return err
	}

	_, err := q.impl.Put(ctx, item, true)
	return err
}

// Offer adds an item at the end if the queue is not full now, and reports whether it did.
func (q *Queue[T]) Offer(ctx context.Context, item T) (bool, error) {
	if err := q.impl.Core.Node.RefuseRepeat(ctx, "Queue.Offer", nodeapi.UseAction); err != nil {
		return false, err
	}

	return q.impl.Put(ctx, item, false)
}

// PutAll adds items at the end, in order. It waits while the queue is full. Items of others may
// come between them. PutAll is faster than a Put for each item, because it does not wait for
// each response.
//
// It returns n, the number of items that are in the queue: these are the first n. With
// ErrSessionLost there may be more.
func (q *Queue[T]) PutAll(ctx context.Context, items ...T) (int, error) {
	if err := q.impl.Core.Node.RefuseRepeat(ctx, "Queue.PutAll", nodeapi.UseAction); err != nil {
		return 0, err
	}

	done := 0
	for done < len(items) {
		n, err := q.impl.PutSome(ctx, items[done:])
		done += n
		if err == nil && done < len(items) {
			err = context.Cause(ctx)
		}
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

// Take removes the first item and returns it. It waits while the queue is empty.
func (q *Queue[T]) Take(ctx context.Context) (T, error) {
	if err := q.impl.Core.Node.RefuseRepeat(ctx, "Queue.Take", nodeapi.UseAction); err != nil {
		var zero T
		return zero, err
	}

	v, _, err := q.impl.Take(ctx, true)
	return v, err
}

// Poll removes the first item and returns it, if there is one now. It reports whether there
// was one.
func (q *Queue[T]) Poll(ctx context.Context) (T, bool, error) {
	if err := q.impl.Core.Node.RefuseRepeat(ctx, "Queue.Poll", nodeapi.UseAction); err != nil {
		var zero T
		return zero, false, err
	}
	return q.impl.Take(ctx, false)
}

// TakeN removes up to most items and returns them. It waits while the queue is empty, but not
// for more than one item. One call returns about 1 MiB of items, even if there are more.
//
// TakeN may return items together with an error. ErrInvalid means that other items could not
// be decoded, and are still in the queue.
func (q *Queue[T]) TakeN(ctx context.Context, most int) ([]T, error) {
	if err := q.impl.Core.Node.RefuseRepeat(ctx, "Queue.TakeN", nodeapi.UseAction); err != nil {
		return nil, err
	}

	if most <= 0 {
		return nil, fmt.Errorf("%w: take %d items", ErrInvalid, most)
	}
	return q.impl.TakeSome(ctx, proto.VerbQueueTake, most, true)
}

// Drain removes as many items as the queue has when Drain is called, and returns them. It
// returns fewer if others take items at the same time. It does not wait. As TakeN does, it may
// return items together with an error.
func (q *Queue[T]) Drain(ctx context.Context) ([]T, error) {
	if err := q.impl.Core.Node.RefuseRepeat(ctx, "Queue.Drain", nodeapi.UseAction); err != nil {
		return nil, err
	}

	left, err := q.Len(ctx)
	var all []T
	for left > 0 && err == nil {
		var some []T
		some, err = q.impl.TakeSome(ctx, proto.VerbQueueDrain, left, false)
		if len(some) == 0 {
			break
		}
		all = append(all, some...)
		left -= len(some)
	}
	return all, err
}

// Peek returns the first item without removing it, and reports whether there is one.
func (q *Queue[T]) Peek(ctx context.Context) (T, bool, error) { return q.impl.Peek(ctx) }

// Len returns the number of items, without those that are claimed or wait to be put.
func (q *Queue[T]) Len(ctx context.Context) (int, error) { return q.impl.Len(ctx) }

// Transfer moves the first item to the end of another queue and returns it. This is one
// operation: at any time, the item is in exactly one of the queues. Both must have been created
// with the same node.
//
// Transfer waits while this queue is empty or the other one is full. Callers that wait to take
// from this queue, or to put into the other one, are served first. Of several waiting calls of
// Transfer any may be the next. An item that cannot be decoded is moved too, and Transfer returns ErrInvalid.
func (q *Queue[T]) Transfer(ctx context.Context, to *Queue[T]) (T, error) {
	if err := q.impl.Core.Node.RefuseRepeat(ctx, "Queue.Transfer", nodeapi.UseAction); err != nil {
		var zero T
		return zero, err
	}

	if to == nil || to.impl.Core.Node != q.impl.Core.Node {
		var zero T
		return zero, fmt.Errorf("%w: transfer to a queue of another node", ErrInvalid)
	}
	return q.impl.Transfer(ctx, to.impl)
}

// Destroy destroys the queue for all nodes. Its items are deleted, and callers that wait get
// ErrDestroyed. The name may be used again.
func (q *Queue[T]) Destroy(ctx context.Context) error { return q.impl.Destroy(ctx) }
