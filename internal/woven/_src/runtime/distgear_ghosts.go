package runtime

// This file notices two kinds of work that no entry of inherit: covers, and that `distgear check` can miss.
//
//   - A goroutine adds an entry to a shared map, and removes it in a later step of the same piece of work. If the copy dies
//     in between, the entry stays for ever.
//   - An HTTP handler starts a goroutine that waits, and changes the state after the response. If the copy dies first, that
//     change never happens.
//
// A goroutine's next piece of work begins when it reads from a client or receives a value. One of the start-up may also
// get its work from a connection that it has dialled, or from the clock, so for that any wait counts.

import (
	"internal/runtime/maps"
	"unsafe"
)

// dgNewEntries is a part of g. It has the first entries that the goroutine has added in its present piece of work.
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

// dgErrand is a part of g. It is zero unless an HTTP handler has started the goroutine, and that has taken no other work.
type dgErrand struct {
	handler   guintptr
	goid      uint64 // of the handler, whose g may be used again
	request   uint32 // the handler's count of them
	hasWaited bool
}

// dgNoteErrand follows the go statement at pc, before the new goroutine can run.
func dgNoteErrand(parent, started *g, pc uintptr) {
	if DGIsCopy && parent.dg.work.hasRequest && !parent.dg.inside && !dgIsOfExchange(pc) {
		started.dg.errand = dgErrand{goid: parent.goid, request: parent.dg.work.requests}
		started.dg.errand.handler.set(parent)
	}
}

// DGOutlivesRequest reports whether the calling goroutine has waited, the handler that has started it has returned, and no
// heir would take its place.
func DGOutlivesRequest() bool {
	gp := getg()
	e, hold := &gp.dg.errand, &gp.dg.hold
	if !e.hasWaited || hold.Job != nil || hold.Newest != nil || hold.Paying != nil {
		return false
	}

	// The handler may be changing these. A stale value only moves the report to another request.
	handler := e.handler.ptr()
	return handler.goid != e.goid || !handler.dg.work.hasRequest || handler.dg.work.requests != e.request
}

// dgNoteNewWork precedes a wait for a client, or follows the receipt of a value.
func (gp *g) dgNoteNewWork() {
	if !gp.dg.inside {
		gp.dg.newEntries.count, gp.dg.errand = 0, dgErrand{}
	}
}

// dgNoteOtherWait precedes any wait.
func (gp *g) dgNoteOtherWait() {
	if gp.dg.inside {
		return
	}
	gp.dg.errand.hasWaited = gp.dg.errand.handler != 0
	if gp.dg.origin != 0 || gp.dg.startUp.isMain || gp.dg.startUp.isUnderWay {
		gp.dg.newEntries.count = 0
	}
}
