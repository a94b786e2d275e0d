package member

// This file lets a goroutine of a member go home for the operations between two of its tasks. Package tenure says why and
// when.
//
//  1. At an operation that would need a message, the goroutine takes a checkpoint and moves home (beginTripIfBetter).
//  2. There it is a visitor, and runs like any goroutine. The placer does not judge it, since its work is elsewhere.
//  3. After an exit it goes back to its member (Passed). An exit is an operation on a shared object after which home has
//     seen a visitor compute (visitorList.review). It is known by all the frames on its stack.
//  4. If the goroutine needs another trip before it has computed, home forgets that exit.
//  5. If visitors do their tasks at home all the same, home ends the trips.
//
// Both moves are those of moves.go, so either may fail. The goroutine then goes on where it is.

import (
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"internal/distgear/tenure"
	"runtime"
	"unsafe"
)

// A trip is a part of a goroutine's state. The zero value is that of a goroutine that has come in another way.
type trip struct {
	member uint32 // from which it has set out
	exit   uint64 // on the way back, where it has left home; on the way there, an exit that was too early, or 0
}

// A taskOnTrips is a part of a task.
type taskOnTrips struct {
	// In a member.
	interlude  tenure.Interlude
	beginsTrip bool // the checkpoint that is under way moves it home

	// At home.
	latestOperation uint64
	workedAtLatest  int64
	mightHaveLeft   bool // home had learnt an exit by its latest operation
	isReviewed      bool // it is in visitors
}

// A siteOfTrips is a part of a site.
type siteOfTrips struct {
	trips tenure.Trips // in a member
	exits tenure.Exits // at home
}

// shortestRoundTrip is the least time that a member has waited for the answer to a message, or 0.
var shortestRoundTrip int64

// noteWait books a wait of the running goroutine. isRoundTrip says that its message was sent when it began. The program
// itself may have made the wait long, so it counts for no more than a visit of all processes.
func noteWait(time int64, isRoundTrip bool) {
	if isRoundTrip && (shortestRoundTrip == 0 || time < shortestRoundTrip) {
		shortestRoundTrip = max(time, 1)
	}

	t := currentTask()
	if t == nil || !inMember {
		return
	}
	lost := min(time, 2*int64(len(peers.ready))*shortestRoundTrip)
	if t.site.trips.NoteLoss(&t.interlude, lost, shortestRoundTrip, runtime.DGNow()) {
		t.site.announceTrips(true)
	}
}

// announceTrips begins or ends the trips of all members. One that made none would take the tokens away from home.
func (s *site) announceTrips(areMade bool) {
	w := beginNote(ofPlacement, placementTrips)
	s.encode(w)
	w.Bool(areMade)
	endNoteToAll(&draft.channels)
	commitWithin(soon)
}

func applyTrips(r *protocol.Reader) {
	s := decodeSite(r)
	if areMade := r.Bool(); areMade {
		s.trips.Begin(runtime.DGNow())
	} else {
		s.trips.Suspend(runtime.DGNow())
	}
}

// beginTripIfBetter precedes a change of a word, or with nil a wait at a channel, that this process cannot make by itself. No
// pointer to a task or the like may be live in the caller. The goroutine may go on at home, with the lock held there.
func beginTripIfBetter(word unsafe.Pointer) {
	if !wantsTrip() || isHeavy() {
		return
	}

	rehearseForStep()
	setBeginsTrip(true)
	checkpointAndWake(word) // the goroutine may be waiting for the token on behalf of the word's sleepers
	setBeginsTrip(false)
}

//go:noinline
func wantsTrip() bool {
	t := currentTask()
	if t == nil || !t.first || !t.Timed || !runtime.DGCheckpoints {
		return false
	}

	s := t.site
	s.trips.NoteMiss(&t.interlude, t.Worked())
	if !s.trips.AreMade(runtime.DGNow()) && !isDrawnForTest() || placer.Resting || leaving {
		return false
	}

	// What the goroutine has on this machine would keep it from coming back. So would frames of the standard library.
	hasTies := len(t.family.held) > 0 || s.readsMappings || HasLocalFolders || identifyOperation() == 0
	return !hasTies && currentBurst() == nil && mayKeepStep() && t.receiving == nil && len(t.replays) == 0
}

// isDrawnForTest lets the modes of the tests that move and pause all the time begin and end trips anywhere.
func isDrawnForTest() bool { return (survival.moves || survival.flickers) && runtime.DGRandom(3) == 0 }

