package objects

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"weak"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// This file has what objects do when their node leaves. All that can be held is a nodeapi.Holdable, and is
// stopped first. All other operations are settled by the ledger's client, whatever their object: see
// ledger.Client.Settle.

var (
	_ nodeapi.Holdable  = (*Lock)(nil)
	_ nodeapi.Holdable  = (*Granter)(nil)
	_ nodeapi.Bystander = (*members)(nil)
)

// withLeft adds fault.ErrLeft to the error of a function that was cancelled because its node leaves. Such a
// function often returns no more than context.Canceled.
func withLeft(ctx context.Context, err error) error {
	if err != nil && errors.Is(context.Cause(ctx), fault.ErrLeft) && !errors.Is(err, fault.ErrLeft) {
		return fmt.Errorf("%w: %w", fault.ErrLeft, err)
	}
	return err
}

// lostError returns ErrSessionLost for a wait or a watch whose session has ended, with fault.ErrLeft if that
// is the reason.
func (b *Base) lostError() error {
	if b.Node.HasLeft() {
		return fmt.Errorf("%w: %w", fault.ErrLeft, ErrSessionLost)
	}
	return ErrSessionLost
}

// StopHolders implements nodeapi.Holdable.
func (l *Lock) StopHolders() {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.state.DismissWaiters(&l.out)
	_ = l.flush() // if the session is lost, flush notifies the holders

	for t, notify := range l.onLost {
		for _, f := range notify {
			f()
		}
		delete(l.onLost, t)
	}
}

// Holders implements nodeapi.Holdable.
func (l *Lock) Holders() (functions, leases int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	holding, _, _ := l.state.Counts()
	functions = min(l.functions, holding) // a function may have lost the lock
	return functions, holding - functions
}

// ReleaseIfIdle implements nodeapi.Holdable. It closes the handle rather than return the grant: then the hub
// also passes on the notifications that dismissed waiters on conditions have not used.
func (l *Lock) ReleaseIfIdle() {
	l.mu.Lock()
	defer l.mu.Unlock()

	if holding, _, _ := l.state.Counts(); holding == 0 && l.sendTo != nil {
		l.closeObject(l.sendTo)
	}
}

// StopHolders implements nodeapi.Holdable.
func (x *Granter) StopHolders() {
	close(x.stopped)

	x.mu.Lock()
	defer x.mu.Unlock()
	for g := range x.held {
		for _, f := range g.onLost {
			f()
		}
		g.onLost = nil
	}
}

// Holders implements nodeapi.Holdable.
func (x *Granter) Holders() (functions, leases int) {
	x.mu.Lock()
	defer x.mu.Unlock()

	for g := range x.held {
		if g.byFunction {
			functions++
		}
	}
	return functions, len(x.held) - functions
}

// ReleaseIfIdle implements nodeapi.Holdable. A node keeps no grant of a Granter between uses.
func (x *Granter) ReleaseIfIdle() {}

// awaitGrant is Request.Wait for a grant. If the node leaves first, it abandons the request, and the reply is
// Silent.
func (x *Granter) awaitGrant(ctx context.Context, r *Request) (reply Reply, ctxEnded bool) {
	if len(r.replies) > 0 { // as usual in a process that is alone
		return <-r.replies, false
	}

	select {
	case reply = <-r.replies:
		return reply, false
	case <-ctx.Done():
		return r.Wait(ctx)
	case <-x.stopped:
		r.FollowUp(proto.Op{Verb: proto.VerbAbandon, A: r.Number})
		return Reply{Silent: true}, false
	}
}

// stopCause returns why a caller must not get a grant any more, or nil.
func (x *Granter) stopCause(ctx context.Context) error {
	if cause := context.Cause(ctx); cause != nil || !x.Node.HasLeft() {
		return cause
	}
	return fault.ErrLeft
}

// members are the functions of a node that count in wait groups. They hold nothing that the end of the session
// frees, but each has to subtract itself before that.
type members struct {
	mu       sync.Mutex
	running  map[*memberContext]struct{}
	stoppers map[<-chan struct{}]weak.Pointer[stopper] // by the Done channel of the callers' contexts
}

// A stopper ends when its parent context does, or when the node leaves.
//
// The goroutines that a member starts may outlive it, so its context is not cancelled when it returns. But a
// context that is never cancelled stays registered with its parent. So that a loop does not fill its context
// with those, all callers whose contexts end together share one stopper.
type stopper struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// memberContext has the values and the deadline of the caller's context, and ends with a stopper.
type memberContext struct {
	context.Context
	stopper *stopper
}

func (c *memberContext) Done() <-chan struct{} { return c.stopper.ctx.Done() }

func (c *memberContext) Err() error {
	if c.Context.Err() != nil {
		<-c.Done() // the stopper follows its parent at once
	}
	return c.stopper.ctx.Err()
}

func (c *memberContext) Value(key any) any {
	if v := c.stopper.ctx.Value(key); v == any(c.stopper.ctx) { // package context asks for the cause
		return v
	}
	return c.Context.Value(key)
}

// stopperOf returns the stopper for a caller's context. It is called with mu held.
func (m *members) stopperOf(ctx context.Context) *stopper {
	done := ctx.Done()
	if s := m.stoppers[done].Value(); s != nil {
		return s
	}

	s := &stopper{}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	if done == nil || ctx.Err() != nil { // s is registered nowhere
		return s
	}

	context.AfterFunc(ctx, func() { runtime.KeepAlive(s) }) // s lives as long as ctx can end
	entry := weak.Make(s)
	m.stoppers[done] = entry
	runtime.AddCleanup(s, func(done <-chan struct{}) {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.stoppers[done] == entry {
			delete(m.stoppers, done)
		}
	}, done)
	return s
}

type membersKey struct{}

// RunAsMember calls f, which adds itself to a wait group and subtracts itself again. A node that leaves cancels
// f and waits for it, as for the holder of a lock. The context of f does not end when f returns.
func (b *Base) RunAsMember(ctx context.Context, f func(context.Context) error) error {
	m := b.Node.Value(membersKey{}, func() any {
		return &members{running: map[*memberContext]struct{}{}, stoppers: map[<-chan struct{}]weak.Pointer[stopper]{}}
	}).(*members)

	m.mu.Lock()
	member := &memberContext{ctx, m.stopperOf(ctx)}
	m.running[member] = struct{}{}
	m.mu.Unlock()
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.running, member)
	}()

	if b.Node.HasLeft() {
		return fault.ErrLeft
	}
	return withLeft(member, f(member))
}

// StopHolders implements nodeapi.Holdable.
func (m *members) StopHolders() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for member := range m.running {
		member.stopper.cancel(fault.ErrLeft)
	}
}

// Holders implements nodeapi.Holdable.
func (m *members) Holders() (functions, leases int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.running), 0
}

// ReleaseIfIdle implements nodeapi.Holdable.
func (m *members) ReleaseIfIdle() {}

// HoldsNothing implements nodeapi.Bystander.
func (m *members) HoldsNothing() {}

// Describe implements nodeapi.Holdable.
func (m *members) Describe() string { return "a wait group" }

// Abandon implements ledger.Awaited.
func (r *putReceiver) Abandon(req uint64) (proto.Op, bool) {
	return proto.Op{Verb: proto.VerbAbandon, Handle: r.batch.handle, A: req}, true
}
