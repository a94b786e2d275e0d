package runtime

// This file notices a goroutine of a copy that adds an entry to a shared map, computes, and removes the entry in a later
// step. If the copy dies in between, the entry stays for ever.
//
// `distgear check` finds such a pair only around a wait, since it cannot know whether code between the two ends a step. So
// this file covers the pairs without a wait. Across a wait, the removal is more often the work of another request.

import (
	"internal/runtime/maps"
	"unsafe"
)

// dgNewEntries is a part of g. It has the first entries that the goroutine has added since it last waited.
type dgNewEntries struct {
	count   uint8
	step    uint32 // counts the goroutine's steps
	entries [4]dgNewEntry
}

type dgNewEntry struct {
	table      uintptr // the address of the map
	hash, step uint32
}

// dgNoteNewEntry follows the addition of a key to a shared map.
func dgNoteNewEntry(t *DGMapType, m *maps.Map, key unsafe.Pointer) {
	if n := &getg().dg.newEntries; int(n.count) < len(n.entries) {
		n.entries[n.count] = dgNewEntry{uintptr(unsafe.Pointer(m)), uint32(t.Hasher(key, 0)), n.step}
		n.count++
	}
}

// dgNoteRemoval precedes the removal of a key from a shared map. The upper half's lock is held.
func dgNoteRemoval(t *DGMapType, m *maps.Map, key unsafe.Pointer) {
	gp := getg()
	n, hold := &gp.dg.newEntries, &gp.dg.hold
	if hold.Newest != nil || hold.keepsWhole() {
		return // an heir would remove the entry, or one commit has both changes
	}

	for _, e := range n.entries[:n.count] {
		if e.table == uintptr(unsafe.Pointer(m)) && e.step != n.step && e.hash == uint32(t.Hasher(key, 0)) {
			DGCopies.WarnOfGhost()
			return
		}
	}
}

// dgForgetEntries precedes a wait.
func (gp *g) dgForgetEntries() {
	if !gp.dg.inside {
		gp.dg.newEntries.count = 0
	}
}
