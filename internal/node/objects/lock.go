package objects

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects/lockcache"
)

// A Lock is a named lock at a node. Package lockcache decides which goroutine has it, and when the grant of
// the hub is asked for or returned; this type sends what lockcache wants sent, and wakes the goroutines.
//
// Every method, and every output of the ledger, locks mu, calls state, and then flush before it unlocks mu.
// So operations are sent in the order in which state decided on them.
//
// Order of the mutexes: mu, then openLocks.mu or Base.mu.
type Lock struct {
	*Base

	mu    sync.Mutex
	state lockcache.Lock
	out   lockcache.Out // what state wants done; empty while mu is free

	// Operations are sent for sendTo, which is open in session.
	session machine.Session
	sendTo  *ledger.Object

	onLost    map[lockcache.Token][]func() // called when an acquisition is lost
	destroyed map[lockcache.Token]bool     // acquisitions that ended because the lock was destroyed, until they are released
	functions int                          // calls of RunAndRelease in progress

	timed *timedHold // nil until the node counts

	// See openLocks.
	isOpen    bool
	lastToken lockcache.Token // when closeIfIdle was called last
}

// The parameters of a lock in the ledger: what kind of mutex has the name.
const (
	Plain     = iota // a Mutex, or the mutex of a Once or of a key
	ReadWrite        // an RWMutex
)

// turnLength is the number of goroutines of a node that get a lock before it goes on to a node that waits.
// With four of them, the messages of a turn serve four goroutines. The price is that a waiter may be
// overtaken by up to three others that came later, for each turn of another node.
const turnLength = 4

// GetLock returns the node's lock with the given name, and creates it if there is none.
func GetLock(h Host, name string, param uint64) *Lock {
	id := ID{proto.KindLock, name, param}
	return nodeapi.Shared(h.Node, id, func() *Lock {
		l := &Lock{}
		l.state.TurnLength = turnLength
		l.Base = NewBase(h, id, l)
		return l
	})
}

// InvalidLock returns a lock whose methods return err.
func InvalidLock(h Host, name string, err error) *Lock {
	l := &Lock{Base: NewBase(h, ID{proto.KindLock, name, Plain}, nil)}
	l.Err = err
	return l
}

// A lockWaiter is a goroutine that waits for a lock.
type lockWaiter struct {
	lockcache.Waiter
	notified chan struct{} // has room for one, so that flush does not block
}

// newWaiter returns a waiter, which recycle takes back. A node reuses its own waiters only.
func (l *Lock) newWaiter() *lockWaiter {
	if w, ok := l.Node.Waiters.Get().(*lockWaiter); ok {
		return w
	}
	w := &lockWaiter{notified: make(chan struct{}, 1)}
	w.By = w
	return w
}

func (l *Lock) recycle(w *lockWaiter) {
	w.Reset()
	l.Node.Waiters.Put(w)
}

// Acquire acquires the lock at once, or waits for it.
func (l *Lock) Acquire(ctx context.Context, m lockcache.Mode) (lockcache.Token, error) {
	l.mu.Lock()
	if l.Node.HasLeft() { // with mu held: see nodeapi.Holdable
		l.mu.Unlock()
		return 0, fault.ErrLeft
	}
	t, ok := l.state.Acquire(m)
	if ok && l.Node.Meters.Enabled() {
		l.countAcquisition(t)
	}
	l.mu.Unlock()
	if ok {
		return t, nil
	}

	t, _, err := l.acquireQueued(ctx, m, false)
	return t, err
}

// TryAcquire acquires the lock if nobody uses it, and reports whether it did.
func (l *Lock) TryAcquire(ctx context.Context, m lockcache.Mode) (lockcache.Token, bool, error) {
	l.mu.Lock()
	if l.Node.HasLeft() {
		l.mu.Unlock()
		return 0, false, fault.ErrLeft
	}
	t, ok := l.state.Acquire(m)
	if ok && l.Node.Meters.Enabled() {
		l.countAcquisition(t)
	}
	l.mu.Unlock()
	if ok {
		return t, true, nil
	}

	return l.acquireQueued(ctx, m, true)
}

// errTryAgain means that the lock was not asked for, because its session or its handle had just ended.
var errTryAgain = errors.New("objects: not asked for in this session")

