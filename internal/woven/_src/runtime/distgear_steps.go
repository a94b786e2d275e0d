package runtime

// This file logs steps. A step is what one goroutine writes to shared memory from one release to the next.
// member/steps.go encodes it when it ends, so that a commit holds only finished work.
//
// With steps, every goroutine stays watched, and its barrier marks the bytes of a write where it would
// have heated their card. Cards still become hot for the writes that no barrier can name exactly. Of those
// a commit takes all that no open step has marked, so a doubt costs atomicity and never a write.

import (
	"internal/runtime/atomic"
	"internal/runtime/sys"
	"unsafe"
)

// DGSteps is set before any object is shared, in a process that takes steps.
var DGSteps bool

// A DGMask has a bit for each byte of a card.
type DGMask = [DGCardSize / 64]uint64

// dgStep is a part of g. Only its own goroutine uses it.
type dgStep struct {
	open   bool
	sweeps bool // it has written more than it has marked, on hot cards

	drewBeforeJoin bool // its last ticket of a condition

	marks, latest *dgMarks       // the newest of its list, and the one that it has used last
	maps          unsafe.Pointer // the upper half's list of the maps that it has changed
	locks         []*dgCopyMutex // see distgear_locks.go
	turn          dgTurn

	// These are for members: see distgear_lanes.go.
	lane       uint8      // 0: it owns no card
	marked     uintptr    // the number of its marks
	slowWrites [16]uint8  // by a hash of the card
	cost       uintptr    // what it has yet to add to DGCostOfSteps
	vague      [3]dgWrite // the latest ranges that it has marked so

	// See distgear_bursts.go.
	burst *DGBurst
	sweep dgSweep
}

// dgMarks has the bytes that a step has written on one card. The card keeps its twin meanwhile. dgHotLock
// guards the lists of twins; the goroutine sets further bits without it.
type dgMarks struct {
	_                  sys.NotInHeap
	bytes              DGMask
	card               uintptr // its address
	writer             guintptr
	origin             uintptr
	isInherited        bool // a relative of the writer has made them, and has ended
	nextOfStep, onTwin *dgMarks
}

// The origins of marks. Any other is the address of code that has written without a shared lock.
const (
	DGGuarded = iota
	DGOwned   // the bytes that the step may have written on the barrier's fast path
	DGVague   // the bytes that assembly or the kernel may have written
)

// isExact reports whether no other goroutine writes the marked bytes, in a program without races.
func (m *dgMarks) isExact() bool { return m.origin != DGOwned && m.origin != DGVague }

// dgMostVague is the size of the largest unseen write that is marked. Each call would pay for all of it. In a
// member only the first call of a step does.
const dgMostVague, dgMostVagueOnce = 256 << 10, 16 << 20

var dgSpareMarks *dgMarks

// dgLogsSteps reports whether the goroutine's writes belong to a step.
func (gp *g) dgLogsSteps() bool { return DGSteps && !gp.dg.inside && gp.m.curg == gp }

func (gp *g) dgOrigin(pc uintptr) uintptr {
	if !DGIsCopy || gp.dgHoldsSharedLock() {
		return DGGuarded
	}
	gp.dgBeginTurn(pc)
	return pc
}

// dgMarkStore marks a small write. It runs on the system stack.
func (gp *g) dgMarkStore(s dgStore, origin uintptr) {
	shift := s.address % 64
	gp.dgMark(s.address, s.bytes<<shift, origin)
	if rest := s.bytes >> (64 - shift); rest != 0 && dgHoldsShared(s.address+64) {
		gp.dgMark(s.address+64, rest, origin)
	}
}

// dgMarkRange marks a write of any size to a shared object.
func (gp *g) dgMarkRange(w dgWrite, origin uintptr) {
	for at, end := w.start, w.start+w.size; at < end && dgHoldsShared(at); {
		n := min(64-at%64, end-at)
		gp.dgMark(at, ^uint64(0)>>(64-n)<<(at%64), origin)
		at += n
	}
}

// dgNoteMarkedWrite counts a write as an effect, unless a checkpoint may yet go with its step.
func (gp *g) dgNoteMarkedWrite() {
	if !DGCheckpoints {
		gp.dgNoteEffect()
	}
}

