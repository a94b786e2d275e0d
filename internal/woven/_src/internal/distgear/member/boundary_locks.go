package member

// This file lets package copies name the locks in the notes of runtime/distgear_lock_notes.go. It changes no token.

import (
	"internal/distgear/image"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"runtime"
)

// KeyOfHeldLock returns the key of the lock that a goroutine holds, and whether another copy wants that. The key is zero
// if the note is stale.
func KeyOfHeldLock(holder *runtime.DGLockUser) (key protocol.Key, isWanted bool) {
	t := table.wordTokens[holder.Lock].get()
	if t == nil || t.lock == typeinfo.NoLock || t.own || !holder.Holds(t.word, t.lock == typeinfo.RWMutex) {
		return key, false
	}
	return t.key(), t.recall != 0
}

// KeyOfAwaitedLock returns the key of a lock for which a goroutine waits, or zero unless all copies share the lock. Such a
// lock has no token yet if it has been held since before it was shared.
func KeyOfAwaitedLock(address uintptr) protocol.Key {
	if !runtime.DGIsSharedAddress(address) {
		return protocol.Key{}
	}

	word := image.Pointer(uint64(address)) // the table keeps it alive
	o := objectAt(word)
	if o == nil || o.layout == nil || o.kindOfWord(word).own {
		return protocol.Key{}
	}
	return (&token{object: o, word: word}).key()
}
