package machine

// Holder describes one grant of a lock.
type Holder struct {
	Session  Session
	Token    uint64
	Mode     Mode
	Since    int64 // ledger's time in ms
	Recalled bool  // the grant was recalled, or was contended from the start
	Asked    bool  // a recall for a try is unanswered
}

// Waiting describes one place in a lock's queue.
type Waiting struct {
	Session Session
	Mode    Mode
	Try     bool
	Since   int64 // ledger's time in ms
}

// Waiter describes one goroutine that waits on a condition.
type Waiter struct {
	Session  Session
	Ticket   uint64
	Cond     uint32
	Since    int64 // ledger's time in ms
	Notified bool  // and not yet resumed
}

// LockInfo describes a lock for inspection.
type LockInfo struct {
	Holders     []Holder
	Queue       []Waiting // in order
	Waiters     []Waiter  // oldest first
	Contentions uint32    // number of requests that could not be granted at once
}

// Info describes the lock. The slices are the caller's.
func (l *Lock) Info() LockInfo {
	in := LockInfo{Contentions: l.contentions}
	for _, h := range l.grants {
		in.Holders = append(in.Holders, Holder{h.session, h.token, h.mode, h.since, h.recalled, h.tryPending})
	}
	for _, w := range l.queue {
		in.Queue = append(in.Queue, Waiting{w.session, w.mode, w.try, w.since})
	}
	for _, w := range l.waiters {
		in.Waiters = append(in.Waiters, Waiter{w.session, w.ticket, w.cond, w.since, w.notified})
	}
	return in
}
