package lockcache

import "github.com/distgear/distgear/internal/machine"

// HandleEffect handles what the hub has sent to this session about the lock. Unknown codes
// and answers that are out of date change nothing.
func (l *Lock) HandleEffect(e machine.Effect[machine.None], out *Out) {
	if l.alone {
		if e.Code == machine.Gone {
			l.endAll(Destroyed, out)
		}
		return
	}

	switch e.Code {
	case machine.Granted:
		l.setGrant(e)
	case machine.Recall:
		if e.Num != l.grant || l.grant == 0 {
			return // the grant went back already
		}
		l.handleRecall(e.Aux&machine.AuxTry != 0, out)
	case machine.Refused:
		l.handleRefused(e.Aux&machine.AuxPlace != 0, out)
	case machine.Wake, machine.OK:
		w := l.parked.withTicket(e.Num)
		if w == nil {
			return
		}
		l.handleWaitEnded(w, e.Code == machine.Wake)
	case machine.Gone:
		l.endAll(Destroyed, out)
	}
	l.pump(out)
}

// setGrant stores a grant, whether or not it is still wanted; pump returns it if it is not.
func (l *Lock) setGrant(e machine.Effect[machine.None]) {
	if l.grant != 0 {
		return // a session has one grant at a time
	}
	l.requested, l.withdrawn = false, false

	l.grant, l.mode = e.Num, Read
	if e.Aux&machine.AuxWrite != 0 {
		l.mode = Write
	}
	l.lastToken, l.maxToken = e.Num*Uses, e.Num*Uses+Uses-1

	// A contended grant has to go back after one turn, without a recall.
	l.recalled = e.Aux&machine.AuxContended != 0
	l.turnLeft = max(1, l.TurnLength)
}

// handleRecall handles that the hub wants the grant back. If that is for a node that only tries
// to get the lock, the grant goes back if it is not in use, and otherwise stays.
func (l *Lock) handleRecall(try bool, out *Out) {
	if !try {
		l.recalled, l.turnLeft = true, 0
		return
	}
	if !l.ReturnIdleGrant(out) {
		out.Ops = append(out.Ops, machine.LockOp{Verb: machine.DoBusy, Token: l.grant})
	}
}

// handleRefused handles that the hub has refused the request for a grant. If the session keeps
// its place in the hub's queue, it has refused only the try of the first waiter.
func (l *Lock) handleRefused(keepsPlace bool, out *Out) {
	if !keepsPlace {
		withdrawn := l.withdrawn
		l.requested, l.withdrawn = false, false
		if withdrawn {
			return // those who wait now came later, and need a new request
		}
	}

	if w := l.queue.first; w != nil && w.Try {
		l.queue.remove(w)
		finish(w, Refused, out)
	}
}

// handleWaitEnded handles that a goroutine does not wait on its condition any more, because it was
// notified or because it has cancelled its wait.
func (l *Lock) handleWaitEnded(w *Waiter, notified bool) {
	w.Notified = notified
	if notified && l.grant == 0 {
		l.requested = true // the hub has put this session into its queue
	}
	l.unpark(w)
}

// pump gives the lock to the waiters whose turn it is, and then sends to the hub what has to
// change about the grant. It is called after every change that may matter to a waiter or to
// the hub.
func (l *Lock) pump(out *Out) {
	l.serveQueue(out)
	if l.alone {
		return
	}

	l.returnGrant(out)
	l.shareGrant(out)
	l.updateRequest(out)
}

// serveQueue gives the lock to waiters, in order, as long as the grant and the present holders
// leave room for them.
func (l *Lock) serveQueue(out *Out) {
	afterReader := false
	for w := l.queue.first; w != nil && l.hasRoom(w.Mode); w = l.queue.first {
		sameTurn := afterReader && w.Mode == Read // readers that follow each other count as one
		if l.recalled && !sameTurn {
			if l.turnLeft == 0 {
				return
			}
			l.turnLeft--
		}
		afterReader = w.Mode == Read

		l.queue.remove(w)
		l.serve(w, out)
	}
}

// hasRoom reports whether the grant and the present holders allow another holder.
func (l *Lock) hasRoom(m Mode) bool {
	return l.mode >= m && l.writer == 0 && l.lastToken < l.maxToken && (m == Read || len(l.readers) == 0)
}