// dgNoteUnseen marks and heats the shared memory that an unseen call may write.
func (gp *g) dgNoteUnseen(w dgWrite) {
	if !gp.dgLogsSteps() {
		gp.dgNoteEffect()
		w.heat()
		return
	}

	// Assembly is often called again and again for parts of one buffer.
	step, whole := &gp.dg.step, w.resolved()
	gp.dgCountSlowWrite(dgCardAt(w.start))
	for _, marked := range &step.vague {
		if marked.start <= whole.start && whole.start+whole.size <= marked.start+marked.size {
			return
		}
	}

	if gp.dgNoteMarkedWrite(); whole.size > dgMostVague && (!DGCheckpoints || w.size == DGWholeObject && whole.size > dgMostVagueOnce) {
		step.beginSweeping()
	} else {
		gp.dgMarkRange(whole, DGVague)
		if DGCheckpoints {
			copy(step.vague[1:], step.vague[:])
			step.vague[0] = whole
			step.cost += whole.size / 8
		}
	}
	w.heat()
}

// DGAnySweeps is set before a step first writes more than it marks.
var DGAnySweeps atomic.Bool

func (step *dgStep) beginSweeping() {
	if !step.sweeps {
		step.open, step.sweeps = true, true
		DGAnySweeps.Store(true)
	}
}

// DGMostMarked is the number of cards from which a step of a member sweeps. Marks take a fifth of the memory that
// they cover, and are never freed.
var DGMostMarked uintptr = 16 << 20 / DGCardSize

// dgStopsMarking precedes a write of some size. It reports whether the step has become too large, and then lets the
// goroutine pass all hot cards.
func (gp *g) dgStopsMarking(size uintptr) bool {
	if step := &gp.dg.step; DGCheckpoints && gp.dg.stopsAt != dgUnwatched && step.marked+size/DGCardSize > DGMostMarked {
		step.beginSweeping()
		gp.dgLeaveLane()
		gp.dg.stopsAt = dgUnwatched
	}
	return gp.dg.stopsAt == dgUnwatched
}

// Sweeps reports whether the open step of a goroutine that has not ended may have written more than it has marked.
func (t *DGTask) Sweeps() bool { return t.g != nil && t.g.dg.step.sweeps }

// DGMarkWord precedes an atomic change of a shared word.
func DGMarkWord(p unsafe.Pointer, access DGAccess) {
	size := uintptr(4)
	if access == DGWrite64 || access == DGAddTo64 {
		size = 8
	}
	getg().dgMarkRange(dgWrite{uintptr(p), size}, DGGuarded)
}

// DGBeforeReceive is the barrier for the place of a received value that a checkpoint has made shared.
func DGBeforeReceive(p unsafe.Pointer, size uintptr) {
	DGSetInside(false)
	dgBeforeRange(p, size)
	DGSetInside(true)
}

// dgMark sets bits for the 64 aligned bytes around an address.
func (gp *g) dgMark(address uintptr, bits uint64, origin uintptr) {
	m, card := gp.dg.step.latest, address&^(DGCardSize-1)
	if m == nil || m.card != card || m.origin != origin {
		lock(&dgHotLock)
		m = gp.dgMarksLocked(card, origin)
		unlock(&dgHotLock)
	}

	m.bytes[address%DGCardSize/64] |= bits
	if GOARCH != "amd64" {
		publicationBarrier() // a commit that sees the write must see its mark
	}
}

func (gp *g) dgMarksLocked(card, origin uintptr) *dgMarks {
	dgUseTwin(card)
	step, header := &gp.dg.step, dgHeaderOf(*dgTwinNumber(card))
	m := header.marks
	for m != nil && (m.writer.ptr() != gp || m.origin != origin || m.isInherited) {
		m = m.onTwin
	}

	if m == nil {
		if m = dgSpareMarks; m != nil {
			dgSpareMarks = m.nextOfStep
		} else {
			m = (*dgMarks)(persistentalloc(unsafe.Sizeof(*m), 8, &memstats.other_sys))
		}
		m.bytes, m.card, m.origin, m.isInherited = DGMask{}, card, origin, false
		m.writer.set(gp)
		step.marked++
		m.nextOfStep, step.marks = step.marks, m
		m.onTwin, header.marks = header.marks, m
	}

	step.open, step.latest = true, m
	gp.dgNoteWriteForHangUp()
	return m
}

