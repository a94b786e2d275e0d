package member

// This file takes checkpoints, from which the goroutines of a lost member go on elsewhere.
//
// A goroutine's writes stay in its step until it synchronises. It then finishes the step, performs the operation
// and takes a checkpoint, all without releasing the lock, so one commit has the three. An operation that may have to
// wait gets its checkpoint beforehand, and a receipt later: see receipts.go.
//
// Every effect exposes its family, and only a checkpoint takes that back. So where none can be taken, a loss ends
// the program, and never falsifies it. Whenever the lock is free:
//
//   - Each family is seen, or its record matches exactly its effects in the commits so far and in the draft.
//   - No other family reaches a private object of one that is not entangled, except for those of the standard
//     library that never change.
//
// A function that calls checkpoint may go on in another process, also at home, with the lock held there. No pointer
// to a task, a token or the like may be live across that call; capture.go refuses those.

import (
	"internal/distgear/image"
	"internal/distgear/pacer"
	"internal/distgear/placement"
	"runtime"
	"unsafe"
)

// mostWorkAtRisk bounds the delay of a checkpoint that no other process waits for.
const mostWorkAtRisk = 1000 * millisecond

const hasRelatives = "it shares private objects with a goroutine or an AfterFunc that is not over"

// Survives reports whether the caller is a goroutine of a member that takes checkpoints now.
func Survives() bool { return runtime.DGCheckpoints && Tracked() }

// checkpoint ends the goroutine's step and follows an operation. The goroutine may move to another process there.
func checkpoint() { checkpointAndWake(nil) }

// checkpointAndWake is checkpoint after a change of a word. A goroutine that moves cannot wake its sleepers later.
func checkpointAndWake(word unsafe.Pointer) {
	if mayCapture() && !runtime.DGCapture() && recordCapture() {
		moveIfDue(word)
	}
}

// checkpointBefore precedes an operation for which a receipt may follow. It returns the receipt if the goroutine has
// resumed here, and the operation was performed before its loss.
func checkpointBefore(mayOffer bool) (done receipt, wasPerformed bool) {
	for hasResumed := false; mayCapture(); hasResumed = true {
		if !runtime.DGCapture() {
			recordWithTicket(mayOffer, hasResumed)
			break
		}

		// The goroutine has resumed here. Without a receipt its operation begins again, behind a new checkpoint.
		done, wasPerformed = takeReceipt()
		if wasPerformed {
			break
		}
	}
	return done, wasPerformed
}

// relativesShare paces the waits of awaitRelatives for each site, because helpers may have much left to do.
var relativesShare = pacer.Share{Parts: 200, Burst: 2000 * millisecond}

// awaitRelatives begins an operation that may take a checkpoint, and may release the lock. A helper that has given
// its answer needs a moment more to end. If that cost the checkpoint, a worker would be exposed for its next task.
func awaitRelatives() {
	const freeYields = 2

	prepareEndOfBurst()
	t := currentTask()
	if !runtime.DGCheckpoints || t == nil || !t.first {
		return
	}
	f, s := t.family, t.site
	if panics, _ := runtime.DGPanicking(); panics || f.live == 1 || f.tether != "" || runtime.DGNow() < s.awaitsRelativesFrom {
		return
	}

	began, yields := runtime.DGNow(), 0
	for ; f.live > 1 && (yields < freeYields || runtime.DGNow() < began+soon); yields++ {
		release()
		runtime.Gosched()
		lock()
	}

	// A wait that succeeds within the first yields is free. Any other counts for at most soon, since the processor
	// has spent the rest on other goroutines.
	if now := runtime.DGNow(); f.live > 1 || yields > freeYields {
		s.awaitsRelativesFrom = relativesShare.Next(s.awaitsRelativesFrom, now, min(now-began, soon))
	}
}

// mayCapture ends the goroutine's step, and reports whether a checkpoint is worth trying.
//
//go:noinline
func mayCapture() bool {
	finishStep()
	t := currentTask()
	if !runtime.DGCheckpoints || t == nil {
		return false
	}

	t.hasTicket = false
	switch f := t.family; {
	case f.tether != "" || t.site.pc == 0 || t.isRebuilt || t.looksUp != nil:
	case t.receiving != nil || len(t.replays) > 0: // the last checkpoint covers the next operation too
	case f.live > 1:
		f.why = hasRelatives
	case runtime.DGObstacle() != "":
		f.refuse(runtime.DGObstacle())
	default:
		return !pauseIfCostly()
	}
	return false
}

