package member

// This file lets a member pause its checkpoints and steps while they cost too much. Its placement.Credit
// decides that.

import (
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
)

const tooCostly = "checkpoints took more than a tenth of its process's time, and were paused; -survive always keeps them"

// survivalModes are the run's settings, also at home. They never change once the process has joined. Each of moves
// and flickers implies always, and that implies enabled.
type survivalModes struct{ enabled, always, moves, flickers bool }

var (
	survival survivalModes
	credit   placement.Credit
)

func configureSurvival(modes []string) {
	s := &survival
	if !runtime.DGCanCapture || runtime.DGSteps || settings.race {
		return
	}

	s.moves = lite.Contains(modes, protocol.ModeMoves)
	s.flickers = lite.Contains(modes, protocol.ModePauses)
	s.always = s.moves || s.flickers || lite.Contains(modes, protocol.ModeSurviveAlways)
	s.enabled = s.always || lite.Contains(modes, protocol.ModeSurvive)
	if s.flickers {
		runtime.DGMostMarked = 8 // so that tests meet steps which sweep
	} else if s.always {
		runtime.DGMostMarked = ^uintptr(0)
	}
	credit.Open(runtime.DGNow())
	credit.IsUnlimited = s.always || leaving
	if s.enabled && inMember {
		runtime.DGCheckpoints, runtime.DGSteps, FollowsEffects = true, true, true
	}
}

func charge(cost int64) { credit.Charge(cost) }

// costOfTable returns what it has cost to share the objects so far.
func costOfTable() int64 { return placement.CostOfSharing(int64(table.made), int64(table.bytes)) }

// Charge books what the caller spends only in order to survive. It needs no lock.
func Charge(nanoseconds int64) { runtime.DGCostOfSteps.Add(nanoseconds) }

// searchForSurvival returns a search among objects that are to be shared only for the sake of checkpoints.
func searchForSurvival(s *site, atAnyPrice bool) *anchorSearch {
	if atAnyPrice {
		return &anchorSearch{site: s, budget: placement.Unlimited}
	}
	return &anchorSearch{site: s, budget: placement.EarlySharingBudget, shunsContainers: true}
}

// isTooMuch follows such a search. Any amount of data may come into a container later, and would be shared too.
func (s *anchorSearch) isTooMuch() bool {
	return s.isOver() || s.sawContainer && s.shunsContainers
}

// takeShift describes the member to its credit, and hands over what goroutines have spent without the lock.
func takeShift(now int64) placement.Shift {
	return placement.Shift{Now: now, Processors: runtime.DGProcessors(), IsIdle: running == nil, Spent: runtime.DGCostOfSteps.Swap(0)}
}

// noteStall follows a capture. It has stalled all processors but those for which there are other goroutines.
func noteStall(began int64) {
	processors := runtime.DGProcessors()
	for t := running.next; t != nil && processors > 1; t = t.next {
		processors--
	}
	credit.NoteStall(int64(processors) * (runtime.DGNow() - began))
}

// pauseIfCostly reports whether it has begun a pause.
func pauseIfCostly() bool {
	begins := credit.BeginsPause(takeShift(runtime.DGNow()))
	if begins {
		pauseCheckpoints()
	}
	return begins
}

func pauseCheckpoints() {
	bursts.closeFastPaths()
	runtime.DGSwitchCheckpoints(false)
	bursts.closeForPause()
	freed.take()
	table.each(func(o *object) {
		if m, ok := o.detail.(*sharedMap); ok && m.step != nil {
			m.step = nil
			mapLogs.changed = append(mapLogs.changed, m)
		}
	})
}

// reviewPause is a part of service on a member's link goroutine.
func reviewPause(now int64) {
	upkeep.review(now)
	bursts.review(now)
	switch {
	case !runtime.DGCheckpoints:
		isOver := credit.EndsPause(takeShift(now))
		if isOver || leaving || upkeep.isOn {
			resumeCheckpoints()
		}
	case survival.flickers && !upkeep.isOn && runtime.DGRandom(8+table.count()/256) == 0:
		credit.PauseUntil(now + int64(runtime.DGRandom(millisecond)))
		pauseCheckpoints()
	default:
		pauseIfCostly()
	}
}

// resumeCheckpoints ends a pause. During that, families may have passed each other objects that no commit has met.
// So the next checkpoint of each shares all that it leads to.
func resumeCheckpoints() {
	untracked.exposeFinalizer()
	runtime.DGSwitchCheckpoints(true)
	for f := range families.unreported {
		if f.seen.Load() {
			f.expose(tooCostly)
		}
	}

	commit()
	for f := range families.indispensable {
		f.entangled = f.entangled || len(families.indispensable) > 1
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