// dgMarksOn returns the list of marks on a card. dgHotLock is held, or the world is stopped.
func dgMarksOn(address uintptr) *dgMarks {
	if twin := *dgTwinNumber(address); twin != 0 {
		return dgHeaderOf(twin).marks
	}
	return nil
}

// DGIsSharedAddress is DGIsShared for any number.
func DGIsSharedAddress(address uintptr) bool { return dgIsSharedAddress(address) }

// DGStepIsOpen reports whether the goroutine has written to shared memory since its last step.
func DGStepIsOpen() bool { return getg().dg.step.open }

// DGMapsOfStep opens a step, and returns the place of its list of maps.
func DGMapsOfStep() *unsafe.Pointer {
	step := &getg().dg.step
	step.open = true
	getg().dgNoteWriteForHangUp()
	return &step.maps
}

// DGTakeStep ends the goroutine's step, and visits its marks in the order of their making. It reports whether
// the hot cards may have more of the step. The caller holds the upper half's lock.
func DGTakeStep(visit func(card uintptr, bytes *DGMask, origin uintptr)) (sweeps bool) {
	return getg().dgTakeStep(visit)
}

// DiscardStep ends the open step of the caller, or of a goroutine that never runs again.
func (t *DGTask) DiscardStep() { t.g.dgTakeStep(func(uintptr, *DGMask, uintptr) {}) }

func (gp *g) dgTakeStep(visit func(card uintptr, bytes *DGMask, origin uintptr)) (sweeps bool) {
	step := &gp.dg.step
	gp.dgLeaveLane()
	if step.marked = 0; DGSteps {
		gp.dg.stopsAt = dgWatched
	}
	clear(step.slowWrites[:])
	clear(step.vague[:])

	var oldest *dgMarks
	for m := step.marks; m != nil; m = step.marks {
		step.marks, m.nextOfStep, oldest = m.nextOfStep, oldest, m
	}

	for m := oldest; m != nil; m = oldest {
		// The marks stay on their twin during the visit, so that a survey still finds the objects changed.
		visit(m.card, &m.bytes, m.origin)

		lock(&dgHotLock)
		link := &dgHeaderOf(*dgTwinNumber(m.card)).marks
		for *link != m {
			link = &(*link).onTwin
		}
		*link = m.onTwin
		oldest, m.nextOfStep, dgSpareMarks = m.nextOfStep, dgSpareMarks, m
		unlock(&dgHotLock)
	}

	sweeps = step.sweeps
	step.open, step.sweeps, step.latest = false, false, nil
	step.turn.beganAt, step.turn.isExposed = 0, 0
	gp.dg.newEntries.step++
	return sweeps
}

// VisitStillStep visits the marks of the caller's open step, or a halted goroutine's. The caller holds the upper half's lock.
func (t *DGTask) VisitStillStep(visit func(card uintptr, bytes DGMask, origin uintptr)) {
	for m := t.g.dg.step.marks; m != nil; m = m.nextOfStep {
		visit(m.card, m.bytes, m.origin)
	}
}

// DGUnmarked returns the bytes in a range of one card that differ from its twin, and that no open step has
// marked. With alsoVague it disregards marks that are not exact, and the bytes under those are an effect of
// their goroutines.
func DGUnmarked(p unsafe.Pointer, size uintptr, alsoVague bool) DGMask {
	bytes := DGPeekUnmarked(p, size, alsoVague)
	if alsoVague && DGCheckpoints {
		DGOthersHaveMarked(uintptr(p), &bytes, true)
	}
	return bytes
}

