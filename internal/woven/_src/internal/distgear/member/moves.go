package member

// This file moves running goroutines: out of a member that leaves, and to one that has joined.

import (
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// mostAttempts is how many synchronisations of a site's goroutines may pass without a move until a debt is void.
const mostAttempts = 256

// balanceEvery is the least time between two looks for running goroutines that idle members could have.
const balanceEvery = 200 * millisecond

// A debt is the number of a site's running goroutines that an idle member is to get.
type debt struct {
	to                   uint32
	goroutines, attempts int
}

var (
	newcomers   []uint32 // the members that have joined the running program, and have got no goroutine yet
	balanceAt   int64
	graceEndsAt int64
	testMoves   int
)

// moveIfDue follows a checkpoint, and does not return if the goroutine moves.
//
//go:noinline
func moveIfDue(word unsafe.Pointer) {
	t := currentTask()
	if !leaving && !survival.moves && (len(t.site.debts) == 0 || t.checkpoints < 3) {
		return // a goroutine with fewer is hardly the worker of a pool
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
	if testMoves++; testMoves <= firstMoves || testMoves%farEvery == 0 {
		to := others[runtime.DGRandom(len(others))]
		if to == protocol.Home || t.site.readsMappings {
			to = self // it would stay at home
		}
		t.moveTo(to, t.family.last)
	}

	resume(t.family.last, takeCapturedFiles())
}

// beginLeaving handles the hub's Leave, and SIGTERM.
func beginLeaving() {
	if leaving || isHome() {
		return
	}

	leaving = true
	graceEndsAt = runtime.DGNow() + int64(runtime.DGNumberSetting(protocol.EnvGrace))*millisecond
	if survival.enabled {
		for f := range families {
			f.updateRecord() // which excuses it
		}
		commitNow()
	}
}

// isDrained reports whether a member that leaves would lose no work, or has waited long enough. Goroutines that only
// wait go on as after a loss.
func isDrained(now int64) bool {
	for t := running; t != nil && survival.enabled && now < graceEndsAt; t = t.next {
		if !t.awaitsOthers() {
			wakeAt(min(now+soon, graceEndsAt))
			return false
		}
	}
	return true
}

// noteJoined handles the hub's Joined.
func noteJoined(process uint32) {
	if hasBegun := allProcessors != 0; hasBegun || !isHome() {
		newcomers = append(newcomers, process)
	}
}

// balance is a part of service on the link's goroutine. It offers running goroutines to newcomers. Other members
// would not do: one that is idle between two tasks counts as idle, and workers would go back and forth.
func balance(m moment) {
	if m.now < balanceAt || running == nil || running.next == nil {
		return
	}
	balanceAt = m.now + balanceEvery

	for _, process := range newcomers {
		offerRunning(process, placer.IdleProcessorsOf(process))
	}
}

// offerRunning decides how many running goroutines a member with idle processors is to get.
func offerRunning(process uint32, processors int) {
	if !survival.enabled || processors == 0 || homebound != "" || runtime.DGChoseOneProcessor() {
		return
	}

	for _, s := range sites {
		s.debts = filter(s.debts, func(d debt) bool { return d.to != process })
		if n := placer.Surplus(placementHost{}, &s.Site, processors); n > 0 {
			s.debts = append(s.debts, debt{to: process, goroutines: n})
		}
	}
	for t := running; t != nil && isHome(); t = t.next {
		if len(t.site.debts) > 0 && t.HasBegun() {
			t.Summon()
		}
	}
}

// creditor returns the member that is to get a goroutine of the site now, or 0.
func (s *site) creditor() uint32 {
	s.debts = filter(s.debts, func(d debt) bool {
		return d.goroutines > 0 && d.attempts < mostAttempts && s.Live > runtime.DGProcessors() && !s.AtHome
	})

	// Other processes may have been quicker.
	for i := range s.debts {
		d := &s.debts[i]
		if d.attempts++; placer.IdleProcessorsOf(d.to) > 0 {
			return d.to
		}
	}
	return 0
}

func (s *site) pay(to uint32) {
	for i := range s.debts {
		if d := &s.debts[i]; d.to == to {
			d.goroutines, d.attempts = d.goroutines-1, 0
		}
	}
	placer.NoteIdle(to, 0)
	newcomers = without(newcomers, to)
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
	if survival.moves && len(others) > 0 && !t.site.AtHome {
		to = others[runtime.DGRandom(len(others))]
	}
	if len(t.site.debts) > 0 {
		t.Summon()
	}

	t.site.wasAskedToMove = t.site.wasAskedToMove || to != 0
	if t.MayHoldDescriptor || hiddenOpener != "" || runtime.DGObstacle() != "" || len(t.replays) > 0 || homebound != "" {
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
	if search.visitPending(); !search.allowsMove() {
		const searchShare = 64 // of the time, which searches in vain may take
		balanceAt = max(balanceAt, runtime.DGNow()+searchShare*search.time())
		t.site.debts = nil
		return
	}

	shareVariables()
	commitNow()
	if captured, refusal := captureObjects(t, true, placement.Unlimited); refusal == "" {
		if t.site.pay(to); !t.site.Spread {
			lastPlaced = t.site
			placer.ForeseeCost(&t.site.Site, search.cost())
		}
		t.moveTo(to, captured)
	}
	t.site.debts = nil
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
		frame := frameAt(pc)
		name := frame.Function
		isOurs := stringslite.HasPrefix(name, "runtime.") || stringslite.HasPrefix(name, "internal/distgear/") ||
			stringslite.HasPrefix(name, "sync.") || stringslite.HasPrefix(name, "sync/atomic.")
		if !isOurs && firstInProgram([]uintptr{pc}) == 0 {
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
