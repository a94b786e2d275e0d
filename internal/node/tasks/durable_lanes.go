package tasks

import (
	"slices"
)

// submitLane has the tasks on their way to the ledger that have one nesting.depth. With a single lane, parents that
// wait for room would be in the way of the children that can make it.
type submitLane struct {
	depth    uint8
	unsent   entryQueue
	inFlight []*submitOp   // unanswered, oldest first
	full     chan struct{} // closed while one of them waits for room; the ledger tells that only of nested ones
	isFull   bool
}

// lane returns the lane of a depth.
func (q *ledgerQueue) lane(depth uint8) *submitLane {
	for len(q.lanes) <= int(depth) {
		q.lanes = append(q.lanes, &submitLane{depth: uint8(len(q.lanes)), full: make(chan struct{})})
	}
	return q.lanes[depth]
}

// setInFlight sets the unanswered operations, and updates full.
func (l *submitLane) setInFlight(ops []*submitOp) {
	l.inFlight = ops
	switch waits := slices.ContainsFunc(ops, func(b *submitOp) bool { return b.waits }); {
	case waits && !l.isFull:
		l.isFull = true
		close(l.full)
	case !waits && l.isFull:
		l.isFull, l.full = false, make(chan struct{})
	}
}

// handleSubmissionWaits records that the submission with a request number waits for room.
func (q *ledgerQueue) handleSubmissionWaits(req uint64) {
	for _, lane := range q.lanes {
		for _, b := range lane.inFlight {
			b.waits = b.waits || b.req == req
		}
		lane.setInFlight(lane.inFlight)
	}
}

// dropUnsent fails the submissions of all tasks that are not sent.
func (q *ledgerQueue) dropUnsent(err error) {
	for _, lane := range q.lanes {
		for e := lane.unsent.pop(); e != nil; e = lane.unsent.pop() {
			q.drop(e, err)
		}
	}
}

// expectsAnswers reports whether a submission is unanswered.
func (q *ledgerQueue) expectsAnswers() bool {
	return slices.ContainsFunc(q.lanes, func(l *submitLane) bool { return len(l.inFlight) > 0 })
}

// entryQueue is a FIFO queue of entries.
type entryQueue struct {
	entries []*durableEntry
	head    int
}

func (l *entryQueue) push(e *durableEntry) { l.entries = append(l.entries, e) }

// pop removes and returns the first entry that is still unsent, or nil.
func (l *entryQueue) pop() *durableEntry {
	for l.head < len(l.entries) {
		e := l.entries[l.head]
		l.entries[l.head] = nil
		l.head++
		if e.state == entryUnsent {
			return e
		}
	}

	l.entries, l.head = l.entries[:0], 0
	if cap(l.entries) > submitChunk {
		l.entries = nil // a burst's memory is not kept
	}
	return nil
}

// pushFront puts entries back in front.
func (l *entryQueue) pushFront(es ...*durableEntry) {
	if n := len(es); n <= l.head {
		l.head -= n
		copy(l.entries[l.head:], es)
		return
	}
	l.entries, l.head = append(append([]*durableEntry(nil), es...), l.entries[l.head:]...), 0
}
