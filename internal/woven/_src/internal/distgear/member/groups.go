package member

// This file is what wait groups and conditions need beyond shared memory.

import (
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

type decrement struct {
	counter *runtime.DGCounter
	delta   int32
}

// What the commit that is being applied releases, once all its changes are in place.
var (
	decrements    []decrement
	calledTickets []*runtime.DGTickets
)

// AddToCounter takes the lock so that no commit holds the addition without the writes before it.
func (upperHalf) AddToCounter(counter *runtime.DGCounter, delta int32) int32 {
	lock()
	runtime.DGMarkSeen()
	runtime.DGHeat(runtime.DGCard(unsafe.Pointer(counter)))
	count := atomic.Xaddint32((*int32)(counter), delta)
	if count == 0 {
		commitWhenIdle(millisecond)
	} else if delta < 0 {
		commitWhenIdle(eventually)
	} else {
		commitWithin(eventually)
	}
	unlock()
	return count
}

func (upperHalf) Signalled() {
	lock()
	commitWhenIdle(millisecond)
	unlock()
}

func (upperHalf) Synchronised() {
	lock()
	runtime.DGMarkSeen()
	advanceHorizon()
	unlock()
}

func counterChanged(counter *runtime.DGCounter, delta int32) {
	if delta > 0 {
		atomic.Xaddint32((*int32)(counter), delta)
	} else {
		decrements = append(decrements, decrement{counter, delta})
	}
}

func ticketsChanged(tickets *runtime.DGTickets) { calledTickets = append(calledTickets, tickets) }

func wakeGroupsAndConditions() {
	for _, d := range decrements {
		if count := atomic.Xaddint32((*int32)(d.counter), d.delta); count == 0 {
			d.counter.Wake()
		} else if count < 0 && count > d.delta { // it has skipped zero, and waiters would hang
			fail("sync: negative WaitGroup counter")
		}
	}
	for _, tickets := range calledTickets {
		tickets.Wake()
	}
	decrements, calledTickets = decrements[:0], calledTickets[:0]
}
