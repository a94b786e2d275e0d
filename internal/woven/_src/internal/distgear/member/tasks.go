package member

// This file starts goroutines, here or in another process. One that has not begun is a closure, which is
// shared like any object.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A task is a goroutine that this package knows of, from its go statement on. It either starts here,
// once, or departs. A goroutine that moves gets a new task. All fields but DGTask and pooled are used
// with the lock held, except that the goroutine itself takes its state when it begins.
type task struct {
	runtime.DGTask // first: the runtime passes a pointer to it

	state // once it has begun, only the site is left

	family *family // nil at home
	first  bool    // of its family
	guest  bool    // it came from another process
	done   bool    // it has run here to its end

	isPartial bool // it has arrived or left while it was running

	previous, next *task // in running

	checkpoints int       // that it has taken in this process, or has come with
	calls       bool      // it waits in Call, which has taken a checkpoint
	selects     bool      // it is in a select with a shared channel
	hasTicket   bool      // its family's record is the checkpoint before its present operation
	isRebuilt   bool      // resume has yet to give it its frames
	replays     []receipt // of its next operations, which were performed before it came here
	looksUp     *token    // between BeginLookup and EndLookup
	latestFile  uintptr   // see NoteOpened; only the goroutine uses it, and it keeps nothing alive
	pooled      pooled
	fileCall    fileCall
	pace        taskPace

	booked int64 // the part of its work that is in its site's tally

	heldUpAt int64 // unless 0, it waits for a token since then
	permit   permitWait

	teamwork
	taskOnTrips
	children childTime

	// receiving is the goroutine's next operation, if home has begun that together with its last.
	receiving *servedOperation

	// Of a task in departures.
	to     uint32
	pinned string // not empty: it must run in that process, and this is what it does
}

// departures holds the tasks that leave with the next commit.
var departures []*task

// running is the first of the tasks that have started here and have not ended.
var running *task

func currentTask() *task { return (*task)(unsafe.Pointer(runtime.DGCurrentTask())) }

func closureOf(f func()) unsafe.Pointer { return *(*unsafe.Pointer)(unsafe.Pointer(&f)) }

// Go is a go statement at pc, in a function that returns to caller. It reports whether it has taken
// the goroutine; otherwise the runtime starts an ordinary one.
func (upperHalf) Go(f func(), pc, caller uintptr) bool {
	lock()
	defer unlock()

	joinsStep := beforeHelper(f, pc, caller)

	// A goroutine that joins the family must see the writes of this step. They may all have gone to private neighbours
	// of shared objects, and a checkpoint would have all the data of a job that is about to start its helpers.
	hasWrites := runtime.DGStepIsOpen() || mayDependOnRelatives()
	keepsWrites := hasWrites && (joinsStep || keepsStepAtGo())
	if hasWrites && !keepsWrites {
		finishStep()
		checkpointIfExposed()
	}
	if homebound.holds() {
		return false
	}
	s := siteOfCaller(pc, caller, *(*uintptr)(closureOf(f)))
	if s.housekeeping {
		return false
	}
	if s.passesFunction {
		s.noteArgument(capturedCode(closureOf(f)))
	}
	s.pool.countStart()

	// A member needs a task even for a goroutine that stays: the hub must know what would die with it.
	// Nothing could come of measuring such a goroutine at home, but an explanation. A command needs to know its site.
	if atHome && !s.needsTaskForCommands() && (s.AtHome && !settings.explain || s.SkipsWatching()) {
		s.here.goroutines++
		return false
	}

	t := &task{state: state{run: f, site: s, labels: runtime.DGLabels()}}
	t.joinJob(currentTask())
	switch parent := currentFamily(); {
	case atHome:
	case parent == nil:
		t.joinFamily(newSeenFamily(s.name))
	case !t.foundFamily(parent):
		t.joinFamily(parent)
	}
	t.place()

	if keepsWrites && running != t {
		finishStep()
	}
	checkpointIfExposed()
	return true
}

func checkpointIfExposed() {
	if f := currentFamily(); f != nil && f.seen.Load() {
		checkpoint()
	}
}

