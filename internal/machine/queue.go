package machine

import "slices"

// Bound limits the number of items in a queue.
type Bound struct {
	// Capacity is the length at which a Put waits or is refused. Zero means unbounded.
	Capacity int
	// Limit is the length at which an unbounded queue refuses a Put, even one that would wait.
	// Zero means no limit. The queue does not store it: each Put passes its own.
	Limit int
}

// Reasons why a queue refused an operation, in Aux of Refused.
const (
	Empty     = 1 + iota // there is nothing to take
	Full                 // the queue has reached its Capacity or Limit
	Cancelled            // the wait was abandoned
)

// Queue is a FIFO queue, bounded or unbounded. The zero value is empty.
//
//	q.Put(&out, who, item, Bound{Capacity: 100}, true) // waits while the queue is full
//	q.Take(&out, other, 10, true)                      // up to 10 items; waits for the first
//
// Invariants:
//   - Items leave in the order in which they entered, except that a Claim passes over rejected ones.
//   - Waiting takers are served in order, and so are putters. No waiting taker accepts an item of the queue.
//   - An item is in the queue or in one claim, until Take or Confirm removes it.
//   - Claimed and rejected items take none of the capacity, so a queue may exceed it when they return.
//   - Each request is answered exactly once, with one effect per item, unless its session ends.
//
// When a session ends, the items that it has claimed return (queue_claims.go), those that it has put
// remain, and those that it was waiting to put are dropped.
//
// The first Put sets the capacity, and Resize changes it. An empty queue forgets it, so that an idle
// queue can be dropped; conflicting capacities are therefore detected only while there are items.
//
// The queue retains items without copying; the caller must not modify them.
type Queue[T any] struct {
	capacity     int  // 0: unbounded
	capacitySet  bool // capacity is in force: the queue has items or claims
	held         heldItems[T]
	items        queueItems[T]
	takers       Ring[taker]     // only while items is empty
	putters      Ring[putter[T]] // only while the queue is full
	transfersOut []Who           // Transfers that wait for an item; only while empty
	transfersIn  []Who           // Transfers that wait for space; only while full

	front  uint64          // the number of the first of items; 0 until Numbers is called
	popped uint64          // see Popped
	frozen *FrozenQueue[T] // the snapshot in progress, or nil
}

type putter[T any] struct {
	who Who
	v   T
}

// Put appends v, or hands it to the first waiting taker. With wait, it waits for space behind the
// earlier putters.
//
//   - OK, now or later: v was added. Num is the length afterwards. The answer to a waiting taker
//     follows, as for Take.
//   - Refused with Aux Full: there is no space, and the caller does not wait. Num is the length.
//   - Invalid: bound is negative or differs from the queue's capacity, which is in Num
//     (0: unbounded). Nothing is changed.
func (q *Queue[T]) Put(out *Out[T], who Who, v T, bound Bound, wait bool) {
	switch {
	case !q.checkBound(out, who, bound):
	case q.hasSpace(bound):
		q.pushAndAnswer(out, Effect[T]{To: who, Code: OK}, v, bound)
	case wait && bound.Capacity > 0:
		q.putters.Push(putter[T]{who, v})
	default:
		q.refuse(out, who, Full)
	}
}

// Take removes up to limit items from the front. With wait, it waits for an item behind the earlier
// takers.
//
//   - OK for each item, in order, now or later: Val is the item, Num the number of items in the
//     answer, Aux the number that follow. Answers to waiting putters follow, as for Put.
//   - Refused with Aux Empty: there is no item, and the caller does not wait. Num is 0.
//   - Invalid: limit is not positive. Num is the length.
//
// A taker that had to wait receives one item. The items of waiting putters enter after the answer,
// so no answer has more items than the queue had.
func (q *Queue[T]) Take(out *Out[T], who Who, limit int, wait bool) {
	q.take(out, taker{who: who}, limit, wait)
}

func (q *Queue[T]) take(out *Out[T], t taker, limit int, wait bool) {
	available := q.Length()
	if t.claims {
		available = q.AvailableFor(t.who.Session)
	}

	switch {
	case limit <= 0:
		out.Emit(t.who, Invalid, uint64(q.Length()))
	case available > 0:
		n := min(limit, available)
		for i := range n {
			q.handNext(out, t, n, n-1-i)
		}
		q.serveWaiters(out)
	case wait:
		q.takers.Push(t)
	default:
		q.refuse(out, t.who, Empty)
	}
}

