package tasks

import (
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/runner"
)

// This file has what a Worker does about attempts that wait for other tasks, and about attempts that hang.

// HangsAfter is how long after its Timeout an attempt that has not returned counts as hung.
const HangsAfter = 10 * time.Second

// maxQueuedParents is how many attempts beyond its slots a worker keeps of an action that turns out to wait.
const maxQueuedParents = 32

// conditionChanged notifies the queues of an attempt's new condition, and lends or takes back its slot.
func (w *Worker) conditionChanged(a *Attempt) {
	// The queue comes first: a bypass must be closed before its tasks could take the lent slot.
	a.Reporter.HandleCondition(a)

	w.mu.Lock()
	w.setLendingLocked(a, !a.over.Load() && a.condition().Waits())
	var surplus []*Attempt
	if a.lending {
		surplus = w.takeSurplusLocked(a.Kind)
	}
	start := w.claimStartLocked()
	w.mu.Unlock()

	if start {
		w.node.Pool.Go(w)
	}
	w.notifyWatchers()
	giveBack(surplus)
}

func (w *Worker) setLendingLocked(a *Attempt, lending bool) {
	switch {
	case lending && !a.lending:
		w.lent++
	case !lending && a.lending:
		w.lent--
	}
	a.lending = lending
}

// takeSurplusLocked withdraws prefetched attempts of an action, if too many of its attempts wait already. After a
// stream of short tasks a worker has prefetched thousands, and each would start in the slot of the one before.
func (w *Worker) takeSurplusLocked(kind string) (surplus []*Attempt) {
	keep := w.slots + maxQueuedParents
	if w.lent <= w.slots || w.queue.Len() <= keep {
		return nil
	}

	for i := range w.queue.Len() {
		if a := *w.queue.At(i); a.state == attemptQueued && a.Kind == kind && a.depth == 0 {
			if keep--; keep < 0 {
				a.state = attemptWithdrawn
				surplus = append(surplus, a)
			}
		}
	}
	if len(surplus) > 0 {
		w.prefetch, w.avgDuration = 0, max(w.avgDuration, 2*prefetchTime)
	}
	return surplus
}

// conditionsFor returns the conditions of the attempts that the queue of another node has sent, unless they are Busy.
func (w *Worker) conditionsFor(origin uint64) (all []taskqueue.LeaseCondition) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all = w.takeUnpolledLocked(origin)
	for _, s := range w.allSlots {
		if a := s.attempt; a != nil && a.Origin() == origin && a.condition() != taskqueue.Busy {
			all = append(all, taskqueue.LeaseCondition{Lease: a.Lease(), Condition: a.condition()})
		}
	}
	return all
}

// watchLocked makes sure that findHung runs when the attempt that begins in a slot would count as hung. One timer
// serves all slots, since one for each attempt would cost more than a short task.
func (w *Worker) watchLocked(s *slot, now time.Time) {
	s.hangsAt = time.Time{}
	if timeout := s.attempt.Timeout; timeout > 0 {
		s.hangsAt = now.Add(durations.FromMillis(int64(timeout)) + HangsAfter)
		w.setWatchdogLocked(s.hangsAt)
	}
}

func (w *Worker) setWatchdogLocked(at time.Time) {
	if !w.watchdogAt.IsZero() && !at.Before(w.watchdogAt) {
		return
	}

	w.watchdogAt = at
	if w.watchdog == nil {
		w.watchdog = time.AfterFunc(time.Until(at), w.findHung)
	} else {
		w.watchdog.Reset(time.Until(at))
	}
}

// findHung reports the attempts that have begun to hang. They keep their slots, but Leave does not wait for them.
func (w *Worker) findHung() {
	now := time.Now()
	var hung []*Attempt
	w.mu.Lock()
	w.watchdogAt = time.Time{}
	for _, s := range w.allSlots {
		switch {
		case s.attempt == nil || s.hangsAt.IsZero():
		case s.hangsAt.After(now):
			w.setWatchdogLocked(s.hangsAt)
		default:
			s.attempt.hung.Store(true)
			hung = append(hung, s.attempt)
			w.abandonLocked(s)
		}
	}
	w.mu.Unlock()

	for _, a := range hung {
		w.node.Logger.Warn("a task hangs: its action ignores its context, and keeps its slot; restart the worker to free it",
			"action", a.Kind, "task", a.Value(runner.Key{}), "timeout", durations.FromMillis(int64(a.Timeout)))
		w.conditionChanged(a)
	}
}

// abandonLocked makes Leave stop waiting for the attempt in a slot.
func (w *Worker) abandonLocked(s *slot) {
	s.hangsAt = time.Time{}
	if !s.abandoned && !s.returned {
		s.abandoned = true
		w.node.Release()
	}
}
