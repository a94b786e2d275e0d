package member

// This file moves the tokens of a copy's locks, which are in runtime/distgear_locks.go. A lock has one token:
// its readers need the right to read, and its writer the right to write.
//
// Such a token differs from those of tokens.go in these invariants:
//
//   - Each waiter holds the lock within this copy. Every other holder counts as admitted, and the token stays
//     for it. So does a goroutine that a grant has woken.
//   - While the token is recalled, a waiter may need no more than is held. It waits for the token's return.
//   - A recalled token is not cached, so each Lock and Unlock has it reviewed.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

const (
	// lockTurn is how long after its arrival a wanted token stays for the goroutines that have queued for it.
	lockTurn = 2 * millisecond

	// tryLockPatience is how long TryLock waits for a token. Only time tells that another copy holds the lock.
	tryLockPatience = 50 * millisecond
)

type lockKind uint8

const (
	noLock lockKind = iota
	mutexLock
	rwMutexLock
)

// An attempt is a TryLock that waits.
type attempt struct {
	token  *token
	waiter *tokenWaiter
	until  int64
	failed bool
}

var attempts []*attempt

func tokenOfLock(word unsafe.Pointer, use runtime.DGLockUse) *token {
	t := tokenOfWord(word)
	if t.lock = mutexLock; use&runtime.DGOfRWMutex != 0 {
		t.lock = rwMutexLock
	}
	return t
}

// AdmitToLock returns when no other copy can hold the lock in a way that conflicts with the caller's.
func (copyHalf) AdmitToLock(word unsafe.Pointer, use runtime.DGLockUse) runtime.DGAdmission {
	lock()
	defer unlock()

	t, needed := tokenOfLock(word, use), mayWrite
	if use&runtime.DGForReading != 0 {
		needed = mayRead
	}

	t.noteAttempt()
	isOthersTurn := t.recall != 0 && (t.recallWrite || needed == mayWrite) && runtime.DGNow() >= t.arrivedAt+lockTurn
	if (t.held < needed || isOthersTurn) && !t.awaitLock(needed, use&runtime.DGTrying != 0) {
		return runtime.DGAdmitsNone
	}

	admission := runtime.DGAdmitsAll
	if t.own {
		admission = runtime.DGIsOwnLock
	} else if t.held == mayRead {
		admission = runtime.DGAdmitsReaders
	}
	if t.recall == 0 {
		runtime.DGCacheLock(word, admission)
	}
	return admission
}

// awaitLock releases the lock of the upper half, and reports whether the token has come.
func (t *token) awaitLock(needed right, trying bool) bool {
	a := &attempt{token: t, waiter: &tokenWaiter{right: needed}}
	t.waiters = append(t.waiters, a.waiter)
	if needed == mayWrite {
		t.needs = protocol.Always
	} else {
		t.wantsRead = true
	}
	t.want()
	t.review()

	if trying {
		a.until = runtime.DGNow() + tryLockPatience
		attempts = append(attempts, a)
	}
	if park(&a.waiter.semaphore); !a.failed {
		t.woken--
	}
	return !a.failed
}

// endAttempts is a part of service. The hub still grants what a failed attempt has asked for.
func endAttempts(now int64) {
	attempts = filter(attempts, func(a *attempt) bool {
		switch t := a.token; {
		case !contains(t.waiters, a.waiter):
		case now < a.until:
			wakeAt(a.until)
			return true
		default:
			t.waiters, a.failed = without(t.waiters, a.waiter), true
			runtime.DGUnpark(&a.waiter.semaphore)
		}
		return false
	})
}

func (copyHalf) IsOwnLock(word unsafe.Pointer, use runtime.DGLockUse) bool {
	lock()
	defer unlock()
	return tokenOfLock(word, use).own
}

// LockIsFree follows an Unlock or RUnlock of a lock whose token is not cached.
func (copyHalf) LockIsFree(word unsafe.Pointer, use runtime.DGLockUse) {
	lock()
	if t := tokenOfLock(word, use); t.recall != 0 {
		timedToken = t
		t.review()
		serviceNow()
	}
	unlock()
}

// admittedHolders counts the goroutines for which the token of a lock must stay.
func (t *token) admittedHolders() (writers, readers int) {
	writers, readers = runtime.DGLockHolders(t.word, t.lock == rwMutexLock)
	for _, w := range t.waiters {
		if w.right == mayWrite {
			writers--
		} else {
			readers--
		}
	}
	return writers, readers
}

// releaseLockIfDue is releaseIfDue for a lock.
func (t *token) releaseLockIfDue(m moment) (lingers bool) {
	if t.recall == 0 || t.object.isFreed() {
		return false
	}

	runtime.DGUncacheToken(t.word)
	if writers, readers := t.admittedHolders(); writers > 0 || readers > 0 && t.recallWrite {
		return false
	}

	end, stays := processPace.Stays(&t.pace, m.now, m.allIdle)
	if runtime.DGHasSleepers(t.word) {
		end = t.arrivedAt + lockTurn
		stays = m.now < end && !m.allIdle
	}
	if stays && len(t.waiters) == 0 {
		wakeAt(end)
		runtime.DGWakeLinkWhen(runtime.DGAllIdle)
		return true
	}

	t.release(!t.recallWrite)
	return false
}

// lockedObjects returns the objects with a lock that is held here. Their copies must outlive a survey, even if
// the goroutine has kept no pointer and is going to look the object up again.
func lockedObjects() map[*object]bool {
	locked := map[*object]bool{}
	for _, each := range table.wordTokens {
		if t := each.get(); t.lock != noLock {
			if writers, readers := t.admittedHolders(); writers+readers > 0 {
				locked[t.object] = true
			}
		}
	}
	return locked
}
