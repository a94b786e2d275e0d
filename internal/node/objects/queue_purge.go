package objects

import (
	"context"
	"sync/atomic"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A Discarder is a queue of any type, whose items can be removed without decoding them.
type Discarder interface {
	// Discard removes up to limit items from the front, and returns how many. It does not wait.
	Discard(ctx context.Context, limit int) (int, error)
}

// OpenDiscarder returns the queue with a name and a capacity, and a function that the caller calls in the end.
func OpenDiscarder(h Host, name string, capacity int) (d Discarder, release func()) {
	// A second handle of this node could have another capacity, or miss the items of a process that is alone.
	for _, v := range h.Node.Values() {
		if q, ok := v.(interface {
			Discarder
			Size() Size
		}); ok && q.Size().Name == name {
			return q, func() {}
		}
	}

	q := &QueueCore{Base: NewBase(h, ID{Kind: proto.KindQueue, Name: name, Param: uint64(capacity)}, nil)}
	return q, func() { q.object().Close() }
}

// Discard implements Discarder.
func (q *Queue[T]) Discard(ctx context.Context, limit int) (int, error) {
	if q.alone == nil {
		return q.Core.Discard(ctx, limit)
	}
	items, err := q.alone.takeSome(ctx, limit, false)
	return len(items), err
}

// Discard implements Discarder.
func (q *QueueCore) Discard(ctx context.Context, limit int) (int, error) {
	var items itemCounter
	if err := q.object().DoInto(ctx, proto.Op{Verb: proto.VerbQueueDrain, A: uint64(limit)}, &items, false); err != nil {
		return int(items.Load()), q.userError("purge", err)
	}
	return int(items.Load()), nil
}

// itemCounter counts the items in the answer to a take. Unlike a delivery it never puts them back.
type itemCounter struct{ atomic.Int64 }

// Collect implements ledger.Collector.
func (c *itemCounter) Collect(_ machine.Session, o *proto.Output) (done bool) {
	if o.Code != machine.OK {
		return true
	}
	c.Add(1)
	return o.Aux == 0
}
