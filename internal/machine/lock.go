package machine

import "slices"

// Mode is the access that a grant allows. The zero value is none.
type Mode uint8

// The modes.
const (
	Read  Mode = 1 // shared with other readers
	Write Mode = 2 // exclusive
)

// String returns the mode's name.
func (m Mode) String() string {
	switch m {
	case 0:
		return "none"
	case Read:
		return "read"
	case Write:
		return "write"
	}
	return "invalid"
}

func (m Mode) valid() bool { return m == Read || m == Write }

// Flags in Aux of a lock's effects.
const (
	AuxWrite     uint64 = 1 << iota // Granted: for writing
	AuxContended                    // Granted: others are waiting, so release after one turn; no Recall follows
	AuxTry                          // Recall: release only if the grant is unused; otherwise answer Busy
	AuxPlace                        // Refused: the try failed, but the session keeps its place in the queue
)

// LockOut collects the effects of a Lock.
type LockOut = Out[None]

// At gives a lock operation the ledger's time and its source of tokens. Next is called once per
// grant, and its results must grow.
type At struct {
	Now  int64 // ms
	Next func() uint64
}

// lockGrant is a session's hold on a lock.
type lockGrant struct {
	session    Session
	token      uint64
	since      int64
	mode       Mode
	recalled   bool // the grant was recalled, or was contended from the start
	tryPending bool // a recall for a try is unanswered
}

// lockRequest is a session's place in the queue.
type lockRequest struct {
	session Session
	req     uint64
	since   int64
	mode    Mode
	try     bool
}

// condWaiter is a goroutine that waits on a condition.
type condWaiter struct {
	session  Session
	ticket   uint64
	since    int64
	cond     uint32
	notified bool // and not resumed yet
}

// Lock is the hub's side of a read-write lock with conditions. The zero value is a free lock.
//
//	l.Want(&out, who, at, Write, false)        // Granted, now or later
//	l.Wait(&out, who, at, token, cond, ticket) // the goroutine waits, the grant stays
//	l.Release(&out, who, at, token, 0)         // Granted to the next session
//
// A lock is granted to sessions, not to goroutines. A session keeps its grant until it releases it,
// and receives a Recall when another session waits. internal/node/objects/lockcache is the node's side.
//
// A session has at most one place in the queue; its other goroutines wait at the node. If some are
// still waiting when it releases the grant (Release with again), it goes to the end of the queue.
//
// The caller must apply each operation once, those of a session in order, and none after the
// session's Expire. It must send effects only after the operation is in the log (L2).
//
// # Effects
//
//	Granted  Num is the token; Aux may have AuxWrite and AuxContended
//	Recall   Num is the token; Aux is AuxTry (answer with Release or Busy) or 0 (Release when
//	         the current users are done)
//	Refused  a request ended without a grant; with AuxPlace the session keeps its place
//	Wake     Num is the ticket of a notified waiter, Aux its condition
//	OK       Num is the ticket of the waiter that CancelWait removed
//	Stale    Num is the token or, for CancelWait, the ticket; nothing was changed
//	Gone     the lock was destroyed
//	Invalid  the mode or verb is unknown
//
// To.Req is that of the Want being answered, or 0 if the lock queued the session itself. Val and Key
// are unused. Other successful operations have no answer.
//
// # Invariants
//
//   - A write grant is exclusive; read grants are shared. Tokens grow with every grant (L1).
//   - The queue is FIFO; a reader does not overtake a writer (L4).
//   - A grant is recalled once, and never if it had AuxContended. Recalls for a try are apart.
//   - Every Want is answered by one Granted, Refused or Gone, unless it is merged into a grant or
//     place that the session already has.
//   - The session of a notified waiter has a grant or a place until it sends Resume, after the
//     waiter has held and released the lock. If the session ends first, the next waiter on that
//     condition is notified. So a notification is neither lost nor half consumed when a node
//     dies, but a wake-up may be spurious.
type Lock struct {
	grants      []lockGrant
	queue       []lockRequest // tries before the others
	waiters     []condWaiter  // oldest first
	contentions uint32        // number of requests that had to wait; saturates
	notified    uint32        // number of notified waiters
}

// Idle reports whether the lock has no grants, requests or waiters, and so may be dropped.
func (l *Lock) Idle() bool { return len(l.grants)+len(l.queue)+len(l.waiters) == 0 }

