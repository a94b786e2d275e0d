package member

// This file is what wait groups and conditions need beyond shared memory.

import (
	"internal/distgear/diff"
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

type decrement struct {
	counter *runtime.DGCounter
	delta   int32
}

type ticketsChange struct {
	tickets *runtime.DGTickets
	word    uint64
}

// groupReleases are what the update that is being applied does to wait groups and conditions, once all its changes are in
// place. Both lists are empty between two updates.
type groupReleases struct {
	decrements []decrement
	tickets    []ticketsChange
}

var releases groupReleases

// AddToCounter takes the lock so that no commit holds the addition without the writes before it.
func (upperHalf) AddToCounter(counter *runtime.DGCounter, delta int32) int32 {
	lock()
	if p := unsafe.Pointer(counter); runtime.DGIsCopy && objectAt(p).kindOfWord(p).own {
		defer unlock()
		if runtime.DGSkipsAddition(counter, delta) {
			delta = 0
		}
		return atomic.Xaddint32((*int32)(counter), delta)
	}

	awaitRelatives()
	rehearseCheckpoint()
	releaseStep()
	if runtime.DGShutsDown() {
		retirement.retire()
	}
	noteChangeForGuard()
	noteEffect("")
	if runtime.DGCheckpoints {
		credit.WaiveEarlySharing()                                   // a wait group needs a commit anyway
		runtime.DGMarkWord(unsafe.Pointer(counter), runtime.DGWrite) // another step may own its card
	} else {
		runtime.DGHeat(runtime.DGCard(unsafe.Pointer(counter)))
	}
	count := atomic.Xaddint32((*int32)(counter), delta)

	switch {
	case count == 0: // a Wait in another process may return
		commitWhenIdle(millisecond)
	case delta < 0: // the count may be zero together with what others have not committed yet
		commitWhenIdle(eventually)
	default: // an increase lets no goroutine go on
		commitWithin(eventually)
	}

	if runtime.DGCheckpoints && count == 0 {
		counter.Wake() // the goroutine may move before it does that itself
	}
	checkpoint()
	unlock()
	return count
}

// Signalled follows a Signal or Broadcast. Waiters elsewhere wake by the commit, and ask for no token.
func (upperHalf) Signalled() {
	lock()
	commitWhenIdle(millisecond)
	unlock()
}

// wakeForCounter is called for a change of a wait group's counter in the object. A decrease wakes the
// object's maker, where a Wait may have begun while the object was private. Other waiters listen.
func (o *object) wakeForCounter(delta int32) {
	if delta < 0 {
		wake(protocol.Maker(o.id))
	}
}

// Awaiting precedes the sleep in a Wait for a shared wait group. It reports whether it listens.
func (upperHalf) Awaiting(counter unsafe.Pointer) (listens bool) {
	lock()
	if t := currentTask(); runtime.DGCheckpoints && t != nil && !t.calls {
		rehearseForStep()
		checkpoint() // a member that leaves does not wait for the goroutine, and must not lose its work
	}
	listens = !objectAt(counter).madeHere()
	if listens {
		listening.begin()
	}
	if listens && guard != nil {
		guard.AwaitsGroup(objectAt(counter))
	}
	unlock()
	return listens
}

// Synchronised follows a Wait for a shared wait group, which has taken no token.
func (upperHalf) Synchronised(listened bool) {
	lock()
	if listened {
		listening.end()
	}
	if listened && guard != nil {
		guard.AwaitsGroup(nil)
	}
	noteAcquire()
	advanceHorizon()
	unlock()
}

// counterChanged applies what another process has added to a counter. A decrease waits for the end
// of the commit: a Wait reads the counter without the lock, and must find all changes in place.
func (g *groupReleases) counterChanged(counter *runtime.DGCounter, delta int32) {
	if delta > 0 {
		addWithTwin(counter, delta)
	} else {
		g.decrements = append(g.decrements, decrement{counter, delta})
	}
}

func addWithTwin(counter *runtime.DGCounter, delta int32) (count int32) {
	*(*int32)(runtime.DGTwin(unsafe.Pointer(counter))) += delta
	return atomic.Xaddint32((*int32)(counter), delta)
}

// wakeAll ends the application of a commit.
func (g *groupReleases) wakeAll() {
	for _, called := range g.tickets {
		diff.StoreLeaf(unsafe.Pointer(called.tickets), called.word, true)
		called.tickets.Wake()
	}
	for _, d := range g.decrements {
		count := addWithTwin(d.counter, d.delta)
		if count == 0 {
			d.counter.Wake()
		} else if count < 0 && count > d.delta { // it has skipped zero, and waiters would hang
			fail("sync: negative WaitGroup counter")
		}
	}

	g.decrements = g.decrements[:0]
	g.tickets = g.tickets[:0]
}
