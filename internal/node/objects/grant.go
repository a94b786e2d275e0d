package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
)

// A Granter is an object that grants something until it is released: a semaphore its permits, an election the
// leadership. It knows what the goroutines of this node hold, to tell them when that is lost.
type Granter struct {
	*Base
	stopped chan struct{} // closed by StopHolders

	mu   sync.Mutex
	held map[*Grant]struct{}
}

// GetGranter returns the node's object with the given ID, and creates it on first use. invalid is the reason
// why the object cannot be used, or nil.
func GetGranter(h Host, id ID, invalid error) *Granter {
	return Share(h, id, func() *Granter {
		x := &Granter{held: map[*Grant]struct{}{}, stopped: make(chan struct{})}
		x.Base = NewBase(h, id, x)
		if x.Err == nil {
			x.Err = invalid
		}
		return x
	}).(*Granter)
}

// A Grant is something that was granted to a goroutine. A nil Grant holds nothing.
type Grant struct {
	granter *Granter
	release proto.Op // returns the grant to the hub
	hold    *runner.Hold

	// The following fields are guarded by granter.mu.

	request *Request // nil until it is granted
	token   uint64
	gaveUp  bool     // nobody waits for the grant any more, so it is released when it comes
	ended   error    // why the grant is not held any more; nil while it is
	onLost  []func() // called when the grant is lost or the node leaves

	byFunction bool // it is held by RunAndRelease
}

// Acquire asks for a grant and waits for it. It returns false if the hub refused it. release is the operation
// that returns the grant; if its A is 0, it is set to the number of the request.
func (x *Granter) Acquire(ctx context.Context, op string, o, release proto.Op) (*Grant, bool, error) {
	if x.Node.HasLeft() {
		return nil, false, fault.ErrLeft
	}

	g := &Grant{granter: x, release: release}
	request, err := x.Send(ctx, op, o, g.handleReply)
	if err != nil {
		return nil, false, err
	}
	if g.release.A == 0 {
		g.release.A = request.Number
	}

	reply, ctxEnded := x.awaitGrant(ctx, request)
	if reply.Silent {
		if g.giveUp() {
			return nil, false, x.stopCause(ctx)
		}
		reply = request.Next(ctx) // it was granted at this moment
	}

	switch reply.Code {
	case machine.OK:
		if cause := x.stopCause(ctx); cause != nil {
			_ = g.Release(op) // if it was lost, it is free already
			return nil, false, cause
		}
		if !x.Node.Ledger.LeaseValid(request.session) { // L5: the session may have ended during the wait
			_ = g.Release(op)
			return nil, false, x.userError(op, ledger.ErrLost)
		}
		g.hold = runner.NoteHold(ctx, x)
		return g, true, nil

	case machine.Refused:
		if ctxEnded {
			return nil, false, context.Cause(ctx)
		}
		return nil, false, nil
	}
	return nil, false, request.Err(ctx, op, reply)
}

// handleReply registers the grant before the next output of the ledger is handled. So if the grant is lost
// right after it was given, the loss is noticed.
func (g *Grant) handleReply(request *Request, reply *Reply) {
	if reply.Code != machine.OK {
		return
	}

	g.granter.mu.Lock()
	gaveUp := g.gaveUp
	if !gaveUp {
		g.request, g.token = request, reply.Aux
		g.granter.held[g] = struct{}{}
	}
	g.granter.mu.Unlock()

	if gaveUp {
		request.FollowUp(g.release)
	}
}

// giveUp ends the wait for a grant, and returns false if it has been granted in the meantime.
func (g *Grant) giveUp() bool {
	g.granter.mu.Lock()
	defer g.granter.mu.Unlock()

	g.gaveUp = g.request == nil
	return g.gaveUp
}

// Release returns the grant to the hub. It returns an error if the grant is not held any more. op names the
// release in this error.
func (g *Grant) Release(op string) error {
	if g == nil {
		return ErrNotHeld
	}

	g.hold.Release()
	x := g.granter
	x.mu.Lock()
	ended := g.ended
	if ended == nil {
		g.ended = ErrNotHeld
		delete(x.held, g)
	}
	x.mu.Unlock()

	if ended != nil {
		return fmt.Errorf("%w: %s of %s", ended, op, x.Describe())
	}
	g.request.FollowUp(g.release)
	return nil
}

// RunAndRelease calls f and then releases the grant, even if f panics. The context of f ends when the grant
// is lost or the node leaves.
func (g *Grant) RunAndRelease(ctx context.Context, op string, f func(context.Context) error) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	g.callOnLost(true, func() { cancel(cmp.Or(g.ended, fault.ErrLeft)) })

	defer func() { err = errors.Join(err, g.Release(op)) }()
	return withLeft(ctx, f(ctx))
}

// Token returns the number of the grant, or 0 for nil.
func (g *Grant) Token() uint64 {
	if g == nil {
		return 0
	}
	return g.token
}

// Lost returns a channel that is closed when the grant is lost. If it is not held any more, the channel is
// closed.
func (g *Grant) Lost() <-chan struct{} {
	c := make(chan struct{})
	if g == nil {
		close(c)
		return c
	}

	g.callOnLost(false, func() { close(c) })
	return c
}

// callOnLost calls f when the grant is lost or the node leaves, or at once if that has happened. f runs with
// granter.mu held, and must not block. byFunction says that f cancels the function of RunAndRelease.
func (g *Grant) callOnLost(byFunction bool, f func()) {
	g.granter.mu.Lock()
	defer g.granter.mu.Unlock()

	g.byFunction = g.byFunction || byFunction
	if g.ended != nil || g.granter.Node.HasLeft() {
		f()
		return
	}
	g.onLost = append(g.onLost, f)
}

func (x *Granter) loseAll(reason error) {
	x.mu.Lock()
	defer x.mu.Unlock()

	for g := range x.held {
		g.ended = reason
		for _, f := range g.onLost {
			f()
		}
	}
	clear(x.held)
}

// Event implements ledger.Sink.
func (x *Granter) Event(o *proto.Output) {
	if o.Code == machine.Gone {
		x.loseAll(ErrDestroyed)
	}
}

// Lost implements ledger.Sink.
func (x *Granter) Lost() { x.loseAll(ErrSessionLost) }
