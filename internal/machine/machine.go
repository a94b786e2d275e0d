// Package machine implements the state machines of shared objects: locks, maps, queues and others.
//
// A machine is the state of one object, with a method for each operation. It has no clock and no
// goroutine, does no I/O, and is not safe for concurrent use. A method changes the state and appends
// effects, the answers and notifications for sessions, to an [Out]. The hub runs the machines behind
// the ledger (internal/ledger/fsm); a process that is alone calls the same methods directly.
//
// The comment of a method lists its effects by [Code]. An effect goes to the caller, the parameter
// who, unless the comment names another recipient. Marks such as L10 refer to docs/reference/library/objects.md.
//
// # Guarantees
//
// A machine's state is a function of the operations applied to it, in order: a standby that applies
// the same operations has the same state and the same effects. Nothing depends on the iteration
// order of a Go map.
//
// # Files
//
// Each machine has a file of its name: barrier.go, counter.go, election.go, latch.go, lock.go,
// map.go, queue.go, semaphore.go, topic.go, waitgroup.go. The other files are:
//
//	machine.go     sessions, requests and effects
//	encoding.go    encoding helpers that all machines share
//	digest.go      reporting elements to a sink that hashes them
//	*_snapshot.go  encoding and restoring a whole state at once
//	*_frozen.go    encoding a state in parts while it keeps changing
//	lock_op.go     lock operations as values
//	lock_info.go   the description of a lock for inspection
//	map_slots.go   storage of a map's entries
//	map_disk.go    keys and values on disk
//	map_undo.go    reading a map as it was before its latest changes
//	map_index.go   the hash index from keys to slots
//	map_expiry.go  times to live
//	map_watch.go   watchers, and the sessions that cache an entry
//	map_thaw.go    restoring a map from parts
//	queue_claims.go items that a queue keeps until their taker confirms them
//	queue_steps.go what transactions do to a queue
//	ring.go        a ring buffer
package machine

// Session identifies a node's session with the hub. Numbers are never reused; zero means none.
type Session uint64

// Who identifies a caller: one request of a session. Request numbers grow within a session. A zero
// Req addresses the session as a whole.
type Who struct {
	Session Session
	Req     uint64
}

// Code is the kind of an Effect.
type Code uint8

// The codes. The method that appends an effect defines the meaning of its Num, Aux, Key and Val.
const (
	OK      Code = 1 + iota // the operation was done
	Refused                 // it was not done because of the state: busy, full, empty, compared unequal
	Stale                   // not the holder, or not any more: nothing was changed
	Invalid                 // the operation makes no sense: another type under this name, a malformed argument
	Granted                 // a grant with the token Num
	Recall                  // give back the grant with the token Num
	Wake                    // a waiter was notified
	Broken                  // a barrier broke
	Changed                 // an entry changed; cached copies must be dropped or reloaded
	Message                 // a message of a topic
	Gone                    // the object was destroyed
	Done                    // the last answer to a transaction
)

// Effect is an answer or a notification for a session.
type Effect[V any] struct {
	To   Who
	Code Code
	Num  uint64
	Aux  uint64
	Key  string
	Val  V
}

// Out collects effects. The zero value is empty.
type Out[V any] struct{ Effects []Effect[V] }

// None is the value type of objects that hold no values.
type None = struct{}

// Emit appends an effect without key and value.
func (o *Out[V]) Emit(to Who, code Code, num uint64) {
	o.Effects = append(o.Effects, Effect[V]{To: to, Code: code, Num: num})
}

// Add appends an effect.
func (o *Out[V]) Add(e Effect[V]) { o.Effects = append(o.Effects, e) }

// Reset empties o and keeps its buffer.
func (o *Out[V]) Reset() {
	clear(o.Effects)
	o.Effects = o.Effects[:0]
}
