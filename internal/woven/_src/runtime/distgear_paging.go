package runtime

// This file is the contract between the halves for paged maps. Lookups and ranges go there from
// internal/runtime/maps.

import (
	"internal/abi"
	"internal/runtime/maps"
	"unsafe"
)

// DGPager is set by the upper half: in a run for paged maps, and in a copy for lazy ones.
// Maps and keys may lie on the caller's stack.
var DGPager interface {
	// Clone copies a paged map.
	Clone(m *maps.Map) *maps.Map

	// Unlike Clone, these are called with the lock held. They may release it while they wait,
	// and EndMapChange releases it in the end.
	Assign(m *maps.Map, key unsafe.Pointer) (element unsafe.Pointer)
	Delete(m *maps.Map, key unsafe.Pointer)
	Clear(m *maps.Map)
}

// DGBeforeAssign is set in copies. It is called with the lock held, and may make a shared map a paged one.
var DGBeforeAssign func(m *maps.Map)

// DGIsOnOwnStack reports whether p points into the stack of the calling goroutine.
func DGIsOnOwnStack(p unsafe.Pointer) bool {
	stack := getg().stack
	return stack.lo <= uintptr(p) && uintptr(p) < stack.hi
}

// DGPaging is set before the program runs.
var DGPaging struct {
	Named   bool   // the settings name maps
	Ceiling uint64 // the size of the heap at which memory is short; 0: never
}

// DGConsiderEvery is the number of new entries after which a map is considered for paging again.
const DGConsiderEvery = 16

// dgIsTimeToConsider reports whether a change of a map of pointers asks if the map should be paged. To ask at every
// change would cost too much.
func dgIsTimeToConsider(length uint64) bool {
	if length%DGConsiderEvery == DGConsiderEvery-1 {
		return true
	}

	// Memory may become short after a map has stopped growing. Its header has no room for a count of changes.
	const changesApart = 64
	return length >= DGConsiderEvery && cheaprand()%changesApart == 0
}

// DGMemoryIsShort reports whether the heap is at its ceiling, and not mostly garbage.
func DGMemoryIsShort() bool {
	now, live := DGHeapSize()
	return DGPaging.Ceiling != 0 && now > DGPaging.Ceiling && live > DGPaging.Ceiling/2
}

// dgUnescaped hides a map from escape analysis, which would move every map to the heap.
func dgUnescaped(m *maps.Map) *maps.Map { return (*maps.Map)(noescape(unsafe.Pointer(m))) }

// dgBeginPagedChange reports whether a map with pointers as elements is paged, and then takes the lock.
func dgBeginPagedChange(t *DGMapType, m *maps.Map) bool {
	// Most programs have no reason to page, and never call the upper half here.
	if !m.DGIsPaged() && (DGPaging.Named || DGMemoryIsShort()) && dgCanBlock() {
		DGUpper.ConsiderPaging(t, dgUnescaped(m))
	}
	if !m.DGIsPaged() {
		return false
	}

	DGUpper.Lock()
	getg().dg.sharedMap = true
	return true
}

// dgMapHint keeps make from filling the memory with room for entries that will be paged.
func dgMapHint(t *DGMapType, hint int) int {
	const bytesPerEntry = 256 // an empty table then takes a fraction of the heap
	if DGPaging.Ceiling != 0 && t.Elem.Kind() == abi.Pointer {
		return min(hint, int(DGPaging.Ceiling/bytesPerEntry))
	}
	return hint
}

// DGEachPointerType visits the pointer types of the image.
func DGEachPointerType(visit func(*abi.Type)) {
	sections, offsets := reflect_typelinks()
	for _, offset := range offsets[0] {
		if t := (*abi.Type)(add(sections[0], uintptr(offset))); t.Kind() == abi.Pointer {
			visit(t)
		}
	}
}

// DGHash is the hash function of Go's maps.
func DGHash(text string, seed uintptr) uint64 {
	return uint64(memhash(noescape(unsafe.Pointer(unsafe.StringData(text))), seed, uintptr(len(text))))
}

// DGSeed returns a random seed for DGHash.
func DGSeed() uintptr { return uintptr(rand()) }
