package member

// This file finishes steps, which runtime/distgear_steps.go logs. A finished step lies encoded in the draft, so
// the next critical section may overwrite its bytes before the commit.
//
// Whenever the lock is free:
//
//   - The draft holds whole steps, and every step that has ended since the last commit.
//   - All that a finished step has made reachable from shared memory is shared.
//
// To commit only while no critical section is open would need no log. But one slow section would then hold up
// every answer of the process, and two processes with nested locks would wait for each other.

import (
	"internal/distgear/diff"
	"internal/distgear/image"
	"internal/distgear/masks"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A stepLog is the state of the steps since the last commit. Whenever the lock is free, wordUnderWay is nil and
// sweeping is not set, and a commit is due if a finished step has changed anything.
type stepLog struct {
	changes int    // how often a finished step has changed an object
	latest  uint64 // the ID of the object that was counted last for the step that is being finished, or 0
	unpaced int    // the changes since a goroutine has last waited for the hub

	wordUnderWay unsafe.Pointer // unless nil, the holder of the lock is changing this word, which ends its step
	sweeping     bool           // the hot cards are being compared for a step that has not marked all its writes
	objectsNoted uint64         // objectsMade at the last DGNoteProcessors

	hasSynchronised bool // the process has used a shared lock, word or channel; never cleared
}

var steps stepLog

// A mapsOfStep lists the maps that an open step has changed.
type mapsOfStep struct{ maps []*sharedMap }

// FinishStep ends the step of a goroutine that does not hold the lock.
func (upperHalf) FinishStep() {
	lock()
	finishStep()
	keepPaceWithHub()
	unlock()
}

// mostUnpaced is the number of changes after which a goroutine waits for the hub.
const mostUnpaced = 1024

// keepPaceWithHub follows the end of a step, and may release the lock. Each step is a record of its own, and a
// tight loop makes them faster than the hub applies them. Every request for a token would wait behind megabytes.
func keepPaceWithHub() {
	pausesInTime := survival.enabled && !survival.always
	if _, panicking := runtime.DGPanicking(); steps.unpaced >= mostUnpaced && !panicking && !pausesInTime && MayCommit() {
		steps.unpaced = 0
		commit()
		awaitHub()
	}
}

// finishStep moves the calling goroutine's step, if it has one, into the draft, together with the steps that are joint
// with it. If the step has a burst, it may release the lock first: see finishBurst.
func finishStep() {
	if !runtime.DGStepIsOpen() && !mayDependOnRelatives() {
		return
	}
	assertLockHeld()
	if b := currentBurst(); b != nil {
		finishBurst(b)
	}

	if guard != nil {
		if retirement.discardsStep() {
			return
		}
		guard.FinishingStep()
		turns.endTurn()
	}
	if runtime.DGCheckpoints {
		defer endMoving(beginMoving())
	}

	before := steps.changes
	steps.latest = 0
	encoded := len(draft.memory) + len(draft.maps)
	changed := (*mapsOfStep)(*runtime.DGMapsOfStep())
	latestChange.object = 0
	changes, cost := latestChange.count, costOfTable()
	draft.isStoring = true
	sweeps := runtime.DGTakeStep(encodeMarked)
	relatives := takeJointSteps()
	for _, t := range relatives {
		t.VisitStep(encodeMarked) // its marks stay, since it may be running
		sweeps = sweeps || t.Sweeps()
	}
	exposeSweepers(changes)
	if changed != nil {
		changed.encode()
	}
	for _, t := range relatives {
		if theirs := (*mapsOfStep)(*t.MapsOfStep()); theirs != nil {
			theirs.encode()
		}
	}
	if runtime.DGCheckpoints && before > 0 { // without steps, a commit would have each byte only once
		charge(placement.CostOfSending(int64(max(len(draft.memory)+len(draft.maps)-encoded, 0))))
	}
	if sweeps && runtime.DGCheckpoints {
		charge(int64(len(runtime.DGHotCards())) * placement.MarkedCardCost)
		steps.sweeping = true
		twins.compareHotCards()
		steps.sweeping = false
	}
	fillNewObjects()
	draft.isStoring = false

	noteSharingByStep()
	hasChanged := steps.changes > before || sweeps
	if hasChanged {
		steps.unpaced += steps.changes - before
		noteEffect("")
		noteChangeForGuard()
		if runtime.DGCheckpoints {
			credit.ChargeEarlySharing(costOfTable() - cost)
			commitWithin(mostWorkAtRisk)
		} else if guard != nil && guard.GathersAnswers() {
			commitWithin(eventually) // an earlier commit would split the answers
		} else {
			commitWithin(soon)
		}
	}

	if guard != nil {
		if hasChanged {
			guard.StepChanged()
		}
		endHoldIfDone(hasChanged)
	}

	// A checkpoint must get into the commit that has its step.
	if runtime.DGCheckpoints {
		if sweeps {
			commitNow()
		}
	} else if sweeps && MayCommit() || draft.hubKeepsPieces {
		commit()
		write()
	}
}

// noteChangeForGuard follows a change that the next commit carries, and that a goroutine may act upon before.
func noteChangeForGuard() {
	if guard == nil {
		return
	}

	guard.Changed()
	noteChangeBy(runtime.DGCurrentHolder())
}

// noteSharingByStep follows what may have shared objects outside a commit.
func noteSharingByStep() {
	if steps.objectsNoted != table.made {
		steps.objectsNoted = table.made
		runtime.DGNoteProcessors()
		if !runtime.DGIsCopy {
			commitWithin(soon)
		}
	}
}

// beginChangeOfWord makes an atomic change the last part of its goroutine's step. Other goroutines load the word
// without the lock, so their answers must wait from now on.
func beginChangeOfWord(word unsafe.Pointer, access runtime.DGAccess) {
	runtime.DGMarkWord(word, access)
	steps.wordUnderWay = word
	if guard != nil {
		guard.ChangingWord(true)
	}
}

func endChangeOfWord() {
	word := steps.wordUnderWay
	steps.wordUnderWay = nil
	releaseStep()
	if f := currentFamily(); f != nil && f.seen.Load() { // an attempt that has failed needs none
		checkpointAndWake(word)
	}
	if guard != nil {
		guard.ChangingWord(false)
	}
	keepPaceWithHub()
}

// encodeMarked encodes what a step has changed on one card.
func encodeMarked(card uintptr, marked *runtime.DGMask, origin uintptr) {
	if runtime.DGIsAbsent(card) {
		return
	}

	if runtime.DGCheckpoints {
		charge(placement.MarkedCardCost)
		if origin != runtime.DGGuarded {
			encodeClaimed(card, marked)
			return
		}
	}

	eachMarkedRange(card, (*masks.Mask)(marked), func(o *object, low, high uintptr) { o.encodeWritten(low, high, origin) })
	sendFullSections()
}

// eachMarkedRange visits the parts of shared objects that a mask has on one card.
func eachMarkedRange(card uintptr, mask *masks.Mask, visit func(o *object, low, high uintptr)) {
	for start, end := mask.Run(0); start < masks.Size; start, end = mask.Run(end) {
		// A run may go on from one object into its neighbour.
		for at := card + uintptr(start); at < card+uintptr(end); {
			o := memoryAt(at)
			if o == nil {
				at++
				continue
			}

			low := at - uintptr(o.address)
			high := min(card+uintptr(end)-uintptr(o.address), o.size)
			visit(o, low, high)
			at += high - low
		}
	}
}

// encodeClaimed is encodeMarked for marks that cover more than the step has written, also private objects.
func encodeClaimed(card uintptr, marked *runtime.DGMask) {
	mask, origin := masks.Mask(*marked), uintptr(runtime.DGGuarded)
	if !takeSnapshot(card, marked) {
		origin = runtime.DGVague
	}

	firstNew := protocol.ID(self, table.made)
	eachChangedOnCard(card, func(o *object) {
		address := uintptr(o.address)
		for start, end := mask.Run(0); start < masks.Size && (!o.madeHere() || o.id < firstNew); start, end = mask.Run(end) {
			if low, high := max(card+uintptr(start), address), min(card+uintptr(end), address+o.size); low < high {
				o.encodeWritten(low-address, high-address, origin)
			}
		}
	})
	snapshot.isTaken = false
	sendFullSections()
}

// A cardSnapshot is a card as it was before any other step had written the bytes that are being compared. Another may
// begin to write them at any time. It is taken for one comparison, and so never while the lock is free.
type cardSnapshot struct {
	isTaken bool
	words   [runtime.DGCardSize / wordSize]uint64
}

var snapshot cardSnapshot

// takeSnapshot reports whether no other step has any of some bytes of a card, as is usual. They then need not be
// sorted out one by one.
func takeSnapshot(card uintptr, bytes *runtime.DGMask) bool {
	if runtime.DGIsAbsent(card) {
		return false
	}

	// Memory is read first: a write that is seen here has had its barrier.
	runtime.DGCopyCard(unsafe.Pointer(&snapshot.words), card)
	snapshot.isTaken = !runtime.DGOthersHaveMarked(card, bytes, false)
	return snapshot.isTaken
}

func inSnapshot(p unsafe.Pointer) unsafe.Pointer {
	return unsafe.Add(unsafe.Pointer(&snapshot.words), uintptr(p)%runtime.DGCardSize)
}

// compareSwept is encodeClaimed for a part of a hot card, at the end of a step that has not marked all its writes.
func (o *object) compareSwept(low, high uintptr) {
	var all runtime.DGMask
	for i := range all {
		all[i] = ^uint64(0)
	}

	if takeSnapshot((uintptr(o.address)+low)&^(runtime.DGCardSize-1), &all) {
		o.compare(low, high)
	} else {
		o.compareUnmarked(low, high, true)
	}
	snapshot.isTaken = false
}

// memoryAt returns the shared memory object or variable that has a byte, or nil.
func memoryAt(address uintptr) *object {
	if !runtime.DGIsSharedAddress(address) {
		return nil // the address may be that of a free slot by now
	}
	if o := objectAt(image.Pointer(uint64(address))); o != nil && address-uintptr(o.address) < o.size {
		return o
	}
	return nil
}

func (o *object) encodeWritten(low, high, origin uintptr) {
	before := latestChange.count
	if origin == runtime.DGVague {
		o.compareUnmarked(low, high, true)
	} else {
		o.compareWholeLeaves(low, high)
	}
	if latestChange.count == before {
		return
	}

	if runtime.DGCheckpoints {
		o.exposeIfNamedByAssembly(before)
	}
	if runtime.DGIsCopy || steps.latest != o.id {
		steps.changes, steps.latest = steps.changes+1, o.id
	}
	if origin > runtime.DGVague { // only a copy's barrier records where a write without a lock was made
		guard.CheckUnlocked(o, low, origin, steps.hasSynchronised)
	}
}

// compareUnmarked is compare for bytes whose writer is unknown. It leaves out those of open steps.
func (o *object) compareUnmarked(low, high uintptr, alsoVague bool) {
	p := unsafe.Add(o.address, low)
	if runtime.DGIsAbsent(uintptr(p)) || diff.Equal(p, runtime.DGTwin(p), high-low) {
		return
	}

	mask := masks.Mask(runtime.DGUnmarked(p, high-low, alsoVague))
	base := low - uintptr(p)%runtime.DGCardSize
	for start, end := mask.Run(0); start < masks.Size; start, end = mask.Run(end) {
		o.compareWholeLeaves(base+uintptr(start), base+uintptr(end))
	}
}

// compareWholeLeaves is compare for a range that may begin or end within a number or a pointer.
func (o *object) compareWholeLeaves(low, high uintptr) {
	start := uintptr(o.address)
	if (start+low)%wordSize != 0 {
		low -= (start + low) % o.unitAt(low)
	}
	if (start+high)%wordSize != 0 {
		high += -(start + high) % o.unitAt(high-1)
	}
	o.compare(low, high)
}

// unitAt returns the size of the number or word that has a byte.
func (o *object) unitAt(offset uintptr) uintptr {
	unit := uintptr(1)
	o.layout.eachLeaf(0, offset, offset+1, func(leaf *layout, _, size uintptr) {
		unit = min(size, wordSize)
		if leaf.kind == kindNumbers {
			unit = leaf.unit
		}
	})

	// A sum may have been made of smaller numbers, by way of package unsafe.
	p := unsafe.Add(o.address, offset)
	for _, summed := range table.sums[cardOf(p)] {
		if t := summed.get(); uintptr(p)-uintptr(t.word) < uintptr(t.sum.Width()) {
			return uintptr(t.sum.Width())
		}
	}
	return unit
}

// addToStep precedes a change of the map by the calling goroutine.
func (m *sharedMap) addToStep() {
	if guard != nil && !runtime.DGHoldsSharedLock() {
		guard.CheckUnlocked(m.object, 0, 0, steps.hasSynchronised)
		runtime.DGBeginTurn(runtime.DGInChangeOfMap)
	}

	place := (**mapsOfStep)(unsafe.Pointer(runtime.DGMapsOfStep()))
	if *place == nil {
		*place = new(mapsOfStep)
	}
	if changed := *place; m.step != changed {
		m.step = changed
		changed.maps = append(changed.maps, m)
	}
}

func (changed *mapsOfStep) encode() {
	for _, m := range changed.maps {
		// Two steps have changed one map if they are ordered by a private lock. The first to end takes both logs.
		// With checkpoints that lock has ended the first, and the entry is left over from before a pause.
		if m.step == changed || !runtime.DGCheckpoints {
			m.leaveStep()
		}
	}
	clear(changed.maps)
	changed.maps = changed.maps[:0]
}

// leaveStep moves the map's log into the draft, if a step has it.
func (m *sharedMap) leaveStep() {
	if m.step != nil {
		m.step = nil
		m.encodeLog()
		steps.changes++
	}
}

// skipFence precedes the sharing of an object for which no write can be under way. A commit shares the closures of its
// duties, and would otherwise stop the world each time.
func skipFence() {
	if table.fenced == table.made {
		table.fenced++
	}
	if steps.objectsNoted == table.made {
		steps.objectsNoted++
	}
}

// settleYoungObjects precedes a commit's look at the hot cards. It waits for the writes whose barriers took a
// new object for private. They are in no step, so nothing would call for another commit.
func settleYoungObjects() {
	switch {
	case table.fenced == table.made:
	case steps.objectsNoted == table.made && runtime.DGProcessorsHavePaused():
		table.fenced = table.made
	default:
		fence()
	}
}