// acquireQueued puts the caller into the queue of the lock, and waits. With try, the lock may be refused.
func (l *Lock) acquireQueued(ctx context.Context, m lockcache.Mode, try bool) (lockcache.Token, bool, error) {
	if l.Err != nil {
		return 0, false, l.Err
	}
	if l.Node.Meters.Enabled() {
		defer l.countWait(time.Now())
	}

	for {
		if err := context.Cause(ctx); err != nil {
			return 0, false, err
		}
		t, ok, err := l.acquireInSession(ctx, m, try)
		if !errors.Is(err, errTryAgain) {
			return t, ok, err
		}
	}
}

// acquireInSession is acquireQueued in the present session of the node. It returns errTryAgain if the next
// session may do better.
func (l *Lock) acquireInSession(ctx context.Context, m lockcache.Mode, try bool) (lockcache.Token, bool, error) {
	op := "lock"
	if m == lockcache.Read {
		op = "read lock"
	}

	obj := l.object()
	session, err := obj.OpenFor(ctx, proto.EncodeLockOp(machine.LockOp{Verb: machine.DoWant, Mode: m, Try: try}))
	if errors.Is(err, ledger.ErrGone) && l.replaced(obj) {
		return 0, false, errTryAgain // this node has closed or destroyed it since
	}
	if err != nil {
		return 0, false, l.userError(op, err)
	}

	w := l.newWaiter()
	w.Mode, w.Try = m, try
	sendErr, err := l.enqueue(ctx, w, op, obj, session)
	if err != nil {
		l.recycle(w)
		return 0, false, err
	}

	endReport := l.reportNestedWait(ctx, w)
	l.await(ctx, w)
	if endReport != nil {
		endReport()
	}

	state, token := w.State, w.Token
	l.recycle(w)

	switch state {
	case lockcache.Held:
		if !l.Node.Ledger.LeaseValid(session) { // L5: the session may have ended during the wait
			_ = l.Release(token) // it is lost, or will be in a moment
			return 0, false, errTryAgain
		}
		if err := context.Cause(ctx); err != nil {
			return 0, false, errors.Join(err, l.Release(token))
		}
		l.countGranted(token)
		return token, true, nil

	case lockcache.Refused:
		return 0, false, nil
	case lockcache.Abandoned:
		return 0, false, context.Cause(ctx)
	case lockcache.Destroyed:
		return 0, false, l.userError(op, ledger.ErrGone)

	case lockcache.Lost:
		switch {
		case l.Node.HasLeft():
			return 0, false, fault.ErrLeft
		case errors.Is(sendErr, ledger.ErrLost):
			return 0, false, errTryAgain
		case sendErr != nil:
			return 0, false, l.userError(op, sendErr)
		}
		return 0, false, fmt.Errorf("%w while waiting for %s", ErrSessionLost, l.Describe())

	case lockcache.Fresh, lockcache.Queued, lockcache.Parked:
	}
	return 0, false, fmt.Errorf("%w: %s is in a state that cannot be: %d", ErrInvalid, l.Describe(), state)
}

// enqueue puts a waiter into the queue, unless the caller must not wait or obj is out of date. sendErr is the
// reason why the hub could not be asked for the lock; then the waiter is notified that the lock is Lost.
func (l *Lock) enqueue(ctx context.Context, w *lockWaiter, op string, obj *ledger.Object, session machine.Session) (sendErr, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.Node.HasLeft() {
		return nil, fault.ErrLeft
	}
	held, _ := ctx.Value(tokenKey{l}).(lockcache.Token)
	if err := l.state.CheckNested(held, w.Mode); err != nil {
		return nil, l.tokenError(op, 0, err)
	}
	if session != l.session {
		if current, _ := l.Node.Ledger.Session(); session != current {
			return nil, errTryAgain // the session was lost, and another goroutine may use the next one
		}
	}
	if obj.Gone() {
		return nil, errTryAgain // the handle was closed, or the lock destroyed
	}

	// If there was another session, Lost has ended everything that belonged to it.
	l.markOpen()
	l.session, l.sendTo = session, obj
	l.state.Enqueue(&w.Waiter, &l.out)
	return l.flush(), nil
}

