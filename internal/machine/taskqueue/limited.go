package taskqueue

// A task waits for the limits of its action in the slot of its worker. The tasks behind it would wait too, and take
// all slots. So a lane is in no queue while one of its tasks has the condition Limited.
//
// Lending the slot instead would bring the whole backlog to the workers, and would start more tasks than there are slots.

// countLimited counts a leased task of a lane that has the condition Limited, or with n = -1 removes it.
func (d *dispatcher[V]) countLimited(l *lane[V], n int) {
	l.limited += n
	l.class.limited += n

	switch {
	case l.isBlocked():
		d.unqueueLane(l)
	case l.n > 0 && l.queue == nil:
		d.queueLane(l, d.newTurn())
	}
}
