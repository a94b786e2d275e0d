package member

// This file keeps the helpers of a job with it. A job is a goroutine of a go statement that could occupy several
// processes by itself, and its helpers are the goroutines that it starts, and those that they start.
//
// To judge each go statement alone does not work. A library that divides one picture among GOMAXPROCS goroutines
// would send each job's picture through the hub, to processes that are only between two jobs of their own.

import (
	"internal/distgear/lite"
	"runtime"
)

// mostFollowed bounds the running helpers of a job whose work so far counts for it. The others count when they end.
const mostFollowed = 64

// teamwork is a part of a task.
type teamwork struct {
	job *task // unless nil, the task is a helper of that one, which is no helper itself and may have ended

	// These are for a job, and count the helpers that have started in this process.
	helpers  int     // that have not ended
	followed []*task // some of those
	helped   int64   // the work of the helpers that have ended
}

// joinJob precedes the placement of a new goroutine. parent has executed the go statement, and may be nil.
func (t *task) joinJob(parent *task) {
	s := t.site
	if parent != nil && parent.site == s {
		s.isRecursive = true
	}

	switch {
	case parent == nil || parent.site.pc == 0:
	case parent.job != nil && !parent.job.done:
		t.job = parent.job
	case parent.site.isRecursive:
		// A goroutine that divides its work among its likes has no outer statement to leave the spreading to.
	case parent.site.RunsJobs() || parent.site.waitsForCommands() || parent.guest && !parent.site.AtHome:
		t.job = parent
	}

	s.Nested = t.job != nil
	if s.Nested {
		s.jobSite = t.job.site
	}
}

// staysWithJob reports whether the task is a helper that starts here without being weighed. It is weighed only if
// some process has no work, and the job's siblings cannot go there.
func (t *task) staysWithJob() bool {
	if t.job == nil {
		return false
	}

	// The departure of a relative would expose the job until all its helpers have ended.
	isRelative := runtime.DGCheckpoints && !t.first
	return isRelative || len(moves.Vacant()) == 0 || t.job.site.CanFillProcesses()
}

// beginHelping precedes the start of the task in this process.
func (t *task) beginHelping() {
	if job := t.job; job != nil {
		job.helpers++
		if len(job.followed) < mostFollowed {
			job.followed = append(job.followed, t)
		}
	}
}

// endHelping follows its end.
func (t *task) endHelping() {
	if job := t.job; job != nil {
		job.helpers--
		job.followed = lite.Without(job.followed, t)
		job.helped += t.ownWork()
	}
}

func (t *task) workOfHelpers() int64 {
	work := t.helped
	for _, helper := range t.followed {
		work += helper.ownWork()
	}
	return work
}

// allWork returns the CPU time that would go with the goroutine to another process.
func (t *task) allWork() int64 { return t.ownWork() + t.workOfHelpers() }

// worksThroughOthers reports whether a helper or a child process keeps a processor busy for the goroutine.
func (t *task) worksThroughOthers() bool {
	for _, helper := range t.followed {
		if helper.IsWorking() || !helper.HasBegun() || helper.children.running > 0 {
			return true
		}
	}
	return t.children.running > 0
}
