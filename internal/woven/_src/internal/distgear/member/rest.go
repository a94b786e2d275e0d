package member

// This file lets the members' goroutines rest while spreading does not pay. Home's placement.Governor
// decides that, from the members' reports and from the time that home loses.

import (
	"internal/distgear/image"
	"internal/distgear/placement"
	"runtime"
)

// A restState is what a process keeps for rests.
type restState struct {
	governor placement.Governor // only home uses it
	waits    placement.WordWaits

	// sleepers has the semaphores of the goroutines that rest. It is empty at home, and unless placer.Resting is set.
	sleepers []*uint32
}

var resting restState

// weighWork passes a member's report to the governor. The user has decided about a site that is spread.
func weighWork(s *site, work int64) {
	if !s.Spread {
		resting.governor.NoteWork(work, runtime.DGNow())
	}
}

// reviewRest is a part of home's service on the link's goroutine.
func reviewRest(m moment) {
	if placer.RestIsOutdated {
		resting.governor.EndRest()
	}
	at := placement.Moment{Now: m.now, SomeIdle: m.someIdle, AllIdle: m.allIdle}
	again, whenIdle := resting.governor.Review(at, runtime.DGYields)
	if again != 0 {
		wakeAt(again)
		if whenIdle {
			runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
		}
	}

	if rests := resting.governor.Rests(); rests != placer.Resting {
		setResting(rests)
		beginNote(ofPlacement, placementRest).Bool(rests)
		endNoteToAll(&draft.channels)
		commitNow()
	}
}

// setResting begins or ends a rest. In a member it follows home's order.
func setResting(rests bool) {
	if placer.Resting && !rests {
		moves.ForgetAll()
		restartVacancy()
	}

	placer.SetResting(rests)
	if !rests {
		for _, semaphore := range resting.sleepers {
			runtime.DGUnpark(semaphore)
		}
		resting.sleepers = nil
	}
}

// restIfTold precedes an operation by which a goroutine would take a job or a token away from home. It
// releases the lock while the goroutine rests.
func restIfTold() {
	if !placer.Resting || atHome || leaving {
		return
	}
	t := currentTask()
	if t == nil || t.site.Spread || t.site.pc == 0 {
		return
	}

	began, semaphore := runtime.DGNow(), new(uint32)
	resting.sleepers = append(resting.sleepers, semaphore)
	park(semaphore)
	t.site.ownTally().rested += runtime.DGNow() - began
}

// beforeSlowPath precedes an operation on a word under the lock, which is no work but a cost. It may
// release the lock.
func (t *token) beforeSlowPath() {
	if atHome {
		resting.governor.NoteMoving(placement.SlowPathCost)
	} else if task := currentTask(); task != nil {
		task.Discount(placement.SlowPathCost)
	}

	if t.held == noRight {
		restIfTold()
	}
}

// await parks a goroutine that waits for a token, and books the wait if that is a word's.
func (t *token) await(semaphore *uint32) {
	if t.channel != nil {
		park(semaphore)
		return
	}

	countWordWaits(1)
	park(semaphore)
	countWordWaits(-1)

	waited := resting.waits.Claim()
	if task := currentTask(); task != nil && settings.explain {
		tally := task.site.ownTally()
		tally.handOvers++
		tally.waited += waited

		// Each wait is drawn with a chance in proportion to its length.
		if int64(runtime.DGRandom(1<<20))*(tally.waited>>10) <= waited<<10 {
			tally.hindrance = describeWord(uintptr(t.word), image.Caller())
		}
	}
}

// countWordWaits changes the number of waiting goroutines, and books the time that they have lost so far.
func countWordWaits(delta int) {
	lost := runtime.DGWorkIn(resting.waits.Count(delta, runtime.DGNow(), runtime.DGIdleTime()))
	placer.NoteWaiting(lost)
	if atHome {
		resting.governor.NoteWaiting(lost)
	}
}
