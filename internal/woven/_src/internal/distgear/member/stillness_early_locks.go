package member

// This file lets a pause see the locks that were held when they became shared, as that of a session which is put into a map
// before it is filled. Such a lock gets its token only at its Unlock.

import (
	"internal/abi"
	"internal/distgear/lite"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

// An earlyLockBook has every lock that has been held ever since it became shared, and some that have been freed. It makes no
// tokens outside a pause, because a copy holds all locks of its roots while it first shares them.
type earlyLockBook struct {
	held    []earlyLock
	pruneAt int                     // a length of held
	places  map[*layout][]lockPlace // a cache for listLocks
}

var earlyLocks = earlyLockBook{places: map[*layout][]lockPlace{}}

type lockPlace struct {
	offset    uintptr
	isRWMutex bool
}

// An earlyLock names its object by the ID, and so does not keep it alive.
type earlyLock struct {
	object uint64
	lockPlace
}

func (p lockPlace) isHeldIn(o *object) bool {
	writers, readers := runtime.DGLockHolders(unsafe.Add(o.address, p.offset), p.isRWMutex)
	return writers+readers > 0
}

// noteSharing follows the arming of an object's cards. A goroutine that locks later finds the lock shared, and makes its token.
func (b *earlyLockBook) noteSharing(o *object) {
	size := o.bytesOnCards()
	if size == 0 || o.layout.plain {
		return
	}

	places, isKnown := b.places[o.layout]
	if !isKnown {
		places = listLocks(o.layout.typ)
		b.places[o.layout] = places
	}

	for start := uintptr(0); len(places) > 0 && start < size; start += o.layout.size {
		for _, p := range places {
			if p.offset += start; p.isHeldIn(o) {
				b.held = append(b.held, earlyLock{o.id, p})
			}
		}
	}
	if len(b.held) > b.pruneAt {
		b.prune()
	}
}

func (b *earlyLockBook) prune() {
	b.held = lite.Filter(b.held, func(l earlyLock) bool {
		o := table.find(l.object)
		return o != nil && l.isHeldIn(o)
	})
	b.pruneAt = 2 * len(b.held)
}

// makeTokens precedes a search among the tokens for a lock that is held.
func (b *earlyLockBook) makeTokens() {
	b.prune()
	for _, l := range b.held {
		tokenOfWord(unsafe.Add(table.find(l.object).address, l.offset))
	}
}

// listLocks returns the locks in a value of a type, but for those that each copy has for itself.
func listLocks(t *abi.Type) (places []lockPlace) {
	add := func(inner []lockPlace, start uintptr) {
		for _, p := range inner {
			places = append(places, lockPlace{start + p.offset, p.isRWMutex})
		}
	}

	switch kind := typeinfo.LockKindOf(t); {
	case kind != typeinfo.NoLock:
		return []lockPlace{{isRWMutex: kind == typeinfo.RWMutex}}
	case t.Kind() == abi.Struct:
		for i, f := range t.StructType().Fields {
			if !form.IsOwnField(t, i) {
				add(listLocks(f.Typ), f.Offset)
			}
		}
	case t.Kind() == abi.Array:
		inner := listLocks(t.Elem())
		for i := 0; len(inner) > 0 && i < t.Len(); i++ {
			add(inner, uintptr(i)*t.Elem().Size())
		}
	}
	return places
}
