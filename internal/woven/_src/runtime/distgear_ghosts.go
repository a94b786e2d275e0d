package runtime

// This file notices three kinds of work that no entry of inherit: covers, and that `distgear check` can miss.
//
//   - A goroutine adds an entry to a shared map, and removes it in a later step of the same piece of work. If the copy dies
//     in between, the entry stays for ever.
//   - A goroutine changes the state because a client has hung up, which it may have learnt through any number of others. If
//     the copy dies, no client hangs up.
//   - An HTTP handler starts a goroutine that waits, and changes the state after the response. If the copy dies first, that
//     change never happens.
//
// A goroutine's next piece of work begins when it reads from a client or receives a value. One of the start-up may also
// get its work from a connection that it has dialled, or from the clock, so for that any wait counts.

import (
	"internal/runtime/atomic"
	"internal/runtime/maps"
	"unsafe"
)

// dgNewEntries is a part of g. It has the first entries that the goroutine has added in its present piece of work.
type dgNewEntries struct {
	followsHangUp bool // the present piece of work has come from the end of a client's connection

	// afterChangeAtHangUp is the number of the step that follows the latest one with a write for a hang-up, or 0.
	afterChangeAtHangUp uint32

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

// dgNoteWriteForHangUp accompanies a step's writes. The step may end only after the duty that has made them.
func (gp *g) dgNoteWriteForHangUp() {
	if n := &gp.dg.newEntries; gp.dgPassesHangUp() && !gp.dg.hold.keepsWhole() {
		n.afterChangeAtHangUp = n.step + 1
	}
}

// DGStepWasForHangUp reports whether a client's hang-up has led to the step that has just ended, and no heir would repeat it.
func DGStepWasForHangUp() bool {
	n := &getg().dg.newEntries
	return n.afterChangeAtHangUp != 0 && n.afterChangeAtHangUp == n.step
}

// dgHangUps has the channels whose latest send or close has passed a hang-up on, by a hash of their addresses. A collision
// only moves the report to a later hang-up.
var dgHangUps [256]atomic.Uintptr

func (c *hchan) dgPlaceInHangUps() (place *atomic.Uintptr, address uintptr) {
	address = uintptr(unsafe.Pointer(c))
	return &dgHangUps[uint32(address>>4)*0x9e3779b1>>24], address
}

// DGNoteHangUp follows a read that has found the end of a client's connection.
func DGNoteHangUp() { getg().dg.newEntries.followsHangUp = true }

// dgPassesHangUp reports whether the goroutine acts on a hang-up, and no heir would do that in its place.
func (gp *g) dgPassesHangUp() bool {
	return gp.dg.newEntries.followsHangUp && gp.dg.hold.Newest == nil && gp.dg.hold.Paying == nil
}

// dgPassHangUp precedes a send or a close.
func (gp *g) dgPassHangUp(c *hchan) {
	if place, address := c.dgPlaceInHangUps(); gp.dgPassesHangUp() {
		place.Store(address)
	} else if place.Load() == address {
		place.Store(0)
	}
}

// dgLearnOfHangUp follows a receive. Only a value begins other work.
func (gp *g) dgLearnOfHangUp(c *hchan, hasValue bool) {
	place, address := c.dgPlaceInHangUps()
	n := &gp.dg.newEntries
	n.followsHangUp = !c.dgOfTimer && place.Load() == address || n.followsHangUp && !hasValue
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
	started.dg.newEntries.followsHangUp = !parent.dg.inside && parent.dgPassesHangUp()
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
		gp.dg.newEntries.count, gp.dg.newEntries.followsHangUp, gp.dg.errand = 0, false, dgErrand{}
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
