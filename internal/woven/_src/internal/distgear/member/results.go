package member

// This file weighs the results that goroutines in a member wait to send. Such a result costs nothing until
// home asks for it. Meanwhile the member would go on to compute many more, all of which must then move.

import (
	"runtime"
	"unsafe"
)

const (
	// The search ends when a result costs mostWeighed times its goroutine's work. It has then taken about
	// as long as that work.
	mostWeighed = 16

	// Once weighEvery results of a site were harmless, only one in so many is weighed.
	weighEvery = 16
)

// weighResult looks at a value that the running goroutine waits to send. It keeps the lock.
func weighResult(l *layout, value unsafe.Pointer) {
	t := currentTask()
	if isHome() || l.plain || t == nil || !t.guest || t.site.Spread {
		return
	}
	s := t.site
	if s.harmlessResults > weighEvery && s.harmlessResults%weighEvery != 0 {
		s.harmlessResults++
		return
	}

	work := t.WorkedUntil(runtime.DGNow())
	search := anchorSearch{site: s, budget: mostWeighed*work + 2*millisecond, weighing: true, visited: map[uintptr]bool{}}
	search.visitMemory(l, value, l.size)
	search.visitPending()
	t.ResetWork(work)
	if search.cost() < work+millisecond {
		s.harmlessResults++
		return
	}

	// The report travels with the goroutines that go back, so that home does not send them again.
	s.ReturnsGuests = s.Waits
	s.ownTally()
	s.foreseen += search.cost()
	reports.notAt = 0
}
