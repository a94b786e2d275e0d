package member

// This file has the goroutines that wait at shared channels.

import (
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

type outcome uint8

const (
	tryAgain outcome = iota
	transferred
	foundClosed
)

// A waiter is a goroutine that waits for one of its cases. A case is first claimed, which only one
// can be, and then completed.
type waiter struct {
	task      *task
	cases     []waitingCase
	semaphore uint32

	chosen  *waitingCase
	outcome outcome

	visiting     bool // it waits only while another process says that it has a partner
	alsoReceives bool

	// If the select has private channels too, the goroutine waits in a native select, with a
	// receive from proxy for all shared cases. To claim it is to send on proxy.
	proxy  chan struct{}
	parked uint32
}

type waitingCase struct {
	waiter  *waiter
	channel *channel
	index   int            // in the select
	value   unsafe.Pointer // on the heap

	queue      *waitQueue // nil once it is removed
	prev, next *waitingCase
}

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
		w.next, q.first.prev, q.first = q.first, w, w
	default:
		w.prev, q.last.next, q.last = q.last, w, w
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
	for possible && !q.empty() {
		if w := q.first; w.waiter.claim() {
			return w
		}
	}
	return nil
}

// claim reports false if a private case has been chosen.
func (w *waiter) claim() bool {
	w.leaveQueues()
	if w.proxy == nil {
		return true
	}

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

func (w *waitingCase) complete(o outcome) {
	if o == transferred {
		w.markSeen()
	}
	w.waiter.chosen, w.waiter.outcome = w, o
	runtime.DGUnpark(&w.waiter.semaphore)
}

func (w *waitingCase) markSeen() {
	if t := w.waiter.task; t != nil && t.Seen != nil {
		t.Seen.Store(true)
	}
}

// endVisits sends away the goroutines that wait for a partner which turns out not to be there.
func (q *waitQueue) endVisits() {
	for w := q.first; q.visitors > 0; {
		next := w.next
		if w.waiter.visiting && w.waiter.claim() {
			w.complete(tryAgain)
		}
		w = next
	}
}