// Drain is like Take without waiting, but takes all items if limit is not positive.
func (q *Queue[T]) Drain(out *Out[T], who Who, limit int) {
	if limit <= 0 {
		limit = max(q.Length(), 1)
	}
	q.Take(out, who, limit, false)
}

// Peek reads the first item.
//
//   - OK: Val is the item, which stays. Num is the length.
//   - Refused with Aux Empty: there is none. Num is 0.
func (q *Queue[T]) Peek(out *Out[T], who Who) {
	v, ok := q.At(0)
	if !ok {
		q.refuse(out, who, Empty)
		return
	}
	out.Add(Effect[T]{To: who, Code: OK, Num: uint64(q.Length()), Val: v})
}

// Len answers OK with the length in Num and the capacity in force in Aux (0: none).
func (q *Queue[T]) Len(out *Out[T], who Who) {
	out.Add(Effect[T]{To: who, Code: OK, Num: uint64(q.Length()), Aux: uint64(q.capacity)})
}

// Transfer atomically moves the first item of one queue to the end of another, or of the same one.
//
//   - OK: Val is the item, Num the length of to afterwards. Answers to the takers of to and to the
//     putters of from follow.
//   - Refused: nothing was moved, and the caller does not wait. Aux is Empty (from) or Full (to);
//     Num is the length of that queue.
//   - Wake, later and only with wait: the transfer may be possible now. Nothing is moved or
//     reserved; the caller retries with a new request.
//   - Invalid: bound is invalid for to, as for Put.
//
// A waiting Transfer is only woken because a machine is one object, and completing the wait would
// need both. It ranks behind all takers of from or putters of to, and all waiting Transfers are
// woken together.
func Transfer[T any](out *Out[T], from, to *Queue[T], who Who, bound Bound, wait bool) {
	switch {
	case !to.checkBound(out, who, bound):
	case from.Length() == 0 && wait:
		from.transfersOut = append(from.transfersOut, who)
	case from.Length() == 0:
		from.refuse(out, who, Empty)
	case from == to: // the item frees its own space
		v := from.pop()
		to.pushAndAnswer(out, Effect[T]{To: who, Code: OK, Val: v}, v, bound)
	case !to.hasSpace(bound) && wait && bound.Capacity > 0:
		to.transfersIn = append(to.transfersIn, who)
	case !to.hasSpace(bound):
		to.refuse(out, who, Full)
	default:
		v := from.pop()
		to.pushAndAnswer(out, Effect[T]{To: who, Code: OK, Val: v}, v, bound)
		from.serveWaiters(out)
	}
}

// Resize changes the capacity of a bounded queue to another positive one. Items beyond it stay, and
// the queue is full until they have left. Answers to the putters and Transfers that now fit follow.
func (q *Queue[T]) Resize(out *Out[T], capacity int) {
	if q.capacitySet {
		q.capacity = capacity
		q.serveWaiters(out)
	}
}

// Abandon cancels the caller's wait. For a Transfer, call it on both queues.
//
//   - Refused with Aux Cancelled: a putter's item was not added. Num is the length.
//   - Nothing if the caller is not waiting: its answer is in flight, and a taker must keep the
//     item or put it back.
func (q *Queue[T]) Abandon(out *Out[T], who Who) {
	if q.removeWaiters(func(w Who) bool { return w == who }) {
		q.refuse(out, who, Cancelled)
	}
}

// Expire removes the waiters of a session that has ended, with the items that they were waiting to
// put. The items that it has claimed return, and answers to waiting takers follow.
func (q *Queue[T]) Expire(out *Out[T], s Session) {
	q.removeWaiters(func(w Who) bool { return w.Session == s })
	q.expireClaims(out, s)
}

// Destroy sends Gone to the waiting takers, putters and Transfers, in that order, and empties the
// queue.
func (q *Queue[T]) Destroy(out *Out[T]) {
	for i := range q.takers.Len() {
		out.Emit(q.takers.At(i).who, Gone, 0)
	}
	for i := range q.putters.Len() {
		out.Emit(q.putters.At(i).who, Gone, 0)
	}
	for _, w := range q.transfersOut {
		out.Emit(w, Gone, 0)
	}
	for _, w := range q.transfersIn {
		out.Emit(w, Gone, 0)
	}

	q.frozen.takeOverItems()
	q.items.dropTable()
	*q = q.emptied()
}

