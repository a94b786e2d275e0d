package member

// This file handles keys of maps whose strings lie in mapped memory, and outlive it.
//
// A program may keep such a map if it no longer looks at the keys. A process that receives a map has to
// hash every key, though. So the keys that are yet to be committed move to the heap before their memory
// goes. A private map cannot be found at that time; if it has lost a key, it becomes immovable.

import (
	"internal/distgear/lite"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

const lostKeysAnchor = "a map whose keys are in unmapped memory"

// eachMappedString visits the strings of a key whose bytes lie neither in the heap nor in the image.
func eachMappedString(l *layout, key unsafe.Pointer, visit func(*stringHeader)) {
	if l.plain {
		return
	}
	l.eachLeaf(0, 0, l.size, func(leaf *layout, offset, _ uintptr) {
		if leaf.kind != kindString {
			return
		}
		s := (*stringHeader)(unsafe.Add(key, offset))
		if s.length > 0 && !runtime.DGInImage(s.data) && runtime.DGFind(s.data).Start == nil {
			visit(s)
		}
	})
}

// eachMappedKey is eachMappedString for all keys of a map. It skips a paged one, whose entries may be on disk.
func eachMappedKey(t *runtime.DGMapType, m *maps.Map, visit func(*stringHeader)) {
	if t == nil || !t.Key.Pointers() || m.DGIsPaged() {
		return
	}
	keys := layoutOf(t.Key)
	lite.EachEntry(t, m, func(key, _ unsafe.Pointer) { eachMappedString(keys, key, visit) })
}

// SaveKeys precedes the unmapping of a range. The caller holds the lock until the memory is gone, so that no
// commit is reading a string there.
func SaveKeys(start, size uintptr) {
	changes.anyUnmapped = true

	// The copy has the same hash and length, so it can take the place of the key.
	save := func(s *stringHeader) {
		if uintptr(s.data)-start < size && runtime.DGIsReadable(s.data, s.length) {
			s.data = unsafe.Pointer(unsafe.StringData(string(lite.BytesAt(s.data, s.length))))
		}
	}

	for _, m := range mapLogs.changed {
		eachMappedKey(m.typ, m.deleted, save)
		eachMappedKey(m.typ, m.assigned, save)
	}
}

// hasLostKeys reports whether a private map has a key that cannot be read.
func hasLostKeys(m unsafe.Pointer) (lost bool) {
	if changes.anyUnmapped {
		eachMappedKey(settledMapType(m), (*maps.Map)(m), func(s *stringHeader) {
			lost = lost || !runtime.DGIsReadable(s.data, s.length)
		})
	}
	return lost
}
