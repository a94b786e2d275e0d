package tasks

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
)

// When its node begins to leave, a FastQueue drops the tasks that have not started, and refuses new ones. But running
// work must be able to finish, so the queue spares the tasks that such work submits, until the stage
// nodeapi.StopTasks or the end of the grace period:
//
//   - All offers are for nested tasks only. So a spared task runs if something waits for it.
//   - What the work that Leave found running submits from then on runs too, and Leave waits for it.
//     What those tasks submit in turn runs only if they wait for it: a crawler would never end otherwise.

// leaveState is the part of a FastQueue that concerns Leave.
type leaveState struct {
	grace      time.Duration
	sparing    bool              // see above
	shutDown   bool              // Close was called, so running work is refused too
	needingAll int               // calls of needAll that are not done
	holding    map[*Job]struct{} // the jobs that Leave waits for; nil once the grace period is over
	graceTimer *time.Timer
}

// fastListener is the FastQueue as a nodeapi.Listener.
type fastListener FastQueue

// Changed implements nodeapi.Listener.
func (l *fastListener) Changed() { (*FastQueue)(l).discoverRemotes() }

// Leaving implements nodeapi.Listener. It drops unstarted tasks and closes the local workers.
func (l *fastListener) Leaving() {
	f := (*FastQueue)(l)
	f.mu.Lock()
	f.closeBypass()
	f.leaving.Store(true)
	f.sparing, f.closedErr = !f.dropped, fault.ErrLeft
	f.holding, f.graceTimer = map[*Job]struct{}{}, time.AfterFunc(f.grace, f.stopSparing)
	f.dropUnstarted(fault.ErrLeft)

	var local []*Worker
	for _, fw := range f.workers {
		if fw.local != nil {
			local = append(local, fw.local)
			f.updateOfferLocked(fw)
		} else {
			fw.updateOffer()
		}
	}
	f.deepenNeeded()
	f.unlock()

	for _, w := range local {
		w.Close()
	}
}

// Left implements nodeapi.Listener. It ends the batch watches.
func (l *fastListener) Left() {
	f := (*FastQueue)(l)
	f.stopSparing()

	f.mu.Lock()
	if f.timer != nil {
		f.timer.Stop()
	}
	f.noteDropped(f.pending) // they still run on other nodes, or ignore their cancellation
	f.reportFailures()
	batches := f.batches
	f.batches = nil
	f.cancel()
	f.unlock()

	for _, done := range batches {
		done(BatchEnd{Err: fault.ErrLeft})
	}
}

// setOffer passes a worker's offer to the machine.
func (f *FastQueue) setOffer(s machine.Session, o taskqueue.Offer) {
	if f.leaving.Load() {
		o.Slots, o.NestedSlots = 0, max(o.Slots, o.NestedSlots)
	}
	if w := f.workers[s]; w != nil && w.hasRefused {
		labels := map[string]string{taskqueue.ProgramLabel: fmt.Sprint(s)}
		maps.Copy(labels, o.Labels)
		o.Labels = labels
	}
	stateOf(f).SetOffer(&f.out, s, o)
}

// admit returns the options with which a caller submits jobs, or why it may not.
func (f *FastQueue) admit(c caller, how nesting, js ...*Job) (taskqueue.SubmitOptions, error) {
	if f.closedErr != nil && (!f.sparing || f.shutDown || !c.isWork) {
		return taskqueue.SubmitOptions{}, f.closedErr
	}

	if f.sparing && (c.attempt == nil || !c.attempt.late) {
		how.depth, how.awaited = max(how.depth, 1), true
		for _, j := range js {
			j.isFollowUp = j.spec.NotBefore == 0
		}
	}
	return taskqueue.SubmitOptions{Wait: !f.refuseWhenFull, Watch: true, Depth: how.depth, Awaited: how.awaited, SharesKey: how.sharesKey}, nil
}

// spares reports whether a job stays although the queue drops those that have not started.
func (f *FastQueue) spares(j *Job) bool {
	return f.sparing && (j.byWork || j.task.Depth() > 0 || j.needed.Load())
}

// holdNode makes Leave wait for a job that has just been accepted, if it is a follow-up.
func (f *FastQueue) holdNode(j *Job) {
	if j.isFollowUp && f.holding != nil && f.node.Hold() {
		f.holding[j] = struct{}{}
	}
}

// releaseNode undoes holdNode.
func (f *FastQueue) releaseNode(j *Job) {
	if _, held := f.holding[j]; held {
		delete(f.holding, j)
		f.node.Release()
	}
}

// stopSparing ends the spared tasks that have not started, which may have no worker.
func (f *FastQueue) stopSparing() {
	f.mu.Lock()
	defer f.unlock()
	for j := range f.holding {
		f.releaseNode(j)
	}
	f.holding = nil
	if f.graceTimer != nil {
		f.graceTimer.Stop()
	}
	if !f.sparing {
		return
	}

	f.sparing = false
	f.dropUnstarted(fault.ErrLeft)
}

// noteIfDropped records a task that has ended because the node leaves: it never started, or was cancelled. It reports
// whether the task is such a one.
func (f *FastQueue) noteIfDropped(j *Job) bool {
	if !f.leaving.Load() || f.batches == nil || !j.counted { // Left has counted the tasks that end after it
		return false
	}

	r := j.lastReport
	wasCut := j.cause == nil && r != nil && r.Error != nil && r.Error.Flags&fault.Cancelled != 0
	if !wasCut && !errors.Is(j.cause, fault.ErrLeft) {
		return false
	}
	f.noteDropped(1)
	return true
}

func (f *FastQueue) noteDropped(count int) {
	if count > 0 {
		f.node.Drops().Add(count, fmt.Sprintf("tasks of executor %q", f.name))
	}
}

// needJobs implements nestingQueue.
func (f *FastQueue) needJobs(js []*Job) {
	for _, j := range js {
		j.needed.Store(true)
	}
	if f.leaving.Load() { // read after the flags: Leaving writes it before it reads them
		f.deepen(js, 1, "")
	}
}

// needAll implements nestingQueue.
func (f *FastQueue) needAll() (done func()) {
	f.mu.Lock()
	f.needingAll++
	f.deepenNeeded()
	f.unlock()

	return func() {
		f.mu.Lock()
		f.needingAll--
		f.mu.Unlock()
	}
}

// deepenNeeded lets the spared tasks run that actions and handlers wait for.
func (f *FastQueue) deepenNeeded() {
	if !f.sparing {
		return
	}

	var needed []*taskqueue.Task[*Job]
	stateOf(f).EachUnfinished(func(t *taskqueue.Task[*Job]) {
		if f.needingAll > 0 || t.Value().needed.Load() {
			needed = append(needed, t)
		}
	})
	for _, w := range f.blocked { // only those of running work are left
		for _, j := range w.jobs[w.accepted:] {
			needed = append(needed, &j.task)
		}
	}
	stateOf(f).Deepen(&f.out, 1, "", needed...)
}
