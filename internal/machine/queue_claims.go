package machine

import (
	"cmp"
	"maps"
	"slices"
)

// A claim is the answer to a take whose items the queue keeps until the taker confirms them. The take's Who names
// the claim. Items that are not confirmed return to the front of the queue, in the order in which they had left.
//
// A session may reject an item that it cannot decode. The item then returns too, but later claims of that session
// pass over it. If they did not, the item would hold up all others. If it stayed claimed, it would not reach a
// session that can decode it.

// The limits of the rejected items of a queue, which stay in memory and which each claim passes over. Beyond
// them, an item returns as if it had been released, so its taker keeps failing.
const (
	MaxRejected      = 1000
	maxRejectedBytes = 32 << 20
)

// A heldItem is an item that has left Queue.items, and is claimed or has returned.
type heldItem[T any] struct {
	v          T
	place      uint64    // grows in the order in which items have left; 0 after PutBack
	attempts   uint64    // how often it was claimed and not rejected
	rejectedBy []Session // only sessions that have not ended
}

// heldItems are the items of a queue that are claimed or have returned. They are always in memory.
type heldItems[T any] struct {
	claims    map[Who][]heldItem[T]
	returned  []heldItem[T] // by place; they precede Queue.items
	lastPlace uint64        // 0 while no item is held

	// These follow from the fields above.
	claimed       int   // items in claims
	rejected      int   // items in returned that a session has rejected
	rejectedBytes int64 // of those
	bytes         int64 // of all items
}

// A taker is a request that waits for an item.
type taker struct {
	who    Who
	claims bool
}

func (t taker) accepts(rejectedBy []Session) bool {
	return !t.claims || !slices.Contains(rejectedBy, t.who.Session)
}

// Claim is like Take, but the queue keeps the items until Confirm, and passes over those that the caller's
// session has rejected. Each item comes with Granted instead of OK, and Num is how often it was claimed.
func (q *Queue[T]) Claim(out *Out[T], who Who, limit int, wait bool) {
	q.take(out, taker{who, true}, limit, wait)
}

// Numbers returns the numbers of the first item that has never left the queue, and of the next one that is put.
// Items are numbered from the first call on, so that replicas agree whichever snapshot they have loaded.
func (q *Queue[T]) Numbers() (front, end uint64) {
	q.front = max(q.front, 1)
	return q.front, q.front + uint64(q.items.Len())
}

// Numbered returns the item with a number, which must be in the range of Numbers.
func (q *Queue[T]) Numbered(number uint64) T { return *q.items.At(int(number - q.front)) }

// TakeBelow removes and returns the item that a Claim of a session would get first, if that has a number below
// limit. It reports whether it did. Its only effects are the answers to waiters.
func (q *Queue[T]) TakeBelow(out *Out[T], s Session, limit uint64) (v T, ok bool) {
	hasReturned := q.held.firstFor(taker{Who{Session: s}, true}) < len(q.held.returned)
	if hasReturned || q.items.Len() == 0 || q.front == 0 || q.front >= limit {
		return v, false
	}

	v = q.popStored()
	q.serveWaiters(out)
	return v, true
}

// AvailableFor returns how many items Claims of a session could get.
func (q *Queue[T]) AvailableFor(s Session) int {
	n := q.Length()
	for i, left := 0, q.held.rejected; left > 0; i++ {
		if by := q.held.returned[i].rejectedBy; len(by) > 0 {
			if left--; slices.Contains(by, s) {
				n--
			}
		}
	}
	return n
}

// Holds reports whether a claim has not ended.
func (q *Queue[T]) Holds(claim Who) bool { return len(q.held.claims[claim]) > 0 }

// Attempts returns how often the first item of a claim was claimed, or 0 if the claim has ended.
func (q *Queue[T]) Attempts(claim Who) int {
	if !q.Holds(claim) {
		return 0
	}
	return int(q.held.claims[claim][0].attempts)
}

// Confirm ends a claim and deletes its items, except those at the positions in rejected, which must ascend. It
// reports false if the claim has ended before. Its only effects are the answers to waiters.
func (q *Queue[T]) Confirm(out *Out[T], claim Who, rejected []int) bool {
	items := q.endClaim(claim)
	var back []heldItem[T]
	count, bytes := q.held.rejected, q.held.rejectedBytes
	for _, i := range rejected {
		if i >= len(items) {
			break
		}

		item := items[i]
		item.attempts--
		if count, bytes = count+1, bytes+q.items.sizeOf(item.v); count <= MaxRejected && bytes <= maxRejectedBytes {
			item.rejectedBy = append(item.rejectedBy, claim.Session)
		}
		back = append(back, item)
	}

	q.giveBack(out, back)
	return len(items) > 0
}

// Release ends a claim, whose items return. It reports false if the claim has ended before. Its only effects are
// the answers to waiters.
func (q *Queue[T]) Release(out *Out[T], claim Who) bool {
	items := q.endClaim(claim)
	q.giveBack(out, items)
	return len(items) > 0
}

// PutBack adds an item at the front, even if the queue is full. It is for an item that was confirmed and
// did not reach its caller. Its only effects are the answers to waiters.
func (q *Queue[T]) PutBack(out *Out[T], v T, bound Bound) {
	q.capacity, q.capacitySet = bound.Capacity, true
	q.giveBack(out, []heldItem[T]{{v: v}})
}

// Held returns the number of items that are claimed, and of those in the queue that a session has rejected.
func (q *Queue[T]) Held() (claimed, rejected int) { return q.held.claimed, q.held.rejected }

