package member

// This file weighs the results that goroutines in a member wait to send, for placement/results.go to judge.

import (
	"internal/distgear/placement"
	"runtime"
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

	work := t.WorkedUntil(runtime.DGNow())
	search := anchorSearch{site: s, budget: placement.BudgetOfWeighing(work), weighing: true, visited: map[uintptr]bool{}}
	search.visitMemory(l, value, l.size)
	search.visitPending()
	t.ResetWork(work) // the search is no work of the goroutine

	// The report must travel with the goroutines that go back, in the very next commit.
	isCostly := s.JudgeResult(search.Cost(), work)
	if isCostly {
		s.ownTally()
		reports.notAt = 0
	}
}
