package runtime

// This file lists the goroutines for which a copy's commits wait, so that what they do next is stored together with what
// they have done. member/holds.go has the reasons, and decides when one has taken too long.
//
// The list has a lock of its own, because a hold passes to the receiver of a private channel, whose lock is held then.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// dgCommitHold is a part of g. Another goroutine writes it only while this one waits, or under dgHolders.lock.
type dgCommitHold struct {
	DGDebts

	stretches int32 // the open ones, without those for a callee
	forCallee uint8 // see dgForCallee

	isListed     bool
	awaitsChange bool // the hold lasts until the goroutine has changed the state
	isUncovered  bool // it has made a change in a stretch since it last recorded a duty
	hasGap       bool // and its hold has ended since the latest such change
	passesOn     bool // the next goroutine that it starts holds commits until it blocks

	// actsFor is the duty that has handed the goroutine a value, until the goroutine has changed the state or blocks.
	actsFor unsafe.Pointer

	// queue is the address of the channel of start-up whose value has begun the hold, dgPassedOn, or 0.
	queue uintptr

	age, excused int64 // for how long it has held up a commit; see DGHolder.Excuse
	next, prev   guintptr
}

// The values of dgCommitHold.forCallee: a stretch lasts until the goroutine records a duty, or else until …
const (
	dgForCallee   = iota + 1 // … the function that has begun it returns
	dgForFirstRun            // … the goroutine first blocks. Its parent was in such a stretch
)

// dgPassedOn stands for the queue once the goroutine has started another, which may have got the value.
const dgPassedOn = 1

var dgHolders struct {
	lock  mutex
	first guintptr
	count atomic.Int32
}

// A DGHolder is a goroutine that may hold commits back. Its methods need the upper half's lock.
type DGHolder struct{ g *g }

// DGCurrentHolder returns the calling goroutine.
func DGCurrentHolder() DGHolder { return DGHolder{getg()} }

// DGAnyHolds reports whether commits have to wait. It may become true at any time, and false only under the upper
// half's lock.
func DGAnyHolds() bool { return dgHolders.count.Load() != 0 }

// keepsWhole reports whether each change by the goroutine begins a hold.
func (h *dgCommitHold) keepsWhole() bool { return h.isInStretch() || h.Paying != nil }

func (h *dgCommitHold) isInStretch() bool { return h.stretches > 0 || h.forCallee != 0 }

// KeepsWhole reports whether the goroutine is in a stretch, or carries out a duty.
func (h DGHolder) KeepsWhole() bool { return h.g.dg.hold.keepsWhole() }

// Paying returns the innermost duty that the goroutine is carrying out, or nil.
func (h DGHolder) Paying() unsafe.Pointer { return h.g.dg.hold.Paying }

// TakeSender returns, once, the duty that has handed the goroutine a value since it last blocked, or nil.
func (h DGHolder) TakeSender() (duty unsafe.Pointer) {
	duty, h.g.dg.hold.actsFor = h.g.dg.hold.actsFor, nil
	return duty
}

// Hold lets commits wait for the goroutine, which is the caller or waits. With awaitsChange they wait at least until it
// has changed the state, or blocks.
func (h DGHolder) Hold(awaitsChange bool) {
	gp, hold := h.g, &h.g.dg.hold
	lock(&dgHolders.lock)
	if !hold.isListed {
		hold.isListed, hold.next, hold.prev = true, dgHolders.first, 0
		hold.age, hold.excused = 0, 0
		if next := hold.next.ptr(); next != nil {
			next.dg.hold.prev.set(gp)
		}
		dgHolders.first.set(gp)
		dgHolders.count.Add(1)
	}
	hold.awaitsChange = awaitsChange
	gp.dg.step.turn.mustYield = true
	unlock(&dgHolders.lock)
}

