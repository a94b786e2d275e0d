package member

// This file moves running goroutines: out of a member that leaves, to a process that is vacant, and back home.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// A mover is the state behind the moves of this process.
type mover struct {
	placement.Balancer
	vacancy placement.Vacancy // of this process

	// fullIn has the vacant processes with a goroutine of a go statement for each processor. A member that has just joined
	// hears of those before it has the site.
	fullIn map[siteKey][]uint32

	graceEndsAt int64 // 0 until the member is leaving, and constant from then on
	forTest     int   // the number of moves in ModeMoves
}

var moves = mover{fullIn: map[siteKey][]uint32{}}

// moveIfDue follows a checkpoint, and does not return if the goroutine moves.
//
//go:noinline
func moveIfDue(word unsafe.Pointer) {
	t := currentTask()
	if !leaving && !survival.moves && !t.beginsTrip && !t.isRecalled() && !t.isDueAtHome() && !t.site.MayPayWith(t.checkpoints) {
		return
	}

	runtime.DGWakeAll(word)
	if t.isDueAtHome() {
		t.moveTo(protocol.Home, t.family.last)
	} else if leaving {
		t.moveTo(anyProcess, t.family.last)
	} else if t.beginsTrip && !t.isRecalled() {
		t.leaveOnTrip()
	} else if survival.moves {
		t.moveForTest()
	} else if t.isRecalled() {
		t.site.ownTally().recalled++
		t.moveTo(protocol.Home, t.family.last)
	} else if to := t.site.creditor(); to != 0 {
		t.site.pay(to)
		t.moveTo(to, t.family.last)
	}
}

// moveTo ends the calling goroutine, which goes on in another process from a state that was just captured.
func (t *task) moveTo(process uint32, from state) {
	files := takeCapturedFiles()
	(&task{state: from, guest: true}).departTo(process)
	t.isPartial = true
	t.end()
	unlock()

	files.abandon()
	runtime.DGVanish()
}

// moveForTest is for ModeMoves. A program may synchronise millions of times, so after the first moves most
// rebuild the goroutine in the same process, with a new stack and new private objects.
func (t *task) moveForTest() {
	const firstMoves, farEvery = 256, 64
	moves.forTest++
	if moves.forTest <= firstMoves || moves.forTest%farEvery == 0 {
		to := peers.ready[runtime.DGRandom(len(peers.ready))]
		if to == protocol.Home || t.site.readsMappings {
			to = self // it would stay at home
		}
		t.moveTo(to, t.family.last)
	}

	resume(t.family.last, takeCapturedFiles())
}

// beginLeaving handles the hub's Leave, and SIGTERM, which only a member catches.
func beginLeaving() {
	if leaving {
		return
	}

	leaving, credit.IsUnlimited = true, true
	moves.graceEndsAt = runtime.DGNow() + int64(runtime.DGNumberSetting(protocol.EnvGrace))*millisecond
	if survival.enabled {
		for f := range families.unreported {
			f.updateRecord() // which excuses it
		}
		commitNow()
	}
}

// isDrained reports whether a member that leaves would lose no work, or has waited long enough. Goroutines that only
// wait go on as after a loss.
func isDrained(now int64) bool {
	for t := running; t != nil && survival.enabled && now < moves.graceEndsAt; t = t.next {
		if !t.awaitsOthers() {
			wakeAt(min(now+soon, moves.graceEndsAt))
			return false
		}
	}
	return true
}

// balance is a part of service on the link's goroutine. It tells the others whether this process is vacant, and
// offers running goroutines to those that are.
func balance(m moment) {
	if !survival.enabled || len(peers.ready) == 0 || !moves.BeginsLook(m.now) {
		return
	}

	moves.NoteIdleTime(m.now, runtime.DGIdleTime())
	announceVacancy(m.now)
	hasSeveral := running != nil && running.next != nil
	if hasSeveral && len(moves.Vacant()) > 0 && homebound.reason == "" && !runtime.DGChoseOneProcessor() {
		offerRunning(m)
	}
}

// announceVacancy sends a note if a vacancy of this process begins or ends.
func announceVacancy(now int64) {
	if placer.Resting || leaving || runningChildren > 0 || atHome && !table.hasVariables {
		restartVacancy()
		return
	}
	if !moves.vacancy.Changes(now, runtime.DGIdleTime()) {
		return
	}

	w := beginNote(ofPlacement, placementVacancy)
	w.Uint(uint64(self))
	w.Bool(moves.vacancy.HasBegun())

	// If a pool's workers here wait for jobs, more of them would only wait too.
	for key, s := range sites {
		if s.Live >= runtime.DGProcessors() {
			w.Bool(true)
			w.Uint(uint64(key.pc))
			w.Uint(uint64(key.code))
		}
	}
	w.Bool(false)

	// A whole commit would send memory that is yet to be written again.
	var records protocol.Writer
	endNoteToAll(&records)
	commitRecordsOnly(records, peers.ready...)
}

