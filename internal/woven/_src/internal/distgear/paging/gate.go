package paging

// This file keeps three things apart at home that all release the lock while they wait: operations
// on paged maps, evictions, and collections.
//
// A value that a member has had is shared, and a shared object is never evicted. So most of home's
// collections reclaim: members forget their entries and let go of the values, and then home hides its own
// until the hub has answered. What only paged maps lead to is freed there, and at home becomes private again.
//
// Operations wait while the entries are hidden: they could return a value that the hub is freeing. If one
// called the reclaiming off instead, a map in constant use would never get its values back to evict them.

import (
	"internal/distgear/member"
	"internal/distgear/pacer"
	"runtime"
	"unsafe"
)

// A pagingGate orders the operations, evictions and collections at home.
//
// An operation runs on a goroutine of the program, or on one that serves a member, between gate.enter
// and gate.leave. Any number may be under way. An eviction runs on the goroutine that finds it due.
// Collections are advanced by service, which cannot wait. So the others wait for a collection:
//
//   - No operation begins while an eviction is under way, and an eviction first waits until users is 0
//     and no collection is under way. So it has the residents to itself, and may release the lock.
//   - No collection begins while an eviction is under way, even one that still waits.
//   - A collection does not wait for operations. It may hide the residents from one that waits for the store.
//     Therefore every wait ends only when they are back: see gate.await and storeRead.wait.
type pagingGate struct {
	users int // operations under way

	// hidden is set from home's survey in a collection that reclaims until that collection ends.
	// Exactly then resident is nil, and package member has its value.
	hidden   bool
	hiddenAt int64

	// waiters has a semaphore for each goroutine in gate.await. They wait for different things, so all
	// are woken at any change, and each looks at its own condition again.
	waiters []*uint32

	reclaims pacer.Reclaims // the kind of the latest collection
}

var gate pagingGate

// await waits until the gate or the store has changed, and the residents are not hidden.
// It releases the lock.
func (g *pagingGate) await() {
	for {
		semaphore := new(uint32)
		g.waiters = append(g.waiters, semaphore)
		member.Park(semaphore)
		if !g.hidden {
			return
		}
	}
}

// awaitResidents returns when the residents are not hidden. It may release the lock.
func (g *pagingGate) awaitResidents() {
	if g.hidden {
		g.await()
	}
}

// wake follows any change for which a goroutine may be in gate.await.
func (g *pagingGate) wake() {
	for _, semaphore := range g.waiters {
		runtime.DGUnpark(semaphore)
	}
	g.waiters = nil
}

// enter begins an operation, after an eviction if one is due. It may release the lock.
func (g *pagingGate) enter() {
	for eviction.underWay || g.hidden {
		g.await()
	}
	if size, _ := runtime.DGHeapSize(); eviction.IsDue(size) {
		eviction.run()
	}
	g.users++
}

func (g *pagingGate) leave() {
	g.users--
	if g.users == 0 && eviction.underWay {
		g.wake()
	}
}

// Serve does what is due without any operation on a map. Home's link goroutine calls it, several
// times a second at least.
func (pager) Serve(now int64) {
	store.retryWriteIfDue(now)

	if eviction.underWay || gate.hidden || len(resident.maps) == 0 {
		return
	}
	if _, live := runtime.DGHeapSize(); eviction.IsDueUnasked(live) {
		// An eviction waits for messages, which only this goroutine can receive. The flag keeps a second
		// one from beginning before the new goroutine has the lock.
		eviction.underWay = true
		go func() {
			member.Lock()
			eviction.run()
			member.Unlock()
		}()
	}
}

// Hide precedes a survey that reclaims. It returns the only pointer to the residents.
//
//go:noinline
func (pager) Hide() (hidden unsafe.Pointer) {
	resident.withdraw()
	hidden, resident = unsafe.Pointer(resident), nil
	gate.hidden, gate.hiddenAt = true, runtime.DGNow()
	return hidden
}

// endCollection is called at home when a collection has ended. It takes back what Hide has returned, and reports
// whether a plain collection is to follow.
func (g *pagingGate) endCollection(hidden unsafe.Pointer) (needsAnother bool) {
	if g.hidden {
		g.hidden = false
		resident = (*residents)(hidden)
		resident.restore()
		resident.adoptNewMaps()
		member.TracePause("collect", g.hiddenAt)
		needsAnother = g.reclaims.PlainFollows
	}
	g.wake() // an eviction waits for the end of any collection
	return needsAnother
}
