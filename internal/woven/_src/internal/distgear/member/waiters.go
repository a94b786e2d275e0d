package member

// This file has the goroutines that wait at shared channels.

import (
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// An outcome says why a waiter was woken.
type outcome uint8

const (
	tryAgain    outcome = iota // nothing has happened, and the select tries all its cases again
	transferred                // the value of the chosen case was sent or received
	foundClosed                // the chosen case receives from a channel that is closed and drained
)

// A waiter is a goroutine that waits for one of its cases. Other goroutines perform the operation
// for it, under the lock: a partner in this process, or the link's goroutine. The steps are:
//
//  1. The goroutine puts each shared case into a queue of its channel, and parks (selection.wait).
//  2. Another goroutine claims one case, which takes all cases out of their queues (claim). So only
//     one case can be claimed.
//  3. The claimant copies the value, sets chosen and outcome, and wakes the goroutine (complete).
//     It does so at once, unless it offers the value to another process; then the answer does.
//
// If the select has private channels too, the goroutine waits in a native select, with a receive
// from proxy for all shared cases. To claim it is to send on proxy, so Go's own select decides
// between the claim and a private case. After a private case the goroutine leaves the queues itself.
//
// These invariants hold whenever the lock is free, and checkQueue tests them:
//
//   - cases: all of them are in their queues, or none is.
//   - chosen is nil while they are.
//   - visiting implies that the waiter has one case and no proxy.
//   - alsoReceives is set if a case is among the receivers of a channel.
//   - Each queue is a doubly linked list of cases that point to it and to its channel, and visitors
//     is the number of those that are visiting.
type waiter struct {
	holder runtime.DGHolder // its goroutine, unless the operation is served

	task      *task         // nil for a goroutine that is not tracked
	cases     []waitingCase // the queues point into it, so it never grows beyond its capacity
	semaphore uint32

	served *servedOperation // not nil if the goroutine is in a member, and home waits for it

	chosen  *waitingCase
	outcome outcome

	visiting     bool // it waits only while another process says that it has a partner
	alsoReceives bool // its select has a receive, though perhaps not among cases

	lacksCheckpoint bool // it has not even tried one, as during a pause

	proxy  chan struct{} // nil if all cases are shared
	parked uint32        // the runtime sets it to 1, without the lock, once the native select waits

	watchedWait
}

// A waitingCase is a send or a receive of a waiter.
type waitingCase struct {
	waiter  *waiter
	channel *channel
	sends   bool
	index   int            // in the select
	value   unsafe.Pointer // on the heap, because the goroutine's stack may move

	queue      *waitQueue // nil once it is removed
	prev, next *waitingCase
}

// A waitQueue holds the senders or the receivers of a channel, in the order in which they are served.
type waitQueue struct {
	first, last *waitingCase
	visitors    int
}

func (q *waitQueue) empty() bool { return q.first == nil }

// add puts a case at the end of the queue, or back at its front.
func (q *waitQueue) add(w *waitingCase, front bool) {
	w.queue = q
	switch {
	case q.empty():
		q.first, q.last = w, w
	case front:
		w.next = q.first
		q.first.prev = w
		q.first = w
	default:
		w.prev = q.last
		q.last.next = w
		q.last = w
	}

	if w.waiter.visiting {
		q.visitors++
	}
}

func (w *waitingCase) remove() {
	q := w.queue
	if w.prev == nil {
		q.first = w.next
	} else {
		w.prev.next = w.next
	}
	if w.next == nil {
		q.last = w.prev
	} else {
		w.next.prev = w.prev
	}
	w.queue, w.prev, w.next = nil, nil, nil

	if w.waiter.visiting {
		q.visitors--
	}

	// The announcement that this process has senders may have become untrue.
	if w.channel.toldSenders {
		w.channel.noteChange()
	}
}

func (w *waiter) leaveQueues() {
	for i := range w.cases {
		if w.cases[i].queue != nil {
			w.cases[i].remove()
		}
	}
}

// claimIf claims the first case that can be claimed, if possible is true. Otherwise it returns nil.
func (q *waitQueue) claimIf(possible bool) *waitingCase {
	// A claim that fails has removed its case too.
	for possible && !q.empty() {
		if w := q.first; w.waiter.claim() {
			return w
		}
	}
	return nil
}

// claim takes the waiter out of all queues. It reports false if a private case has been chosen.
func (w *waiter) claim() bool {
	w.leaveQueues()
	if w.proxy == nil {
		return true
	}

	// The goroutine has released the lock and is on its way into the native select. Until it is
	// there, a send that fails would prove nothing. It does not need the lock to get there.
	for atomic.Load(&w.parked) == 0 {
		runtime.Gosched()
	}
	select {
	case w.proxy <- struct{}{}:
		return true
	default:
		return false
	}
}

// complete wakes the goroutine of a case that was claimed.
func (w *waitingCase) complete(o outcome) {
	// The waiting goroutine cannot do this itself before the next commit.
	if o == transferred && w.sends {
		w.waiter.task.noteTransfer(w.index, w.channel, nil)
	} else if o == transferred {
		w.waiter.task.noteTransfer(w.index, w.channel, w.value)
	}
	w.waiter.chosen, w.waiter.outcome = w, o

	if op := w.waiter.served; op != nil {
		op.finishSelect(w.index, o == transferred)
		return
	}
	runtime.DGUnpark(&w.waiter.semaphore)
}

// endVisits sends away the goroutines that wait for a partner which turns out not to be there.
func (q *waitQueue) endVisits() {
	for w := q.first; q.visitors > 0; {
		next := w.next // a visitor has one case, so its claim removes no other
		if w.waiter.visiting && w.waiter.claim() {
			w.complete(tryAgain)
		}
		w = next
	}
}