// Want requests a grant. With try, the answer is Refused if the lock is in use or others are
// waiting; a grant that is unused at its node is recalled first (L11).
//
// If the session already has a grant or a place, it sent the request before it knew that, and the
// request is merged into the grant or place.
func (l *Lock) Want(out *LockOut, who Who, at At, mode Mode, try bool) {
	if !mode.valid() {
		out.Emit(who, Invalid, 0)
		return
	}

	if i := l.grantIndex(who.Session); i >= 0 {
		if l.grants[i].mode < mode { // not sent by our nodes, which release before they upgrade
			out.Emit(who, Refused, 0)
		}
		return
	}

	if i := l.queueIndex(who.Session); i >= 0 {
		w := &l.queue[i]
		if try && !w.try {
			out.Add(Effect[None]{To: who, Code: Refused, Aux: AuxPlace})
			return
		}

		w.mode, w.req = max(w.mode, mode), who.Req
		if w.try && !try {
			blocking := *w
			blocking.try = false
			l.queue = append(slices.Delete(l.queue, i, i+1), blocking)
		}
		l.grantAndRecall(out, at)
		return
	}

	if try && slices.ContainsFunc(l.queue, func(w lockRequest) bool { return !w.try }) {
		out.Emit(who, Refused, 0)
		return
	}

	l.queue = append(l.queue, lockRequest{session: who.Session, req: who.Req, since: at.Now, mode: mode, try: try})
	l.grantAndRecall(out, at)
	if l.queueIndex(who.Session) >= 0 && l.contentions < 1<<32-1 {
		l.contentions++
	}
}

// Abandon cancels the session's request and answers it with Refused. It does nothing if an answer is
// already in flight, or if a notified waiter of the session needs the place.
func (l *Lock) Abandon(out *LockOut, who Who, at At) {
	i := l.queueIndex(who.Session)
	if i < 0 || l.hasNotifiedWaiter(who.Session) {
		return
	}

	out.Emit(Who{Session: who.Session, Req: l.queue[i].req}, Refused, 0)
	l.queue = slices.Delete(l.queue, i, i+1)
	l.grantAndRecall(out, at)
}

// Release ends a grant. If again is not zero, the session goes to the end of the queue in that mode.
// It is also queued if it has a notified waiter that has not resumed, because the Wake may have
// crossed the Release on the wire. If the session does not hold the grant, the answer is Stale and
// again is ignored.
func (l *Lock) Release(out *LockOut, who Who, at At, token uint64, again Mode) {
	i := l.tokenIndex(who.Session, token)
	if i < 0 {
		out.Emit(who, Stale, token)
		return
	}
	l.grants = slices.Delete(l.grants, i, i+1)

	if l.hasNotifiedWaiter(who.Session) {
		again = Write
	}
	if again.valid() {
		l.queue = append(l.queue, lockRequest{session: who.Session, req: who.Req, since: at.Now, mode: again})
	}
	l.grantAndRecall(out, at)
}

// Busy is the holder's answer to a Recall with AuxTry when the grant is in use: all queued tries
// receive Refused. A token that is not held is ignored.
func (l *Lock) Busy(out *LockOut, who Who, at At, token uint64) {
	i := l.tokenIndex(who.Session, token)
	if i < 0 || !l.grants[i].tryPending {
		return
	}

	l.grants[i].tryPending = false
	l.refuseTries(out)
	l.grantAndRecall(out, at)
}

// Downgrade turns a write grant into a read grant with the same token, so that readers at the front
// of the queue can join. It answers Stale if the session does not hold the grant.
func (l *Lock) Downgrade(out *LockOut, who Who, at At, token uint64) {
	i := l.tokenIndex(who.Session, token)
	if i < 0 {
		out.Emit(who, Stale, token)
		return
	}

	l.grants[i].mode = Read
	l.grantAndRecall(out, at)
}

// Wait adds a goroutine as a waiter on a condition. ticket is the node's number for the waiter, and
// must not be in use. The session keeps its write grant, to pass to another goroutine or to release.
// Wait answers Stale if the session does not hold this write grant.
func (l *Lock) Wait(out *LockOut, who Who, at At, token uint64, cond uint32, ticket uint64) {
	if !l.holdsWrite(who.Session, token) || l.waiterIndex(who.Session, ticket) >= 0 {
		out.Emit(who, Stale, token)
		return
	}
	l.waiters = append(l.waiters, condWaiter{session: who.Session, ticket: ticket, since: at.Now, cond: cond})
}

