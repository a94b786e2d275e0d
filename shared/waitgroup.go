package shared

import (
	"context"
	"errors"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// A WaitGroup is a counter, typically of goroutines or processes, which can be
// waited for to become zero. It starts at zero. Create it with NewWaitGroup. It is
// safe for concurrent use.
//
//	g := shared.NewWaitGroup(n, "jobs")
//	err := g.Add(ctx, 2)
//	err = g.Done(ctx) // twice, on any nodes
//	err = g.Wait(ctx)
//
// What a node has added stays when the node is lost. If it was lost before it
// called Done, Wait waits until its context ends. For such cases use a Latch, which
// another node can count down instead, or a Barrier, which breaks.
//
// There is no method Go as in package sync: if the session were lost before the
// final Done, no caller would get the error.
type WaitGroup struct{ base *objects.Base }

// NewWaitGroup returns the wait group with the given name. It does no I/O.
func NewWaitGroup(n *distgear.Node, name string) *WaitGroup {
	return &WaitGroup{objects.Get(host(n), objects.ID{Kind: proto.KindWaitGroup, Name: name}, nil)}
}

// Add adds delta, which may be negative, to the counter. If the counter would
// become negative, Add returns ErrInvalid and changes nothing. If Add fails with a
// LostError or the cause of ctx, delta may have been added or not.
func (g *WaitGroup) Add(ctx context.Context, delta int) error {
	if err := g.base.Node.RefuseRepeat(ctx, "WaitGroup.Add", nodeapi.UseAction); err != nil {
		return err
	}

	_, err := g.base.Do(ctx, "add", proto.Op{Verb: proto.VerbWaitGroupAdd, A: uint64(delta)}, false)
	if g.base.Err == nil && errors.Is(err, ErrInvalid) {
		return fmt.Errorf("%w: %+d would leave less than zero", err, delta)
	}
	return err
}

// Done subtracts 1 from the counter; see Add.
func (g *WaitGroup) Done(ctx context.Context) error { return g.Add(ctx, -1) }

// Do adds 1, calls f, and then calls Done, even if f panics or ctx has ended. The
// error wraps those of f and Done. A node that leaves cancels f and waits for it; see
// Mutex.Do. Unlike there, the context of f does not end when f returns.
func (g *WaitGroup) Do(ctx context.Context, f func(context.Context) error) (err error) {
	return g.base.RunAsMember(ctx, func(ctx context.Context) (err error) {
		counted := distgear.Repeatable(ctx) // a repetition adds one and takes it away again
		if err := g.Add(counted, 1); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, g.Done(context.WithoutCancel(counted))) }()

		return f(ctx)
	})
}

// Wait waits until the counter is zero.
func (g *WaitGroup) Wait(ctx context.Context) error {
	return g.base.Wait(ctx, "wait", proto.Op{Verb: proto.VerbWaitGroupWait})
}

// Destroy destroys the wait group for all nodes. Callers of Wait get ErrDestroyed.
// The name may be used again, for a wait group that starts at zero.
func (g *WaitGroup) Destroy(ctx context.Context) error { return g.base.Destroy(ctx) }
