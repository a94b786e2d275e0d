// Package lockcache is a node's part of one named lock. It knows the goroutines of
// the node that use the lock or wait for it, and the grant of the lock that the node
// may keep between uses, so that most uses need no message. The package is pure: calls
// go in, and operations for the hub and the waiters to notify come out.
//
//	token, ok := l.Acquire(lockcache.Write) // at once, or not
//	if !ok {
//		l.Enqueue(w, &out) // w is in out.Notify, now or after a later call
//	}
//	err := l.Unlock(token, &out)
//	l.HandleEffect(effect, &out) // what the hub has sent
//
// The caller holds a mutex around every call. After each call it sends out.Ops to the
// hub in order (they are operations of machine.Lock), notifies the waiters in
// out.Notify, reports the tokens in out.Lost, and resets out.
//
// In a process that is alone, the lock has a grant that nobody asks for; see NewAlone.
// Ops stays empty then, and conditions are handled here.
//
// # Guarantees
//
// Numbers such as L4 refer to the rules in docs/reference/library/objects.md.
//
// Goroutines get the lock in the order in which they asked. Readers share it if no
// writer stands between them (L4). While the node has the grant and the hub does not
// recall it, nothing is sent to the hub.
//
// After a recall, no other goroutine gets the lock. When those that have it have
// released it, the grant goes back to the hub, together with a new request if
// goroutines wait here. If nodes wait already when a grant is given, it is contended: it
// serves TurnLength goroutines, where readers that follow each other count as one, and
// then goes back. So nobody starves: between two turns of a node, each other waiting node
// has one turn, and a goroutine with k others before it waits for at most k+1 turns of
// its node.
//
// # Tokens
//
// Each acquisition has its own Token: the number of the hub's grant times Uses, plus a
// count. The numbers of grants grow (L1), and the count grows within a grant. When the
// count is used up, the node asks for a new grant.
//
// So the token of a writer is higher than all tokens before it. Readers that share the
// lock may reach a protected resource in any order, but their tokens are between those
// of the writers before and after them. The resource therefore compares a token with
// the highest one of a writer that it has seen.
//
// The numbers of grants must stay below 1<<44. They are milliseconds since 1970 plus
// one for each grant, which leaves room for 1.5e13 grants.
//
// # Failures
//
// When the session is lost (LoseSession) or the lock is destroyed, everything ends at
// once: all waiters are notified, and the tokens that were held are in out.Lost. To
// unlock one of them returns ErrLost.
package lockcache