// Notify wakes the n oldest waiters on a condition, or all if n is negative, and queues those of
// their sessions that have neither a place nor the grant. It answers Stale if the session does not
// hold this write grant.
func (l *Lock) Notify(out *LockOut, who Who, at At, token uint64, cond uint32, n int) {
	if !l.holdsWrite(who.Session, token) {
		out.Emit(who, Stale, token)
		return
	}

	l.notify(out, at, cond, n)
	l.grantAndRecall(out, at) // recalls the grant for the sessions just queued
}

func (l *Lock) notify(out *LockOut, at At, cond uint32, n int) {
	for i := range l.waiters {
		if n == 0 {
			return
		}
		w := &l.waiters[i]
		if w.notified || w.cond != cond {
			continue
		}

		n--
		w.notified = true
		l.notified++
		l.queueForWrite(out, at, w.session)
		out.Add(Effect[None]{To: Who{Session: w.session}, Code: Wake, Num: w.ticket, Aux: uint64(cond)})
	}
}

// queueForWrite ensures that the session of a notified waiter will get a write grant.
func (l *Lock) queueForWrite(out *LockOut, at At, s Session) {
	if l.grantIndex(s) >= 0 {
		return // Release gives it a place
	}

	i := l.queueIndex(s)
	if i < 0 {
		l.queue = append(l.queue, lockRequest{session: s, since: at.Now, mode: Write})
		return
	}

	w := l.queue[i]
	w.mode = Write
	if !w.try {
		l.queue[i] = w
		return
	}

	// The session's try fails, and becomes an ordinary request at the end of the queue.
	out.Add(Effect[None]{To: Who{Session: s, Req: w.req}, Code: Refused, Aux: AuxPlace})
	w.try, w.req = false, 0
	l.queue = append(slices.Delete(l.queue, i, i+1), w)
}

// CancelWait removes a waiter and answers OK. It answers Stale if the waiter is unknown or already
// notified: its Wake then precedes the answer.
func (l *Lock) CancelWait(out *LockOut, who Who, ticket uint64) {
	i := l.waiterIndex(who.Session, ticket)
	if i < 0 || l.waiters[i].notified {
		out.Emit(who, Stale, ticket)
		return
	}

	l.waiters = slices.Delete(l.waiters, i, i+1)
	out.Emit(who, OK, ticket)
	l.trim()
}

// Resume records that a notified waiter has held the lock again and is done with it. Until then, the
// notification passes to the next waiter if the session ends.
func (l *Lock) Resume(who Who, ticket uint64) {
	i := l.waiterIndex(who.Session, ticket)
	if i >= 0 && l.waiters[i].notified {
		l.notified--
		l.waiters = slices.Delete(l.waiters, i, i+1)
		l.trim()
	}
}

// Expire removes the grant, place and waiters of a session that has ended. Notifications of waiters
// that had not resumed pass to the next waiters.
func (l *Lock) Expire(out *LockOut, at At, s Session) {
	l.grants = slices.DeleteFunc(l.grants, func(h lockGrant) bool { return h.session == s })
	l.queue = slices.DeleteFunc(l.queue, func(w lockRequest) bool { return w.session == s })

	var owed []uint32
	l.waiters = slices.DeleteFunc(l.waiters, func(w condWaiter) bool {
		if w.session == s && w.notified {
			owed = append(owed, w.cond)
			l.notified--
		}
		return w.session == s
	})

	for _, cond := range owed {
		l.notify(out, at, cond, 1)
	}
	l.grantAndRecall(out, at)
}

// Destroy sends Gone once to every session with a grant, place or waiter, and frees the lock.
func (l *Lock) Destroy(out *LockOut) {
	var notified []Session
	notify := func(s Session) {
		if !slices.Contains(notified, s) {
			notified = append(notified, s)
			out.Emit(Who{Session: s}, Gone, 0)
		}
	}

	for i := range l.grants {
		notify(l.grants[i].session)
	}
	for i := range l.queue {
		notify(l.queue[i].session)
	}
	for i := range l.waiters {
		notify(l.waiters[i].session)
	}

	*l = Lock{}
}