// await waits until w is notified. If ctx ends first, it abandons the wait.
func (l *Lock) await(ctx context.Context, w *lockWaiter) {
	select {
	case <-w.notified:
		return
	case <-ctx.Done():
	}

	l.mu.Lock()
	left := l.state.Abandon(&w.Waiter, &l.out)
	_ = l.flush() // if the session is lost, flush notifies w
	l.mu.Unlock()

	if !left {
		<-w.notified
	}
}

// flush does what state wants done: it sends operations, notifies waiters, and reports lost acquisitions. The
// caller holds mu. If flush returns an error, the session is lost, and everybody was notified of that.
func (l *Lock) flush() (err error) {
	for i := range l.out.Ops {
		if _, err = l.sendTo.Start(l.session, nil, proto.EncodeLockOp(l.out.Ops[i])); err != nil {
			break
		}
	}
	if err != nil {
		l.out.Ops = l.out.Ops[:0]
		l.state.LoseSession(&l.out)
	}

	for _, w := range l.out.Notify {
		w.By.(*lockWaiter).notified <- struct{}{}
	}

	for _, t := range l.out.Lost {
		for _, f := range l.onLost[t] {
			f()
		}
		delete(l.onLost, t)
	}

	l.out.Reset()
	return err
}

// Event implements ledger.Sink.
func (l *Lock) Event(o *proto.Output) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.countHandoff(o.Code, o.Aux)
	l.state.HandleEffect(machine.Effect[machine.None]{Code: o.Code, Num: o.Num, Aux: o.Aux}, &l.out)
	if o.Code == machine.Gone {
		l.markDestroyed()
	}
	_ = l.flush() // the ledger calls Lost as well
}

// Lost implements ledger.Sink.
func (l *Lock) Lost() {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.state.LoseSession(&l.out)
	_ = l.flush() // there is nothing to send
}

// Release releases what was acquired under a token.
func (l *Lock) Release(t lockcache.Token) error { return l.release(t, 0) }

// release is Release, which also ends so many functions.
func (l *Lock) release(t lockcache.Token, functions int) error {
	l.mu.Lock()
	l.functions -= functions
	l.countRelease(t)
	err := l.state.Unlock(t, &l.out)
	if len(l.out.Ops) > 0 || len(l.out.Notify) > 0 {
		_ = l.flush() // if the session is lost, the lock is free already
	}
	if l.onLost != nil {
		delete(l.onLost, t)
	}
	if err != nil {
		err = l.tokenError("unlock", t, err)
		delete(l.destroyed, t)
	}
	l.mu.Unlock()
	return err
}

// markDestroyed notes that the acquisitions in out.Lost ended because the lock was destroyed. The caller
// holds mu.
func (l *Lock) markDestroyed() {
	l.markClosed()
	for _, t := range l.out.Lost {
		if l.destroyed == nil {
			l.destroyed = map[lockcache.Token]bool{}
		}
		l.destroyed[t] = true
	}
}

// lossError returns the error of an acquisition that was lost, or that has to end. The caller holds mu.
func (l *Lock) lossError(t lockcache.Token) error {
	switch {
	case l.destroyed[t]:
		return ErrDestroyed
	case l.state.Holds(t):
		return fault.ErrLeft
	}
	return ErrSessionLost
}

// tokenError converts an error of package lockcache into the one that users see. The caller holds mu.
func (l *Lock) tokenError(op string, t lockcache.Token, err error) error {
	sentinel := ErrNotHeld
	switch {
	case errors.Is(err, lockcache.ErrLost):
		sentinel = l.lossError(t)
	case errors.Is(err, lockcache.ErrHeld):
		sentinel = ErrHeld
	case errors.Is(err, lockcache.ErrUpgrade):
		sentinel = ErrUpgrade
	}

	name, _ := proto.DisplayName(l.Kind, l.Name)
	return fmt.Errorf("%w: %s of %q", sentinel, op, name)
}

// CallOnLost calls f when the acquisition is lost or the node leaves, or at once if that has happened. f runs
// with mu held, maybe on the goroutine that handles outputs of the ledger, and must not block.
func (l *Lock) CallOnLost(t lockcache.Token, f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.callOnLost(t, f)
}

// callOnLost is CallOnLost for a caller that holds mu.
func (l *Lock) callOnLost(t lockcache.Token, f func()) {
	if !l.state.Holds(t) || l.Node.HasLeft() {
		f()
		return
	}
	if l.onLost == nil {
		l.onLost = map[lockcache.Token][]func(){}
	}
	l.onLost[t] = append(l.onLost[t], f)
}

