package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

// waitList holds the accepted runs whose IDs clients know: runs that were answered with 202, and
// runs whose ID the client chose.
//
// A node knows a run only once the run begins there. While the run is delayed or its command is
// in transit, or if it never begins, only the gateway that accepted it can report on it. So the
// list keeps all unfinished runs, and the latest maxFailed failed ones.
//
// The zero value is an empty list. It is safe for concurrent use.
type waitList struct {
	mu      sync.Mutex // guards the fields below
	byID    map[record.RunID]*acceptedRun
	order   []*acceptedRun // oldest first
	sweepAt int            // length of order that triggers the next sweep
}

// acceptedRun is an entry of a waitList.
type acceptedRun struct {
	future pendingRun
	event  string
	since  time.Time
}

// durableRun is a run that the ledger has stored. If the ledger does not know it later, it has expired or was deleted.
type durableRun struct{ pendingRun }

// maxFailed is the number of failed runs that are kept, in case they never began.
const maxFailed = 1000

// add records an accepted run. It does not replace an unfinished run with the same ID.
func (l *waitList) add(f pendingRun, event string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if old := l.byID[f.ID()]; old != nil && !old.done() {
		return // raised again with the same ID
	}

	if l.byID == nil {
		l.byID = map[record.RunID]*acceptedRun{}
	}
	a := &acceptedRun{future: f, event: event, since: time.Now()}
	l.byID[f.ID()] = a

	if l.order = append(l.order, a); len(l.order) >= l.sweepAt {
		l.sweep()
		l.sweepAt = max(64, 2*len(l.order))
	}
}

// sweep removes the runs that succeeded, and all but the latest maxFailed runs that failed. It
// is called with mu held.
func (l *waitList) sweep() {
	failed := 0
	slices.Reverse(l.order)
	l.order = slices.DeleteFunc(l.order, func(a *acceptedRun) bool {
		if !a.done() {
			return false
		}

		_, err := a.result()
		if err != nil {
			failed++
		}
		if err != nil && failed <= maxFailed {
			return false
		}

		if l.byID[a.future.ID()] == a {
			delete(l.byID, a.future.ID())
		}
		return true
	})
	slices.Reverse(l.order)
}

// get returns the run with the given ID, or nil.
func (l *waitList) get(id record.RunID) *acceptedRun {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byID[id]
}

// remove forgets a run, unless it is unfinished.
func (l *waitList) remove(id record.RunID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a := l.byID[id]; a != nil && a.done() {
		delete(l.byID, id)
	}
}

// done reports whether the run's result is available.
func (a *acceptedRun) done() bool {
	select {
	case <-a.future.Done():
		return true
	default:
		return false
	}
}

// result returns the result of a run that is done.
func (a *acceptedRun) result() (json.RawMessage, error) { return a.future.Wait(context.Background()) }

// acceptedRecord builds the record of an accepted run that no node knows.
func acceptedRecord(a *acceptedRun) record.Run {
	rec := record.Run{ID: a.future.ID(), Event: a.event, State: record.Waiting, Started: a.since}
	if !a.done() {
		return rec
	}

	out, err := a.result()
	rec.Version = 1
	if err != nil {
		rec.State, rec.Error, rec.Node = record.Failed, err.Error(), problemOfRaise(err, rec.ID).Node
	} else {
		rec.State, rec.Result = record.OK, out
	}
	return rec
}

// lookupRun finds a run in the backend, or else in the wait list.
func (h *handler) lookupRun(ctx context.Context, id record.RunID) (record.Run, error) {
	rec, _, err := h.lookupRunOrAccepted(ctx, id)
	return rec, err
}

// lookupRunOrAccepted is lookupRun, and also reports whether the wait list supplied the record.
func (h *handler) lookupRunOrAccepted(ctx context.Context, id record.RunID) (rec record.Run, fromWaitList bool, err error) {
	a := h.waitList.get(id)
	wasDone := a != nil && a.done()

	rec, err = h.backend.find(ctx, id)
	switch {
	case a == nil, !errors.Is(err, distgear.ErrNoRun) && !errors.Is(err, distgear.ErrLeft): // a node that has left finds nothing
		return rec, false, err
	case !wasDone && a.done(): // the run may have begun and ended since the backend was asked
		return h.lookupRunOrAccepted(ctx, id)
	}
	if _, isDurable := a.future.(durableRun); isDurable && errors.Is(err, distgear.ErrNoRun) {
		h.waitList.remove(id)
		return rec, false, err
	}
	return acceptedRecord(a), true, nil
}

// followRun watches a run. While only the wait list knows the run, it polls until the run begins
// or ends.
func (h *handler) followRun(ctx context.Context, id record.RunID) iter.Seq2[record.Run, error] {
	a := h.waitList.get(id)
	if a == nil {
		return h.backend.watch(ctx, id)
	}

	return func(yield func(record.Run, error) bool) {
		yielded := false
		for pause := 10 * time.Millisecond; ; pause = min(2*pause, time.Second) {
			rec, fromWaitList, err := h.lookupRunOrAccepted(ctx, id)
			switch {
			case err != nil, fromWaitList && rec.State.Final():
				yield(rec, err)
				return
			case !fromWaitList:
				h.backend.watch(ctx, id)(yield)
				return
			case !yielded && !yield(rec, nil):
				return
			}
			yielded = true

			t := time.NewTimer(pause) // poll: the node that will begin the run is not known
			select {
			case <-t.C:
			case <-a.future.Done():
			case <-ctx.Done():
			}
			t.Stop()
			if ctx.Err() != nil {
				return
			}
		}
	}
}
