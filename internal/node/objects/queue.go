package objects

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A Queue is a named queue at a node. Its items are in the ledger, and its Core sends every operation there. In
// a process that is alone, an aloneQueue has the items.
//
// Like a Map, it embeds nothing, because each instantiation would get a wrapper for each promoted method.
type Queue[T any] struct {
	Core  *QueueCore
	items codec.Of[T]
	alone *aloneQueue[T] // nil in a cluster
}

// GetQueue returns the node's queue with the given name and capacity, and creates it on first use. maxItems
// is the maximum capacity, and the maximum number of items in a queue without a capacity. If the name already
// has a queue with other items, all operations of the result return ErrMismatch.
func GetQueue[T any](h Host, name string, capacity, maxItems int) *Queue[T] {
	numbers := getAloneNumbers(h)
	id := ID{Kind: proto.KindQueue, Name: name, Param: uint64(capacity)}

	existing := Share(h, id, func() *Queue[T] {
		q := &Queue[T]{items: codec.ForRoundTrip[T]()}
		q.Core = newQueueCore(NewBase(h, id, q), machine.Bound{Capacity: capacity, Limit: maxItems}, q.items.EncodeFault())
		if h.Node.Ledger.Alone() {
			q.alone = newAloneQueue(q, numbers)
		}
		return q
	})
	if q, ok := existing.(*Queue[T]); ok {
		if q.alone != nil {
			q.Core.pin()
		}
		return q
	}

	q := &Queue[T]{Core: &QueueCore{Base: NewBase(h, id, nil)}}
	q.Core.Err = fmt.Errorf("%w: queue %q has another type of items in this process: %s, not %v", ErrMismatch, name, existing, q)
	return q
}

// String returns the type of the items.
func (q *Queue[T]) String() string { return reflect.TypeFor[T]().String() }

// Event implements ledger.Sink. The ledger reports to each operation that waits, so there is nothing to do
// for the queue as a whole.
func (q *Queue[T]) Event(*proto.Output) {}

// Lost implements ledger.Sink.
func (q *Queue[T]) Lost() {
	if q.alone != nil {
		q.alone.close()
	}
}

// Destroy destroys the queue for all nodes.
func (q *Queue[T]) Destroy(ctx context.Context) error {
	if err := q.Core.Destroy(ctx); err != nil {
		return err
	}
	if q.alone != nil {
		q.alone.destroy()
	}
	return nil
}

// Size describes the queue of a process that is alone.
func (q *Queue[T]) Size() Size {
	s := Size{Kind: q.Core.Kind, Name: q.Core.Name}
	if q.alone != nil {
		s.Length, s.Claimed, s.Takers, s.Putters = q.alone.size()
	}
	return s
}

// encodeBuffers are reused for encoded items, since an item is copied when it is sent.
var encodeBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Put adds an item at the end. If there is no room, it waits or returns false.
func (q *Queue[T]) Put(ctx context.Context, item T, wait bool) (bool, error) {
	if q.Core.Err != nil {
		return false, q.Core.Err
	}
	if q.alone != nil {
		item, err := AsSent(q.Core.Base, q.items, item, 0)
		if err != nil {
			return false, err
		}
		return q.alone.put(ctx, item, wait)
	}

	buf := encodeBuffers.Get().(*[]byte)
	defer encodeBuffers.Put(buf)
	var err error
	if *buf, err = q.items.Append((*buf)[:0], item); err != nil {
		return false, fmt.Errorf("%w: item: %w", ErrInvalid, err)
	}
	return q.Core.put(ctx, *buf, wait)
}

// PutSome puts the first of the given items, without waiting for the answer to each. It returns how many of
// them are in the queue. If it returns fewer than there are and no error, the caller continues with the
// others.
func (q *Queue[T]) PutSome(ctx context.Context, items []T) (int, error) {
	if q.Core.Err != nil {
		return 0, q.Core.Err
	}
	if q.alone == nil {
		return q.Core.putSome(ctx, len(items), func(dst []byte, i int) ([]byte, error) { return q.items.Append(dst, items[i]) })
	}

	for i, item := range items {
		if _, err := q.Put(ctx, item, true); err != nil {
			return i, err
		}
	}
	return len(items), nil
}

// Take removes the first item and returns it. If there is none, it waits or returns false.
func (q *Queue[T]) Take(ctx context.Context, wait bool) (v T, ok bool, err error) {
	switch {
	case q.Core.Err != nil:
		return v, false, q.Core.Err
	case q.alone != nil:
		return q.alone.take(ctx, wait)
	}

	var last T // previews are decoded before the item
	ok, err = q.Core.take(ctx, takeOp(proto.VerbQueueTake, 1, wait), wait, true, func(item []byte) (err error) {
		last, err = q.decode(item)
		return err
	})
	if !ok {
		return v, false, err
	}
	return last, true, nil
}

// Peek returns the first item.
func (q *Queue[T]) Peek(ctx context.Context) (v T, ok bool, err error) {
	switch {
	case q.Core.Err != nil:
		return v, false, q.Core.Err
	case q.alone != nil:
		if v, ok, err = q.alone.peek(ctx); ok {
			v, err = AsSent(q.Core.Base, q.items, v, 0)
		}
		return v, ok, err
	}

	item, ok, err := q.Core.peek(ctx)
	if !ok {
		return v, false, err
	}
	v, err = q.decode(item)
	return v, err == nil, err
}

func (q *Queue[T]) decode(b []byte) (T, error) {
	v, err := q.items.New(b)
	if err != nil {
		err = fmt.Errorf("%w: an item of queue %q: %w", ErrInvalid, q.Core.Name, err)
	}
	return v, err
}

// Len returns the number of items.
func (q *Queue[T]) Len(ctx context.Context) (int, error) {
	switch {
	case q.Core.Err != nil:
		return 0, q.Core.Err
	case q.alone != nil:
		return q.alone.len(ctx)
	}
	return q.Core.len(ctx)
}

// TakeSome removes up to limit items and returns them. verb is VerbQueueTake or VerbQueueDrain. With wait, it waits while
// there is no item. It may return items together with an error.
func (q *Queue[T]) TakeSome(ctx context.Context, verb proto.Verb, limit int, wait bool) ([]T, error) {
	if q.Core.Err != nil {
		return nil, q.Core.Err
	}
	if q.alone != nil {
		return q.alone.takeSome(ctx, limit, wait)
	}

	var items []T
	taken, err := q.Core.take(ctx, takeOp(verb, limit, wait), wait, false, func(item []byte) error {
		v, err := q.decode(item)
		if err == nil {
			items = append(items, v)
		}
		return err
	})
	if !taken {
		return nil, err
	}
	return items, err
}

// Transfer moves the first item to the end of another queue of the same node, and returns it. It waits while
// that is not possible.
func (q *Queue[T]) Transfer(ctx context.Context, to *Queue[T]) (v T, err error) {
	if err := errors.Join(q.Core.Err, to.Core.Err); err != nil {
		return v, err
	}
	if q.alone != nil {
		return q.alone.transfer(ctx, to.alone)
	}

	item, err := q.Core.transfer(ctx, to.Core)
	if err != nil {
		return v, err
	}
	if v, err = q.decode(item); err != nil {
		err = fmt.Errorf("%w; it was moved to queue %q", err, to.Core.Name)
	}
	return v, err
}
