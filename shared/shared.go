// Package shared provides locks, counters, maps, queues and other objects that
// all nodes of a cluster share by name. In a process that is alone, the same
// objects are shared by its goroutines.
//
//	m := shared.NewMutex(n, "accounts") // does no I/O
//	lease, err := m.Lock(ctx)
//	if err != nil {
//		return err
//	}
//	defer lease.Unlock()
//
//	q := shared.NewQueue[Job](n, "jobs", 100) // holds at most 100 items
//	err = q.Put(ctx, job)                     // waits while the queue is full
//
// [Atomically] changes several objects together, or none of them.
//
// # Names
//
// An object is identified by its name, which has 1 to 256 bytes. The first use
// creates the object. All kinds of objects have one set of names: using a name
// for another kind, or for a barrier or latch of another size, fails with ErrMismatch.
//
// An object exists until Destroy is called, or until nothing distinguishes it
// from a new one: it is empty, and has no holders and no waiters.
//
// A node remembers each object that it has used until the object is destroyed,
// by any node, or until the node leaves, and so does the hub. So destroy an object
// that serves one request. Locks are also forgotten when they have not been used
// for one to two minutes.
//
// A handle stays usable after Destroy, and then stands for a new object. On each
// other node that has used the destroyed one, the next operation may first fail with
// ErrDestroyed. For a name of which the program keeps no handle, the node reports
// that only among the last 1,024 that were destroyed.
//
// # Sizes
//
// The capacity of a queue and the size of a semaphore can change in a deploy: the
// new release passes the new number. The largest number of the nodes that use the
// object is in force, for all of them. A node counts from its first operation on
// the object until it leaves or loses its session. So the object grows as soon as
// one node asks for more, and shrinks when the last such node has left.
//
// Shrinking takes nothing away. Items and held permits stay, and callers wait until
// there are fewer than the new size.
//
// # Values
//
// Values are encoded as described in package distgear. One that would not arrive
// with all of its data is refused with ErrInvalid.
//
// In a process that is alone, values are checked, and then passed on as they are:
// do not modify a value after storing it. With distgear.Config.EncodeAll, such a
// process copies and measures values as a cluster does.
//
// # Guarantees
//
// When an operation has returned without an error, its effect is in the hub's
// ledger, which is on disk if the hub has a directory. The operations on one
// object are linearizable, except Map.Load. What a node did before it released a
// lock is visible to everybody who holds the lock later. Each grant of a lock has
// a Token, and later grants have higher tokens. The page
// docs/reference/library/objects.md has the details for each kind of object.
//
// # Durable handlers
//
// Locks, permits and leaderships belong to a node, and a durable run outlives its node. So
// prefer distgear.Limits.KeyConcurrency there, or take the lock inside an action.
//
// A run whose handler has taken one of them with its context is not suspended until the
// handler releases it, and a node that leaves waits up to ten seconds for that. If the node
// stops before, and the handler has made a call of its run under the lock, the run is
// parked: what it has read may be out of date.
//
// # Failures
//
// Every method that may block returns when its context ends. Cond.Wait locks its
// lock again before it returns.
//
// While the hub is away, operations wait. When the node's session with the hub
// is lost, everything that the node held is lost too (see Lease.Lost). Waits end
// with ErrSessionLost, and so do operations in progress, whose outcome is then
// unknown. Later operations use a new session.
//
// A node that leaves first stops the holders of its locks, and then waits for the
// responses to its operations; see distgear.Node.Leave. Waits end with
// distgear.ErrLeft, and have taken nothing.
package shared

import (
	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// A Token is the number of a grant. Of two grants of one object, the later one
// has the higher token, on any node and after any crash of the hub.
//
// A holder that was stopped for a while may not know yet that it has lost its
// grant. To be safe against that, pass the token along with each write to an
// external resource, and have the resource refuse tokens that are lower than the
// highest one it has seen.
type Token uint64

// host returns what the objects of a node need of it.
func host(n *distgear.Node) objects.Host {
	api := nodeapi.Of(n)

	return objects.Host{Node: api, LostError: func(op, name string) error {
		return &LostError{Op: op, Object: name, Unconfirmed: objects.Unconfirmed(api)}
	}}
}
