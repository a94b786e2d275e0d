package member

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
	"internal/distgear/pacer"
	"internal/runtime/maps"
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
	// Exactly then resident is nil, and the table's holdings have its value.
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
		park(semaphore)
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

// servePaging does what is due without any operation on a map. Home's link goroutine calls it, several
// times a second at least.
func servePaging(now int64) {
	usage.reportIfDue(now)
	store.retryWriteIfDue(now)

	if eviction.underWay || gate.hidden || len(resident.maps) == 0 {
		return
	}
	if _, live := runtime.DGHeapSize(); eviction.IsDueUnasked(live) {
		// An eviction waits for messages, which only this goroutine can receive. The flag keeps a second
		// one from beginning before the new goroutine has the lock.
		eviction.underWay = true
		go func() {
			lock()
			eviction.run()
			unlock()
		}()
	}
}

// hideResidents precedes a survey. It returns the objects that the survey must take as reached,
// because they could not become private and be used again.
//
//go:noinline
func (g *pagingGate) hideResidents() (kept []unsafe.Pointer) {
	if !g.reclaims.Reclaiming {
		return nil
	}
	table.each(func(o *object) {
		if !o.canBeReclaimed() {
			kept = append(kept, o.address)
		}
	})

	resident.withdraw()
	table.holdings.residents, resident = resident, nil
	g.hidden, g.hiddenAt = true, runtime.DGNow()
	return kept
}

// canBeReclaimed reports whether a shared object still works after it has become private at home and
// was freed elsewhere.
func (o *object) canBeReclaimed() bool {
	switch o.kind {
	case memoryObject:
		return !formatOf(o.layout.typ).pinned && !o.isLazy() && !runtime.DGHasFinalizer(o.address)
	case mapObject:
		return !(*maps.Map)(o.address).DGIsPaged()
	}
	return false
}

// endCollection is called at home when a collection has ended.
func (g *pagingGate) endCollection() {
	if g.hidden {
		g.hidden = false
		resident, table.holdings.residents = table.holdings.residents, nil
		resident.restore()
		resident.adoptNewMaps()
		tracePause("collect", g.hiddenAt)
		if g.reclaims.PlainFollows {
			collection.next.requested = true
		}
	}
	g.wake() // an eviction waits for the end of any collection
}
