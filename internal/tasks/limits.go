package tasks

import (
	"time"

	"github.com/distgear/distgear/internal/nodeapi"
	"github.com/distgear/distgear/internal/transport/wire"
)

// runLimited is runHandler for an action that has limits of its own. The attempt waits for them in its slot, and
// its Timeout begins afterwards.
func (a *Attempt) runLimited(w *Worker, h any) wire.Report {
	w.rewatch(a, time.Time{})
	permit, refusal := w.node.AcquireLeave(a.Context, h, a.limitKey())
	if permit == nil {
		return refusal
	}
	defer permit.End() // the action may end this goroutine

	now := time.Now()
	w.rewatch(a, now)
	return a.runHandler(w, h, now, permit)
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
