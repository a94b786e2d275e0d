package shared

import (
	"context"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/objects"
	"github.com/distgear/distgear/internal/node/objects/lockcache"
)

// A Mutex is a mutual exclusion lock: at most one goroutine in the whole cluster
// holds it. Create it with NewMutex. It is safe for concurrent use.
//
// A Mutex is not reentrant. If a goroutine locks it again with the context that
// Do passed to it, Lock returns ErrHeld. Otherwise a nested Lock waits until its
// context ends.
//
// A node keeps the mutex after Unlock until another node asks for it, or until
// it has not been used for one to two minutes. Until then, Lock and Unlock on that
// node send no messages. Nodes get the mutex in the order in which they asked for
// it, and so do the goroutines of one node. While other nodes wait, a node passes
// the mutex to at most four of its goroutines before the next node gets it.
//
// This order has a price under contention, also in a process that is alone: each
// Unlock wakes the next goroutine. A sync.Mutex lets the running goroutine lock it
// again, and is many times faster when several goroutines want it all the time.
//
// An unlocked mutex that no variable refers to takes no memory, neither on
// the node nor at the hub.
type Mutex struct {
	lock *objects.Lock
	key  *checkedKey // nil unless it is the mutex of a map's key
}

func (m *Mutex) checkKey(ctx context.Context) error {
	if m.key == nil {
		return nil
	}
	return m.key.check(ctx)
}

// NewMutex returns the mutex with the given name. It does no I/O.
func NewMutex(n *distgear.Node, name string) *Mutex {
	return &Mutex{lock: objects.GetLock(host(n), name, objects.Plain)}
}

// Lock locks m. If m is in use, it waits until m is available. If Lock returns an
// error, m is not held by the caller: ctx has ended, or the session with the hub
// was lost while Lock waited (ErrSessionLost).
func (m *Mutex) Lock(ctx context.Context) (Lease, error) {
	if err := m.checkKey(ctx); err != nil {
		return Lease{}, err
	}
	return acquire(ctx, m.lock, lockcache.Write)
}

// TryLock locks m if it is not in use, and reports whether it did. This may
// take a message to the hub and another one to the node that used m last; ctx
// limits the time for them.
func (m *Mutex) TryLock(ctx context.Context) (Lease, bool, error) {
	if err := m.checkKey(ctx); err != nil {
		return Lease{}, false, err
	}
	return tryAcquire(ctx, m.lock, lockcache.Write)
}

// Do locks m, calls f, and unlocks m, even if f panics. If m is lost while f runs,
// the context of f ends with the cause ErrSessionLost or ErrDestroyed, and Do
// returns an error that wraps the cause.
//
// When the node leaves, the context of f ends with the cause distgear.ErrLeft. m
// stays locked, and Leave waits for f, which can still change shared objects with
// another context, but gets no further lock. If f fails then, the error wraps
// distgear.ErrLeft.
func (m *Mutex) Do(ctx context.Context, f func(context.Context, Token) error) error {
	if err := m.checkKey(ctx); err != nil {
		return err
	}
	return runLocked(ctx, m.lock, lockcache.Write, f)
}

// Destroy destroys the mutex for all nodes. Goroutines that wait for it get
// ErrDestroyed, and a goroutine that holds it has lost it. The name may be used
// again.
func (m *Mutex) Destroy(ctx context.Context) error { return m.lock.Destroy(ctx) }

// An RWMutex is a reader/writer mutual exclusion lock: it is held by any number
// of readers or by a single writer. Create it with NewRWMutex. It is safe for
// concurrent use.
//
// Readers do not overtake a writer that waits. A reader cannot become a writer:
// with the context that DoRead passed to f, Lock returns ErrUpgrade. In all other
// respects an RWMutex works like a Mutex.
type RWMutex struct{ lock *objects.Lock }

// NewRWMutex returns the reader/writer mutex with the given name. It does no I/O.
func NewRWMutex(n *distgear.Node, name string) *RWMutex {
	return &RWMutex{objects.GetLock(host(n), name, objects.ReadWrite)}
}

// Lock locks m for writing; see Mutex.Lock.
func (m *RWMutex) Lock(ctx context.Context) (Lease, error) {
	return acquire(ctx, m.lock, lockcache.Write)
}

// TryLock locks m for writing if it is not in use, and reports whether it did;
// see Mutex.TryLock.
func (m *RWMutex) TryLock(ctx context.Context) (Lease, bool, error) {
	return tryAcquire(ctx, m.lock, lockcache.Write)
}

// RLock locks m for reading; see Mutex.Lock.
func (m *RWMutex) RLock(ctx context.Context) (Lease, error) {
	return acquire(ctx, m.lock, lockcache.Read)
}

// TryRLock locks m for reading if no writer holds it or waits for it, and reports
// whether it did; see Mutex.TryLock.
func (m *RWMutex) TryRLock(ctx context.Context) (Lease, bool, error) {
	return tryAcquire(ctx, m.lock, lockcache.Read)
}

// Downgrade turns a lease for writing into one for reading. No other writer gets
// m in between. The lease stays valid and keeps its Token.
func (m *RWMutex) Downgrade(s Lease) error {
	if s.lock != m.lock {
		return ErrNotHeld
	}
	return m.lock.Downgrade(s.token)
}

// Do locks m for writing, calls f, and unlocks m; see Mutex.Do.
func (m *RWMutex) Do(ctx context.Context, f func(context.Context, Token) error) error {
	return runLocked(ctx, m.lock, lockcache.Write, f)
}

// DoRead locks m for reading, calls f, and unlocks m; see Mutex.Do.
func (m *RWMutex) DoRead(ctx context.Context, f func(context.Context, Token) error) error {
	return runLocked(ctx, m.lock, lockcache.Read, f)
}

// Destroy destroys the mutex for all nodes; see Mutex.Destroy.
func (m *RWMutex) Destroy(ctx context.Context) error { return m.lock.Destroy(ctx) }
