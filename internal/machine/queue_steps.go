package machine

// The methods of this file serve transactions, which read a queue first and change it later.

// At returns the item at a position, from 0, and reports whether there is one.
func (q *Queue[T]) At(position int) (v T, ok bool) {
	switch returned := q.held.returned; {
	case position < 0 || position >= q.Length():
		return v, false
	case position < len(returned):
		return returned[position].v, true
	default:
		return *q.items.At(position - len(returned)), true
	}
}

// Popped returns a number that grows whenever an item leaves or returns. Snapshots lack it, so it is of use
// only in a process that is alone.
func (q *Queue[T]) Popped() uint64 { return q.popped }

// Room returns how many more items the queue may have. The bound must have a limit.
func (q *Queue[T]) Room(bound Bound) int {
	if bound.Capacity > 0 {
		return max(bound.Capacity-q.occupancy(), 0)
	}
	return bound.Limit - q.occupancy()
}

// Exchange removes n items from the front and appends others. Waiters are served only afterwards, so
// the room that it frees is its own. The caller has checked that the items are there, and that the others
// fit. Its only effects are the answers to waiters.
func (q *Queue[T]) Exchange(out *Out[T], n int, items []T, bound Bound) {
	for range n {
		q.pop()
	}
	for _, v := range items {
		q.items.Push(v)
	}

	q.capacity, q.capacitySet = bound.Capacity, true
	q.serveWaiters(out)
}
