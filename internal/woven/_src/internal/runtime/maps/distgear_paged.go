package maps

// This file passes the lookups and ranges of paged maps to internal/distgear/paging. Of a paged
// Map only the length counts, which compiled code reads, and dirPtr, which leads to a DGPaged.

import (
	"internal/abi"
	"unsafe"
)

// The values of DGFlags.use.
const (
	dgNeverRanged = iota
	dgRanged
	dgPaged
)

// dgPagedRange is the dirIdx of an Iter that has begun on a paged map. Its tab is the cursor.
const dgPagedRange = -2

// DGPaged is the beginning of the upper half's state of a paged map.
type DGPaged struct {
	// former has the keys from before the map was paged, if a range may still be going over them.
	former *Map
}

// Package member sets these. They return nil for an absent key, and at the end.
var (
	DGLookUp  func(m *Map, key unsafe.Pointer) (element unsafe.Pointer)
	DGAdvance func(m *Map, cursor *unsafe.Pointer) (key, element unsafe.Pointer)
)

// DGIsPaged reports whether the map is paged.
func (m *Map) DGIsPaged() bool { return m != nil && m.DG.use == dgPaged }

// DGState returns what was given to DGPage.
func (m *Map) DGState() unsafe.Pointer { return m.dirPtr }

// DGSetLen sets the length of a paged map.
func (m *Map) DGSetLen(n uint64) { m.used = n }

// DGPage makes the map a paged one. It may keep its table in spare.
func (m *Map) DGPage(state *DGPaged, spare *Map) {
	if m.DG.use == dgRanged {
		*spare = *m
		state.former = spare
	}
	m.dirPtr, m.dirLen, m.DG.use = unsafe.Pointer(state), 0, dgPaged
}

func (m *Map) dgUnescaped() *Map { return (*Map)(abi.NoEscape(unsafe.Pointer(m))) }

func (m *Map) dgAccess(key unsafe.Pointer) (unsafe.Pointer, bool) {
	if element := DGLookUp(m.dgUnescaped(), abi.NoEscape(key)); element != nil {
		return element, true
	}
	return unsafe.Pointer(&zeroVal[0]), false
}

func (it *Iter) Init(t *abi.MapType, m *Map) {
	if m != nil && m.DG.use != dgRanged {
		if m.DG.use == dgPaged {
			it.typ, it.m, it.dirIdx = t, m, dgPagedRange
			return
		}
		m.DG.use = dgRanged
	}
	it.InitNative(t, m)
}

// DGInit begins a range of the upper half. The order is that of the slots, so that a small map
// which is encoded and decoded keeps its encoding.
func (it *Iter) DGInit(t *abi.MapType, m *Map) {
	it.InitNative(t, m)
	it.entryOffset, it.dirOffset = 0, 0
}

func (it *Iter) dgNext() {
	m := it.m.dgUnescaped()
	if it.dirIdx == dgPagedRange {
		it.key, it.elem = DGAdvance(m, (*unsafe.Pointer)(abi.NoEscape(unsafe.Pointer(&it.tab))))
		return
	}

	it.m = (*DGPaged)(m.dirPtr).former
	for it.Next(); it.key != nil; it.Next() {
		if it.elem = DGLookUp(m, abi.NoEscape(it.key)); it.elem != nil {
			break
		}
	}
	it.m = m
}
