package runtime

// This file brackets each change of a map. A shared map changes under the lock of the upper half,
// which logs the change. A private one is marked while it changes, because the upper half may come
// to share it at any time, and must not read it then.

import (
	"internal/abi"
	"internal/runtime/atomic"
	"internal/runtime/maps"
	"unsafe"
)

// DGMapType is the type of a map.
type DGMapType = abi.MapType

// DGMapsFrozen is set by the holder of the lock. After a DGFence no change of any map begins,
// until it is cleared and its sleepers are woken.
var DGMapsFrozen atomic.Bool

// dgBeginMapChange reports whether the map is shared or paged, and then has taken the upper half's lock.
// dgEndMapChange must follow in either case.
func dgBeginMapChange(t *DGMapType, m *maps.Map) (shared bool) {
	if m == nil {
		return false
	}

	timeToConsider := t.Elem.Kind() == abi.Pointer && dgIsTimeToConsider(m.Used())
	if (timeToConsider || m.DGIsPaged()) && dgBeginPagedChange(t, m) {
		return true
	}

	gp := getg()
	if address := uintptr(unsafe.Pointer(m)); gp.stack.lo <= address && address < gp.stack.hi {
		return false // nothing that is shared can lead to a stack
	}

	// While maps are frozen, this one may become shared.
	for (DGMapsFrozen.Load() || m.DG.Shared) && dgCanBlock() {
		if m.DG.Shared {
			DGUpper.Lock()
			gp.dg.sharedMap = true
			return true
		}
		dgSleep(unsafe.Pointer(&DGMapsFrozen), dgSleeper{}, waitReasonSyncMutexLock, func() bool { return DGMapsFrozen.Load() })
	}

	// No call lies between the last check and this mark, so a DGFence sees both or neither.
	m.DG.Changing = 1

	// Steps share maps far too often for a DGFence. So the mark is made atomically, and the check repeated.
	if DGSteps {
		if atomic.Store8(&m.DG.Changing, 1); (DGMapsFrozen.Load() || m.DG.Shared) && dgCanBlock() {
			m.DG.Changing = 0
			return dgBeginMapChange(t, m)
		}
	}
	gp.dg.privateMap = m
	if !m.DG.Tagged {
		DGTagMap(t, m)
	}
	return false
}

// dgEndMapChange undoes what dgBeginMapChange has done: it takes the mark away, or releases the lock.
func dgEndMapChange() {
	gp := getg()
	if m := gp.dg.privateMap; m != nil {
		if GOARCH != "amd64" {
			publicationBarrier() // the upper half must see the change before the mark goes
		}
		m.DG.Changing = 0
		gp.dg.privateMap = nil
	} else if gp.dg.sharedMap {
		gp.dg.sharedMap = false
		DGUpper.EndMapChange()
	}
}

// DGTagMap records the type of a map, which is not known where a small map is made.
func DGTagMap(t *DGMapType, m *maps.Map) {
	m.DG.Tagged = true
	*dgTagAt(uintptr(unsafe.Pointer(m))) = dgTagMap | dgTagFor(&t.Type)
}

// mapclone is maps.Clone. The clone of a paged map is paged, and that of a shared one is private.
func mapclone(m any) any {
	if e := efaceOf(&m); (*maps.Map)(e.data).DGIsPaged() {
		e.data = unsafe.Pointer(DGPager.Clone((*maps.Map)(e.data)))
		return m
	}
	clone := mapcloneNative(m)
	e := efaceOf(&clone)
	(*maps.Map)(e.data).DG = maps.DGFlags{}
	DGTagMap((*DGMapType)(unsafe.Pointer(e._type)), (*maps.Map)(e.data))
	return clone
}

func reflect_mapassign(t *DGMapType, m *maps.Map, key, elem unsafe.Pointer) {
	typedmemmove(t.Elem, dg_mapassign(t, m, key), elem)
	dgEndMapChange()
}

func reflect_mapassign_faststr(t *DGMapType, m *maps.Map, key string, elem unsafe.Pointer) {
	typedmemmove(t.Elem, dg_mapassign_faststr(t, m, key), elem)
	dgEndMapChange()
}

// DGMapAssign returns the place of a key's element, and tells the upper half nothing.
func DGMapAssign(t *DGMapType, m *maps.Map, key unsafe.Pointer) unsafe.Pointer {
	return mapassign(t, m, key)
}