// Idle reports whether there is no item and no claim, and no request waits.
func (q *Queue[T]) Idle() bool {
	return q.Length()+q.held.claimed+q.takers.Len()+q.putters.Len()+len(q.transfersOut)+len(q.transfersIn) == 0
}

// Length returns the number of items, excluding claimed ones and those of waiting putters.
func (q *Queue[T]) Length() int { return len(q.held.returned) + q.items.Len() }

// occupancy returns the number of items that count against the capacity. If rejected items did, they
// could fill the queue, and its putters and takers would wait for each other.
func (q *Queue[T]) occupancy() int { return q.Length() - q.held.rejected }

// Capacity returns the capacity in force, or 0 if there is none.
func (q *Queue[T]) Capacity() int { return q.capacity }

// Waiting returns the numbers of waiting takers and putters, including Transfers.
func (q *Queue[T]) Waiting() (takers, putters int) {
	return q.takers.Len() + len(q.transfersOut), q.putters.Len() + len(q.transfersIn)
}

// checkBound reports whether bound is valid for the queue, and answers Invalid if not.
func (q *Queue[T]) checkBound(out *Out[T], who Who, bound Bound) bool {
	if bound.Capacity < 0 || bound.Limit < 0 || q.capacitySet && q.capacity != bound.Capacity {
		out.Emit(who, Invalid, uint64(q.capacity))
		return false
	}
	return true
}

// hasSpace reports whether an item can be added. If so, no putter is waiting.
func (q *Queue[T]) hasSpace(bound Bound) bool {
	limit := bound.Capacity
	if limit == 0 {
		limit = bound.Limit
	}
	return limit == 0 || q.occupancy() < limit
}

// pushAndAnswer adds v, appends the answer e and serves the waiters. The answer's Num is the length
// after all that.
func (q *Queue[T]) pushAndAnswer(out *Out[T], e Effect[T], v T, bound Bound) {
	q.capacity, q.capacitySet = bound.Capacity, true
	q.items.Push(v)

	answer := len(out.Effects)
	out.Add(e)
	q.serveWaiters(out)
	out.Effects[answer].Num = uint64(q.Length())
}

// serveWaiters hands items to takers and admits putters, in order, while it can. It then wakes the
// Transfers that may proceed.
func (q *Queue[T]) serveWaiters(out *Out[T]) {
	for {
		if q.items.Len() > 0 && q.takers.Len() > 0 {
			q.handNext(out, q.takers.Pop(), 1, 0)
			continue
		}

		if q.putters.Len() == 0 || q.occupancy() >= q.capacity {
			break
		}
		w := q.putters.Pop()
		q.items.Push(w.v)
		out.Emit(w.who, OK, uint64(q.Length()))
	}

	if q.Length() > 0 {
		q.transfersOut = wakeAll(out, q.transfersOut)
	}
	if q.occupancy() < q.capacity || q.capacity == 0 {
		q.transfersIn = wakeAll(out, q.transfersIn)
	}

	if q.held.claimed+len(q.held.returned) == 0 {
		q.held.lastPlace = 0
	}
	if q.Length()+q.held.claimed == 0 { // then no putter waits
		q.capacity, q.capacitySet = 0, false
	}
}

func wakeAll[T any](out *Out[T], ws []Who) []Who {
	for _, w := range ws {
		out.Emit(w, Wake, 0)
	}
	return nil
}

func (q *Queue[T]) refuse(out *Out[T], who Who, why uint64) {
	out.Add(Effect[T]{To: who, Code: Refused, Num: uint64(q.Length()), Aux: why})
}

// removeWaiters removes the waiters that match, and reports whether there were any.
func (q *Queue[T]) removeWaiters(match func(Who) bool) bool {
	before := q.takers.Len() + q.putters.Len() + len(q.transfersOut) + len(q.transfersIn)
	q.takers.Filter(func(w *taker) bool { return !match(w.who) })
	q.putters.Filter(func(w *putter[T]) bool { return !match(w.who) })
	q.transfersOut = slices.DeleteFunc(q.transfersOut, match)
	q.transfersIn = slices.DeleteFunc(q.transfersIn, match)
	return q.takers.Len()+q.putters.Len()+len(q.transfersOut)+len(q.transfersIn) < before
}
