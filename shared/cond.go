package shared

import (
	"context"
	"hash/fnv"

	"github.com/distgear/distgear/internal/node/objects"
)

// A Cond is a condition variable of a Mutex or RWMutex: goroutines on all nodes
// can wait for it and signal it. Create it with NewCond. It is safe for concurrent
// use.
//
// A goroutine may wake up without having been signalled. Call Wait in a loop that
// checks the condition again.
type Cond struct {
	lock *objects.Lock
	id   uint32
}

// A Locker is a *Mutex or a *RWMutex.
type Locker interface{ objectsLock() *objects.Lock }

func (m *Mutex) objectsLock() *objects.Lock   { return m.lock }
func (m *RWMutex) objectsLock() *objects.Lock { return m.lock }

// NewCond returns the condition variable with the given name of a lock. It does
// no I/O.
//
// Conditions of one lock are distinguished by a 32-bit hash of their names. Two
// names with the same hash wake each other's waiters.
func NewCond(of Locker, name string) *Cond {
	h := fnv.New32a()
	_, _ = h.Write([]byte(name)) // never fails
	return &Cond{of.objectsLock(), h.Sum32()}
}

// Wait unlocks the lock that s holds, which must be held for writing, and waits
// for Signal or Broadcast, in one step. Before Wait returns, it locks the lock
// again and updates s, which then has a new Token.
//
// When ctx ends, Wait locks the lock again as well, which may take a while, and
// then returns the cause of ctx. With any other error the lock is not held for
// writing.
func (c *Cond) Wait(ctx context.Context, s *Lease) error {
	if s.lock != c.lock {
		return ErrNotHeld
	}

	token, waited, err := c.lock.WaitCond(ctx, s.token, c.id)
	switch {
	case !waited: // s is as it was
	case token == 0:
		s.hold.Release()
		*s = Lease{}
	default:
		s.token = token
	}
	return err
}

// Signal wakes the goroutine that has waited longest. The caller must hold the
// lock for writing.
func (c *Cond) Signal(s Lease) error { return c.notify(s, 1) }

// Broadcast wakes all goroutines that wait. The caller must hold the lock for
// writing.
func (c *Cond) Broadcast(s Lease) error { return c.notify(s, -1) }

func (c *Cond) notify(s Lease, n int) error {
	if s.lock != c.lock {
		return ErrNotHeld
	}
	return c.lock.NotifyCond(s.token, c.id, n)
}
