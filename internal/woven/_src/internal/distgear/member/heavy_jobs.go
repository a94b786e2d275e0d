package member

// This file sends a job back to home whose data would take too long to share for its work.
//
// A job's cost shows late. It builds its data, say a syntax tree, in the member for free. Then its helpers pass on results
// that point into that data. By then the job has had effects, so it must end in the member, and all its data must follow.
//
// So a job's private objects are weighed when it starts its first helper. If they are heavy, the job runs by the rules of
// recoverable.go for a while: before the first effect of a helper it starts again at home, which loses nothing but the
// member's time. Home then sends no more such jobs, unless that one works several times as long as its data would take.

import (
	"internal/distgear/placement"
	"runtime"
)

// A jobWeight is a part of a family.
type jobWeight struct {
	isKnown bool
	cost    int64 // of sharing its private objects; 0 unless that is heavy
	job     *task // nil if cost is 0
}

// weighJob precedes a go statement that starts a function.
//
//go:noinline
func weighJob(helper func()) {
	t := currentTask()
	if !runtime.DGCheckpoints || t == nil || !t.guest || t.site.Spread || t.family.weight.isKnown || !t.KeepsStep() {
		return
	}

	worked := t.Worked()
	search := anchorSearch{site: t.site, budget: placement.BudgetOfWeighing(t.expectedWork()), weighing: true}
	search.follow(closureOf(helper))
	search.visitPending()
	t.ResetWork(worked) // the search is no work of the goroutine

	// Large arrays are cheap for their size, and are mostly the job's own buffers.
	t.family.weight = jobWeight{isKnown: true, cost: placement.CostOfSharing(search.Objects+1, 0), job: t}
	t.family.weight.review()
}

func (t *task) expectedWork() int64 { return max(t.allWork(), t.site.workOfSiblings) }

// review takes the job for light once it has worked enough.
func (w *jobWeight) review() {
	if w.cost == 0 {
		return
	}

	// A light job's first lock would have home share all that its heavy siblings have stored under that lock.
	if s := w.job.site; s.hasHeavyJobs && s.workOfSiblings == 0 {
		return
	}
	if !placement.IsHeavyJob(w.cost, w.job.expectedWork()) {
		w.cost, w.job = 0, nil
	}
}

// reportWeight precedes the new start of a heavy job at home. The siblings that have not begun go with it.
func (f *family) reportWeight() {
	s := f.last.site
	f.last.weight = f.weight.cost
	s.hasHeavyJobs, s.ReturnsGuests = true, s.Waits
}