// refuse notes why the calling goroutine has taken no checkpoint. It may start again at home instead.
func (f *family) refuse(why string) {
	if !f.reported {
		f.why = why + ", in " + image.DescribeCaller()
		charge(placement.CheckpointCost)
		f.startAgainAtHome(f.why)
	}
}

// recordCapture makes a checkpoint of the frames that were just captured, and reports whether it could.
//
//go:noinline
func recordCapture() bool {
	if settings.verify {
		checkCapture()
	}
	defer endSaving(beginMoving())

	// What is about to become shared must not be copied.
	for _, each := range departures {
		shareBehind(closureOf(each.run))
	}

	t := currentTask()
	f, began := t.family, runtime.DGNow()
	captured, refusal := captureObjects(t, f.entangled, credit.BudgetOfCheckpoint(t.checkpoints))
	noteStall(began)
	t.weighCheckpoint(capturing.cost() + captured.costOfSending())
	if cost := captured.costOfSending(); refusal == "" && cost > credit.BudgetOfCheckpoint(t.checkpoints) {
		charge(cost) // which begins a pause
		refusal = tooCostly
	}
	if refusal != "" || f.tether != "" {
		f.refuse(refusal)
		pauseIfCostly()
		return false
	}

	if f.reported || f.last.losses.Count > 0 {
		commitWithin(soon) // until then a loss could end the program
	}
	if f.reported {
		families.markRecoverable(f)
	}
	recycle(f.last)
	f.replaceRecord(captured)
	countReturns()
	f.releaseCounts()
	f.prepaid = captured.costOfSending()
	charge(f.prepaid)
	f.drawn = min(credit.DrawOnReserve(capturing.cost()+f.prepaid, t.checkpoints), f.prepaid)
	f.updateRecord()
	f.seen.Store(false)
	f.name, f.why, f.weight.cost, f.weight.job = t.site.name, "", 0, nil
	f.reported, f.confirmed, f.entangled, f.changesForPause = false, false, false, false

	t.checkpoints++
	t.pooled.free()
	if t.checkpoints <= 2 && settings.explain {
		explain(t.site.name + " takes checkpoints, and would survive the loss of its process")
	}
	commitWithin(mostWorkAtRisk)
	return true
}

// tryCapture returns why the calling goroutine's frames and objects could not be copied within a budget, or "". It keeps
// nothing. No pointer to a task or the like may be live in the caller.
//
//go:noinline
func tryCapture(budget int64) (refusal string) {
	runtime.DGCapture()
	watch, moved := beginMoving()
	captured, refusal := captureObjects(currentTask(), false, budget)
	if refusal == "" {
		recycle(captured)
	}
	endSaving(watch, moved)
	return refusal
}

// foundFamily gives a new goroutine of a member a family of its own, and reports whether it has. For that its closure
// becomes shared, which is not worth it for a goroutine that is short or chatty, or leads to much.
func (t *task) foundFamily(parent *family) bool {
	if parent.mustSurvive() {
		return false // its rules cover only its own family
	}
	if verdict, _ := t.site.Verdict(); !runtime.DGCheckpoints || parent.tether != "" || t.site.AtHome || verdict.Stays() && !survival.always {
		return false
	}

	search := searchForSurvival(t.site, survival.always || t.site.Spread)
	search.follow(closureOf(t.run))
	search.visitPending()
	if search.isTooMuch() || search.sawFile {
		charge(search.SearchTime())
		return false
	}
	if !t.site.Spread {
		charge(search.Cost())
	}
	shareBehind(closureOf(t.run))
	parent.expose("") // if it started again, it would start this goroutine a second time

	t.joinFamily(newFamily(nextGoroutineID(), t.site.name))
	t.first = true
	t.family.replaceRecord(t.state)
	t.family.updateRecord()
	return true
}

// tetherTo follows the sharing of an object. If that works only in this process, the goroutine has to stay.
func tetherTo(o *object) {
	if f := currentFamily(); f != nil && f.hasOwnTimer && o.kind == memoryObject && o.layout.hasOwnState && !o.layout.hasFile {
		f.tether = "it has shared a timer of AfterFunc"
	}
	if o.kind == memoryObject && o.layout.hasFile {
		holdWrapped(o.address)
	}
	if f := currentFamily(); f != nil && f.tether == "" && o.kind == immovableObject {
		f.tether = "it has shared " + o.detail.(string)
	}
}