// HoldForChange is Hold for a goroutine that keeps its changes whole, and has made one.
func (h DGHolder) HoldForChange() {
	h.Hold(false)
	hold := &h.g.dg.hold
	hold.isUncovered, hold.hasGap, hold.HasChanged = hold.isInStretch(), false, true
}

// NoteQueue follows the Hold for a value from a queue of start-up.
func (h DGHolder) NoteQueue(channel unsafe.Pointer) { h.g.dg.hold.queue = uintptr(channel) }

// HasLoneValue reports whether a commit would now have the removal of such a value, and nothing that has come of it.
func (h DGHolder) HasLoneValue() bool {
	return h.g.dg.hold.queue != 0 && h.g.dg.hold.awaitsChange && !h.g.dg.step.open
}

// Start returns an address in the goroutine's function.
func (h DGHolder) Start() uintptr { return DGUnwrap(h.g.startpc) + 1 }

// noteReturnTo precedes some receives. A goroutine that asks its queue for the next value is done with the last.
func (h *dgCommitHold) noteReturnTo(receives []scase) {
	for i := 0; i < len(receives) && h.queue != 0; i++ {
		if uintptr(unsafe.Pointer(receives[i].c)) == h.queue {
			h.queue = 0
		}
	}
}

// notePassingOn follows a go statement.
func (h *dgCommitHold) notePassingOn() {
	if h.queue != 0 {
		h.queue = dgPassedOn
	}
}

// Holds reports whether commits wait for the goroutine.
func (h DGHolder) Holds() bool { return h.g.dg.hold.isListed }

// Release ends the goroutine's hold, if it has one.
func (h DGHolder) Release() {
	hold := &h.g.dg.hold
	lock(&dgHolders.lock)
	if hold.isListed {
		if prev := hold.prev.ptr(); prev != nil {
			prev.dg.hold.next = hold.next
		} else {
			dgHolders.first = hold.next
		}
		if next := hold.next.ptr(); next != nil {
			next.dg.hold.prev = hold.prev
		}
		hold.isListed, hold.awaitsChange, hold.queue = false, false, 0
		dgHolders.count.Add(-1)
	}
	unlock(&dgHolders.lock)
}

// GiveUp is Release for a goroutine that has taken too long.
func (h DGHolder) GiveUp() {
	h.g.dg.hold.hasGap = h.g.dg.hold.isUncovered
	h.Release()
}

// DGEachHolder visits the goroutines that hold commits back. visit may release the one that it gets.
func DGEachHolder(visit func(DGHolder)) {
	// Without the upper half's lock, goroutines are only added in front.
	lock(&dgHolders.lock)
	gp := dgHolders.first.ptr()
	unlock(&dgHolders.lock)

	for gp != nil {
		next := gp.dg.hold.next.ptr()
		visit(DGHolder{gp})
		gp = next
	}
}

// DGHoldIsDone follows the end of a step or of a duty. It reports whether the calling goroutine has a hold for which no
// reason is left.
func DGHoldIsDone(hasChanged bool) bool {
	gp := getg()
	hold := &gp.dg.hold
	if hasChanged {
		hold.awaitsChange = false
	}
	return hold.isListed && !hold.awaitsChange && !hold.keepsWhole() && !gp.dg.step.open
}

// DGNoteBlocking precedes the release of the calling goroutine's hold because it blocks.
func DGNoteBlocking() {
	hold := &getg().dg.hold
	hold.hasGap, hold.actsFor = hold.isUncovered, nil
	if hold.forCallee == dgForFirstRun {
		hold.forCallee = 0
	}
}

// DGNoteRecord follows the recording of a duty. It reports whether the goroutine has blocked since its last change.
func DGNoteRecord() (hadGap bool) {
	hold := &getg().dg.hold
	hadGap = hold.hasGap
	hold.isUncovered, hold.hasGap, hold.forCallee = false, false, 0
	return hadGap
}

// DGPassHoldToChild precedes a go statement whose goroutine is to hold commits until it blocks.
func DGPassHoldToChild() { getg().dg.hold.passesOn = true }

