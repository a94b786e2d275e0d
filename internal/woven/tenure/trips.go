package tenure

// This file decides when the goroutines of a go statement make trips to home.
//
// A pool of a library takes several locks and channels between two tasks. On a slow link each of their tokens goes round all
// processes, and the goroutines behind it wait in a row. It is cheaper to move the goroutine: it goes home, makes all these
// operations there, and comes back for its next task. That takes one round trip, and holds up no other goroutine.

const (
	// shortestTask is the least work between two operations that counts as a task. The operations between two tasks are an
	// interlude.
	shortestTask = 2_000_000

	// tripCost is several times the processor time that a trip takes in both processes and the hub.
	tripCost = 2_000_000

	// An interlude is costly if it loses costlyRoundTrips round trips, and one part in costlyShare of the task before it.
	costlyRoundTrips = 3
	costlyShare      = 32

	// costlyToBegin is by how many the costly interludes must outnumber the others before trips begin.
	costlyToBegin = 3

	// tripsLast is the time after which the tokens get another chance.
	tripsLast = 60_000_000_000

	// A task that a visitor does at home outweighs strandedWeight returns. Trips have failed when such tasks lead by
	// mostStranded. Home remembers mostReturns returns.
	strandedWeight = 4
	mostStranded   = 8
	mostReturns    = 256

	firstSuspension = 2_000_000_000

	// mostExits bounds the exits of one go statement.
	mostExits = 32
)

// An Interlude is what a goroutine of a member has done since its latest task. The zero value precedes the first task, when
// a goroutine fetches many tokens that its process is going to keep. That one is never costly.
type Interlude struct {
	task     int64 // the work before it
	workedAt int64 // the goroutine's work at the latest miss
	lost     int64
	isCostly bool
}

// FollowsTask reports whether the goroutine has had a task.
func (i *Interlude) FollowsTask() bool { return i.task != 0 }

// Trips is what a member knows about the trips of one go statement. The zero value makes none.
type Trips struct {
	costly       int
	until        int64
	notBefore    int64 // see Suspend
	suspendedFor int64
}

// NoteMiss precedes an operation that needs a message, of a goroutine that has done so much work.
func (t *Trips) NoteMiss(i *Interlude, worked int64) {
	if task := worked - i.workedAt; task >= shortestTask {
		t.NoteEnd(i)
		*i = Interlude{task: task}
	}
	i.workedAt = worked
}

// NoteEnd records the end of an interlude.
func (t *Trips) NoteEnd(i *Interlude) {
	if i.FollowsTask() && !i.isCostly {
		t.costly = max(t.costly-1, 0)
	}
}

// NoteLoss records time that a goroutine has waited for a message. It reports whether that has made trips begin.
func (t *Trips) NoteLoss(i *Interlude, lost, roundTrip, now int64) (haveBegun bool) {
	i.lost += lost
	if i.isCostly || !i.FollowsTask() || i.lost < max(costlyRoundTrips*roundTrip, tripCost, i.task/costlyShare) {
		return false
	}

	i.isCostly = true
	t.costly++
	if t.costly < costlyToBegin || t.AreMade(now) || now < t.notBefore {
		return false
	}
	t.Begin(now)
	return true
}

// Begin lets the goroutines make trips for a while.
func (t *Trips) Begin(now int64) {
	if now >= t.notBefore {
		t.costly, t.until = 0, now+tripsLast
	}
}

// Suspend ends trips that have failed, and lets none begin for a while.
// One failure may be due to a busy moment at home, so the first time is short.
func (t *Trips) Suspend(now int64) {
	length := min(max(4*t.suspendedFor, firstSuspension), tripsLast)
	*t = Trips{notBefore: now + length, suspendedFor: length}
}

// AreMade reports whether goroutines go home at their next miss.
func (t *Trips) AreMade(now int64) bool { return now < t.until }

// Exits are the operations of one go statement that a task has followed at home. A goroutine on a trip goes back after any of
// them. The zero value has none.
type Exits struct {
	operations []uint64
	hasHadAny  bool
	balance    int // the returns, less the weight of the tasks that visitors have done at home
}

// HasHadAny reports whether home has ever known an exit. Until then each visitor has to do its task there.
func (e *Exits) HasHadAny() bool { return e.hasHadAny }

// NoteReturn records that a visitor has gone back.
func (e *Exits) NoteReturn() { e.balance = min(e.balance+1, mostReturns) }

// HaveFailed follows a visitor's work between two operations. It reports whether visitors do so many tasks at home that
// trips must end. They may be unable to leave, or their exit may lie in a loop.
func (e *Exits) HaveFailed(work int64) bool {
	if work >= shortestTask {
		e.balance -= strandedWeight
	}
	if e.balance > -strandedWeight*mostStranded {
		return false
	}
	e.balance = 0
	return true
}

// NoteWork records that a goroutine has worked for some time since an operation, which is 0 if that is unknown.
func (e *Exits) NoteWork(operation uint64, work int64) {
	if operation != 0 && work >= shortestTask && !e.Has(operation) && len(e.operations) < mostExits {
		e.operations, e.hasHadAny = append(e.operations, operation), true
	}
}

// Has reports whether an operation is an exit.
func (e *Exits) Has(operation uint64) bool {
	for _, exit := range e.operations {
		if exit == operation {
			return true
		}
	}
	return false
}

// Remove follows the return of a goroutine that has had to go home again before its task.
func (e *Exits) Remove(operation uint64) {
	kept := e.operations[:0]
	for _, exit := range e.operations {
		if exit != operation {
			kept = append(kept, exit)
		}
	}
	e.operations = kept
}