// grantAndRecall grants requests from the front of the queue, and recalls the grants that block the
// remaining ones.
func (l *Lock) grantAndRecall(out *LockOut, at At) {
	firstEffect, firstGrant := len(out.Effects), len(l.grants)
	for len(l.queue) > 0 {
		if w := l.queue[0]; l.canGrant(w.mode) {
			l.queue = slices.Delete(l.queue, 0, 1)
			h := lockGrant{session: w.session, token: at.Next(), since: at.Now, mode: w.mode}
			l.grants = append(l.grants, h)
			out.Emit(Who{Session: w.session, Req: w.req}, Granted, h.token)
			continue
		}
		if len(l.grants) == firstGrant || !l.queue[0].try {
			break
		}
		l.refuseTries(out) // a grant that was just made counts as in use
	}

	// Only now is it known whether the new grants are contended: complete their effects.
	contended := len(l.queue) > 0
	for i := firstGrant; i < len(l.grants); i++ {
		l.grants[i].recalled = contended
	}
	for i := firstEffect; i < len(out.Effects) && len(l.grants) > firstGrant; i++ {
		e := &out.Effects[i]
		if e.Code != Granted {
			continue
		}
		if l.grants[firstGrant].mode == Write {
			e.Aux |= AuxWrite
		}
		if contended {
			e.Aux |= AuxContended
		}
	}

	l.recall(out)
	l.trim()
}

// recall recalls every grant that blocks a queued request, unless it was recalled before.
func (l *Lock) recall(out *LockOut) {
	if len(l.queue) == 0 || len(l.grants) == 0 {
		return
	}

	write := l.grants[0].mode == Write
	blocked := slices.ContainsFunc(l.queue, func(w lockRequest) bool { return !w.try && (write || w.mode == Write) })
	for i := range l.grants {
		h := &l.grants[i]
		if blocked && !h.recalled {
			h.recalled = true
			out.Emit(Who{Session: h.session}, Recall, h.token)
		}
		if l.queue[0].try && !h.tryPending {
			h.tryPending = true
			out.Add(Effect[None]{To: Who{Session: h.session}, Code: Recall, Num: h.token, Aux: AuxTry})
		}
	}
}

// trim frees the memory of empty slices.
func (l *Lock) trim() {
	if len(l.grants) == 0 {
		l.grants = nil
	}
	if len(l.queue) == 0 {
		l.queue = nil
	}
	if len(l.waiters) == 0 {
		l.waiters = nil
	}
}

// canGrant reports whether a grant in mode m is compatible with the current grants.
func (l *Lock) canGrant(m Mode) bool {
	return len(l.grants) == 0 || m == Read && l.grants[0].mode == Read
}

func (l *Lock) grantIndex(s Session) int {
	return slices.IndexFunc(l.grants, func(h lockGrant) bool { return h.session == s })
}

func (l *Lock) tokenIndex(s Session, token uint64) int {
	return slices.IndexFunc(l.grants, func(h lockGrant) bool { return h.session == s && h.token == token })
}

func (l *Lock) holdsWrite(s Session, token uint64) bool {
	i := l.tokenIndex(s, token)
	return i >= 0 && l.grants[i].mode == Write
}

func (l *Lock) queueIndex(s Session) int {
	return slices.IndexFunc(l.queue, func(w lockRequest) bool { return w.session == s })
}

func (l *Lock) waiterIndex(s Session, ticket uint64) int {
	return slices.IndexFunc(l.waiters, func(w condWaiter) bool { return w.session == s && w.ticket == ticket })
}

// hasNotifiedWaiter reports whether a waiter of the session was notified and has not resumed.
func (l *Lock) hasNotifiedWaiter(s Session) bool {
	return l.notified > 0 && slices.ContainsFunc(l.waiters, func(w condWaiter) bool { return w.session == s && w.notified })
}

// refuseTries removes all tries from the queue and answers them with Refused. They are at the front,
// because Want never queues a try behind an ordinary request.
func (l *Lock) refuseTries(out *LockOut) {
	n := 0
	for n < len(l.queue) && l.queue[n].try {
		out.Emit(Who{Session: l.queue[n].session, Req: l.queue[n].req}, Refused, 0)
		n++
	}
	l.queue = slices.Delete(l.queue, 0, n)
}
