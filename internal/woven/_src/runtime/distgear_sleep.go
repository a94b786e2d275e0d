package runtime

// This file lets goroutines sleep at an address. Go's own locks count their sleepers in their
// state, which would be wrong in every other process that has a copy of it.

import (
	"internal/runtime/atomic"
	"unsafe"
)

type dgSleeper struct {
	g     *g
	since int64  // when it first slept for a mutex
	order uint32 // sleepers are woken in this order, which may wrap around
	next  *dgSleeper
}

type dgSleepQueue struct {
	address     unsafe.Pointer
	first, last *dgSleeper
	next        *dgSleepQueue
}

type dgSleepBucket struct {
	lock     mutex
	sleepers atomic.Int32
	queues   *dgSleepQueue
}

var dgSleepBuckets [1 << 12]dgSleepBucket

func dgBucketOf(address unsafe.Pointer) *dgSleepBucket {
	return &dgSleepBuckets[uint32(uintptr(address))*0x9e3779b1>>20]
}

// find returns the link that leads to the queue of an address, or the nil at the end of the list.
func (b *dgSleepBucket) find(address unsafe.Pointer) **dgSleepQueue {
	link := &b.queues
	for *link != nil && (*link).address != address {
		link = &(*link).next
	}
	return link
}

func dgPrecedes(a, b uint32) bool { return int32(a-b) < 0 }

func (q *dgSleepQueue) insert(s *dgSleeper) {
	link := &q.first
	if q.last != nil && !dgPrecedes(s.order, q.last.order) {
		link = &q.last.next
	}
	for *link != nil && dgPrecedes((*link).order, s.order) {
		link = &(*link).next
	}
	s.next, *link = *link, s
	if s.next == nil {
		q.last = s
	}
}

// dgSleep sleeps until dgWake, if blocked still holds once a dgWake would find the goroutine.
func dgSleep(address unsafe.Pointer, as dgSleeper, reason waitReason, blocked func() bool) {
	sleeper, spare := new(dgSleeper), new(dgSleepQueue)
	*sleeper = as
	sleeper.g = getg()

	b := dgBucketOf(address)
	lock(&b.lock)
	b.sleepers.Add(1)
	if !blocked() {
		b.sleepers.Add(-1)
		unlock(&b.lock)
		return
	}

	link := b.find(address)
	if *link == nil {
		spare.address = address
		*link = spare
	}
	(*link).insert(sleeper)
	goparkunlock(&b.lock, reason, traceBlockSync, 4)
}

// dgWake wakes the sleepers at an address, in their order, for as long as wanted says so.
func dgWake(address unsafe.Pointer, wanted func(*dgSleeper) bool) {
	b := dgBucketOf(address)
	if b.sleepers.Load() == 0 {
		return
	}

	var woken gQueue
	lock(&b.lock)
	for link := b.find(address); *link != nil && (*link).address == address && wanted((*link).first); {
		q := *link
		woken.pushBack(q.first.g)
		b.sleepers.Add(-1)
		if q.first = q.first.next; q.first == nil {
			*link = q.next
		}
	}
	unlock(&b.lock)

	for !woken.empty() {
		goready(woken.pop(), 4)
	}
}

// DGWakeAll wakes all sleepers at an address.
func DGWakeAll(address unsafe.Pointer) { dgWake(address, func(*dgSleeper) bool { return true }) }

// dgWakeOne wakes the first sleeper at an address and returns its since, or 0.
func dgWakeOne(address unsafe.Pointer) (since int64) {
	asked := 0
	dgWake(address, func(s *dgSleeper) bool {
		if asked++; asked == 1 {
			since = s.since
		}
		return asked == 1
	})
	return since
}

// DGPark waits for one DGUnpark of the semaphore.
func DGPark(semaphore *uint32) {
	reason := waitReasonSyncCondWait
	if getg().bubble != nil {
		reason = waitReasonSyncMutexLock // testing/synctest must not take this wait for a lasting one
	}
	semacquire1(semaphore, false, 0, 0, reason)
}

// DGUnpark ends one DGPark, or the next.
func DGUnpark(semaphore *uint32) { semrelease(semaphore) }
