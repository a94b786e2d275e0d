package member

// This file weighs the results that goroutines in a member wait to send, and their checkpoints, for placement/results.go to judge.

import (
	"internal/distgear/placement"
	"unsafe"
)

// weighResult looks at a value that the running goroutine waits to send. It keeps the lock.
func weighResult(l *layout, value unsafe.Pointer) {
	t := currentTask()
	if !inMember || l.plain || t == nil || !t.guest || t.site.Spread {
		return
	}
	s := t.site
	if s.SkipsWeighing() {
		return
	}

	work := t.Worked()
	search := anchorSearch{site: s, budget: placement.BudgetOfWeighing(work), weighing: true}
	search.visitMemory(l, value, l.size)
	search.visitPending()
	t.ResetWork(work) // the search is no work of the goroutine

	if s.JudgeResult(search.Cost(), t.allWork()) {
		s.reportAtOnce()
	}
}

// weighCheckpoint follows a capture of the running goroutine, whether or not that has succeeded.
func (t *task) weighCheckpoint(cost int64) {
	t.boundUpkeep(cost)
	if t.guest && !t.site.Spread && t.site.JudgeCheckpoint(cost, t.allWork()) {
		t.site.reportAtOnce()
	}
}

// reportAtOnce lets the site's report travel with the goroutines that go back, in the very next commit.
func (s *site) reportAtOnce() {
	s.ownTally()
	reports.notAt = 0
}
