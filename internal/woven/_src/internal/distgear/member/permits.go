package member

// This file tells the placer which goroutines queue at a semaphore: see placement/permits.go.

import "runtime"

// A permitWait is a part of a task.
type permitWait struct {
	isCounted bool // by the task's site
	hasQueued bool // now or earlier
	hasWorked bool // its sends pass on results from now on
}

// acquiresPermit reports whether the select is a send before the goroutine's work. Its channel is then a semaphore, whatever
// the type of the value.
//
//go:noinline
func (s *selection) acquiresPermit() bool {
	t := currentTask()
	if t == nil || !t.Timed || t.permit.hasWorked || !s.block || !s.sendsToWideChannel() {
		return false
	}

	t.permit.hasWorked = !t.site.IsBeforeWork(t.Worked())
	return !t.permit.hasWorked
}

// beginPermitWait precedes any wait of the select.
//
//go:noinline
func (s *selection) beginPermitWait() {
	if s.acquiresPermit() {
		t := currentTask()
		t.permit.isCounted, t.permit.hasQueued = true, true
		t.site.BeginPermitWait()
	}
}

// sendsToWideChannel reports whether a case sends to a shared channel with more permits than this process has processors.
// With fewer, it does not matter in which process the goroutines queue.
func (s *selection) sendsToWideChannel() bool {
	for _, send := range s.cases[:s.sends] {
		if c := channelAt(send.Channel); c != nil && c.capacity > runtime.DGProcessors() {
			return true
		}
	}
	return false
}

// endPermitWait follows a select, and the end of a task that was dismissed within one. The task may be nil.
//
//go:noinline
func (t *task) endPermitWait() {
	if t != nil && t.permit.isCounted {
		t.permit.isCounted = false
		t.site.EndPermitWait()
	}
}