import (
	"errors"
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// A Mode says whether a lock is for reading or for writing.
type Mode = machine.Mode

// The modes.
const (
	Read  = machine.Read
	Write = machine.Write
)

// Uses is the number of tokens of a grant, plus one.
const Uses = 1 << 20

// A Token is the number of one acquisition. Zero is none.
type Token uint64

// Grant returns the number of the hub's grant under which the lock was acquired.
func (t Token) Grant() uint64 { return uint64(t) / Uses }

// The errors of a token that cannot be used for a call. Nothing was changed.
var (
	ErrNotHeld = errors.New("lockcache: not held under this token")
	ErrLost    = errors.New("lockcache: the lock was lost while it was held")
	ErrUpgrade = errors.New("lockcache: a reader cannot become a writer")
	ErrHeld    = errors.New("lockcache: the caller holds the lock already")
	ErrMonitor = errors.New("lockcache: conditions need the lock for writing")
)

// Out collects what the caller has to do after a call. The zero value is empty.
type Out struct {
	Ops    []machine.LockOp // to be sent to the hub, in order
	Notify []*Waiter        // their State is final now
	Lost   []Token          // acquisitions that were lost
}

// Reset empties o and keeps its memory.
func (o *Out) Reset() {
	clear(o.Notify)
	o.Ops, o.Notify, o.Lost = o.Ops[:0], o.Notify[:0], o.Lost[:0]
}

// Lock is what a node knows about one lock. The zero value has no grant, and nobody
// uses it. A Lock is not safe for concurrent use.
//
// The life of a grant:
//
//  1. A goroutine that cannot get the lock is put into queue (Enqueue). If the node has
//     no grant, it asks the hub for one, on behalf of the first in the queue.
//  2. The hub sends the grant (HandleEffect), and the queue is served as far as the mode
//     of the grant allows.
//  3. The node keeps the grant, and Acquire and Unlock need no message.
//  4. The hub recalls the grant because another node waits. When the last holder unlocks,
//     the grant goes back.
//
// These are always true:
//
//   - The node has at most one grant, and asks for one only while it has none.
//   - The lock is held by one writer, or by any number of readers, and only under a grant.
//   - A waiter is in queue if it is Queued, in parked if it is Parked, and in neither
//     otherwise.
//
// It would be simpler to serve all goroutines that wait here before a recalled grant goes
// back. But goroutines that keep coming would then starve the other nodes.
type Lock struct {
	TurnLength uint8 // number of goroutines that a contended grant serves; 0 means 1

	// The grant that the node has.
	grant     uint64 // its number; 0 if there is none
	mode      Mode
	recalled  bool   // it has to go back to the hub
	turnLeft  uint8  // number of goroutines that a recalled grant may still serve
	lastToken uint64 // the last token that was given
	maxToken  uint64 // the last token of the grant
	alone     bool   // the process is alone: the grant stays

	// The request for a grant.
	requested bool // the hub has to answer with Granted or Refused
	withdrawn bool // the node has told the hub that it does not want the grant any more

	// The holders and waiters of this node.
	writer  Token
	readers []Token
	lost    []Token // held when everything ended, and not unlocked since
	queue   list    // goroutines that want the lock
	parked  list    // goroutines that wait on a condition

	// Waiters on conditions have tickets, by which the hub knows them.
	resumedTicket  uint64 // the ticket of the writer, if it holds the lock because of a Notify
	lastTicket     uint32
	ticketsWrapped bool // the tickets began again, so that some of them may be in use
}

// NewAlone returns the lock of a process that is alone. Its tokens are above grant*Uses. If
// grant is the time in milliseconds since 1970, they grow across restarts, as long as there
// are fewer than a million acquisitions per millisecond.
func NewAlone(grant uint64) (l Lock) {
	l.BeginAlone(grant)
	return l
}

// BeginAlone gives a lock that nobody holds the grant of a process that is alone; see
// NewAlone.
func (l *Lock) BeginAlone(grant uint64) {
	l.alone, l.grant, l.mode = true, grant, Write
	l.lastToken, l.maxToken = max(l.lastToken, grant*Uses), 1<<64-1
}

// SkipTokens makes the tokens after the next BeginAlone higher than t.
func (l *Lock) SkipTokens(t Token) { l.lastToken = max(l.lastToken, uint64(t)) }

// EndAlone takes that grant away, after the lock was destroyed or while nobody uses it. Until
// the next BeginAlone, nobody gets the lock. Tokens that were lost are still known, and new
// tokens will be higher than before.
func (l *Lock) EndAlone() { l.alone, l.grant, l.mode, l.maxToken = false, 0, 0, 0 }

// Acquire acquires the lock if it is available and nobody waits for it. Otherwise it returns
// false and changes nothing.
func (l *Lock) Acquire(m Mode) (Token, bool) {
	if l.writer != 0 || l.queue.first != nil || l.recalled || l.mode < m || l.lastToken >= l.maxToken {
		return 0, false
	}

	if m == Write {
		if len(l.readers) > 0 {
			return 0, false
		}
		l.lastToken++
		l.writer = Token(l.lastToken)
		return l.writer, true
	}

	l.lastToken++
	l.readers = append(l.readers, Token(l.lastToken))
	return Token(l.lastToken), true
}

// CheckNested checks whether a goroutine that acquired the lock under the token held may
// acquire it again. It returns ErrUpgrade for a reader that wants to write (L8), ErrHeld for a
// goroutine that would wait for itself, and nil if the lock is not held under this token any
// more.
func (l *Lock) CheckNested(held Token, m Mode) error {
	switch {
	case held == 0:
		return nil
	case held == l.writer:
		return ErrHeld
	case !slices.Contains(l.readers, held):
		return nil
	case m == Write:
		return ErrUpgrade
	}
	return ErrHeld
}

// Enqueue puts a Fresh waiter at the end of the queue. The waiter is notified when it has the
// lock, maybe by this call. If it only tries and the lock is in use, it is Refused.
func (l *Lock) Enqueue(w *Waiter, out *Out) {
	w.State = Queued

	inUse := l.queue.first != nil || l.recalled || l.writer != 0 || w.Mode == Write && len(l.readers) > 0
	if w.Try && inUse {
		finish(w, Refused, out)
		return
	}

	l.queue.push(w)
	l.pump(out)
}

// Unlock releases what was acquired under a token. It returns ErrLost if that was lost before,
// and ErrNotHeld if it is not held, or not any more.
func (l *Lock) Unlock(t Token, out *Out) error {
	if t == l.writer && t != 0 {
		l.endWriter(out)
	} else if i := slices.Index(l.readers, t); i >= 0 {
		last := len(l.readers) - 1
		l.readers[i] = l.readers[last]
		l.readers = l.readers[:last]
	} else if i := slices.Index(l.lost, t); i >= 0 {
		l.lost = slices.Delete(l.lost, i, i+1)
		return ErrLost
	} else {
		return ErrNotHeld
	}

	if l.queue.first != nil || l.recalled {
		l.pump(out)
	}
	return nil
}

// endWriter ends the writer's use of the lock. If the writer was woken by a Notify, the hub is
// told only now that the notification was used. Everything that the writer has changed was
// sent before. If its node had died earlier, the notification would have gone to another
// waiter.
func (l *Lock) endWriter(out *Out) {
	l.writer = 0
	if l.resumedTicket != 0 {
		out.Ops = append(out.Ops, machine.LockOp{Verb: machine.DoResume, Ticket: l.resumedTicket})
		l.resumedTicket = 0
	}
}

// Downgrade turns a writer into a reader with the same token. Readers that are next in the
// queue join it.
func (l *Lock) Downgrade(t Token, out *Out) error {
	if t == 0 || t != l.writer {
		if slices.Contains(l.readers, t) {
			return nil
		}
		return l.notHeldError(t)
	}

	l.endWriter(out)
	l.readers = append(l.readers, t)
	l.pump(out)
	return nil
}

// Wait releases the lock, which is held for writing under t, and parks a Fresh waiter on a
// condition. The waiter is notified when it has the lock again, after a Notify or an Abandon.
// If Wait returns an error, it has changed nothing and the waiter is not notified.
func (l *Lock) Wait(t Token, cond uint32, w *Waiter, out *Out) error {
	if err := l.checkWriter(t); err != nil {
		return err
	}
	l.endWriter(out)

	w.State, w.Mode, w.Try = Parked, Write, false
	w.waited, w.cond, w.ticket = true, cond, l.newTicket()
	l.parked.push(w)
	if !l.alone {
		out.Ops = append(out.Ops, machine.LockOp{Verb: machine.DoWait, Token: l.grant, Cond: cond, Ticket: w.ticket})
	}

	l.pump(out)
	return nil
}

// newTicket returns a number that no waiter has. It is below 1<<32, because an operation has
// no more room.
func (l *Lock) newTicket() uint64 {
	for {
		l.lastTicket++
		ticket := uint64(l.lastTicket)
		if ticket == 0 {
			l.ticketsWrapped = true
			continue
		}

		inUse := l.ticketsWrapped && (l.parked.hasTicket(ticket) || l.queue.hasTicket(ticket))
		if !inUse {
			return ticket
		}
	}
}

// Notify wakes the n goroutines, on any nodes, that have waited longest on a condition. It wakes
// all of them if n is negative. The lock must be held for writing under t.
func (l *Lock) Notify(t Token, cond uint32, n int, out *Out) error {
	if err := l.checkWriter(t); err != nil {
		return err
	}

	if !l.alone {
		n = max(-1, min(n, 1<<31-1)) // an operation has 32 bits for it
		out.Ops = append(out.Ops, machine.LockOp{Verb: machine.DoNotify, Token: l.grant, Cond: cond, N: int32(n)})
		return nil
	}

	for w := l.parked.first; w != nil && n != 0; {
		next := w.next
		if w.cond == cond {
			n--
			w.Notified = true
			l.unpark(w)
		}
		w = next
	}
	return nil
}

// checkWriter returns an error if the lock is not held for writing under t.
func (l *Lock) checkWriter(t Token) error {
	switch {
	case t != 0 && t == l.writer:
		return nil
	case slices.Contains(l.readers, t):
		return ErrMonitor
	}
	return l.notHeldError(t)
}

// notHeldError returns why the lock is not held under t. Unlike Unlock, it does not forget that
// t was lost, because the Unlock is still to come.
func (l *Lock) notHeldError(t Token) error {
	if slices.Contains(l.lost, t) {
		return ErrLost
	}
	return ErrNotHeld
}

// unpark moves a waiter from its condition to the queue, since it has to get the lock again.
func (l *Lock) unpark(w *Waiter) {
	l.parked.remove(w)
	w.State = Queued
	l.queue.push(w)
}

// Abandon ends the wait of a waiter whose context has ended. It returns true if the waiter left
// the queue: its state is Abandoned, and it is not notified.
//
// It returns false if the waiter was notified already, or if it waits on a condition. In the
// latter case it is notified as soon as it has the lock again. So no notification is lost, and the
// goroutine may unlock the lock after its wait, whatever ended it.
func (l *Lock) Abandon(w *Waiter, out *Out) bool {
	switch {
	case w.State == Queued && !w.waited:
		l.queue.remove(w)
		w.State = Abandoned
		l.pump(out)
		return true

	case w.State != Parked || w.cancelled: // it will be notified, or was

	case l.alone:
		l.unpark(w)
		l.pump(out)

	default: // the hub knows whether it was notified in the meantime
		w.cancelled = true
		out.Ops = append(out.Ops, machine.LockOp{Verb: machine.DoCancelWait, Ticket: w.ticket})
	}
	return false
}
