package machine

// Latch holds back its waiters until a number of distinct IDs have been counted down, and then stays
// open. The zero value has counted nothing.
//
//	l.CountDown(&out, who, 3, "node-a")
//	l.Wait(&out, other, 3)
//
// An ID that is counted down twice counts once (L10), so a call may be repeated after a crash. The
// IDs that a session has counted remain when it ends. Each Wait is answered exactly once with OK,
// Refused, Gone or Invalid, unless its session ends.
type Latch struct {
	count   int64               // number of IDs that open the latch; 0: not set yet, unless open
	ids     map[string]struct{} // counted so far; dropped when the latch opens
	open    bool
	waiters []Who
}

// CountDown counts id, and opens the latch at count distinct IDs. The latch retains id, which should
// not be a substring of something large.
//
//   - OK: Num is the number of missing IDs. Aux is 1 if this call counted, and 0 if id was counted
//     before or the latch was open. If the latch opens, OK to each waiter follows, in order.
//   - Invalid: count is negative or differs from the latch's count, which is in Num. An open latch
//     keeps its count. Nothing is changed.
func (l *Latch) CountDown(out *Out[None], who Who, count int64, id string) {
	if !l.checkCount(out, who, count) {
		return
	}
	l.setCount(count)

	var counted uint64
	if _, ok := l.ids[id]; !ok && !l.open {
		if l.ids == nil {
			l.ids = make(map[string]struct{})
		}
		l.ids[id] = struct{}{}
		counted = 1
	}

	done := !l.open && int64(len(l.ids)) >= l.count
	if done {
		l.open, l.ids = true, nil
	}
	out.Add(Effect[None]{To: who, Code: OK, Num: uint64(l.Missing()), Aux: counted})
	if done {
		emitToAll(out, l.waiters, OK)
		l.waiters = nil
	}
}

// Wait waits until the latch is open.
//
//   - OK, now or later: it is open. Num is 0.
//   - Invalid: as for CountDown.
func (l *Latch) Wait(out *Out[None], who Who, count int64) {
	if !l.checkCount(out, who, count) {
		return
	}
	l.setCount(count)

	if l.open {
		out.Emit(who, OK, 0)
		return
	}
	l.waiters = append(l.waiters, who)
}

// Load answers OK with the number of missing IDs in Num, and Aux 1 if the latch is open. Num is also
// 0 while the count is not set.
func (l *Latch) Load(out *Out[None], who Who) {
	e := Effect[None]{To: who, Code: OK, Num: uint64(l.Missing())}
	if l.open {
		e.Aux = 1
	}
	out.Add(e)
}

// Abandon cancels the caller's wait.
//
//   - Refused: the wait is cancelled. Num is the number of missing IDs.
//   - Nothing if the caller is not waiting: its OK is in flight.
func (l *Latch) Abandon(out *Out[None], who Who) {
	missing := l.Missing()
	var found bool
	if l.waiters, found = removeWaiter(l.waiters, who); found {
		out.Emit(who, Refused, uint64(missing))
		l.resetIfIdle()
	}
}

// Expire removes the waiters of a session that has ended. It has no effects.
func (l *Latch) Expire(_ *Out[None], s Session) {
	l.waiters = removeSession(l.waiters, s)
	l.resetIfIdle()
}

// Destroy sends Gone to each waiter, in order, and resets the latch to the zero value.
func (l *Latch) Destroy(out *Out[None]) {
	emitToAll(out, l.waiters, Gone)
	*l = Latch{}
}

// Idle reports whether nothing was counted and nobody waits. An open latch is not idle: it must be
// remembered until Destroy.
func (l *Latch) Idle() bool { return !l.open && len(l.ids) == 0 && len(l.waiters) == 0 }

// Missing returns the number of IDs that are still to be counted.
func (l *Latch) Missing() int64 {
	if l.open {
		return 0
	}
	return l.count - int64(len(l.ids))
}

// Open reports whether the latch is open.
func (l *Latch) Open() bool { return l.open }

// Waiting returns the number of waiters.
func (l *Latch) Waiting() int { return len(l.waiters) }

// checkCount reports whether count is valid for the latch, and answers Invalid if not.
func (l *Latch) checkCount(out *Out[None], who Who, count int64) bool {
	if count < 0 || (l.count != 0 || l.open) && count != l.count {
		out.Emit(who, Invalid, uint64(l.count))
		return false
	}
	return true
}

// setCount sets the count. A latch with count 0 is open from the start.
func (l *Latch) setCount(count int64) {
	l.count = count
	if count == 0 {
		l.open = true
	}
}

// resetIfIdle forgets the count of an idle latch, so that the latch can be dropped.
func (l *Latch) resetIfIdle() {
	if l.Idle() {
		l.count = 0
	}
}

func emitToAll(out *Out[None], wait []Who, code Code) {
	for _, w := range wait {
		out.Emit(w, code, 0)
	}
}

func removeWaiter(wait []Who, who Who) ([]Who, bool) {
	for i, w := range wait {
		if w == who {
			return append(wait[:i], wait[i+1:]...), true
		}
	}
	return wait, false
}

func removeSession(wait []Who, s Session) []Who {
	kept := wait[:0]
	for _, w := range wait {
		if w.Session != s {
			kept = append(kept, w)
		}
	}
	return kept
}
