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

// A Counter is an int64 that starts at 0. Create it with NewCounter. It is safe
// for concurrent use.
//
//	hits := shared.NewCounter(n, "hits")
//	total, err := hits.Add(ctx, 1)
//
// Each operation takes a round trip to the hub. A change that fails with a
// LostError or the cause of ctx may have been made or not; it is not repeated. The
// value stays when the nodes that changed it are lost.
type Counter struct{ base *objects.Base }

// NewCounter returns the counter with the given name. It does no I/O.
func NewCounter(n *distgear.Node, name string) *Counter {
	id := objects.ID{Kind: proto.KindCounter, Name: name, Param: proto.PlainCounter}
	return &Counter{objects.Get(host(n), id, nil)}
}

// Load returns the value.
func (c *Counter) Load(ctx context.Context) (int64, error) {
	a, err := c.base.Do(ctx, "load", proto.Op{Verb: proto.VerbCounterLoad}, true)
	return int64(a.Num), err
}

// Add adds delta to the value and returns the new value. It wraps around on
// overflow, as functions of sync/atomic do.
func (c *Counter) Add(ctx context.Context, delta int64) (int64, error) {
	if err := c.base.Node.RefuseRepeat(ctx, "Counter.Add", nodeapi.UseAction); err != nil {
		return 0, err
	}

	a, err := c.base.Do(ctx, "add", proto.Op{Verb: proto.VerbCounterAdd, A: uint64(delta)}, false)
	return int64(a.Num), err
}

// Reserve adds count, which must be positive, and returns the first of the count
// numbers that it has passed. Unlike Add, it never returns a number twice, even if
// the hub is restored from a backup or starts empty: in a cluster, the value first
// jumps ahead to a number derived from the hub's clock, when a hub has started or
// taken over. That holds for up to 4,000 numbers a second, on average since then.
func (c *Counter) Reserve(ctx context.Context, count int64) (first int64, err error) {
	if err := c.base.Node.RefuseRepeat(ctx, "Counter.Reserve", nodeapi.UseAction); err != nil {
		return 0, err
	}

	if count <= 0 {
		return 0, fmt.Errorf("%w: reserve %d numbers of counter %q: want at least one", ErrInvalid, count, c.base.Name)
	}

	a, err := c.base.Do(ctx, "reserve", proto.Op{Verb: proto.VerbCounterAdd, A: uint64(count), B: 1}, false)
	if err != nil {
		return 0, err
	}
	return int64(a.Num) - count + 1, nil
}

// Store sets the value.
func (c *Counter) Store(ctx context.Context, v int64) error {
	if err := c.base.Node.RefuseRepeat(ctx, "Counter.Store", nodeapi.UseAction); err != nil {
		return err
	}

	_, err := c.base.Do(ctx, "store", proto.Op{Verb: proto.VerbCounterStore, A: uint64(v)}, false)
	return err
}

// CompareAndSet sets the value to v if it is old, and reports whether it did.
func (c *Counter) CompareAndSet(ctx context.Context, old, v int64) (bool, error) {
	if err := c.base.Node.RefuseRepeat(ctx, "Counter.CompareAndSet", nodeapi.UseAction); err != nil {
		return false, err
	}

	a, err := c.base.Do(ctx, "compare and set", proto.Op{Verb: proto.VerbCounterCompareAndSet, A: uint64(old), B: uint64(v)}, false)
	return err == nil && a.Code == machine.OK, err
}

// Destroy destroys the counter for all nodes. On each node that used it before,
// one operation fails with ErrDestroyed; see Names in the package comment. Then
// the name stands for a new counter, which starts at 0.
func (c *Counter) Destroy(ctx context.Context) error { return c.base.Destroy(ctx) }
