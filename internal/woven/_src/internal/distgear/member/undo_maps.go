package member

// This file takes back what an open step has changed in shared maps. A map has no twin, so the step saves each entry
// before its first change. Only the goroutines that must survive pay for that: see recoverable.go.

import (
	"internal/distgear/lite"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A formerMap has what a map's log has replaced. The step's goroutine leads to it, so no survey drops an object that only
// a saved entry points to.
type formerMap struct {
	family  *family // whose goroutines alone have written the log
	version mapVersion
	entries *maps.Map // those from before the log that it has overwritten, deleted or cleared; nil until the first
}

// beginFormer precedes a new log and its version.
func (m *sharedMap) beginFormer() {
	if runtime.DGCheckpoints && currentFamily().mustSurvive() {
		m.former = &formerMap{family: currentFamily(), version: m.version}
	}
}

// BeforeAssigning saves the entry that an assignment is about to change. By the time of Assigning, a new key looks like
// one with a zero element.
func (upperHalf) BeforeAssigning(t *runtime.DGMapType, native *maps.Map, key unsafe.Pointer) {
	if currentFamily().mustSurvive() {
		t.Hasher(key, 0) // an unhashable key must panic as in Go, and not in a comparison
		changingMap(t, native).saveEntry(key)
	}
}

// saveEntry precedes the change of a key, in the map and in its log.
func (m *sharedMap) saveEntry(key unsafe.Pointer) {
	t, former := m.typ, m.former
	if former == nil {
		return
	}
	if !t.Key.Equal(key, key) {
		m.former = nil // no deletion finds a NaN
		return
	}

	stored, element := (*maps.Map)(m.address).DGStoredEntry(t, key)
	if stored == nil || m.assigned.DGStoredKey(t, key) != nil {
		return // there is no entry, or the step itself has assigned it
	}
	if former.entries == nil {
		former.entries = maps.NewEmptyMap()
	}
	runtime.DGCopy(t.Elem, runtime.DGMapAssign(t, former.entries, stored), element, 1)
}

// saveAllEntries precedes the clearing of the map and of its log.
func (m *sharedMap) saveAllEntries() {
	if m.former != nil {
		lite.EachEntry(m.typ, (*maps.Map)(m.address), func(key, _ unsafe.Pointer) { m.saveEntry(key) })
	}
}

// canUndo reports whether the step has saved all that it has changed in maps.
func (changed *mapsOfStep) canUndo() bool {
	for _, m := range changed.maps {
		if m.step != changed || m.former == nil || (*maps.Map)(m.address).DGIsPaged() {
			return false
		}
	}
	return true
}

// undo gives the step's maps the entries and versions that the other processes know. It follows canUndo.
func (changed *mapsOfStep) undo() {
	for _, m := range changed.maps {
		if m.step == changed { // the list may have a map twice
			m.restoreFormer()
		}
	}
	changed.maps = nil
}

func (m *sharedMap) restoreFormer() {
	t, native := m.typ, (*maps.Map)(m.address)
	lite.EachEntry(t, m.assigned, func(key, _ unsafe.Pointer) { native.Delete(t, key) })
	if saved := m.former.entries; saved != nil {
		lite.EachEntry(t, saved, func(key, element unsafe.Pointer) {
			runtime.DGCopy(t.Elem, runtime.DGMapAssign(t, native, key), element, 1)
		})
	}

	m.version, m.step = m.former.version, nil
	m.dropLog()
}
