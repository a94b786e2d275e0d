package work

import (
	"errors"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// The invariant of this file: between two calls, something will wake each suspended run. It has a timer or a wait, and
// for each of its waits the cause has yet to happen, and is known to whatever will notice it. A timer does not excuse a
// broken wait, because it may be a year away.

// Wakers is what wakes runs from outside their executor.
type Wakers struct {
	Serves  func(kind string, labels []string) bool // see Ledger.Serves
	Tickets *Executor                               // nil if there is no such executor

	// ChecksTickets says that proto.LevelChecks applies. Below it, a former owner can leave a run without its ticket.
	ChecksTickets bool
}

// CheckWakes returns an error for a suspended run that nothing would wake. It changes nothing, and looks at all tasks.
func (x *Executor) CheckWakes(w Wakers) error {
	if !x.keepsRuns() {
		return nil
	}

	var suspended []*task
	var awaited []uint64 // the runs that an open child will wake
	for t := range x.queue.InAnyOrder() {
		if r := x.runs[t.Number]; r != nil && t.State != taskqueue.Ended {
			awaited = r.AppendWaiters(awaited)
			if t.State == taskqueue.Delayed {
				suspended = append(suspended, t)
			}
		}
	}
	slices.Sort(awaited)

	for _, t := range suspended {
		r := x.runs[t.Number]
		if len(r.Waits()) == 0 && t.Since >= taskqueue.MaxTime {
			return fmt.Errorf("nothing will wake run %s: it has no timer and no wait", t.ID)
		}
		for _, wait := range r.Waits() {
			if err := x.checkWait(t, wait, &w, awaited); err != nil {
				return fmt.Errorf("nothing will wake run %s from its wait for %q: %w", t.ID, wait, err)
			}
		}
	}
	return nil
}

func (x *Executor) checkWait(t *task, wait string, w *Wakers, awaited []uint64) error {
	if wait == runlog.WaitChild {
		if _, found := slices.BinarySearch(awaited, t.Number); !found {
			return errors.New("no open child knows of it")
		}
		return nil
	}

	kind, labels, forWorker := runlog.ParseWaitWorker(wait)
	action, forLimit := runlog.ParseWaitLimit(wait)
	switch n := x.needs[wait]; {
	case x.isResumed(wait) && (n == nil || !n.served):
		return errors.New("the pause has ended")
	case !forWorker && !forLimit:
		if slices.ContainsFunc(x.runs[t.Number].Signals(), func(s runlog.Signal) bool { return s.Name == wait }) {
			return errors.New("the signal is there already")
		}
	case n == nil:
		return errors.New("it is not in the index")
	case n.served: // the next ticks wake it
	case forWorker && w.Serves(kind, labels), forLimit && isLifted(action, w.Serves):
		return errors.New("the worker is there already")
	case forLimit && w.ChecksTickets && (w.Tickets == nil || w.Tickets.tickets == nil || w.Tickets.waitingTicket(t.Number, action) == nil):
		return errors.New("it has no ticket that waits for a permit")
	}
	return nil
}
