package member

// This file lets the members' goroutines rest while spreading does not pay, and come home if that lasts. Home's
// placement.Governor decides that, from the members' reports and from the time that home loses.

import (
	"internal/distgear/image"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
)

// A restState is what a process keeps for rests.
type restState struct {
	governor placement.Governor // only home uses it

	waits  placement.Waits // for the tokens of locks and atomic words
	offers placement.Waits // home's, for the answers to its offers

	paceOfMembers int64 // home's: the CPU time that the latest member to report has got in fullPace of the wall clock

	// sleepers has the semaphores of the goroutines that rest. It is empty at home, and unless placer.Resting is set.
	sleepers []*uint32

	// recalled has the running tasks that are to go home at their next checkpoint, with the number of rests that
	// each may yet skip in order to get there. It is empty at home.
	recalled map[*task]int
}

// mostSkippedRests is for a goroutine that cannot take a checkpoint, and had better rest.
const mostSkippedRests = 4

const fullPace = 128

var resting = restState{paceOfMembers: fullPace}

// weighWork passes a member's report to the governor. The user has decided about a site that is spread.
func weighWork(s *site, work int64) {
	if !s.Spread {
		resting.governor.NoteWork(work, runtime.DGNow(), runtime.DGProcessors())
	}
}

// reviewRest is a part of home's service on the link's goroutine.
func reviewRest(m moment) {
	at := placement.Moment{Now: m.now, SomeIdle: m.someIdle, AllIdle: m.allIdle}
	again, whenIdle := resting.governor.Review(at)
	if again != 0 {
		wakeAt(again)
		if whenIdle {
			runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
		}
	}

	if rests := resting.governor.Rests(); rests != placer.Resting {
		recalls := rests && survival.enabled && resting.governor.Recalls()
		if recalls {
			placer.NoteRecall(m.now)
		}

		setResting(rests)
		w := beginNote(ofPlacement, placementRest)
		w.Bool(rests)
		w.Bool(recalls)

		// A whole commit would send the very changes that have made spreading a loss.
		var records protocol.Writer
		endNoteToAll(&records)
		commitRecordsOnly(records, peers.ready...)
	}
}

// applyRest reads the note of reviewRest.
func applyRest(r *protocol.Reader) {
	setResting(r.Bool())
	restartVacancy() // also in a member that has joined during the rest, and knows nothing of it
	if recalls := r.Bool(); !recalls {
		return
	}

	resting.recalled = map[*task]int{}
	for t := running; t != nil; t = t.next {
		// One that was lost before may be the cause, and must not kill home too.
		if t.first && t.obeysRests() && t.family.last.losses.Count == 0 {
			resting.recalled[t] = mostSkippedRests
		}
	}
	if len(resting.recalled) > 0 {
		credit.GrantRecall(runtime.DGNow())
	}
}

func (t *task) obeysRests() bool { return !t.site.Spread && t.site.pc != 0 }

func (t *task) isRecalled() bool { return len(resting.recalled) > 0 && resting.recalled[t] > 0 }

// setResting begins or ends a rest. In a member it follows home's order.
func setResting(rests bool) {
	if placer.Resting && !rests {
		moves.ForgetAll()
		restartVacancy()
	}

	placer.Resting = rests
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
	if t == nil || !t.obeysRests() {
		return
	}
	if t.isRecalled() {
		resting.recalled[t]--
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

// await parks a goroutine that waits for a token, and books the wait if that is a word's. The first of the goroutines that
// wait together counts the hand-over.
func (t *token) await(semaphore *uint32, isFirst bool) {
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
		if isFirst {
			tally.handOvers++
		}
		tally.waited += waited

		// Each wait is drawn with a chance in proportion to its length.
		if int64(runtime.DGRandom(1<<20))*(tally.waited>>10) <= waited<<10 {
			tally.hindrance = hindrance{describeWord(uintptr(t.word), image.Caller()), t.guardsOtherWrites}
		}
	}
}

// excuseCostsOfLoss follows the end of another process, so that its successor gets work.
func excuseCostsOfLoss(process uint32) {
	// The waits for that process are about to end, and would be booked then.
	countWordWaits(0)
	countOpenOffers(0)

	resting.governor.NoteLeft()
	for _, s := range sites {
		placer.NoteLeft(&s.Site, process)
	}
}

// countWordWaits changes the number of waiting goroutines, and books the time that they have lost so far.
func countWordWaits(delta int) {
	// Home weighs its waits against the work of members, which a busy machine slows down. So it counts them at their pace.
	lost := resting.waits.Count(delta, runtime.DGNow(), runtime.DGIdleTime())
	if atHome {
		resting.governor.NoteWaiting(lost * resting.paceOfMembers / fullPace)
	}
}

// countOpenOffers is countWordWaits for the senders at home whose values are on their way to a receiver in a member. A
// goroutine that feeds many others one by one starves those at home during each such round trip.
func countOpenOffers(delta int) {
	if atHome {
		lost := resting.offers.Count(delta, runtime.DGNow(), runtime.DGIdleTime())
		resting.governor.NoteMoving(lost * resting.paceOfMembers / fullPace)
	}
}
