package machine

// Semaphore is a weighted semaphore whose permits are held by sessions. The zero value is ready and
// idle.
//
//	s.Acquire(&out, who, 10, 3, false) // waits for 3 of 10 permits
//	s.Release(&out, who, 3)
//
// Invariants:
//   - Held and free permits add up to the size. After it has shrunk, the free ones may be negative.
//   - Waiters are served in order and never overtaken, so small requests cannot starve a large one.
//   - A session that ends releases its permits and leaves the queue (L10).
//   - Each Acquire is answered exactly once with OK, Refused, Gone or Invalid, unless its session
//     ends.
//
// The first Acquire sets the size, and Resize changes it. An idle semaphore forgets it, so that it can be
// dropped; conflicting sizes are therefore detected only while there are holders or waiters.
type Semaphore struct {
	size    int64 // 0: nobody holds or waits
	free    int64
	held    map[Session]int64 // permits, never 0
	waiters []permitWaiter    // waiters[head:] are waiting, oldest first
	head    int
}

type permitWaiter struct {
	who Who
	n   int64
}

// Acquire takes n of size permits for the caller's session. Unless try is set, it waits for them
// behind the earlier waiters.
//
//   - OK, now or later: the session holds the permits. Num is n. Aux is left 0 for the ledger to
//     fill in a token.
//   - Refused, only with try: too few permits are free, or others are waiting. Num is the number
//     of free permits.
//   - Invalid: size or n is not positive, n exceeds size, or size differs from the semaphore's,
//     which is in Num (0: not set). Nothing is changed.
func (x *Semaphore) Acquire(out *Out[None], who Who, size, n int64, try bool) {
	if size <= 0 || n <= 0 || n > size || x.size != 0 && x.size != size {
		out.Emit(who, Invalid, uint64(x.size))
		return
	}

	if x.size == 0 {
		x.size, x.free = size, size
	}

	switch {
	case x.Waiting() == 0 && n <= x.free:
		x.grant(out, permitWaiter{who, n})
	case try:
		out.Emit(who, Refused, uint64(x.Free()))
	default:
		x.waiters = append(x.waiters, permitWaiter{who, n})
	}
}

// Release returns n permits of the caller's session, whichever of its requests acquired them. In
// each answer, Num is the number of permits that the session holds afterwards.
//
//   - OK: done. OK to each waiter that can now be served follows.
//   - Stale: the session holds fewer than n. Nothing is changed.
//   - Invalid: n is not positive.
func (x *Semaphore) Release(out *Out[None], who Who, n int64) {
	has := x.held[who.Session]
	switch {
	case n <= 0:
		out.Emit(who, Invalid, uint64(has))
		return
	case n > has:
		out.Emit(who, Stale, uint64(has))
		return
	case n == has:
		delete(x.held, who.Session)
	default:
		x.held[who.Session] = has - n
	}

	x.free += n
	out.Emit(who, OK, uint64(has-n))
	x.serveWaiters(out)
}

// Resize changes the size to another positive one. Permits that are held beyond it stay held. OK to
// each waiter that can now be served follows. A waiter for more than the size keeps its place.
func (x *Semaphore) Resize(out *Out[None], size int64) {
	if x.size != 0 {
		x.size, x.free = size, x.free+(size-x.size)
		x.serveWaiters(out)
	}
}

// Abandon cancels the caller's wait.
//
//   - Refused: the wait is cancelled; Num is the number of free permits. OK to each waiter that can
//     now be served follows.
//   - Nothing if the caller is not waiting: its OK is in flight, and it must Release the permits
//     that it does not want.
func (x *Semaphore) Abandon(out *Out[None], who Who) {
	for i := x.head; i < len(x.waiters); i++ {
		if x.waiters[i].who == who {
			x.waiters = append(x.waiters[:i], x.waiters[i+1:]...)
			out.Emit(who, Refused, uint64(x.Free()))
			x.serveWaiters(out)
			return
		}
	}
}

// Expire removes the waiters of a session that has ended, without answering them, and frees its
// permits. Waiters that can now be served receive OK.
func (x *Semaphore) Expire(out *Out[None], s Session) {
	x.free += x.held[s]
	delete(x.held, s)

	kept := x.waiters[:x.head]
	for _, w := range x.waiters[x.head:] {
		if w.who.Session != s {
			kept = append(kept, w)
		}
	}
	x.waiters = kept

	x.serveWaiters(out)
}

// Destroy sends Gone to each waiter, in order, and resets the semaphore to the zero value. Holders
// are not notified; their Release will be Stale.
func (x *Semaphore) Destroy(out *Out[None]) {
	for _, w := range x.waiters[x.head:] {
		out.Emit(w.who, Gone, 0)
	}
	*x = Semaphore{}
}

// Idle reports whether nobody holds or waits.
func (x *Semaphore) Idle() bool { return len(x.held) == 0 && x.Waiting() == 0 }

// Size returns the total number of permits, or 0 if the semaphore is idle.
func (x *Semaphore) Size() int64 { return x.size }

// Free returns the number of free permits.
func (x *Semaphore) Free() int64 { return max(x.free, 0) }

// Waiting returns the number of waiters.
func (x *Semaphore) Waiting() int { return len(x.waiters) - x.head }

// serveWaiters grants permits to waiters, in order, while enough are free. Every operation that
// frees permits or removes a waiter ends with it.
func (x *Semaphore) serveWaiters(out *Out[None]) {
	for x.head < len(x.waiters) && x.waiters[x.head].n <= x.free {
		x.grant(out, x.waiters[x.head])
		x.head++
	}

	if 2*x.head >= len(x.waiters) { // moves no more than it drops: amortized constant time
		x.waiters = append(x.waiters[:0], x.waiters[x.head:]...)
		x.head = 0
	}
	if x.Idle() {
		x.size, x.free = 0, 0
	}
}

func (x *Semaphore) grant(out *Out[None], w permitWaiter) {
	if x.held == nil {
		x.held = make(map[Session]int64)
	}
	x.free -= w.n
	x.held[w.who.Session] += w.n
	out.Emit(w.who, OK, uint64(w.n))
}