func applyVacancy(r *protocol.Reader) {
	process, hasBegun := uint32(r.Uint()), r.Bool()
	moves.forgetFullSites(process)
	for r.Bool() {
		key := siteKey{uintptr(r.Uint()), uintptr(r.Uint())}
		moves.fullIn[key] = append(moves.fullIn[key], process)
	}

	if hasBegun {
		moves.NoteVacancy(process)
		moves.LookSoon()
	} else {
		moves.Forget(process)
	}
}

func (m *mover) forgetFullSites(process uint32) {
	for key, full := range m.fullIn {
		m.fullIn[key] = lite.Without(full, process)
	}
}

// welcome handles a Joined. The new member may get more goroutines than it can run, and must learn which processes are vacant.
func (m *mover) welcome(process uint32) {
	m.NoteJoined(process)
	if m.vacancy.HasBegun() {
		restartVacancy()
	}
}

// restartVacancy follows an event at which the other processes forget that this one is vacant, or after which it has
// to tell them anew.
func restartVacancy() { moves.vacancy = placement.Vacancy{} }

// offerRunning decides how many running goroutines the vacant processes are to get.
func offerRunning(m moment) {
	for _, s := range sites {
		takers := moves.Vacant()
		if s.Spread {
			takers = moves.TakersOfSpread()
		}
		if full := moves.fullIn[s.siteKey]; len(full) > 0 {
			takers = lite.Filter(append([]uint32(nil), takers...), func(process uint32) bool { return !lite.Contains(full, process) })
		}
		if m.someIdle && !s.Spread || len(takers) == 0 {
			continue // a move would gain nothing
		}
		if inMember && s.mayMissMapping() {
			continue // a member does not search before a move, and the taker may be apart
		}
		s.inspectRunning()
		placer.Offer(placementHost{}, &s.Site, takers)

		// The verdict may date from a busy start, so the next look needs new counts.
		if s.Live > runtime.DGProcessors() && !s.AtHome {
			s.EachProbe(func(g placement.Goroutine) {
				if t := g.(*task); t.HasBegun() && !t.done {
					t.ResumeMeasuring()
				}
			})
		}
	}

	for t := running; t != nil && atHome; t = t.next {
		if t.site.OwesGoroutines() && t.HasBegun() {
			t.Summon()
		}
	}
}

// creditor returns the member that is to get a goroutine of the site now, or 0.
func (s *site) creditor() uint32 { return placer.Creditor(placementHost{}, &s.Site) }

// pay precedes the move of one of the site's goroutines to its creditor.
func (s *site) pay(to uint32) {
	placer.Pay(&s.Site, to)
	moves.Forget(to)
	s.ownTally().moved++
	explainDeparture(s)
}

// Summoned lets a goroutine at home move. Home takes no checkpoints otherwise.
func (upperHalf) Summoned() {
	lock()
	if to := destinationFromHome(); to != 0 && !runtime.DGCapture() {
		moveFromHome(to)
	}
	unlock()
}

//go:noinline
func destinationFromHome() uint32 {
	t := currentTask()
	to := t.site.creditor()
	if survival.moves && len(peers.ready) > 0 && !t.site.AtHome {
		to = peers.ready[runtime.DGRandom(len(peers.ready))]
	}
	if t.site.OwesGoroutines() {
		t.Summon()
	}

	// A job is between two pieces of work when it has no helpers, and has the least data then.
	if to == 0 || t.needsMemoryHere(to) || len(t.replays) > 0 || homebound.reason != "" || t.helpers > 0 && !t.site.Spread {
		return 0
	}

	if obstacle := t.obstacleAtHome(); obstacle != "" {
		t.site.whyNoMove = obstacle
		return 0
	}
	return to
}

// obstacleAtHome returns why the calling goroutine cannot leave home now, whatever it leads to, or "".
func (t *task) obstacleAtHome() string {
	switch {
	case homebound.hiddenOpener != "":
		return "the program uses " + homebound.hiddenOpener + " as a value"
	case t.MayHoldDescriptor:
		return mayHoldDescriptor
	}
	return runtime.DGObstacle()
}

const mayHoldDescriptor = "it may have the number of a descriptor"