// Destroy destroys the lock for all nodes.
func (l *Lock) Destroy(ctx context.Context) error {
	if err := l.Base.Destroy(ctx); err != nil {
		return err
	}

	// In a cluster, the hub notifies the nodes.
	if l.Node.Ledger.Alone() {
		l.mu.Lock()
		defer l.mu.Unlock()

		l.state.HandleEffect(machine.Effect[machine.None]{Code: machine.Gone}, &l.out)
		l.markDestroyed()
		l.state.EndAlone()
		_ = l.flush() // there is nothing to send
	}
	return nil
}

// Downgrade turns a writer into a reader.
func (l *Lock) Downgrade(t lockcache.Token) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	err := l.state.Downgrade(t, &l.out)
	_ = l.flush() // if the session is lost, the holder learns it from CallOnLost and Release
	if err != nil {
		return l.tokenError("downgrade", t, err)
	}
	return nil
}

// WaitCond releases the lock, which is held for writing under t, and waits on a condition. It acquires the
// lock again before it returns nil or the cause of ctx, and returns the new token. After other errors the
// lock is not held.
//
// If waited is false, it could not begin to wait, and t is as it was before.
func (l *Lock) WaitCond(ctx context.Context, t lockcache.Token, cond uint32) (now lockcache.Token, waited bool, err error) {
	const op = "wait on a condition"

	w := l.newWaiter()
	l.mu.Lock()
	if err := l.state.Wait(t, cond, &w.Waiter, &l.out); err != nil {
		err = l.tokenError(op, t, err)
		l.mu.Unlock()
		l.recycle(w)
		return t, false, err
	}
	l.countRelease(t)
	if l.Node.HasLeft() {
		l.state.DismissWaiters(&l.out)
	}
	session, sendErr := l.session, l.flush()
	l.mu.Unlock()

	l.await(ctx, w)
	state, token, notified := w.State, w.Token, w.Notified
	l.recycle(w)

	switch {
	case state == lockcache.Held && !l.Node.Ledger.LeaseValid(session): // L5: the session may have ended during the wait
		_ = l.Release(token) // it is lost, or will be in a moment
	case state == lockcache.Held && notified:
		l.countGranted(token)
		return token, true, nil
	case state == lockcache.Held:
		l.countGranted(token)
		return token, true, context.Cause(ctx)
	case state == lockcache.Destroyed:
		return 0, true, l.userError(op, ledger.ErrGone)
	case l.Node.HasLeft():
		return 0, true, fault.ErrLeft
	}

	if sendErr != nil {
		return 0, true, l.userError(op, sendErr)
	}
	return 0, true, l.userError(op, ledger.ErrLost)
}

// NotifyCond wakes the n goroutines that have waited longest on a condition, or all of them if n is -1. The
// lock must be held for writing under t.
func (l *Lock) NotifyCond(t lockcache.Token, cond uint32, n int) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	err := l.state.Notify(t, cond, n, &l.out)
	_ = l.flush() // if the session is lost, flush notifies those who wait
	if err != nil {
		return l.tokenError("notify", t, err)
	}
	return nil
}

// Info describes the use of the lock at this node. Its lists have at most limit elements.
func (l *Lock) Info(limit int) lockcache.Info {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Info(limit)
}

// Counts returns how many goroutines of this node hold the lock, wait for it, and wait on its conditions.
func (l *Lock) Counts() (holding, queued, parked int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Counts()
}

// modeOf returns how the lock is held under t, or 0 if it is not.
func (l *Lock) modeOf(t lockcache.Token) lockcache.Mode {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.ModeOf(t)
}

// RunAndRelease calls f while the lock is held under t, and then releases the lock, even if f panics. The
// context of f ends when the lock is lost or the node leaves. Nested calls find in it which locks the goroutine
// holds.
func (l *Lock) RunAndRelease(ctx context.Context, t lockcache.Token, f func(context.Context) error) (err error) {
	ctx, cancel := context.WithCancelCause(&lockedContext{ctx, l, t})
	defer cancel(nil)

	l.mu.Lock()
	l.functions++
	l.callOnLost(t, func() { cancel(l.lossError(t)) })
	l.mu.Unlock()

	defer func() { err = errors.Join(err, l.release(t, 1)) }()
	return withLeft(ctx, f(ctx))
}
