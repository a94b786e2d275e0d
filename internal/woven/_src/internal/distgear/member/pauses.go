package member

// This file lets a member pause its checkpoints and steps while they cost too much. Costs are estimates in
// nanoseconds: by a clock, a busy machine would expose goroutines just when a loss is most likely.

import (
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
)

const (
	checkpointCost = 2000
	markedCardCost = 60
	copyObjectCost = 600
	copyBytesCost  = 150  // of a thousand
	sendBytesCost  = 4000 // of a thousand, for this process and the hub

	// A member earns one part in survivalShare of its processors' time, and during a pause one in pausedShare.
	survivalShare, pausedShare = 10, 50
	firstCredit, mostCredit    = 30 * millisecond, 1000 * millisecond

	// The first goroutines of a member fill its caches amid their work, all at once and with large checkpoints. A
	// reserve that is never refilled pays for those. A loop around a lock gets little of it.
	firstReserve                      = 500 * millisecond
	earlyCheckpoints, largeCheckpoint = 32, 200 * microsecond

	// A pause is twice as long as the last, unless that one is long past.
	firstPause, longestPause = 1000 * millisecond, 32_000 * millisecond

	tooCostly = "checkpoints took more than a tenth of its process's time, and were paused; -survive always keeps them"
)

var survival struct {
	enabled, always, moves, flickers bool // the run's settings, also at home

	credit, earnedUntil int64
	reserve             int64
	sharedEarly         int64 // see chargeEarlySharing
	pause, resumeAt     int64 // the length and the end of the latest pause
}

func configureSurvival(modes []string) {
	s := &survival
	if !runtime.DGCanCapture || runtime.DGSteps || settings.race {
		return
	}

	s.moves = contains(modes, protocol.ModeMoves)
	s.flickers = contains(modes, protocol.ModePauses)
	s.always = s.moves || s.flickers || contains(modes, protocol.ModeSurviveAlways)
	s.enabled = s.always || contains(modes, protocol.ModeSurvive)
	if s.flickers {
		runtime.DGMostMarked = 8 // so that tests meet steps which sweep
	} else if s.always {
		runtime.DGMostMarked = ^uintptr(0)
	}
	s.credit, s.reserve, s.earnedUntil = firstCredit, firstReserve, runtime.DGNow()
	if s.enabled && !isHome() {
		runtime.DGCheckpoints, runtime.DGSteps, FollowsEffects = true, true, true
	}
}

func charge(cost int64) { survival.credit -= cost }

// chargeEarlySharing follows a step that has shared objects at some cost. That is free if a commit is needed anyway
// before the next step. Otherwise the objects might never have left the process.
func chargeEarlySharing(cost int64) {
	charge(survival.sharedEarly)
	survival.sharedEarly = cost
}

// costOfTable returns what it has cost to share the objects so far.
func costOfTable() int64 {
	return int64(objectsMade)*shareObjectCost + int64(table.bytes)*shareBytesCost/1000
}

// Charge books what the caller spends only in order to survive. It needs no lock.
func Charge(nanoseconds int64) { runtime.DGCostOfSteps.Add(nanoseconds) }

// allowance returns what the process may spend now.
func allowance() int64 {
	if survival.always || leaving {
		return placement.Unlimited
	}
	return survival.credit
}

// reserve returns what the goroutine's next checkpoint may cost beyond the allowance.
func (t *task) reserve() int64 {
	if t.checkpoints >= earlyCheckpoints || survival.pause > 0 || allowance() == placement.Unlimited {
		return 0
	}
	return survival.reserve
}

// drawOnReserve follows the charges for a checkpoint.
func (t *task) drawOnReserve(cost int64) {
	if cost >= largeCheckpoint {
		drawn := min(cost, t.reserve())
		survival.reserve -= drawn
		survival.credit += drawn
		t.family.drawn = min(drawn, t.family.prepaid)
	}
}

// searchForSurvival returns a search among objects that are to be shared only for the sake of checkpoints. No pause
// would make them private again, so only a few small ones are worth it.
func searchForSurvival(s *site, atAnyPrice bool) *anchorSearch {
	search := &anchorSearch{site: s, budget: 50 * microsecond, visited: map[uintptr]bool{}}
	if atAnyPrice {
		search.budget = placement.Unlimited
	}
	return search
}

// isTooMuch follows such a search. Any amount of data may come into a container later, and would be shared too.
func (s *anchorSearch) isTooMuch() bool {
	return s.isOver() || s.sawContainer && s.budget != placement.Unlimited
}

func earnCredit(now, share int64) {
	s := &survival
	earned := (now - s.earnedUntil) * int64(runtime.DGProcessors()) / share

	// A member that has long been idle must not spend all that time on its first short task.
	most := int64(mostCredit)
	if running == nil {
		most = max(s.credit, firstCredit)
	}
	s.credit, s.earnedUntil = min(s.credit+earned-runtime.DGCostOfSteps.Swap(0), most), now
}

// pauseIfCostly reports whether it has begun a pause.
func pauseIfCostly() bool {
	s, now := &survival, runtime.DGNow()
	if earnCredit(now, survivalShare); allowance() >= 0 {
		return false
	}

	if now-s.resumeAt > longestPause {
		s.pause = 0
	}
	s.pause = min(max(2*s.pause, firstPause), longestPause)
	s.credit, s.resumeAt = 0, now+s.pause
	pauseCheckpoints()
	return true
}

func pauseCheckpoints() {
	runtime.DGSwitchCheckpoints(false)
	takeFreedItems()
	table.each(func(o *object) {
		if m, ok := o.detail.(*sharedMap); ok && m.step != nil {
			m.step = nil
			changedMaps = append(changedMaps, m)
		}
	})
}

// reviewPause is a part of service on a member's link goroutine.
func reviewPause(now int64) {
	switch {
	case !runtime.DGCheckpoints:
		if earnCredit(now, pausedShare); now >= survival.resumeAt || leaving {
			resumeCheckpoints()
		}
	case survival.flickers && runtime.DGRandom(8+table.count()/256) == 0:
		survival.resumeAt = now + int64(runtime.DGRandom(millisecond))
		pauseCheckpoints()
	default:
		pauseIfCostly()
	}
}

// resumeCheckpoints ends a pause. During that, families may have passed each other objects that no commit has met.
// So the next checkpoint of each shares all that it leads to.
func resumeCheckpoints() {
	exposeFinalizer()
	runtime.DGSwitchCheckpoints(true)
	for f := range families {
		if f.seen.Load() {
			f.expose(tooCostly)
		}
	}

	commit()
	for f := range indispensable {
		f.entangled = f.entangled || len(indispensable) > 1
	}

	wakeWaitersForCheckpoints()
}

// wakeWaitersForCheckpoints lets the selects begin again that have waited since a pause, and would stay exposed
// for as long as they wait.
func wakeWaitersForCheckpoints() {
	var waiting []*waitingCase
	table.each(func(o *object) {
		if c, ok := o.detail.(*channel); ok {
			for _, w := range [...]*waitingCase{c.senders.last, c.receivers.last} {
				for ; w != nil; w = w.prev {
					waiting = append(waiting, w)
				}
			}
		}
	})
	for _, w := range waiting {
		if w.queue != nil && w.waiter.lacksCheckpoint && w.waiter.claim() {
			w.complete(tryAgain)
		}
	}

	if len(serving.waiting) > 0 {
		beginNote(ofSurvival, survivalRecall)
		endNoteTo(&draft.channels, protocol.Home)
		wake(protocol.Home)
		commitNow()
	}
}
