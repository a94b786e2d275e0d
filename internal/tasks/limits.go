package tasks

import (
	"slices"
	"time"

	"github.com/distgear/distgear/internal/nodeapi"
	"github.com/distgear/distgear/internal/transport/wire"
)

// An attempt waits for the limits of its action in its slot. So that a backlog does not take all slots:
//
//  1. After limitPatience the attempt has the condition Limited. Its queue then leases no further task of its line,
//     which is its action and key.
//  2. After as long again the queue knows that, and the attempt is given back if an older one of its line waits too.
//     So are the attempts of its line that have no slot yet.

// limitPatience is long enough for the ledger's answer, so that limits that are not reached cost nothing further.
const limitPatience = 100 * time.Millisecond

// limitWait is an attempt that waits for the limits of its action. Worker.mu guards it.
type limitWait struct {
	attempt  *Attempt
	timer    *time.Timer
	limited  bool          // the attempt has that condition
	over     bool          // the wait has ended, or giveBack is closed
	giveBack chan struct{} // ends the wait

	// yielded has the numbers of the tasks that were given back in favor of this one. One that comes again is in another lane of its
	// queue, as with another priority, and has to wait too.
	yielded []uint64
}

// runLimited is runHandler for an action that has limits of its own. The attempt waits for them in its slot, and
// its Timeout begins afterwards.
func (a *Attempt) runLimited(w *Worker, h any) wire.Report {
	w.rewatch(a, time.Time{})
	wait := w.beginLimitWait(a)
	permit, refusal := w.node.AcquireLeave(a.Context, h, a.limitKey(), wait.giveBack)
	if w.endLimitWait(wait) && permit != nil { // otherwise the end of the lease ends the condition
		w.conditionChanged(a)
	}
	if permit == nil {
		return refusal
	}
	defer permit.End() // the action may end this goroutine

	now := time.Now()
	w.rewatch(a, now)
	return a.runHandler(w, h, now, permit)
}

func (w *Worker) beginLimitWait(a *Attempt) *limitWait {
	w.mu.Lock()
	defer w.mu.Unlock()
	wait := &limitWait{attempt: a, giveBack: make(chan struct{})}
	wait.timer = time.AfterFunc(limitPatience, func() { w.handleLongLimitWait(wait) })
	w.limitWaits = append(w.limitWaits, wait)
	return wait
}

// endLimitWait reports whether the condition of the attempt has changed.
func (w *Worker) endLimitWait(wait *limitWait) (changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	wait.timer.Stop()
	wait.over = true
	w.limitWaits = slices.DeleteFunc(w.limitWaits, func(o *limitWait) bool { return o == wait })

	if wait.limited {
		wait.attempt.ensureFamily().limited.Store(false)
	}
	return wait.limited
}

// handleLongLimitWait takes the next of the two steps above.
func (w *Worker) handleLongLimitWait(wait *limitWait) {
	a := wait.attempt
	w.mu.Lock()
	switch {
	case wait.over:
		w.mu.Unlock()
	case !wait.limited:
		wait.limited = true
		a.ensureFamily().limited.Store(true)
		wait.timer.Reset(limitPatience)
		w.mu.Unlock()
		w.conditionChanged(a)
	default:
		w.yieldToOlderLocked(wait)
		queued := w.withdrawLineLocked(a)
		w.mu.Unlock()
		giveBack(queued)
	}
}

// yieldToOlderLocked gives an attempt back if an older one of its line waits.
func (w *Worker) yieldToOlderLocked(wait *limitWait) {
	a, oldest := wait.attempt, wait
	for _, o := range w.limitWaits {
		if !o.over && o.attempt.taskNumber() < oldest.attempt.taskNumber() && o.attempt.isInLineOf(a) {
			oldest = o
		}
	}

	if oldest != wait && !slices.Contains(oldest.yielded, a.taskNumber()) {
		oldest.yielded = append(oldest.yielded, a.taskNumber())
		wait.over = true
		close(wait.giveBack)
	}
}

// withdrawLineLocked withdraws the attempts of a line that wait for a slot.
func (w *Worker) withdrawLineLocked(of *Attempt) (withdrawn []*Attempt) {
	for i := range w.queue.Len() {
		if a := *w.queue.At(i); a.state == attemptQueued && !a.bypassed && a.isInLineOf(of) {
			a.state = attemptWithdrawn
			withdrawn = append(withdrawn, a)
		}
	}
	return withdrawn
}

// giveBackLimitWaitsLocked gives back the attempts that wait for limits, like the others that have not started when
// their worker stops. Running work needs those that are nested.
func (w *Worker) giveBackLimitWaitsLocked() {
	for _, wait := range w.limitWaits {
		if !wait.over && wait.attempt.depth == 0 {
			wait.over = true
			close(wait.giveBack)
		}
	}
}

func (a *Attempt) isInLineOf(o *Attempt) bool {
	return a.Origin() == o.Origin() && a.Kind == o.Kind && a.depth == o.depth && a.limitKey() == o.limitKey()
}

// taskNumber returns the number of the attempt's task in its queue.
func (a *Attempt) taskNumber() uint64 {
	if r, ok := a.Reporter.(*durableAttempt); ok {
		return r.lease.Number
	}
	return a.name.number
}

// limitKey returns the key of the attempt's task.
func (a *Attempt) limitKey() string {
	switch r := a.Reporter.(type) {
	case *durableAttempt:
		return r.key
	case *inboundAttempt:
		return r.in.Ticket.Key()
	}
	return a.job.spec.Key
}

// rewatch lets the time after which an attempt hangs count from now. With a zero time it does not count at all.
func (w *Worker) rewatch(a *Attempt, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.allSlots {
		switch {
		case s.attempt != a:
		case now.IsZero() || s.abandoned:
			s.hangsAt = time.Time{}
		default:
			w.watchLocked(s, now)
		}
	}
}

// begin calls Begin of a permit, which may be nil.
func begin(permit nodeapi.Permit) error {
	if permit == nil {
		return nil
	}
	return permit.Begin()
}