func (t *task) joinFamily(f *family) {
	t.family, t.Seen, t.Joint, t.Relatives = f, &f.seen, &f.isJoint, &f.live
	f.live++
}

// canStartAgain reports whether the calling goroutine has had no effect since the state that the hub has of it. It may
// take back the goroutine's step, so after true the caller must call startAgainIn.
func (t *task) canStartAgain() bool {
	f := t.family
	isUnseen := func() bool {
		return t.first && f.live == 1 && !t.Seen.Load() && t.receiving == nil && len(f.created) == 0
	}

	// Without its burst, the goroutine would have taken a checkpoint at its last operation.
	if (currentBurst() != nil || f.mustSurvive()) && isUnseen() && runtime.DGStepIsOpen() && undoSteps(nil) {
		return true
	}
	finishStep()
	return isUnseen()
}

// start runs the task in this process. Only the placer calls it.
func (t *task) start(probe bool) {
	t.watch(probe)
	t.enlist()
	t.beginHelping()
	runtime.DGGo(func() { t.begin()() }, t.site.pc)
}

// begin runs on the task's goroutine. It returns the function of the go statement, or resumes the goroutine.
func (t *task) begin() func() {
	runtime.DGBegin(&t.DGTask)
	runtime.DGSetLabels(t.labels)
	t.joinPool()

	// The site may keep the task, and must not keep the program's objects.
	from := t.state
	t.run, t.labels, t.frames, t.shared, t.receipts = nil, nil, nil, nil, nil
	if from.run != nil && from.losses.Count == 0 && !survival.moves {
		return from.run
	}

	lock()
	if from.losses.Count > 0 && t.family != nil {
		t.beginAsSuspect()
	}
	if from.run == nil {
		t.replays, t.checkpoints, t.isPartial = from.receipts, 1, true
		runtime.DGWatchExits(t.isVisitor())
		resume(from, nil)
	}
	if survival.moves && atHome && t.site.Spread {
		t.Summon()
	}
	unlock()
	return from.run
}

func (t *task) enlist() {
	t.next, running = running, t
	if t.next != nil {
		t.next.previous = t
	}
}

func (t *task) delist() {
	if t.previous != nil {
		t.previous.next = t.next
	} else {
		running = t.next
	}
	if t.next != nil {
		t.next.previous = t.previous
	}
	t.previous, t.next = nil, nil
}

// Finished is the last thing that the goroutine of a task does.
func (upperHalf) Finished(finished *runtime.DGTask) {
	t := (*task)(unsafe.Pointer(finished))
	if !t.done {
		lock()
		if !t.leavesStepToJob() {
			if t.first || runtime.DGStepIsOpen() || mayDependOnRelatives() {
				avoidEffectAmongRelatives()
			}
			finishStep()
		}
		t.countEnd()
		t.site.trips.NoteEnd(&t.interlude)
		t.end()
		unlock()
	}
}

// end notes that the calling goroutine has finished, or goes on in another process.
func (t *task) end() {
	t.done = true
	t.delist()
	if t.family != nil {
		t.family.leave()
		if t.family.live == 0 || t.Seen.Load() {
			t.pooled.free()
		}
		t.pooled = pooled{}
	}
	t.unwatch()
	t.endPermitWait()
	t.endHelping()
	if t.isVisitor() {
		t.site.Live--
		return
	}

	wasFull := t.site.Live == runtime.DGProcessors() && !t.site.AtHome
	if moves.vacancy.HasBegun() && (wasFull || inMember && running == nil) {
		restartVacancy() // the others take the site for full here, or the member for occupied
	}
	placer.Finished(placementHost{}, &t.site.Site, t.allWork(), leaving || placer.Resting && inMember || t.site.ReturnsGuests)
}

// departTo lets the task leave with the next commit, and asks for that commit.
func (t *task) departTo(process uint32) {
	t.to = process
	departures = append(departures, t)
	noteDeparture(t)

	// If the family started again, it would send this goroutine a second time.
	if t.family != nil {
		t.family.expose(hasRelatives)
		t.family.leave()
	}
	commitNow()
}