// moveFromHome returns if the goroutine has to stay. All that it leads to becomes shared, since other goroutines
// here may have that too.
//
//go:noinline
func moveFromHome(to uint32) {
	t := currentTask()
	defer clear(runtime.DGCaptured.Pointers)

	s, worked := t.site, t.Worked()
	budget := placer.BudgetOfMove(placementHost{}, &s.Site)
	search := newSearch(s, placement.LimitOfSearch(budget))
	search.thorough, search.skipsShared = true, s.hasMoved && !s.mayMeetNewMapping()
	if !search.followCallers() {
		return
	}
	search.followFrames(&runtime.DGCaptured)
	search.visitPending()
	obstacle := search.obstacleToMove()
	s.wasAnchored = search.anchor != ""
	t.ResetWork(worked) // the search is no work of the goroutine

	if obstacle != "" || search.Cost() > budget {
		if s.whyNoMove = obstacle; obstacle == "" {
			search.noteHeaviest()
			placer.BookMove(&s.Site, placement.Shipment{Lacking: search.Cost(), IsExact: !search.isOver()}, budget)
		} else {
			moves.NoteVainSearch(runtime.DGNow(), search.SearchTime())
		}
		s.CancelDebts()
		return
	}

	// The time of sharing is a part of the bet, and no reason for a rest.
	watch := runtime.DGStartStopwatch()
	books.departingSite = s
	t.takeFileAlong(search)
	shareVariables()
	commitNow()
	captured, refusal := captureObjects(t, true, placement.Unlimited)
	if s.whyNoMove = refusal; refusal == "" {
		s.hasMoved = true
		s.pay(to)
		if !s.Spread {
			books.lastPlaced = s
			placer.BookMove(&s.Site, placement.Shipment{Goroutines: 1, Cost: search.Cost()}, budget)
		}
		t.moveTo(to, captured)
	}
	moves.NoteVainSearch(runtime.DGNow(), watch.Elapsed())
	s.CancelDebts()
}

// MarkOpenedForMember is set by package internal/poll. It treats a private poll.FD as if home had opened it for a member.
var MarkOpenedForMember func(fd unsafe.Pointer)

// NoteOpened records the poll.FD of a file that the calling goroutine has opened by its path. It needs no lock.
func NoteOpened(fd unsafe.Pointer) {
	if t := currentTask(); t != nil {
		t.latestFile = uintptr(fd)
	}
}

// takeFileAlong precedes a move from home. A job may have created its output already. In a member that would count as a
// file of all goroutines, and each write would take a checkpoint with the job's data.
func (t *task) takeFileAlong(search *anchorSearch) {
	if !search.visited.Has(t.latestFile) {
		return
	}

	// The address may belong to another object by now.
	found := runtime.DGFind(image.Pointer(uint64(t.latestFile)))
	if found.Index == 0 && found.Type != nil && typeinfo.QualifiedName(found.Type) == "os.file" {
		MarkOpenedForMember(found.Start)
	}
}

// followFrames follows the pointers on a stack, and the methods of its interfaces, which stack maps do not mark.
func (s *anchorSearch) followFrames(frames *runtime.DGFrames) {
	for _, p := range frames.Pointers {
		s.follow(p)
	}

	words := map[uintptr]bool{}
	for _, word := range frames.Words {
		words[word] = true
	}
	for _, table := range runtime.DGMethodTablesAmong(words) {
		s.followMethods(table)
	}
}

// followCallers follows the code of the goroutine's frames. It reports false within the standard library, whose
// locks home does not count.
func (s *anchorSearch) followCallers() bool {
	var callers [128]uintptr
	n := runtime.Callers(1, callers[:])
	for _, pc := range callers[:n] {
		if ownerOfFrame(pc) == frameOfLibrary {
			return false
		}
		s.followCode(image.FrameAt(pc).Entry)
	}
	return n < len(callers)
}

// A frameOwner says whose code a return address lies in.
type frameOwner uint8

const (
	frameOfRuntime frameOwner = iota + 1 // or of package sync, or of this one
	frameOfLibrary
	frameOfProgram
)

// frameOwners is a cache.
var frameOwners = map[uintptr]frameOwner{}

func ownerOfFrame(pc uintptr) frameOwner {
	if owner := frameOwners[pc]; owner != 0 {
		return owner
	}

	// Code of package sync is often inlined into the program's.
	owner, name := frameOfLibrary, image.FrameAt(pc).Function
	for _, prefix := range [...]string{"runtime.", "internal/distgear/", "sync.", "sync/atomic."} {
		if stringslite.HasPrefix(name, prefix) {
			owner = frameOfRuntime
		}
	}
	if image.IsOfProgram(pc) && (owner == frameOfRuntime || image.FirstInProgram([]uintptr{pc}) != 0) {
		owner = frameOfProgram
	}
	frameOwners[pc] = owner
	return owner
}

// obstacleToMove is find for a running goroutine, which may hold the number of a descriptor already. It returns what
// keeps the goroutine at home whatever its data costs, or "".
func (s *anchorSearch) obstacleToMove() string {
	switch {
	case s.anchor != "":
		return "it uses " + s.anchor
	case s.site.startsCommands || s.needsDescriptor():
		return mayHoldDescriptor
	case (s.callsKernel || s.site.usesDescriptors) && runtime.DGAnyHasDescriptor.Load():
		return mayHoldDescriptor // another goroutine may have passed it one
	case s.site.readsMappings:
		return "it reads mapped memory"
	case runtime.DGSetting(protocol.EnvLocal) != "":
		return "it may have left files in a local directory" // home does not follow that
	}

	if !s.isOver() {
		s.weighVariables()
	}
	return ""
}
