package lockcache

// A State is the state of a Waiter.
type State uint8

// The states. From Held on, a state is final: the wait is over.
const (
	Fresh     State = iota // not in use
	Queued                 // waits for the lock
	Parked                 // waits on a condition
	Held                   // has the lock, under Token
	Refused                // only tried, and the lock was in use
	Abandoned              // left the queue by Abandon
	Lost                   // the session was lost
	Destroyed              // the lock was destroyed
)

// A Waiter is a goroutine that waits. The caller owns it, but must not touch it while it is Queued
// or Parked. It may be used again after Reset.
type Waiter struct {
	By       any   // for the caller; not used here
	Mode     Mode  // set by the caller before Enqueue
	Try      bool  // do not wait if the lock is in use; set by the caller before Enqueue
	Notified bool  // a Wait was ended by Notify, not by Abandon
	State    State // the present state
	Token    Token // if State is Held

	waited     bool // it has waited on a condition, and must get the lock before it returns
	cancelled  bool // the hub was asked to end its wait on a condition
	cond       uint32
	ticket     uint64
	prev, next *Waiter
}

// Reset makes a waiter Fresh again after its wait. It keeps By.
func (w *Waiter) Reset() { *w = Waiter{By: w.By} }

// finish sets the final state of a waiter and has it notified.
func finish(w *Waiter, s State, out *Out) {
	w.State = s
	out.Notify = append(out.Notify, w)
}

// A list is a queue of waiters. They are linked among themselves, so that nothing is allocated, and a
// waiter can leave from the middle in constant time.
type list struct{ first, last *Waiter }

func (q *list) push(w *Waiter) {
	w.prev, w.next = q.last, nil
	if q.last != nil {
		q.last.next = w
	} else {
		q.first = w
	}
	q.last = w
}

func (q *list) remove(w *Waiter) {
	if w.prev != nil {
		w.prev.next = w.next
	} else {
		q.first = w.next
	}
	if w.next != nil {
		w.next.prev = w.prev
	} else {
		q.last = w.prev
	}
	w.prev, w.next = nil, nil
}

func (q *list) len() int {
	n := 0
	for w := q.first; w != nil; w = w.next {
		n++
	}
	return n
}

// withTicket returns the waiter with a ticket, or nil.
func (q *list) withTicket(ticket uint64) *Waiter {
	w := q.first
	for w != nil && w.ticket != ticket {
		w = w.next
	}
	return w
}

func (q *list) hasTicket(ticket uint64) bool { return q.withTicket(ticket) != nil }