// encodeDepartures is the first step of a commit. It shares the closures of the departing tasks, and
// so all that those lead to.
func encodeDepartures() {
	for _, t := range departures {
		shareVariables()
		t.encode(beginNote(), t.to)

		g := protocol.Goroutine{ID: nextGoroutineID(), To: max(t.to, protocol.Home), Name: t.site.name}
		g.Body = endBody(g.ID)
		if t.pinned != "" {
			g.Pinned, g.Name = true, t.pinned
		}
		draft.message.Starts = append(draft.message.Starts, g)
	}
	departures = nil
}

// An arrival is what a role does with a goroutine that the hub has sent, before that is placed.
type arrival func(t *task, g *protocol.Goroutine)

// admit takes a goroutine that the hub has sent, and places it.
func admit(g *protocol.Goroutine, arrive arrival) {
	from, holder := decodeState(&protocol.Reader{Rest: g.Body})
	t := &task{state: from, guest: true}
	arrive(t, g)

	saidIdle = false
	restartVacancy()
	advanceHorizon()
	t.placeGuest(holder, protocol.Maker(g.ID))
}

// arriveAtHome lets the hub forget the goroutine: the program does not outlive home.
func (t *task) arriveAtHome(g *protocol.Goroutine) { finish(g.ID) }

// arriveInMember founds the goroutine's family, whose state the hub keeps.
func (t *task) arriveInMember(g *protocol.Goroutine) {
	t.joinFamily(newFamily(g.ID, g.Name))
	t.first = true
	t.family.replaceRecord(t.state)
	if g.Pinned {
		t.family.tether = "it works for a goroutine of another process"
		t.family.expose("")
	}
	if t.losses.Count > 0 {
		t.site.NoteDisplaced()
	}
	upkeep.noteArrival(t)
	occupants.noteArrival(protocol.Maker(g.ID))
	noteGuest(t, protocol.Maker(g.ID))
}

// placeGuest places a goroutine that was meant for the process holder. If that is another, it is gone or leaving.
func (t *task) placeGuest(holder, sender uint32) {
	switch {
	case holder == self || !survival.enabled:
		t.redeemTicket()
		t.place()
	case holder == anyProcess:
		losses.leavers = append(lite.Without(losses.leavers, sender), sender)
		t.findRefuge(sender, placement.Loss{IsExcused: true})
	default:
		losses.orphans = append(losses.orphans, orphan{t, holder})
	}
}

// Call runs f in another process and waits for it. If that process is lost, the program ends, and
// the message names the call by what. The caller does not hold the lock.
func Call(process uint32, what string, f func()) {
	done := &struct {
		runtime.DGCounter
		f        func()
		isUrgent bool
	}{1, f, runtime.DGCheckpoints}
	run := func() {
		done.f()
		done.Add(-1)

		// With checkpoints each change of a file is a call. A busy process would hold the answer for a millisecond.
		if done.isUrgent {
			Exclusively(commitNow)
		}
	}

	lock()
	awaitRelatives()
	rehearseCall(run)
	finishStep()
	noteEffect("")
	noteCall()
	t := &task{state: state{run: run, site: siteAt(0, 0)}}
	t.pinned = "the " + what + " in " + image.DescribeCaller()
	t.departTo(process)
	checkpoint()
	unlock()

	setCalling(true)
	done.Wait()
	setCalling(false)
}

func setCalling(calls bool) {
	if t := currentTask(); t != nil {
		t.calls = calls
		if !calls {
			t.fileCall.end()
		}
	}
}

// startAtHome runs f at home, and does not wait for it.
func startAtHome(f func()) {
	lock()
	rehearseCall(f)
	finishStep()
	shareOwn(closureOf(f))
	noteEffect("")
	sendHome(f)
	checkpoint()
	unlock()
}

func sendHome(f func()) {
	t := &task{state: state{run: f, site: siteAt(0, 0)}, pinned: "a call to home"}
	t.departTo(protocol.Home)
}

// HomeIfElsewhere returns the number of home, or 0 at home.
func HomeIfElsewhere() uint32 {
	if runtime.DGInMember() {
		return protocol.Home
	}
	return 0
}

// AtHome runs f at home and waits for it.
func AtHome(f func()) {
	if runtime.DGInMember() {
		Call(protocol.Home, "call", f)
	} else {
		f()
	}
}