// firstFor returns the position of the first item that a taker accepts. It may be the length of the queue.
func (h *heldItems[T]) firstFor(t taker) (position int) {
	for position < len(h.returned) && !t.accepts(h.returned[position].rejectedBy) {
		position++
	}
	return position
}

// removeFor removes the first item that a taker accepts, which must exist. fresh says that it was never held.
func (q *Queue[T]) removeFor(t taker) (item heldItem[T], fresh bool) {
	h := &q.held
	i := h.firstFor(t)
	if i == len(h.returned) {
		return heldItem[T]{v: q.popStored()}, true
	}

	// Moving the few items before it is cheaper than moving those after it.
	item = h.returned[i]
	copy(h.returned[1:], h.returned[:i])
	h.returned[0] = heldItem[T]{}
	if h.returned = h.returned[1:]; len(h.returned) == 0 {
		h.returned = nil
	}
	q.countReturned(&item, -1)
	q.popped++
	return item, false
}

// pop removes and returns the first item.
func (q *Queue[T]) pop() T {
	item, _ := q.removeFor(taker{})
	return item.v
}

// handNext gives a taker its first item, which must exist, as one of so many in the answer.
func (q *Queue[T]) handNext(out *Out[T], t taker, count, following int) {
	item, fresh := q.removeFor(t)
	if fresh && t.claims {
		q.held.lastPlace++
		item.place = q.held.lastPlace
	}
	q.hand(out, t, item, count, following)
}

func (q *Queue[T]) hand(out *Out[T], t taker, item heldItem[T], count, following int) {
	if !t.claims {
		out.Add(Effect[T]{To: t.who, Code: OK, Num: uint64(count), Aux: uint64(following), Val: item.v})
		return
	}

	item.attempts++
	q.addClaimed(t.who, item)
	out.Add(Effect[T]{To: t.who, Code: Granted, Num: item.attempts, Aux: uint64(following), Val: item.v})
}

func (q *Queue[T]) addClaimed(claim Who, item heldItem[T]) {
	h := &q.held
	if h.claims == nil {
		h.claims = map[Who][]heldItem[T]{}
	}
	h.claims[claim] = append(h.claims[claim], item)
	h.claimed++
	h.bytes += q.items.sizeOf(item.v)
}

// endClaim removes a claim and returns its items, or nil if it has ended before.
func (q *Queue[T]) endClaim(claim Who) []heldItem[T] {
	h := &q.held
	items := h.claims[claim]
	delete(h.claims, claim)

	h.claimed -= len(items)
	for i := range items {
		h.bytes -= q.items.sizeOf(items[i].v)
	}
	return items
}

// countReturned adds an item of held.returned to the sums, or with a sign of -1 subtracts it.
func (q *Queue[T]) countReturned(item *heldItem[T], sign int) {
	size := int64(sign) * q.items.sizeOf(item.v)
	q.held.bytes += size
	if len(item.rejectedBy) > 0 {
		q.held.rejected += sign
		q.held.rejectedBytes += size
	}
}

func byPlace[T any](a, b heldItem[T]) int { return cmp.Compare(a.place, b.place) }

// giveBack offers items to the waiting takers, and returns the others to their places.
func (q *Queue[T]) giveBack(out *Out[T], items []heldItem[T]) {
	h := &q.held
	before := len(h.returned)
	slices.SortStableFunc(items, byPlace)
	for _, item := range items {
		if t, ok := q.removeTakerOf(&item); ok {
			q.hand(out, t, item, 1, 0)
			continue
		}
		h.returned = append(h.returned, item)
		q.countReturned(&item, 1)
	}

	if len(h.returned) > before {
		slices.SortStableFunc(h.returned, byPlace)
		q.popped++ // the first item may be another one now
	}
	q.serveWaiters(out)
}

// removeTakerOf removes and returns the first waiting taker that accepts an item, and reports whether there is one.
func (q *Queue[T]) removeTakerOf(item *heldItem[T]) (t taker, ok bool) {
	for i := range q.takers.Len() {
		if t = *q.takers.At(i); !t.accepts(item.rejectedBy) {
			continue
		}
		for ; i > 0; i-- {
			*q.takers.At(i) = *q.takers.At(i - 1)
		}
		q.takers.Pop()
		return t, true
	}
	return t, false
}

// expireClaims forgets what a session has rejected, and returns the items that it has claimed.
func (q *Queue[T]) expireClaims(out *Out[T], s Session) {
	h := &q.held
	if h.claimed+h.rejected == 0 {
		return
	}

	forget := func(item *heldItem[T]) {
		item.rejectedBy = slices.DeleteFunc(item.rejectedBy, func(by Session) bool { return by == s })
	}
	for i := range h.returned {
		q.countReturned(&h.returned[i], -1)
		forget(&h.returned[i])
		q.countReturned(&h.returned[i], 1)
	}

	var back []heldItem[T]
	for _, claim := range h.claimsInOrder() {
		for i := range h.claims[claim] {
			forget(&h.claims[claim][i])
		}
		if claim.Session == s {
			back = append(back, q.endClaim(claim)...)
		}
	}
	q.giveBack(out, back)
}

func (h *heldItems[T]) claimsInOrder() []Who {
	return slices.SortedFunc(maps.Keys(h.claims), func(a, b Who) int {
		return cmp.Or(cmp.Compare(a.Session, b.Session), cmp.Compare(a.Req, b.Req))
	})
}

// footprint returns about how many bytes of memory the items take.
func (h *heldItems[T]) footprint() int64 {
	return h.bytes + int64(h.claimed+len(h.returned))*2*itemOverhead
}