//go:noinline
func setBeginsTrip(begins bool) {
	if t := currentTask(); t != nil {
		t.beginsTrip = begins
	}
}

// leaveOnTrip follows a checkpoint, and does not return.
func (t *task) leaveOnTrip() {
	from := t.family.last
	from.trip = trip{member: self}
	if !t.interlude.FollowsTask() {
		from.trip.exit = t.trip.exit
	}

	t.interlude = tenure.Interlude{} // what it would have cost is unknown
	t.site.ownTally().trips++
	t.moveTo(protocol.Home, from)
}

func (t *task) isOnTrip() bool { return t.trip.member != 0 }

// isVisitor reports whether the task is at home on a trip.
func (t *task) isVisitor() bool { return atHome && t.isOnTrip() }

// A visitorList has the visitors that may yet show home an exit.
type visitorList struct{ tasks []*task }

var visitors visitorList

// admit takes the place of the placer.
func (l *visitorList) admit(t *task) {
	t.site.exits.Remove(t.trip.exit)
	t.site.Live++
	t.start(false)
	t.Timed = true
}

// review is a part of home's service. A visitor's next operation would show the exit too, but only after its task. By then
// all other visitors would have begun theirs at home.
func (l *visitorList) review(now int64) {
	l.tasks = lite.Filter(l.tasks, func(t *task) bool {
		t.site.exits.NoteWork(t.latestOperation, t.Worked()-t.workedAtLatest)
		t.isReviewed = !t.done && t.IsWorking() && t.latestOperation != 0 && !t.site.exits.Has(t.latestOperation)
		return t.isReviewed
	})
	if len(l.tasks) > 0 {
		wakeAt(now + soon)
	}
}

// Passed follows a visitor's operation on a shared word, or with nil on a channel. The goroutine may go on in its member.
func (upperHalf) Passed(word unsafe.Pointer) {
	lock()
	if isExit := notePassing(); isExit && !runtime.DGCapture() {
		returnFromTrip(word)
	}
	unlock()
}

// notePassing reports whether the visitor is to go back now.
//
//go:noinline
func notePassing() (isExit bool) {
	t := currentTask()
	if !lite.Contains(peers.ready, t.trip.member) || placer.Resting || t.site.AtHome {
		runtime.DGWatchExits(false)
		return false
	}

	// The operations of a task's own contexts and log lines lie behind the exit.
	operation := identifyOperation()
	if operation == 0 {
		return false
	}

	if t.mightHaveLeft && t.site.exits.HaveFailed(t.Worked()-t.workedAtLatest) {
		t.site.announceTrips(false)
	}
	t.latestOperation, t.workedAtLatest, t.mightHaveLeft = operation, t.Worked(), t.site.exits.HasHadAny()
	if !t.isReviewed {
		t.isReviewed, visitors.tasks = true, append(visitors.tasks, t)
		wakeAt(runtime.DGNow() + soon)
	}
	return (t.site.exits.Has(operation) || isDrawnForTest()) && t.helpers == 0 && t.obstacleAtHome() == ""
}

// identifyOperation returns a hash of the goroutine's frames, or 0 if it could not leave home there. Those of package sync
// count too, since one call of it may make several operations.
func identifyOperation() (hash uint64) {
	var callers [64]uintptr
	n := runtime.DGReturnAddresses(callers[:])
	if n == len(callers) {
		return 0
	}

	for _, pc := range callers[:n] {
		if ownerOfFrame(pc) == frameOfLibrary {
			return 0
		}
		hash = (hash + uint64(pc)) * 0x9e3779b97f4a7c15
	}
	return hash
}

// returnFromTrip returns if the goroutine has to stay. It is moveFromHome without the search of code and variables, since
// the goroutine has run in the member before.
//
//go:noinline
func returnFromTrip(word unsafe.Pointer) {
	t := currentTask()
	defer clear(runtime.DGCaptured.Pointers)

	search := anchorSearch{site: t.site, budget: placement.MostCostOfReturn}
	for _, p := range runtime.DGCaptured.Pointers {
		search.follow(p)
	}
	search.visitPending()
	if search.isOver() || search.sawFile || t.site.readsMappings {
		return
	}

	if captured, refusal := captureObjects(t, true, placement.Unlimited); refusal == "" {
		runtime.DGWakeAll(word) // the goroutine cannot do that later
		captured.trip = trip{t.trip.member, t.latestOperation}
		t.site.exits.NoteReturn()
		t.moveTo(t.trip.member, captured)
	}
}
