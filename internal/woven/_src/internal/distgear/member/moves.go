package member

// This file moves running goroutines: out of a member that leaves, and to one that has joined.

import (
	"internal/distgear/image"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// A mover is the state behind the moves of this process.
type mover struct {
	placement.Balancer

	graceEndsAt int64 // 0 until the member is leaving, and constant from then on
	forTest     int   // the number of moves in ModeMoves
}

var moves mover

// moveIfDue follows a checkpoint, and does not return if the goroutine moves.
//
//go:noinline
func moveIfDue(word unsafe.Pointer) {
	t := currentTask()
	if !leaving && !survival.moves && !t.site.MayPayWith(t.checkpoints) {
		return
	}

	runtime.DGWakeAll(word)
	if leaving {
		t.moveTo(anyProcess, t.family.last)
	} else if survival.moves {
		t.moveForTest()
	} else if to := t.site.creditor(); to != 0 {
		t.site.pay(to)
		t.moveTo(to, t.family.last)
	}
}

// moveTo ends the calling goroutine, which goes on in another process from a state that was just captured.
func (t *task) moveTo(process uint32, from state) {
	files := takeCapturedFiles()
	(&task{state: from, guest: true}).departTo(process)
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

// balance is a part of service on the link's goroutine. It offers running goroutines to newcomers.
func balance(m moment) {
	if running == nil || running.next == nil || !moves.BeginsLook(m.now) {
		return
	}

	for _, process := range moves.Newcomers() {
		offerRunning(process, placer.IdleProcessorsOf(process))
	}
}

// offerRunning decides how many running goroutines a member with idle processors is to get.
func offerRunning(process uint32, processors int) {
	if !survival.enabled || processors == 0 || homebound.reason != "" || runtime.DGChoseOneProcessor() {
		return
	}

	for _, s := range sites {
		placer.Offer(placementHost{}, &s.Site, process, processors)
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

	t.site.wasAskedToMove = t.site.wasAskedToMove || to != 0
	if t.MayHoldDescriptor || homebound.hiddenOpener != "" || runtime.DGObstacle() != "" || len(t.replays) > 0 || homebound.reason != "" {
		return 0
	}
	return to
}

// moveFromHome returns if the goroutine has to stay. All that it leads to becomes shared, since other goroutines
// here may have that too.
//
//go:noinline
func moveFromHome(to uint32) {
	t := currentTask()
	defer clear(runtime.DGCaptured.Pointers)

	search := newSearch(t.site, placer.BudgetOfMove(placementHost{}, &t.site.Site))
	search.thorough = true
	if !search.followCallers() {
		return
	}
	search.followFrames(&runtime.DGCaptured)
	search.visitPending()
	if !search.allowsMove() {
		moves.NoteVainSearch(runtime.DGNow(), search.SearchTime())
		t.site.CancelDebts()
		return
	}

	shareVariables()
	commitNow()
	captured, refusal := captureObjects(t, true, placement.Unlimited)
	if refusal == "" {
		t.site.pay(to)
		if !t.site.Spread {
			books.lastPlaced = t.site
			placer.ForeseeCost(&t.site.Site, search.Cost())
		}
		t.moveTo(to, captured)
	}
	t.site.CancelDebts()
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
		frame := image.FrameAt(pc)
		name := frame.Function
		isOurs := stringslite.HasPrefix(name, "runtime.") || stringslite.HasPrefix(name, "internal/distgear/") ||
			stringslite.HasPrefix(name, "sync.") || stringslite.HasPrefix(name, "sync/atomic.")
		if !isOurs && image.FirstInProgram([]uintptr{pc}) == 0 {
			return false
		}
		s.followCode(frame.Entry)
	}
	return n < len(callers)
}

// allowsMove is find for a running goroutine, which may hold the number of a descriptor already.
func (s *anchorSearch) allowsMove() bool {
	if s.isOver() || s.callsKernel || s.site.usesDescriptors || s.site.readsMappings {
		return false
	}
	if runtime.DGSetting(protocol.EnvLocal) != "" {
		return false // it may have left files in a local folder, and home does not follow that
	}
	s.weighVariables()
	return !s.isOver()
}
