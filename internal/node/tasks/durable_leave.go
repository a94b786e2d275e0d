package tasks

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
)

// durableListener is the ledgerQueue as a nodeapi.Listener.
type durableListener ledgerQueue

// Changed implements nodeapi.Listener. It offers the workers again if the node's keys have changed.
func (l *durableListener) Changed() {
	q := (*ledgerQueue)(l)
	if !q.node.Keys.HasFile() {
		return
	}

	q.mu.Lock()
	defer q.unlock()
	if len(q.workers) > 0 && !slices.Equal(q.keyLabels, q.node.Keys.Labels()) {
		q.offerSent = false
		q.flush()
	}
}

// Leaving implements nodeapi.Listener. It closes the workers. Submissions go on, since running work may need them.
func (l *durableListener) Leaving() {
	q := (*ledgerQueue)(l)
	q.mu.Lock()
	q.leaving = true
	q.deepenNeeded()
	workers := q.workers
	q.unlock()

	for _, dw := range workers {
		dw.w.Close()
	}
}

// settleSubmissions refuses further submissions, and waits until each earlier one is known to be accepted or not.
func (q *ledgerQueue) settleSubmissions(ctx context.Context) {
	q.mu.Lock()
	q.leftErr = fault.ErrLeft
	q.dropUnsent(q.leftErr)
	for _, lane := range q.lanes {
		for _, b := range slices.Backward(lane.inFlight) { // they may wait for room
			q.abandonOp(b, func(*durableEntry) bool { return true }, q.leftErr)
		}
	}

	answered := make(chan struct{})
	q.answered = answered
	q.unlock()

	select {
	case <-answered:
	case <-ctx.Done(): // the submitters get fault.ErrUnknown
	}
}

// Left implements nodeapi.Listener. It ends all jobs and batch watches.
func (l *durableListener) Left() {
	q := (*ledgerQueue)(l)
	q.mu.Lock()
	q.leftErr = fault.ErrLeft
	q.dropUnsent(q.leftErr)
	q.unlock()
	q.exec.Stop()

	q.mu.Lock()
	for _, t := range []*time.Timer{q.progressTimer, q.lingerTimer} {
		if t != nil {
			t.Stop()
		}
	}

	for _, e := range q.entries {
		err := fmt.Errorf("%w: %w: task %s continues without this node: find it by its ID from another", fault.ErrUnknown, fault.ErrLeft, e.id)
		if e.state != entryAccepted {
			err = fmt.Errorf("%w: submitting task %s: %w", fault.ErrUnknown, e.id, fault.ErrLeft)
		}
		q.drop(e, err)
	}

	for b := range q.batches {
		q.afterUnlock(nil, func(*Job) { b.done(BatchEnd{Err: fault.ErrLeft}) })
	}
	clear(q.batches)
	q.unlock()
}

// needJobs implements nestingQueue.
func (q *ledgerQueue) needJobs(js []*Job) {
	q.mu.Lock()
	defer q.unlock()
	for _, j := range js {
		j.needed.Store(true)
	}
	if q.leaving {
		q.deepenLocked(js, 1, "")
	}
}

// needAll implements nestingQueue.
func (q *ledgerQueue) needAll() (done func()) {
	q.mu.Lock()
	q.needingAll++
	q.deepenNeeded()
	q.unlock()

	return func() {
		q.mu.Lock()
		q.needingAll--
		q.mu.Unlock()
	}
}

// deepenNeeded lets the stopping workers of a leaving node run the tasks that its actions and handlers wait for.
func (q *ledgerQueue) deepenNeeded() {
	if !q.leaving {
		return
	}

	var needed []*Job
	for _, e := range q.entries {
		e.eachJob(func(j *Job) {
			if j.needed.Load() || j.byWork && q.needingAll > 0 {
				needed = append(needed, j)
			}
		})
	}
	q.deepenLocked(needed, 1, "")
}
