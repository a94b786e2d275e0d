package member

// This file lets the members' goroutines rest while spreading does not pay. Home's placement.Governor
// decides that, from the members' reports and from the time that home loses.

import (
	"internal/distgear/placement"
	"runtime"
)

const (
	// messageCost is the time that a wake-up by a message takes from a process, beyond handling it.
	messageCost = 15 * microsecond

	// slowPathCost is about the time of an operation on a word whose token is not cached, in nanoseconds.
	// To read the clock would take as long again.
	slowPathCost = 80
)

var (
	governor placement.Governor // at home
	resters  []*uint32          // in a member: the semaphores of the goroutines that rest

	// wordWaits are the goroutines that wait for the token of a word, since their number last changed.
	wordWaits struct {
		goroutines int
		since      int64
		lost       int64 // the processor time that no goroutine has booked yet
	}
)

// weighWork passes a member's report to the governor. The user has decided about a site that is spread.
func weighWork(s *site, work int64) {
	if !s.Spread {
		governor.NoteWork(work, runtime.DGNow())
	}
}

// reviewRest is a part of service on the link's goroutine.
func reviewRest(m moment) {
	if !isHome() {
		if leaving {
			setResting(false)
		}
		return
	}

	if placer.RestIsOutdated {
		governor.EndRest()
	}
	at := placement.Moment{Now: m.now, SomeIdle: m.someIdle, AllIdle: m.allIdle}
	if again, whenIdle := governor.Review(at, runtime.DGYields); again != 0 {
		wakeAt(again)
		if whenIdle {
			runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
		}
	}

	if rests := governor.Rests(); rests != placer.Resting {
		placer.SetResting(rests)
		beginNote(ofPlacement, placementRest).Bool(rests)
		endNoteToAll(&draft.channels)
		commitNow()
	}
}

// setResting follows home's order in a member.
func setResting(rests bool) {
	placer.SetResting(rests)
	if !rests {
		for _, semaphore := range resters {
			runtime.DGUnpark(semaphore)
		}
		resters = nil
	}
}

// restIfTold precedes an operation by which a goroutine would take a job or a token away from home. It
// releases the lock while the goroutine rests.
func restIfTold() {
	if !placer.Resting || isHome() || leaving {
		return
	}
	t := currentTask()
	if t == nil || t.site.Spread || t.site.pc == 0 {
		return
	}

	began, semaphore := runtime.DGNow(), new(uint32)
	resters = append(resters, semaphore)
	park(semaphore)
	t.site.ownTally().rested += runtime.DGNow() - began
}

// beforeSlowPath precedes an operation on a word under the lock, which is no work but a cost. It may
// release the lock.
func (t *token) beforeSlowPath() {
	if isHome() {
		governor.NoteMoving(slowPathCost)
	} else if task := currentTask(); task != nil {
		task.Discount(slowPathCost)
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

	waited := wordWaits.lost
	wordWaits.lost = 0
	if task := currentTask(); task != nil && settings.explain {
		tally := task.site.ownTally()
		tally.handOvers++
		tally.waited += waited

		// Each wait is drawn with a chance in proportion to its length.
		if int64(runtime.DGRandom(1<<20))*(tally.waited>>10) <= waited<<10 {
			tally.hindrance = describeWord(uintptr(t.word), callerInProgram())
		}
	}
}

// countWordWaits changes the number of waiting goroutines. Each of them has kept a processor from working,
// as far as there are any.
func countWordWaits(delta int) {
	now := runtime.DGNow()
	lost := int64(min(wordWaits.goroutines, runtime.DGProcessors())) * (now - wordWaits.since)
	placer.NoteWaiting(lost)
	if isHome() {
		governor.NoteWaiting(lost)
	}

	wordWaits.lost += lost
	wordWaits.goroutines += delta
	wordWaits.since = now
}