// serve gives the lock to a waiter.
func (l *Lock) serve(w *Waiter, out *Out) {
	l.lastToken++
	w.Token = Token(l.lastToken)
	if w.Mode == Write {
		l.writer = w.Token
	} else {
		l.readers = append(l.readers, w.Token)
	}

	if w.Notified && !l.alone {
		l.resumedTicket = w.ticket
	}
	finish(w, Held, out)
}

// returnGrant returns a grant that nobody uses if it was recalled, or if the first waiter cannot
// use it: its mode is too low, or its tokens are used up. If goroutines wait, the same operation
// asks for the next grant.
func (l *Lock) returnGrant(out *Out) {
	next := l.queue.first
	inUse := l.writer != 0 || len(l.readers) > 0
	if l.grant == 0 || inUse || !l.recalled && next == nil {
		return
	}

	var again Mode
	if next != nil && !next.Try {
		again = next.Mode
	}
	l.release(again, out)
}

// shareGrant downgrades a recalled grant for writing when only readers are left under it, so that
// readers of other nodes can join them.
func (l *Lock) shareGrant(out *Out) {
	served := l.queue.first == nil || l.turnLeft == 0
	if l.recalled && l.mode == Write && len(l.readers) > 0 && served {
		l.mode = Read
		out.Ops = append(out.Ops, machine.LockOp{Verb: machine.DoDowngrade, Token: l.grant})
	}
}

// updateRequest asks for a grant if goroutines wait and there is none, and withdraws the request if
// nobody waits any more.
func (l *Lock) updateRequest(out *Out) {
	next := l.queue.first
	switch {
	case l.grant != 0:
	case next != nil && !l.requested:
		l.requested = true
		out.Ops = append(out.Ops, machine.LockOp{Verb: machine.DoWant, Mode: next.Mode, Try: next.Try})
	case next == nil && l.requested && !l.withdrawn:
		l.withdrawn = true
		out.Ops = append(out.Ops, machine.LockOp{Verb: machine.DoAbandon})
	}
}

// ReturnIdleGrant returns a grant that nobody here uses or waits for, and reports whether it did.
func (l *Lock) ReturnIdleGrant(out *Out) bool {
	if l.alone || l.grant == 0 || l.writer != 0 || len(l.readers) > 0 || l.queue.first != nil {
		return false
	}
	l.release(0, out)
	return true
}

// release returns the grant, and asks for another one unless again is zero.
func (l *Lock) release(again Mode, out *Out) {
	out.Ops = append(out.Ops, machine.LockOp{Verb: machine.DoRelease, Token: l.grant, Mode: again})
	l.forgetGrant()
	l.requested = again != 0
}

// forgetGrant forgets the grant and the request for one. A process that is alone keeps its grant.
func (l *Lock) forgetGrant() {
	if l.alone {
		return
	}
	l.grant, l.mode, l.lastToken, l.maxToken = 0, 0, 0, 0
	l.recalled, l.turnLeft, l.requested, l.withdrawn = false, 0, false, false
}

// LoseSession ends everything after the session was lost: all waiters are notified that the lock is
// Lost, and all tokens that were held are in out.Lost. Effects of that session must not be handled
// any more. The lock may then be used in the next session. A process that is alone has no session to
// lose, and nothing changes.
func (l *Lock) LoseSession(out *Out) {
	if !l.alone {
		l.endAll(Lost, out)
	}
}

// endAll takes the lock from all holders, and notifies all waiters with the state s.
func (l *Lock) endAll(s State, out *Out) {
	if l.writer != 0 {
		l.lost = append(l.lost, l.writer)
		out.Lost = append(out.Lost, l.writer)
	}
	l.lost = append(l.lost, l.readers...)
	out.Lost = append(out.Lost, l.readers...)
	l.writer, l.resumedTicket, l.readers = 0, 0, nil
	l.forgetGrant()
	l.endWaits(s, out)
}

// DismissWaiters notifies all waiters that the lock is Lost, because the node leaves. The holders keep
// it. The hub is not told of the waiters on conditions: when the session ends, it passes their
// notifications on.
func (l *Lock) DismissWaiters(out *Out) {
	l.endWaits(Lost, out)
	l.pump(out)
}

// endWaits notifies all waiters with the state s.
func (l *Lock) endWaits(s State, out *Out) {
	for _, waiters := range []*list{&l.queue, &l.parked} {
		for w := waiters.first; w != nil; w = waiters.first {
			waiters.remove(w)
			finish(w, s, out)
		}
	}
}