// DGNoticeNextBlock has the upper half's BeforeBlocking called when the goroutine next blocks.
func DGNoticeNextBlock() { getg().dg.step.turn.mustYield = true }

// Age adds to the time for which the goroutine has held up a commit, and returns the sum with its excused part.
func (h DGHolder) Age(more int64) (age, excused int64) {
	h.g.dg.hold.age += more
	return h.g.dg.hold.age, h.g.dg.hold.excused
}

// Excuse notes that the goroutine has spent some of that time waiting for a lock or the hub.
func (h DGHolder) Excuse(time int64) { h.g.dg.hold.excused += time }

// RisksDuty reports whether the goroutine has yet to record the duty for a change, or carries out one that is not to be
// repeated.
func (h DGHolder) RisksDuty() bool { return h.g.dg.hold.isUncovered || h.g.dg.hold.PaysOnce }

// HasHalfDone reports whether a commit without the waiting goroutine's next changes could leave a ghost or lose work.
// Otherwise it has a hold only because its stretch goes on.
func (h DGHolder) HasHalfDone() bool {
	hold := &h.g.dg.hold
	return hold.isUncovered || hold.awaitsChange || hold.Paying != nil || h.g.dg.step.open
}

// Wait is that of DGTurn.
func (h DGHolder) Wait() (wait DGWait, holder uint32) { return DGTurn{g: h.g}.Wait() }

// AwaitsHub reports whether the goroutine waits in the upper half, as for a token.
func (h DGHolder) AwaitsHub() bool { return readgstatus(h.g) == _Gwaiting && h.g.dg.inside }

// NeedsOnlyAProcessor reports whether the goroutine waits for neither the kernel nor the program.
func (h DGHolder) NeedsOnlyAProcessor() bool {
	status := readgstatus(h.g)
	return status != _Gsyscall && (status != _Gwaiting || h.g.dg.inside)
}

// DGHandOver precedes the passing of a value on a channel without a buffer. If the sender registers or removes something
// by that, the receiver makes the change, and commits must wait for both.
func DGHandOver(sender, receiver DGHolder) {
	if DGInherits && DGIsCopy && sender.g.dg.hold.keepsWhole() && !DGAwaitsJoin.Load() {
		sender.HoldForChange()
		receiver.Hold(true)
		receiver.g.dg.hold.actsFor = sender.Paying()
		sender.NoteTransfer()
		receiver.NoteTransfer()
	}
}

// NoteTransfer follows the success of the goroutine's operation on channels. It may still have to wait for the upper
// half's lock, and must not pass for blocked then.
func (h DGHolder) NoteTransfer() { h.g.dg.work.awaitsChannel = false }

// dgHandOver is DGHandOver for a private channel. Mere signals, and the standard library's values, lead to no change.
func dgHandOver(c *hchan, sender, receiver *g) {
	if DGInherits && c.dataqsiz == 0 && c.elemsize > 0 && c.dgKind == 0 {
		DGHandOver(DGHolder{sender}, DGHolder{receiver})
	}
}

// dgPassHold follows the go statement at pc, before the new goroutine can run.
func dgPassHold(parent, started *g, pc uintptr) {
	hold := &parent.dg.hold
	switch {
	case parent.dg.inside:
	case hold.passesOn:
		hold.passesOn = false
		DGHolder{started}.Hold(true)
	case hold.forCallee != 0 && hold.isListed && !dgIsOfExchange(pc):
		started.dg.hold.forCallee = dgForFirstRun
		DGHolder{started}.Hold(false)
	}
}

// dgEndStretches precedes the last step of a goroutine, which must not begin a hold.
func dgEndStretches() {
	hold := &getg().dg.hold
	hold.stretches, hold.forCallee, hold.Paying, hold.Job = 0, 0, nil, nil
	if hold.queue != dgPassedOn {
		hold.queue = 0 // the goroutine is done with its value
	}
}