// DGPeekUnmarked is DGUnmarked for a caller that encodes nothing, so that no goroutine has an effect.
func DGPeekUnmarked(p unsafe.Pointer, size uintptr, alsoVague bool) (bytes DGMask) {
	// Memory is read first: a write that is seen here has had its barrier.
	twin := DGTwin(p)
	for i := uintptr(0); i < size; i++ {
		if (uintptr(p)+i)%8 == 0 && i+8 <= size && atomic.Load64((*uint64)(add(p, i))) == *(*uint64)(add(twin, i)) {
			i += 7
		} else if atomic.Load8((*byte)(add(p, i))) != *(*byte)(add(twin, i)) {
			at := (uintptr(p) + i) % DGCardSize
			bytes[at/64] |= 1 << (at % 64)
		}
	}

	lock(&dgHotLock)
	for m := dgMarksOn(uintptr(p)); m != nil; m = m.onTwin {
		for i := 0; i < len(bytes) && (m.isExact() || !alsoVague); i++ {
			bytes[i] &^= atomic.Load64(&m.bytes[i])
		}
	}
	unlock(&dgHotLock)
	return bytes
}

// DGCopyCard copies the card at an address, unless its shared objects were freed.
func DGCopyCard(to unsafe.Pointer, card uintptr) {
	if dgHoldsShared(card) {
		dgCopyCard(to, card)
	}
}

// DGOthersHaveMarked reports whether the step of another goroutine has any of some bytes of a card. With taken,
// the caller encodes those bytes, which is an effect of that goroutine.
func DGOthersHaveMarked(card uintptr, bytes *DGMask, taken bool) (marked bool) {
	lock(&dgHotLock)
	for m := dgMarksOn(card); m != nil; m = m.onTwin {
		for i := 0; i < len(bytes) && m.writer.ptr() != getg(); i++ {
			if bytes[i]&atomic.Load64(&m.bytes[i]) == 0 {
				continue
			}
			if marked = true; taken {
				m.writer.ptr().dg.task.noteEffect()
			}
		}
	}
	unlock(&dgHotLock)
	return marked
}

// dgEndStep precedes an operation that may let another goroutine go on.
//
//go:nosplit
func dgEndStep() {
	if getg().dg.step.open {
		dgFinishStep(true)
	}
}

// DGEndStepOutsideSection is dgEndStep for what critical sections do all the time without meaning to publish
// anything: to log, to format and to count all use private locks and words.
//
//go:nosplit
func DGEndStepOutsideSection() {
	if getg().dg.step.open {
		dgFinishStep(false)
	}
}

// dgFinishStep ends the step outside a critical section. With maySplit it also does so within one, unless the
// standard library makes the operation for its own ends. A turn goes on.
//
//go:noinline
func dgFinishStep(maySplit bool) {
	gp := getg()

	// The last relative may end between the two questions, and then the second keeps the step.
	if !gp.dg.step.open || !dgCanBlock() || gp.dg.task.JoinsStep() || gp.dg.task.KeepsStep() {
		return
	}
	if gp.dgIsInTurn() {
		gp.dgExposeTurn()
	} else if !gp.dgHoldsSharedLock() || maySplit && DGCopies.SplitsSection() {
		DGUpper.FinishStep()
	}
}

// dgTicks has, for each processor, what DGNoteProcessors has found. The upper half's lock guards it.
var dgTicks [256]uint32

// DGNoteProcessors follows the sharing of objects. Goroutines that run now may have taken them for private.
func DGNoteProcessors() {
	mp := acquirem()
	for i, pp := range allp[:min(len(allp), len(dgTicks))] {
		dgTicks[i] = atomic.Load(&pp.schedtick) + atomic.Load(&pp.syscalltick)
	}
	releasem(mp)
}

// DGProcessorsHavePaused reports whether each other processor has left its goroutine's code since
// DGNoteProcessors. That is as good as a DGFence, and stops nothing.
func DGProcessorsHavePaused() bool {
	mp := acquirem()
	paused := len(allp) <= len(dgTicks)
	for i := 0; paused && i < len(allp); i++ {
		pp := allp[i]
		paused = pp == mp.p.ptr() || atomic.Load(&pp.status) != _Prunning ||
			dgTicks[i] != atomic.Load(&pp.schedtick)+atomic.Load(&pp.syscalltick)
	}
	releasem(mp)
	return paused
}
