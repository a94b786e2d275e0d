package member

// This file keeps three things apart at home that all release the lock while they wait: operations
// on paged maps, evictions, and rounds of collection.
//
// A value that a member has had is shared, and a shared object is never evicted. So most rounds
// reclaim: members forget their entries, and home hides its own until the round has ended. What
// only paged maps lead to is then freed in the members, and at home becomes private again.

import (
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// plainRoundEvery says how often a round does not reclaim, and so frees what those others keep.
const plainRoundEvery = 8

var gate struct {
	users   int  // operations under way
	hidden  bool // a round has hidden the residents
	waiters []*uint32

	rounds       int
	reclaiming   bool // the round under way does
	plainFollows bool // the program has requested it, and may wait for a finalizer
}

// awaitPaging waits until the gate or the store has changed, and the residents are not hidden.
func awaitPaging() {
	for waited := false; !waited || gate.hidden; waited = true {
		semaphore := new(uint32)
		gate.waiters = append(gate.waiters, semaphore)
		park(semaphore)
	}
}

func awaitResidents() {
	if gate.hidden {
		awaitPaging()
	}
}

func wakePaging() {
	for _, semaphore := range gate.waiters {
		runtime.DGUnpark(semaphore)
	}
	gate.waiters = nil
}

// enterPaging begins an operation, after an eviction if one is due.
func enterPaging() {
	for eviction.underWay || gate.hidden {
		awaitPaging()
	}
	if size, _ := runtime.DGHeapSize(); size > eviction.at {
		evict()
	}
	gate.users++
}

func leavePaging() {
	if gate.users--; gate.users == 0 && eviction.underWay {
		wakePaging()
	}
}

// servePaging is called by the link's goroutine, several times a second at least.
func servePaging(now int64) {
	if !isHome() {
		return
	}
	reportUsage(now)
	retryWriteIfDue(now)

	// Values may grow without any operation on their map.
	if _, live := runtime.DGHeapSize(); live > eviction.at/4*3 && !eviction.underWay && !gate.hidden && len(resident.maps) > 0 {
		eviction.underWay = true
		go func() {
			lock()
			evict()
			unlock()
		}()
	}
}

// reclaimingIsDue is given the bytes that have become shared since the last round.
func reclaimingIsDue(growth int64) bool {
	return len(resident.maps) > 0 && uint64(growth) > eviction.at/4
}

// beginRoundForPaging precedes home's last commit before a round.
func beginRoundForPaging(requested bool) {
	gate.rounds++
	if plain := gate.rounds%plainRoundEvery == 0 || requested && gate.reclaiming; len(resident.maps) > 0 || gate.reclaiming {
		gate.reclaiming = !plain && len(resident.maps) > 0
		gate.plainFollows = requested && gate.reclaiming
		recallEntries()
	}
}

// hideResidents precedes a survey. It returns the objects that the survey must take as reached,
// because they could not become private and be used again.
//
//go:noinline
func hideResidents() (kept []unsafe.Pointer) {
	if !gate.reclaiming {
		return nil
	}
	table.each(func(o *object) {
		if !o.canBeReclaimed() {
			kept = append(kept, o.address)
		}
	})

	if isHome() {
		resident.withdraw()
		table.residents, resident, gate.hidden = resident, nil, true
	}
	return kept
}

func (o *object) canBeReclaimed() bool {
	switch o.kind {
	case memoryObject:
		return !formatOf(o.layout.typ).pinned && !runtime.DGHasFinalizer(o.address)
	case mapObject:
		return !(*maps.Map)(o.address).DGIsPaged()
	}
	return false
}

// endRoundForPaging is called at home when a round has ended, or was called off.
func endRoundForPaging() {
	if gate.hidden {
		resident, table.residents, gate.hidden = table.residents, nil, false
		resident.restore()
		resident.adoptNewMaps()
		collection.Requested = collection.Requested || gate.plainFollows
	}
	wakePaging()
}