// dgAssignShared is mapassign for a shared or paged map. The upper half's lock is held.
func dgAssignShared(t *DGMapType, m *maps.Map, key unsafe.Pointer) unsafe.Pointer {
	length := m.Used()
	element := dgAssignEntry(t, m, key)
	if DGIsCopy && m.Used() > length {
		dgNoteNewEntry(t, m, noescape(key))
	}
	return element
}

func dgAssignEntry(t *DGMapType, m *maps.Map, key unsafe.Pointer) unsafe.Pointer {
	if DGBeforeAssign != nil {
		DGBeforeAssign(dgUnescaped(m))
	}
	if m.DGIsPaged() {
		return DGPager.Assign(dgUnescaped(m), noescape(key))
	}
	if DGCheckpoints {
		DGUpper.BeforeAssigning(t, m, noescape(key))
	}
	element := mapassign(t, m, noescape(key))
	DGUpper.Assigning(t, m, noescape(key), element)
	return element
}

// Compiled code calls the following in place of the functions without the prefix, and calls
// dgEndMapChange when it has stored an element.

func dg_mapassign(t *DGMapType, m *maps.Map, key unsafe.Pointer) unsafe.Pointer {
	if dgBeginMapChange(t, m) {
		return dgAssignShared(t, m, key)
	}
	return mapassign(t, m, key)
}

func dg_mapassign_fast32(t *DGMapType, m *maps.Map, key uint32) unsafe.Pointer {
	if dgBeginMapChange(t, m) {
		return dgAssignShared(t, m, unsafe.Pointer(&key))
	}
	return mapassign_fast32(t, m, key)
}

// dg_mapassign_fast32ptr is for 32-bit processors, but libraries link to it on all.
func dg_mapassign_fast32ptr(t *DGMapType, m *maps.Map, key unsafe.Pointer) unsafe.Pointer {
	if dgBeginMapChange(t, m) {
		return dgAssignShared(t, m, unsafe.Pointer(&key))
	}
	return mapassign_fast32ptr(t, m, key)
}

func dg_mapassign_fast64(t *DGMapType, m *maps.Map, key uint64) unsafe.Pointer {
	if dgBeginMapChange(t, m) {
		return dgAssignShared(t, m, unsafe.Pointer(&key))
	}
	return mapassign_fast64(t, m, key)
}

func dg_mapassign_fast64ptr(t *DGMapType, m *maps.Map, key unsafe.Pointer) unsafe.Pointer {
	if dgBeginMapChange(t, m) {
		return dgAssignShared(t, m, unsafe.Pointer(&key))
	}
	return mapassign_fast64ptr(t, m, key)
}

func dg_mapassign_faststr(t *DGMapType, m *maps.Map, key string) unsafe.Pointer {
	if dgBeginMapChange(t, m) {
		return dgAssignShared(t, m, unsafe.Pointer(&key))
	}
	return mapassign_faststr(t, m, key)
}

// dg_mapdelete lets the upper half log the key of a shared map first, while the map still has it.
func dg_mapdelete(t *DGMapType, m *maps.Map, key unsafe.Pointer) {
	shared := dgBeginMapChange(t, m)
	if shared && DGIsCopy {
		dgNoteRemoval(t, m, noescape(key))
	}

	switch {
	case m.DGIsPaged():
		DGPager.Delete(dgUnescaped(m), noescape(key))
	case shared:
		DGUpper.Deleting(t, m, noescape(key))
		fallthrough
	default:
		mapdelete(t, m, noescape(key))
	}
	dgEndMapChange()
}

func dg_mapdelete_fast32(t *DGMapType, m *maps.Map, key uint32) {
	dg_mapdelete(t, m, unsafe.Pointer(&key))
}

func dg_mapdelete_fast64(t *DGMapType, m *maps.Map, key uint64) {
	dg_mapdelete(t, m, unsafe.Pointer(&key))
}

func dg_mapdelete_faststr(t *DGMapType, m *maps.Map, key string) {
	dg_mapdelete(t, m, unsafe.Pointer(&key))
}

// dg_mapclear is like dg_mapdelete, for all keys.
func dg_mapclear(t *DGMapType, m *maps.Map) {
	switch shared := dgBeginMapChange(t, m); {
	case m.DGIsPaged():
		DGPager.Clear(dgUnescaped(m))
	case shared:
		DGUpper.Clearing(t, m)
		fallthrough
	default:
		mapclear(t, m)
	}
	dgEndMapChange()
}

// DGThawMaps lets private maps change again. That happens whenever the upper half releases its lock.
func DGThawMaps() {
	if DGMapsFrozen.Load() {
		DGMapsFrozen.Store(false)
		DGWakeAll(unsafe.Pointer(&DGMapsFrozen))
	}
}
