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
	"internal/abi"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

const (
	// lockTurn is how long after its arrival a wanted token stays for the goroutines that have queued for it.
	lockTurn = 2 * millisecond

	// tryLockPatience is how long TryLock waits for a token. Only time tells that another copy holds the lock.
	tryLockPatience = 50 * millisecond
)

// An attempt is a TryLock that waits.
type attempt struct {
	token  *token
	waiter *tokenWaiter
	until  int64
	failed bool
}

// A lockBook is what a copy keeps for its locks beside their tokens.
type lockBook struct {
	attempts []*attempt              // each until service finds it granted or overdue
	waiting  int                     // the goroutines in awaitLock
	kinds    map[wordInType]wordKind // a cache for kindOfWord
}

var locks = lockBook{kinds: map[wordInType]wordKind{}}

func tokenOfLock(word unsafe.Pointer, use runtime.DGLockUse) *token {
	t := tokenOfWord(word)
	t.lock = typeinfo.Mutex
	if use&runtime.DGOfRWMutex != 0 {
		t.lock = typeinfo.RWMutex
	}
	return t
}

// AdmitToLock returns when no other copy can hold the lock in a way that conflicts with the caller's.
func (upperHalf) AdmitToLock(word unsafe.Pointer, use runtime.DGLockUse) runtime.DGAdmission {
	lock()
	defer unlock()

	t, needed := tokenOfLock(word, use), mayWrite
	if use&runtime.DGForReading != 0 {
		needed = mayRead
	}

	t.noteAttempt()
	trail := t.noteNeed(needed, runtime.DGWrite)
	if needed == mayRead {
		trail.noteRead(t)
	}

	isOthersTurn := t.recall != 0 && (t.recallWrite || needed == mayWrite) && runtime.DGNow() >= t.arrivedAt+lockTurn && MayCommit()
	if t.held < needed || isOthersTurn {
		hasCome := t.awaitLock(needed, use&runtime.DGTrying != 0)
		if !hasCome {
			return runtime.DGAdmitsNone
		}
	}

	trail.noteArrival(t)

	admission := runtime.DGAdmitsAll
	if t.own {
		admission = runtime.DGIsOwnLock
	} else if t.held == mayRead {
		admission = runtime.DGAdmitsReaders
	}

	// The fast path would hide the first request behind a sweep, and the write that a guess has expected.
	switch {
	case t.recall != 0 || trail.isSweep():
	case t.isGuessed(mayWrite):
		runtime.DGCacheLock(word, runtime.DGAdmitsReaders)
	default:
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
		locks.attempts = append(locks.attempts, a)
	}
	locks.waiting++
	park(&a.waiter.semaphore)
	locks.waiting--
	if !a.failed {
		t.woken--
	}
	return !a.failed
}

// admitDeferred wakes the goroutines that wait only because it is another copy's turn. Their tokens cannot leave while a
// commit is held back, and the goroutine that holds it back may need their locks.
func (b *tokenBacklog) admitDeferred() {
	for _, t := range b.recalled {
		if t.lock == typeinfo.NoLock || t.held == noRight {
			continue
		}
		if t.wantsRead = false; t.held == mayWrite {
			t.needs = 0
		}
		t.wakeWaiters()
	}
}

// endAttempts is a part of service. The hub still grants what a failed attempt has asked for.
func (b *lockBook) endAttempts(now int64) {
	b.attempts = lite.Filter(b.attempts, func(a *attempt) bool {
		switch t := a.token; {
		case !lite.Contains(t.waiters, a.waiter):
		case now < a.until:
			wakeAt(a.until)
			return true
		default:
			t.waiters, a.failed = lite.Without(t.waiters, a.waiter), true
			runtime.DGUnpark(&a.waiter.semaphore)
		}
		return false
	})
}

func (upperHalf) IsOwnLock(word unsafe.Pointer, use runtime.DGLockUse) bool {
	lock()
	defer unlock()
	return tokenOfLock(word, use).own
}

// LockIsFree follows an Unlock or RUnlock of a lock whose token is not cached.
func (upperHalf) LockIsFree(word unsafe.Pointer, use runtime.DGLockUse) {
	lock()
	if t := tokenOfLock(word, use); t.recall != 0 {
		tokens.timed = t
		t.review()
		serviceNow()
	}
	unlock()
}

// admittedHolders counts the goroutines for which the token of a lock must stay.
func (t *token) admittedHolders() (writers, readers int) {
	writers, readers = runtime.DGLockHolders(t.word, t.lock == typeinfo.RWMutex)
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
	writers, readers := t.admittedHolders()
	if writers > 0 || readers > 0 && t.recallWrite {
		return false
	}

	end, stays := tokens.pace.Stays(&t.pace, m.now, m.allIdle)
	if runtime.DGHasSleepers(t.word) || t.hasRenewedTurn() {
		end = t.arrivedAt + lockTurn
		stays = m.now < end && !m.allIdle
	}
	if stays && len(t.waiters) == 0 {
		wakeAt(end)
		runtime.DGWakeLinkWhen(runtime.DGAllIdle)
		return true
	}

	t.release(!t.recallWrite && (readers > 0 || !t.isGuessedWhole))
	return false
}

// lockedObjects returns the objects with a lock that is held here. Their copies must outlive a survey, even if
// the goroutine has kept no pointer and is going to look the object up again.
func lockedObjects() map[*object]bool {
	locked := map[*object]bool{}
	for _, each := range table.wordTokens {
		if t := each.get(); t.lock != typeinfo.NoLock {
			if writers, readers := t.admittedHolders(); writers+readers > 0 {
				locked[t.object] = true
			}
		}
	}
	return locked
}

// A wordKind says what a word is that goroutines synchronise by.
type wordKind struct {
	own  bool
	lock typeinfo.LockKind
}

type wordInType struct {
	typ    *abi.Type
	offset uintptr
}

// kindOfWord describes a word of shared memory in a copy.
func (o *object) kindOfWord(word unsafe.Pointer) wordKind {
	if o.layout.plain {
		return wordKind{}
	}

	key := wordInType{o.layout.typ, uintptr(o.offsetOf(word)) % o.layout.size}
	kind, known := locks.kinds[key]
	if !known {
		kind = kindOfWordIn(key.typ, key.offset)
		locks.kinds[key] = kind
	}
	return kind
}

func kindOfWordIn(t *abi.Type, offset uintptr) wordKind {
	switch {
	case t.Kind() == abi.Array:
		return kindOfWordIn(t.Elem(), offset%t.Elem().Size())
	case t.Kind() != abi.Struct || typeinfo.LockKindOf(t) != typeinfo.NoLock || typeinfo.FieldAt(t, offset) < 0:
		return wordKind{lock: typeinfo.LockKindOf(t)}
	}

	i := typeinfo.FieldAt(t, offset)
	f := t.StructType().Fields[i]
	if form.IsOwnField(t, i) {
		return wordKind{own: true}
	}
	return kindOfWordIn(f.Typ, offset-f.Offset)
}
