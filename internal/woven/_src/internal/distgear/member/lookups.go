package member

// This file lets a member look into a shared sync.Map without a checkpoint. Programs consult such caches amid their
// tasks, when they have the most private objects, and a read lock would copy all those twice.
//
// A lookup changes no shared word, so a loss leaves nothing of it. It keeps writers out by the word that each of
// them must change first: while a token has lookups, it stays in this process and its word does not change.

import (
	"internal/distgear/placement"
	"internal/runtime/atomic"
	"runtime"
)

// writersBehindLookups has the semaphores of the goroutines in awaitLookups.
var writersBehindLookups []*uint32

// BeginLookup reports whether the caller may read what a lock guards until EndLookup. Otherwise it must take the lock.
func BeginLookup(guard *runtime.DGRWMutex) bool {
	word := guard.WordOfWriters()
	if runtime.DGCurrentBurst() != nil && runtime.DGIsShared(word) {
		runtime.DGCatchUp()
	}
	if !Survives() || !runtime.DGIsShared(word) {
		return false
	}

	lock()
	defer unlock()
	t := tokenOfWord(word)
	t.acquireFor(runtime.DGRead)
	charge(placement.LookupCost)
	if !runtime.DGCheckpoints || credit.Allowance() < 0 && pauseIfCostly() {
		return false
	}

	// Lookups must not starve a writer. One that took the word for private has not asked for the token.
	if atomic.Load((*uint32)(word)) != 0 || t.recall != 0 || len(writersBehindLookups) > 0 || t.object.sharedSinceFence() {
		return false
	}

	t.beginLookup()
	return true
}

func (t *token) beginLookup() {
	advanceHorizon()
	t.lookups++
	if task := currentTask(); task != nil {
		task.looksUp = t
	}
}

// EndLookup lets writers go on.
func EndLookup() {
	lock()
	currentTask().endLookup()
	unlock()
}

func (t *task) endLookup() {
	if t.looksUp != nil {
		t.looksUp.endLookupOf(t)
	}
}

// endLookupOf takes nil for a goroutine that is not tracked.
func (t *token) endLookupOf(reader *task) {
	if reader != nil {
		reader.looksUp = nil
	}
	t.lookups--
	if t.lookups > 0 {
		return
	}

	for _, semaphore := range writersBehindLookups {
		runtime.DGUnpark(semaphore)
	}
	writersBehindLookups = nil
	if t.recall != 0 {
		serviceNow()
	}
}

// awaitLookups follows acquireFor, and may release the lock too.
func (t *token) awaitLookups(access runtime.DGAccess) {
	for t.lookups > 0 && access != runtime.DGRead {
		semaphore := new(uint32)
		writersBehindLookups = append(writersBehindLookups, semaphore)
		park(semaphore)
		t.acquireFor(access)
	}
}
