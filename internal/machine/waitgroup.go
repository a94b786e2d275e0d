package machine

// WaitGroup holds back its waiters until a counter, which is never negative, is zero. The zero value
// is at zero. Each Wait is answered exactly once with OK, Refused or Gone, unless its session ends.
//
// A session's additions remain when it ends, so the group waits forever for a node that died before
// its Done. To avoid that, use a Latch, which another node can count down in its place, or a
// Barrier, which breaks.
type WaitGroup struct {
	n       int64
	waiters []Who // empty while n is 0
}

// Add adds delta, which may be negative: Done is Add of -1.
//
//   - OK: Num is the counter. Then, if it is zero now, OK to each
//     waiter in order, as for Wait.
//   - Invalid: the counter would be negative, or over 63 bits. Num is the
//     counter; nothing is changed.
func (g *WaitGroup) Add(out *Out[None], who Who, delta int64) {
	n := g.n + delta // both are signed: a sum over 63 bits is negative too
	if n < 0 {
		out.Emit(who, Invalid, uint64(g.n))
		return
	}

	g.n = n
	out.Emit(who, OK, uint64(n))
	if n == 0 {
		emitToAll(out, g.waiters, OK)
		g.waiters = nil
	}
}

// Wait answers OK, now or later, when the counter is zero. A later Add does not revoke the answer.
func (g *WaitGroup) Wait(out *Out[None], who Who) {
	if g.n == 0 {
		out.Emit(who, OK, 0)
		return
	}
	g.waiters = append(g.waiters, who)
}

// Load answers OK with the counter in Num.
func (g *WaitGroup) Load(out *Out[None], who Who) {
	out.Emit(who, OK, uint64(g.n))
}

// Abandon cancels the caller's wait.
//
//   - Refused: the wait is cancelled. Num is the counter.
//   - Nothing if the caller is not waiting: its OK is in flight.
func (g *WaitGroup) Abandon(out *Out[None], who Who) {
	var found bool
	if g.waiters, found = removeWaiter(g.waiters, who); found {
		out.Emit(who, Refused, uint64(g.n))
	}
}

// Expire removes the waiters of a session that has ended. It has no effects.
func (g *WaitGroup) Expire(_ *Out[None], s Session) {
	g.waiters = removeSession(g.waiters, s)
}

// Destroy sends Gone to each waiter, in order, and resets the group to the zero value.
func (g *WaitGroup) Destroy(out *Out[None]) {
	emitToAll(out, g.waiters, Gone)
	*g = WaitGroup{}
}

// Idle reports whether the counter is zero; then nobody waits.
func (g *WaitGroup) Idle() bool { return g.n == 0 }

// Count returns the counter.
func (g *WaitGroup) Count() int64 { return g.n }

// Waiting returns the number of waiters.
func (g *WaitGroup) Waiting() int { return len(g.waiters) }
